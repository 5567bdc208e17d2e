/* What the mesh knows of a local shard: it polls the worker, handles the answers (crdt/channel.h)
 * and scans the backlog.
 *
 * Invariant: `fed` includes `applied` in every partition. While a link lasts, `applied` only grows,
 * except when the copy is dropped. Neither holds where a partition is replaced.
 */
#include "mesh-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/round.h"
#include "bulkhead/store/replicated.h"
#include "audit/audit.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "primary/primary.h"
#include "sync/sync.h"
#include "sync/causal/causal.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"
#include "util/util.h"

enum { POLL_US = 2000 }; /* between polls, unless a client waits for the answer */

static void abandon_round(struct mesh *m)
{
	(m->causal != NULL ? causal_abandon_round : intake_abandon_round)(m);
}

void shard_view_detach(struct mesh *m, struct worker_channel *channel)
{
	fifo_free(&channel->stream->in);
	fifo_free(&channel->stream->out);
	mem_free(channel->stream);
	channel->stream = NULL;
	channel->is_ready = channel->is_polling = channel->is_sleeping = channel->is_withdrawn =
		false;
	channel->received_ms = channel->stable_ms = channel->heard_ms = 0;
	channel->protocol = 0;
	channel->members_digest = 0;
	channel->is_marking = false;
	divergence_end_save(&m->divergence);
	buf_free(&channel->dump.state);
	channel->dump.stage = DUMP_NONE;
	fifo_free(&channel->copy_requests);
	channel->copy_unanswered = 0;
	PARTSET_RANGE (p, &m->repairing, channel->first, channel->end)
		repair_cancel(m, p);
	abandon_round(m);
	load_close_channel(&m->loading);
	spool_close_channel(m, channel);
	libraries_close_channel(m, channel);
	subscribers_close_channel(m, channel);
}

static void put_poll(const struct mesh *m, struct worker_channel *channel)
{
	struct buf *out = &channel->stream->out.buf;
	const size_t begin = worker_message_begin(out, WORKER_POLL);
	wire_put_u64(out, push_oldest_unsent(m, channel));
	wire_put_u8(out, inbox_expects_stubs(m) * POLL_EXPECTS_STUBS);
	wire_end_section(out, begin);
}

static void put_sleep(const struct mesh *m, struct worker_channel *channel)
{
	struct buf *out = &channel->stream->out.buf;
	const size_t begin = worker_message_begin(out, WORKER_SLEEP);
	wire_put_u64(out, channel->committed);
	wire_put_u8(out, m->causal == NULL);
	wire_end_section(out, begin);
}

bool shard_view_is_quiet(const struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct worker_channel *channel = &m->channel[i];
		if (!channel->is_sleeping ||
		    channel->committed != load_acquire(&channel->page->replica.committed))
			return false;
	}
	return true;
}

void shard_view_flush(struct mesh *m, struct worker_channel *channel)
{
	if (channel->stream == NULL)
		return;
	channel_end_batch(channel);
	if (channel->is_ready && !channel->is_sleeping &&
	    (m->consensus != NULL ? causal_awaits_writes(m)
				  : m->links > 0 && m->now.mono_us >= m->batch_us)) {
		put_sleep(m, channel);
		channel->is_sleeping = true;
	}
	channel->wants_poll |= channel->has_unpolled_deltas && ack_is_urgent(m);
	/* Until the scan has ended, the worker's vectors may not be those to go by. */
	if (!channel->wants_poll || channel->is_polling || m->loading.stage == LOAD_SCANNING)
		return;
	const bool is_awaited = channel->has_unpolled_deltas && ack_is_awaited(m);
	if (!is_awaited && elapsed_us(m, channel->polled_us) < POLL_US) {
		wake_in(m, POLL_US - elapsed_us(m, channel->polled_us));
		return;
	}
	put_poll(m, channel);
	channel->wants_poll = channel->has_unpolled_deltas = false;
	channel->is_polling = true;
	channel->polled_us = m->now.mono_us;
	channel->polled_membership_hash =
		causal_has_leftovers(m) || m->intake.has_orphans || spool_has_writes(m)
			? 0
			: members_hash(m);
}

