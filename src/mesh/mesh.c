/* The driver's interface, and the order of work within a step.
 *
 * Invariant: input is handled before any output is made, and the link of a finished connection is
 * destroyed between the two.
 */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/keyspace.h"
#include "audit/audit.h"
#include "mesh-local.h"
#include "consensus/consensus.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "primary/primary.h"
#include "sync/sync.h"
#include "sync/causal/causal.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"

struct mesh *mesh_create(const struct mesh_config *config, const struct mesh_options *options,
			 struct mesh_time now)
{
	BH_ASSERT(config->node_id >= 1 && config->node_id <= NODE_ID_MAX);
	BH_ASSERT(config->shards >= 1 && config->shards <= BH_SHARDS_MAX);
	BH_ASSERT(strlen(config->cluster_name) < MESH_NAME_SIZE);
	struct mesh *m = mem_calloc(1, sizeof(*m));
	m->members.protocol_max = config->protocol_max != 0 ? config->protocol_max : PEER_VERSION;
	uint64_t newer = m->members.protocol_max - PEER_VERSION_OLDEST;
	m->self = (struct identity){ config->node_id, config->shards, config->instance,
				     newer << PEER_HELLO_VERSION_SHIFT | PEER_HELLO_REQUIRED |
					     PEER_HELLO_REMOVALS };
	m->may_adopt_rule = config->may_adopt_rule;
	memcpy(m->cluster_name, config->cluster_name, strlen(config->cluster_name));
	m->escrow_key_bound = config->escrow_key_bound;
	m->log = config->log;
	m->log_context = config->log_context;
	m->now = now;
	m->created_us = m->active_us = now.mono_us;
	m->offsets.own = config->offset;
	ack_hasten(m); /* the previous process may have been asked to */
	for (unsigned i = 0; i < config->shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		channel->shard = i;
		channel->page = config->pages[i];
		channel->first = channel->next_release = partition_first(i, config->shards);
		channel->end = partition_first(i + 1, config->shards);
		for (unsigned p = channel->first; p < channel->end; p++)
			m->partition[p].channel = channel;
	}
	ownership_init(m, config);
	subscribers_open(m, config);
	accesses_open(m, config);
	mesh_configure(m, options);
	causal_create(m, config);
	members_open(m, config->membership);
	intake_open(m);
	vetting_init(m);
	unawaited_init(m);
	consensus_open(m, config);
	catch_up_init(m, config->catch_up);
	primary_open(m, config);
	return m;
}

static void note_traffic(const struct mesh *m, struct mesh_stream *s)
{
	if (s->bytes_received > 0 || !mesh_wants_input(s))
		s->received_us = m->now.mono_us;
	if ((s->bytes_sent > 0 || fifo_len(&s->out) == 0) &&
	    (s->link == NULL || !flow_awaits_confirmation(s->link)))
		s->sent_us = m->now.mono_us;
	if (s->link != NULL) {
		struct peer *peer = s->link->peer;
		peer->bytes_sent += s->bytes_sent;
		peer->bytes_received += s->bytes_received;
		if (s->bytes_received > 0)
			peer->contact = m->now;
	}
	s->bytes_sent = s->bytes_received = 0;
}

static void read_input(struct mesh *m, bool is_tick)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (m->channel[i].stream != NULL) {
			note_traffic(m, m->channel[i].stream);
			shard_view_read(m, &m->channel[i]);
		}
	}
	rule_step(m);
	for (unsigned i = 0; i < m->connections; i++) {
		struct mesh_stream *s = m->connection[i];
		note_traffic(m, s);
		if (s->phase != PHASE_ESTABLISHED)
			handshake_step(m, s);
		if (fifo_len(&s->in) > 0)
			peer_input_read(m, s);
		if (is_tick)
			connection_tick(m, s);
	}
	for (unsigned i = m->links; i-- > 0;) {
		if (m->link[i]->stream->is_finished)
			link_destroy(m, m->link[i]);
	}
}

/* Returns true if there is more to send. Nothing announces that a shard has caught up with the
 * operations of the others, so records beyond the cut call for another look. */
static bool scan_to_cut(struct mesh *m, uint64_t *records)
{
	struct wal_live_cut cut;
	bool has_grown = false;
	if (prefix_applies(m))
		live_cuts_take(m->channel, m->self.shards, m->crashes.abandoned_shards, &cut);
	for (unsigned i = 0; i < m->self.shards; i++)
		has_grown |= shard_view_scan(m, &m->channel[i], records);
	if (!prefix_applies(m))
		return has_grown;
	has_grown |= live_cuts_advance(&m->live_cuts, m->channel, m->self.shards, &cut);
	for (unsigned i = 0; i < m->self.shards && m->links > 0; i++) {
		if (m->live_cuts.latest[i] < m->channel[i].committed)
			wake_in(m, BATCH_US);
	}
	return has_grown;
}