static unsigned read_partition(const struct worker_channel *channel, struct wire *in)
{
	unsigned p = wire_u8(in);
	return wire_require(in, p >= channel->first && p < channel->end) ? p : channel->first;
}

static void note_own_stamp(struct mesh *m, unsigned p, uint64_t stamp)
{
	m->partition[p].own_last = num_max(m->partition[p].own_last, stamp);
	partset_add(&m->written, p);
}

/* Returns false if only the worker can tell what was written next. */
static bool scan_chunk(struct mesh *m, struct worker_channel *channel, uint64_t *count)
{
	struct backlog_record record;
	struct wire rest;
	if (!channel_read_backlog(channel, channel->scanned, CHUNK_BYTES, &record, &rest))
		return false;
	do {
		if (prefix_applies(m))
			live_cuts_note_record(&m->live_cuts.sections[channel->shard],
					      channel->scanned, &record);
		if (record.kind == BACKLOG_OMITTED)
			return false;
		if (record.kind == BACKLOG_OWN) {
			struct wire head = wire_of(record.payload);
			unsigned p = read_partition(channel, &head);
			struct span span = wire_span(&head);
			if (head.is_bad)
				return false;
			stored_add(&m->partition[p].fed, &span);
			note_own_stamp(m, p, span.last);
		}
		channel->scanned += record.bytes;
		*count += record.kind != BACKLOG_MERGED && record.kind != BACKLOG_SECTION;
	} while (backlog_next(&rest, &record));
	return true;
}

/* Own writes are noted before they leave, since the peers' next deltas depend on them. */
bool shard_view_scan(struct mesh *m, struct worker_channel *channel, uint64_t *count)
{
	if (!channel->has_reported)
		return false;
	uint64_t before = channel->committed;
	channel->committed_done = load_acquire(&channel->page->replica.committed_done);
	channel->committed = load_acquire(&channel->page->replica.committed);
	while ((channel->is_ready || channel->crash.is_stopped) &&
	       channel->scanned < channel->committed && m->consensus == NULL) {
		if (channel_has_only_merged(channel, channel->scanned)) {
			channel->scanned = channel->committed;
		} else if (!scan_chunk(m, channel, count)) {
			channel->wants_poll = true;
			break;
		}
	}
	return channel->committed != before;
}

static void note_vector(struct mesh *m, unsigned p, const struct vector *v)
{
	const struct vector *before = stored_get(&m->partition[p].applied);
	const bool may_have_shrunk = before->count == 0 || !vector_includes(v, before);
	divergence_note_vector(m, p, v);
	unawaited_note_vector(m, p, v);
	stored_set(&m->partition[p].applied, v);
	causal_note_vector(m, p);
	if (v->count == 0 && m->consensus == NULL)
		return;
	if (!replace_is_unfinished(m, p) && !partset_has(&m->redo.segment.replaced.used, p))
		stored_join(&m->partition[p].fed, v);
	for (uint64_t i = 0; i < v->count; i++) {
		const unsigned node_id = span_node(&v->span[i]);
		if (node_id != 0)
			origins_add(m, &m->origins.seen, node_id);
		if (node_id == m->self.node_id)
			note_own_stamp(m, p, v->span[i].last);
	}
	for (unsigned i = 0; i < m->links; i++) {
		partset_add(&m->link[i]->ack.changed, p);
		report_note_applied(m, m->link[i], p);
		if (may_have_shrunk && terms_apply(m))
			report_note_shrunk(m, m->link[i], p);
	}
}

void shard_view_follow_load(struct mesh *m)
{
	struct loading *load = &m->loading;
	PARTSET_EACH (p, &load->changed) {
		if (m->partition[p].channel->has_reported)
			note_vector(m, p, load_vector(load, p));
	}
	m->intake.must_drop |= load->has_failed && m->consensus == NULL;
	if (load->has_failed && m->consensus != NULL)
		replace_note_loss(m);
	else if (load->has_failed && !partset_is_empty(&load->changed))
		catch_up_after_loss(m, m->partition[partset_next(&load->changed, 0)].channel->shard,
				    "could not load the primary's writes");
	load->changed = (struct partset){ 0 };
	load->has_failed = false;
}

/* Strong mode keeps its links when a worker has lost writes. The primary's reports list only
 * changes, so they would not show what an idle partition now lacks. */
static void note_torn(struct mesh *m, const struct worker_channel *channel)
{
	struct cut_log *log = &m->consensus->log;
	log->is_torn = true;
	for (unsigned p = channel->first; p < channel->end && log->source != NULL; p++)
		report_restart(m, log->source, p);
}

static void on_vectors(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	uint64_t clock_ms = wire_u64(in);
	uint64_t position = wire_u64(in);
	channel->vectors_lsn = wire_u64(in); /* vectors are reported whether durable or not */
	unsigned membership = wire_u8(in);
	uint64_t arena_epoch = load_acquire(&channel->page->arena_epoch);
	bool is_behind = false;
	bool is_reloaded =
		!channel->is_ready && channel->has_reported && arena_epoch != channel->arena_epoch;
	while (in->left > 0) {
		struct vector reported;
		unsigned p = read_partition(channel, in);
		if (!wire_vector(in, &reported))
			break;
		const struct vector *v = load_filter_vector(&m->loading, p, &reported);
		if (!channel->is_ready) {
			if (!vector_includes(v, stored_get(&m->partition[p].applied)) &&
			    !replace_is_unfinished(m, p)) {
				is_behind = true;
				intake_note_loss(m, p);
			}
			stored_free(&m->partition[p].fed);
			m->partition[p].own_last = 0;
			partset_remove(&m->written, p);
		}
		note_vector(m, p, v);
		partset_add(&m->releasable, p);
	}
	if (m->consensus != NULL) {
		if (is_behind)
			note_torn(m, channel);
		if (is_reloaded)
			replace_note_loss(m);
		m->routing.is_current &= !is_reloaded;
	} else if (is_reloaded || is_behind) {
		catch_up_after_loss(m, channel->shard, "was reloaded");
		primary_note_loss(m);
	} else if (!channel->is_ready && m->crashes.has_final_cut) {
		catch_up_after_loss(m, channel->shard, "has recovered from a crash");
	}
	m->crashes.has_final_cut &= channel->is_ready;
	if (!wire_require(in, channel->is_polling))
		return;
	if (!channel->is_ready) {
		channel->arena_epoch = arena_epoch;
		channel->scanned = 0;
		if (m->causal == NULL)
			peer_cuts_forget(m);
		ownership_on_channel_ready(m, channel);
	}
	channel->scanned = num_max(channel->scanned, position);
	channel->clock_ms = clock_ms;
	channel->membership = membership;
	channel->membership_hash = channel->polled_membership_hash;
	channel->answered_us = channel->polled_us;
	channel->is_polling = false;
	channel->is_marking &= channel->wants_poll;
	channel->is_ready = channel->has_reported = true;
	libraries_note_poll(m, channel);
	m->had_data |= (membership & MEMBERSHIP_HAD_DATA) != 0;
	if (m->had_data)
		origins_add(m, &m->origins.with_data, m->self.node_id);
	else if (channels_have_reported(m))
		origins_add(m, &m->origins.without_data, m->self.node_id);
}

static void on_cut(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	uint64_t number = wire_u64(in), position = wire_u64(in);
	channel->cut = wire_cut_id(in);
	channel->vectors_lsn = channel->cut_lsn = wire_u64(in);
	(void)wire_require(in, channel->is_ready);
	while (in->left > 0) {
		struct vector v;
		unsigned p = read_partition(channel, in);
		if (!wire_vector(in, &v))
			break;
		note_vector(m, p, load_filter_vector(&m->loading, p, &v));
		partset_add(&m->releasable, p);
	}
	if (in->is_bad)
		return;
	channel->scanned = num_max(channel->scanned, position);
	if (m->causal == NULL) {
		intake_on_answer(m, channel->shard, number);
		return;
	}
	channel->committed_done = load_acquire(&channel->page->replica.committed_done);
	channel->committed = num_max(channel->committed, position);
	causal_on_shard_cut(m, channel, number, position);
}