/* Returns true if there are new records. While this node keeps writing, it looks once per BATCH_US,
 * and less often above about 30,000 a second: wakeups and system calls cost more than deltas. While
 * clients wait for acknowledgements, only a large batch is followed by a pause. */
static bool scan_backlogs(struct mesh *m)
{
	enum { US_PER_RECORD = 32, BATCH_MAX_US = 8 * BATCH_US, LARGE_BATCH_RECORDS = 128 };
	uint64_t records = 0;
	bool has_grown = false;
	if ((m->links > 0 || m->consensus != NULL || prefix_applies(m)) &&
	    m->now.mono_us >= m->batch_us) {
		has_grown = scan_to_cut(m, &records);
		uint64_t pause_us = num_min(records * US_PER_RECORD, BATCH_MAX_US);
		const uint64_t least_records = ack_is_awaited(m) ? LARGE_BATCH_RECORDS : 1;
		if (has_grown && m->consensus == NULL && m->links > 0 &&
		    (records >= least_records || m->causal != NULL))
			m->batch_us = m->now.mono_us + num_max(pause_us, BATCH_US);
	}
	if (m->now.mono_us < m->batch_us && (m->causal != NULL || !shard_view_is_quiet(m)))
		wake_in(m, m->batch_us - m->now.mono_us);
	return has_grown;
}

/* The driver may drain a full stream without another event. */
static void watch_if_full(struct mesh *m, const struct mesh_stream *s)
{
	if (s != NULL && fifo_len(&s->out) >= WINDOW_BYTES && elapsed_us(m, s->sent_us) < TICK_US)
		wake_in(m, BATCH_US);
}

/* A tick's reports wait briefly for the answers to its polls. They are then current, and leave
 * together with the acknowledgements. */
static bool take_reports(struct mesh *m)
{
	enum { ANSWERS_US = 5000 };
	const uint64_t waited_us = elapsed_us(m, m->ticked_us);
	if (!m->owes_reports)
		return false;
	for (unsigned i = 0; i < m->self.shards && m->causal == NULL && waited_us < ANSWERS_US;
	     i++) {
		if (m->channel[i].is_ready && m->channel[i].answered_us < m->ticked_us) {
			wake_in(m, ANSWERS_US - waited_us);
			return false;
		}
	}
	m->owes_reports = false;
	return true;
}

/* In a large cluster, reports go out less often: that bounds the traffic of an idle node. */
static bool is_report_due(const struct mesh *m, struct peer_link *l)
{
	enum { REPORTS_PER_TICK = 8, TURN_TICKS_MAX = 8 };
	uint64_t ticks = num_min((m->links - 1) / REPORTS_PER_TICK + 1, TURN_TICKS_MAX);
	if (m->ticked_us < l->report.due_us)
		return false;
	l->report.due_us = m->ticked_us - m->ticked_us % TICK_US + ticks * TICK_US;
	return true;
}

static void write_links(struct mesh *m, bool is_tick)
{
	const bool has_grown = scan_backlogs(m), sends_reports = take_reports(m);
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		bool has_room = flow_room(l) > 0;
		l->push.has_more |= has_grown;
		bool may_send = members_send(m, l, is_tick);
		flow_confirm(m, l);
		if (!may_send)
			continue;
		origins_send(m, l);
		forms_send(m, l);
		definitions_send(m, l);
		subscribers_send(m, l);
		culprits_send(m, l);
		consensus_send(m, l);
		ack_step(m, l);
		durable_step(m, l);
		l->push.has_more &= sends_writes_to(m, l);
		if (has_room && l->push.has_more)
			push_send(m, l);
		if (has_room)
			transfer_send(m, l);
		lanes_flush(l);
		if (l->push.has_more || fifo_len(&l->transfer.chunks) > 0 ||
		    fifo_len(&l->lanes.queue) > 0)
			flow_note_backlog(m, l);
		bool is_due = sends_reports && is_report_due(m, l);
		if (is_due) {
			sizes_send(m, l);
			report_send(m, l);
		}
		announce_send(m, l, is_due);
		if (is_due)
			offsets_send(m, l);
		watch_if_full(m, l->stream);
	}
}

static void tick(struct mesh *m)
{
	definitions_tick(m);
	terms_tick(m);
	members_tick(m, link_destroy);
	rule_change_tick(m);
	catch_up_tick(m);
	shard_repair_tick(m);
	ownership_tick(m);
	absence_tick(m);
	offsets_tick(m);
	uint64_t membership_hash = members_hash(m);
	cluster_id_tick(m, membership_hash);
	if (rule_change_is_postponed(m))
		membership_hash = 0; /* the workers' background work would add writes */
	for (unsigned i = 0; i < m->self.shards; i++) {
		report_watermarks(m, &m->channel[i], membership_hash);
		m->channel[i].wants_poll = true;
	}
	m->is_repair_due = m->owes_reports = true;
}