static void on_refused(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	struct vector v;
	unsigned request = wire_u8(in);
	unsigned p = read_partition(channel, in);
	unsigned refusal = wire_u8(in);
	(void)wire_vector(in, &v);
	if (!wire_require(in, refusal != REFUSAL_NONE && refusal < REFUSAL__COUNT))
		return;
	if (request == WORKER_STATE_GET) {
		if (wire_require(in, channel->dump.stage == DUMP_REQUESTED))
			transfer_refuse(channel, refusal);
		return;
	}
	if (request == WORKER_TERM) {
		forms_note_refusal(m, p, refusal);
		return;
	}
	if (load_note_refusal(&m->loading, p, refusal))
		return;
	causal_note_refusal(m);
	/* A gap is the echo of an earlier refusal: these deltas were already on their way. */
	if (refusal == REFUSAL_GAP)
		repair_cancel(m, p);
	else if (refusal == REFUSAL_DIVERGED)
		repair_skip_backlogs(m, p);
	else
		repair_pause(m, p, refusal, stored_get(&m->partition[p].fed),
			     request == WORKER_STATE_PUT);
	if (!replace_is_due(m, p) && !FAULT_BREAKS("mesh.retry"))
		stored_set(&m->partition[p].fed, &v);
	if (m->causal == NULL)
		intake_note_refusal(m, p);
}

static void on_sync_message(struct mesh *m, struct worker_channel *channel, unsigned type,
			    struct wire *in)
{
	const bool is_dump =
		type == WORKER_STATE || type == WORKER_PIECE || type == WORKER_DIFF_ANSWER;
	if (is_dump)
		transfer_on_dump(channel, type, in);
	else if (type == WORKER_COPY_STATUS)
		copy_on_status(m, channel, in);
	else if (type == WORKER_DIFF_STATUS)
		copy_on_comparison(m, channel, in);
	else if (type == WORKER_SPOOLED)
		spool_on_answer(m, channel, in);
	else if (wire_require(in, type == WORKER_UNFINISHED))
		spool_on_unfinished(m, channel, in);
}

static bool on_message(struct mesh *m, struct worker_channel *channel, struct slice message)
{
	struct wire in = wire_of(message);
	const unsigned type = wire_u8(&in);
	if (type != WORKER_VECTORS)
		idle_note_activity(m);
	switch (type) {
	case WORKER_VECTORS:
		on_vectors(m, channel, &in);
		break;
	case WORKER_WAKE:
		channel->is_sleeping = wire_u8(&in) != 0;
		break;
	case WORKER_REFUSED:
		on_refused(m, channel, &in);
		break;
	case WORKER_CUT:
		on_cut(m, channel, &in);
		break;
	case WORKER_ROUND_DECLINED:
		if (wire_u64(&in) == m->round.number)
			abandon_round(m);
		break;
	case WORKER_DROPPED:
		release_on_dropped(m, channel, &in);
		break;
	case WORKER_LIBRARY:
		libraries_on_worker_notice(m, channel, &in);
		break;
	case WORKER_LIBRARIES:
		library_set_on_worker(m, &in);
		break;
	case WORKER_SUBSCRIBERS:
		subscribers_on_worker_counts(m, channel, &in);
		break;
	case WORKER_ACCESSES:
		accesses_on_worker_reads(m, &in);
		break;
	case WORKER_ACCESSES_COPY:
		accesses_on_worker_copy(m, &in);
		break;
	case WORKER_AUDITED:
		audit_relay_on_answer(m, channel, &in);
		break;
	default:
		on_sync_message(m, channel, type, &in);
	}
	return wire_require(&in, in.left == 0);
}

void shard_view_read(struct mesh *m, struct worker_channel *channel)
{
	struct mesh_stream *s = channel->stream;
	while (!s->is_finished && fifo_len(&s->in) >= sizeof(uint32_t)) {
		struct wire in = wire_of(fifo_bytes(&s->in));
		uint64_t len = wire_word(&in, sizeof(uint32_t));
		if (len <= WORKER_MESSAGE_MAX && len > in.left)
			return;
		if (len > WORKER_MESSAGE_MAX || !on_message(m, channel, wire_take(&in, len))) {
			events_log(m, true, "malformed message from worker %u", channel->shard);
			s->is_finished = true;
			return;
		}
		fifo_consume(&s->in, sizeof(uint32_t) + len);
	}
}