uint64_t mesh_step(struct mesh *m, struct mesh_time now)
{
	bool is_tick = now.mono_us >= m->tick_us;
	m->now = now;
	if (is_tick)
		m->ticked_us = now.mono_us;
	m->deadline_us = UINT64_MAX;

	if (m->loading.stage == LOAD_SCANNING)
		mesh_note_loading(m);
	read_input(m, is_tick);
	version_tell_workers(m);
	vetting_step(m);
	inbox_step(m);
	libraries_step(m);
	if (is_tick)
		tick(m);
	if (m->is_repair_due)
		repair_step(m);
	spool_step(m);
	copy_step(m);
	for (unsigned i = 0; i < m->self.shards; i++)
		transfer_dump(m, &m->channel[i]);
	audit_step(m, is_tick);
	accesses_step(m, is_tick);
	crash_step(m);
	culprits_step(m);
	intake_step(m, is_tick);
	shard_view_follow_load(m);
	consensus_step(m, is_tick);
	primary_step(m, is_tick);
	if (is_tick && divergence_tick(m))
		catch_up_after_loss(m, m->divergence.replaced_shard,
				    "has taken the primary's copy");
	write_links(m, is_tick);
	rule_change_step(m);
	causal_step(m);
	messages_step(m);
	read_barrier_step(m);
	definition_acks_step(m);
	for (unsigned i = 0; i < m->links; i++)
		lanes_flush(m->link[i]);
	for (unsigned i = 0; i < m->self.shards; i++) {
		subscribers_feed(m, &m->channel[i]);
		shard_view_flush(m, &m->channel[i]);
		watch_if_full(m, m->channel[i].stream);
	}
	m->tick_us = idle_next_tick_us(m);
	return num_max(num_min(m->deadline_us, m->tick_us), now.mono_us);
}

void mesh_close(struct mesh *m, struct mesh_stream *s, const char *cause)
{
	if (s->channel != NULL) {
		shard_view_detach(m, s->channel);
		return;
	}
	if (s->phase == PHASE_DIALING && s->dialed != NULL)
		announce_note_failed_dial(m, s->dialed);
	/* The last bytes may hold the peer's last writes, or its reason. */
	s->is_closing = true;
	note_traffic(m, s);
	peer_input_read(m, s);
	bool is_truncated = s->phase >= PHASE_HELLO_SENT && fifo_len(&s->in) > 0;
	connection_end(m, s, PEER_BYE_FAILED, "%s%s", is_truncated ? "truncated message: " : "",
		       cause != NULL ? cause : "connection closed");
	connection_destroy(m, s);
	for (unsigned i = 0; i < m->self.shards; i++)
		shard_view_flush(m, &m->channel[i]);
}

bool mesh_wants_input(const struct mesh_stream *s)
{
	if (s->is_finished)
		return false;
	return s->link != NULL || s->channel != NULL || fifo_len(&s->in) < 2 * PEER_HANDSHAKE_MAX;
}

void mesh_receive(struct mesh_stream *s, struct slice bytes)
{
	buf_append(&s->in.buf, bytes.ptr, bytes.len);
	s->bytes_received += bytes.len;
	s->total_received += bytes.len;
}

struct slice mesh_output(const struct mesh_stream *s)
{
	return fifo_bytes(&s->out);
}

void mesh_sent(struct mesh_stream *s, uint64_t bytes)
{
	BH_ASSERT(bytes <= fifo_len(&s->out));
	fifo_consume(&s->out, bytes);
	s->bytes_sent += bytes;
	s->total_sent += bytes;
	if (s->link != NULL)
		lanes_flush(s->link);
}

bool mesh_is_finished(const struct mesh_stream *s)
{
	return s->is_finished;
}

void mesh_configure(struct mesh *m, const struct mesh_options *options)
{
	if (options->node_memory != m->node_memory) {
		PARTSET_EACH (p, &m->paused)
			repair_retry_now(m, p);
	}
	m->node_memory = options->node_memory;
	m->sends_only_durable = options->sends_only_durable;
	m->consistency_wait_us = options->consistency_wait_ms * 1000;
	m->catch_up.serves_while_syncing = options->serves_while_syncing;
	m->repairs_shards = options->repairs_shards;
	m->audit.interval_ms = options->audit_interval_ms;
	m->accesses.is_wanted = options->evicts_by_access;
	m->origins.merge_data = options->merge_data;
	m->origins_version++;
	ownership_configure(m, options);
	primary_configure(m, options);
	reach_configure(m, options);
	seeds_configure(m, options);
	members_configure(m, options);
}
