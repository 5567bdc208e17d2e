/* The receiver's side of a state sync from version 3 on (crdt/copy.h). It asks its worker how far
 * it has got, asks the source for the rest, and passes pieces one way and acknowledgements the
 * other. A source with little data answers with a whole state instead (transfer.c).
 *
 * Only two requests at a time are with a worker, so that live deltas pass between the pieces. The
 * source's window bounds those that wait. They also wait while the worker's disk is behind, since
 * the worker could only wait for it together with its clients.
 *
 * A node that has much of the partition compares it first (crdt/diff.h). It takes a copy only if
 * the diff is large and both copies fit in memory, since clients are served throughout then.
 * Without that room the diff goes to disk (spool.c). A partition that has diverged is not compared,
 * but always takes the copy, which replaces it. Without room for both, the copy goes to disk.
 *
 * The replica of a primary does none of that. Its copies go to the redo file (prefix/redo.c).
 *
 * Invariant: a partition has an attempt only in REPAIR_STATE. Whatever names another is dropped.
 */
#include "sync/sync.h"

#include "bulkhead/base/spill.h"
#include "bulkhead/crdt/copy.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"

enum {
	UNANSWERED_MAX = 2,
	GAPS_MAX = 8, /* in a row, before a copy is tried that seems not to fit */
	QUEUED_BYTES_MAX = 64 << 20,
};

static void queue_request(struct mesh *m, enum worker_message type, unsigned p)
{
	struct buf *queue = &m->partition[p].channel->copy_requests.buf;
	size_t begin = worker_message_begin(queue, type);
	wire_put_u8(queue, p);
	wire_put_varint(queue, m->partition[p].repair.attempt);
	wire_end_section(queue, begin);
}

static bool is_current(const struct mesh *m, unsigned p, uint64_t attempt)
{
	const struct repair *r = &m->partition[p].repair;
	return attempt != 0 && r->attempt == attempt;
}

/* How a worker's answer to a request about a copy or a comparison begins. */
struct status {
	unsigned partition, refusal;
	struct wire rest;
};

/* Counts the answer. Returns false if it is malformed, or its attempt has ended. */
static bool take_status(const struct mesh *m, struct worker_channel *channel, struct wire *in,
			struct status *ret)
{
	ret->partition = wire_u8(in);
	const uint64_t attempt = wire_varint(in);
	ret->refusal = wire_u8(in);
	ret->rest = wire_of(wire_take(in, in->left));
	if (!wire_require(in, channel->copy_unanswered > 0 && ret->refusal < REFUSAL__COUNT))
		return false;
	channel->copy_unanswered--;
	return is_current(m, ret->partition, attempt);
}

/* The worker drops only writes that have been saved, and only for a copy of the same history. */
static void ask_to_replace(struct mesh *m, unsigned p)
{
	struct mesh_partition *part = &m->partition[p];
	struct buf *queue = &part->channel->copy_requests.buf;
	const size_t begin = worker_message_begin(queue, WORKER_COPY_ASK);
	wire_put_u8(queue, p);
	wire_put_varint(queue, part->repair.attempt);
	wire_put_vector(queue, stored_get(&part->fed));
	wire_put_vector(queue, peer_latest(part->repair.source, p));
	wire_end_section(queue, begin);
}

static void end_request(struct peer_link *l, unsigned p, bool is_complete)
{
	if (!partset_has(&l->transfer.copying, p))
		return;
	partset_remove(&l->transfer.copying, p);
	size_t begin = peer_begin(link_out(l), PEER_COPY_END);
	wire_put_u8(link_out(l), p);
	wire_put_u8(link_out(l), is_complete);
	wire_end_section(link_out(l), begin);
}

static void send_offset(struct repair *r, unsigned p, bool needs_copy, uint64_t id, uint64_t offset)
{
	struct buf *out = link_out(r->source);
	bool is_first = r->copy == REPAIR_ASKS_WORKER;
	size_t begin = peer_begin(out, is_first ? PEER_COPY_GET : PEER_COPY_ACK);
	wire_put_u8(out, p);
	wire_put_varint(out, r->attempt);
	wire_put_u64(out, id);
	wire_put_varint(out, offset);
	if (is_first)
		wire_put_u8(out, needs_copy);
	wire_end_section(out, begin);
	partset_add(&r->source->transfer.asked, p);
	partset_add(&r->source->transfer.copying, p);
	r->copy = REPAIR_ASKS_SOURCE;
}

/* Returns false if the reference is malformed. */
static bool adopt(struct mesh *m, unsigned p, struct slice reference)
{
	struct buf state = { 0 };
	if (!state_is_reference(reference) || reference.ptr[0] != p)
		return false;
	buf_append(&state, reference.ptr, reference.len);
	(void)repair_merge_state(m, m->partition[p].repair.source, &state);
	buf_free(&state);
	return true;
}

/* ---- beginning ---- */

/* Otherwise the two have to be merged, so neither is a prefix of the other. */
static bool is_for_file(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return prefix_holds(m, p) && (m->consensus != NULL || divergence_is_source(m, l, p) ||
				      stored_includes(&l->report.latest[p], &m->partition[p].fed));
}

/* A merge would put this partition ahead of the others. So a replica waits until its primary has
 * taken the writes that are in the way, such as its claims. */
static bool awaits_primary(const struct mesh *m, unsigned p)
{
	const struct peer_link *l = link_of_node(m, m->members.table.primary[p].node_id);
	return prefix_holds(m, p) && reach_hears(m, l) &&
	       partset_has(&l->primary.stance.writing, p);
}

bool copy_may_begin(struct mesh *m, const struct peer_link *l, unsigned p)
{
	return is_for_file(m, l, p) ? intake_prepare_copy(m) : !awaits_primary(m, p);
}

void copy_begin(struct mesh *m, unsigned p)
{
	struct repair *r = &m->partition[p].repair;
	r->attempt = ++m->copy_attempts;
	r->copy = REPAIR_ASKS_WORKER;
	r->has_compared = r->owes_ack = false;
	r->replaces = divergence_is_source(m, r->source, p);
	r->is_for_file = m->redo.is_open && is_for_file(m, r->source, p);
	if (r->is_for_file)
		send_offset(r, p, true, m->redo.copy[p].id, m->redo.copy[p].offset);
	else if (r->replaces)
		ask_to_replace(m, p);
	else
		queue_request(m, WORKER_COPY_ASK, p);
}

/* ---- pieces ---- */

static void file_piece(struct mesh *m, struct peer_link *l, const struct piece *piece,
		       struct slice fields)
{
	const unsigned p = piece->partition;
	struct repair *r = &m->partition[p].repair;
	const struct vector *fed = stored_get(&m->partition[p].fed);
	r->owes_ack = true;
	if (!m->redo.is_open || !redo_add_piece(&m->redo, piece, fields)) {
		repair_cancel(m, p);
		return;
	}
	if (!piece->is_last)
		return;
	end_request(l, p, true);
	if (r->replaces
		    ? !divergence_is_source(m, l, p) || !vector_has_diverged(fed, &piece->vector)
		    : !vector_includes(&piece->vector, fed) ||
			      unawaited_blocks_vector(m, p, &piece->vector)) {
		repair_cancel(m, p);
		return;
	}
	redo_note_copy(&m->redo, piece, r->replaces ? fed : NULL);
	repair_note_filed_copy(m, l, p, &piece->vector);
}

void copy_on_piece(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const struct slice fields = { in->at, in->left };
	struct piece piece;
	if (!piece_decode(in, &piece))
		return;
	struct mesh_partition *part = &m->partition[piece.partition];
	struct fifo *queue = &part->channel->copy_requests;
	l->transfer.chunk_us = m->now.mono_us;
	if (!is_current(m, piece.partition, piece.attempt) || part->repair.source != l)
		return;
	if (fifo_len(queue) > QUEUED_BYTES_MAX) {
		repair_cancel(m, piece.partition);
		return;
	}
	/* The copy includes the deltas that arrive before its end. */
	if (piece.is_last)
		repair_hold_deltas(m, piece.partition, 0);
	else
		repair_release_deltas(m, piece.partition);
	part->repair.copy_node = l->peer->node_id;
	if (part->repair.is_for_file) {
		file_piece(m, l, &piece, fields);
		return;
	}
	worker_message_put(&queue->buf, WORKER_COPY_PUT, fields);
}

/* ---- comparisons ---- */

/* Plain partitions cannot be compared, and the answers of release 0.4.0 can leave removed elements
 * in place. The source then sends its copy, which goes to the spool if there is no room in
 * memory. */
static bool compares_keys(const struct mesh *m, unsigned p)
{
	const struct repair *r = &m->partition[p].repair;
	return !r->replaces && !vector_is_plain(peer_latest(r->source, p)) &&
	       !vector_is_plain(stored_get(&m->partition[p].fed)) &&
	       (r->source->stream->remote.recoveries & PEER_HELLO_REMOVALS) != 0;
}

static bool can_compare(const struct mesh *m, unsigned p, bool may_spool)
{
	const struct repair *r = &m->partition[p].repair;
	return r->copy == REPAIR_ASKS_WORKER && !r->has_compared &&
	       m->partition[p].channel->has_reported && (compares_keys(m, p) || may_spool);
}

static void retry_soon(struct mesh *m, unsigned p)
{
	repair_cancel(m, p);
	m->partition[p].repair.retry_us = m->now.mono_us + TICK_US;
}

static void begin_comparison(struct mesh *m, unsigned p, bool may_spool)
{
	struct worker_channel *channel = m->partition[p].channel;
	struct repair *r = &m->partition[p].repair;
	if (may_spool && !spool_reserve(m, p)) {
		retry_soon(m, p);
		return;
	}
	r->copy = REPAIR_COMPARES;
	r->has_compared = true;
	struct buf *queue = &channel->copy_requests.buf;
	size_t begin = worker_message_begin(queue, WORKER_DIFF_BEGIN);
	wire_put_u8(queue, p);
	wire_put_varint(queue, r->attempt);
	wire_put_u8(queue, compares_keys(m, p) ? may_spool : DIFF_OF_COPY);
	wire_end_section(queue, begin);
}

void copy_on_answer(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const struct slice answer = { in->at, in->left };
	const unsigned p = wire_u8(in);
	const uint64_t attempt = wire_varint(in);
	struct mesh_partition *part = &m->partition[p];
	(void)wire_take(in, in->left);
	l->transfer.chunk_us = m->now.mono_us;
	partset_remove(&l->transfer.queried, p);
	if (!is_current(m, p, attempt) || part->repair.source != l ||
	    !wire_require(in, part->repair.copy == REPAIR_AWAITS_ANSWER))
		return;
	part->repair.copy = REPAIR_COMPARES;
	worker_message_put(&part->channel->copy_requests.buf, WORKER_DIFF_STEP, answer);
}

static void send_query(struct repair *r, unsigned p, struct slice query)
{
	link_put(r->source, PEER_DIFF_QUERY, query);
	partset_add(&r->source->transfer.copying, p);
	partset_add(&r->source->transfer.queried, p);
	r->copy = REPAIR_AWAITS_ANSWER;
}

/* A copy needs no backlog and takes values of any size. Asking the worker again leads to one. */
static void abandon_comparison(struct mesh *m, unsigned p, enum refusal refusal)
{
	struct repair *r = &m->partition[p].repair;
	if (refusal != REFUSAL_GAP && refusal != REFUSAL_TOO_LARGE) {
		repair_pause(m, p, refusal, stored_get(&r->goal), true);
		return;
	}
	/* The usual gap is that the source has merged a diff of this node's. */
	const bool starts_over =
		refusal == REFUSAL_GAP && spool_is_reserved(m, p) && ++r->gaps < GAPS_MAX;
	if (starts_over) {
		retry_soon(m, p);
		return;
	}
	copy_begin(m, p);
	r->has_compared = true;
	r->gaps = 0;
}

static void ask_for_spooled_copy(struct mesh *m, unsigned p, struct wire *progress)
{
	struct repair *r = &m->partition[p].repair;
	const uint64_t id = wire_u64(progress), offset = wire_varint(progress);
	if (r->copy == REPAIR_COMPARES) {
		spool_start_over(m, p);
		r->copy = REPAIR_ASKS_WORKER;
	}
	send_offset(r, p, true, id, offset);
}

void copy_on_comparison(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	struct status status;
	if (!take_status(m, channel, in, &status))
		return;
	const unsigned p = status.partition;
	struct wire rest = status.rest;
	struct repair *r = &m->partition[p].repair;
	if (status.refusal != REFUSAL_NONE) {
		abandon_comparison(m, p, status.refusal);
		return;
	}
	const unsigned stage = wire_u8(&rest);
	const uint64_t id = wire_u64(&rest);
	const struct slice spooled = wire_bytes(&rest);
	if (spool_is_reserved(m, p))
		spool_append(m, id, spooled, stage == DIFF_SPOOLED);
	if (stage == DIFF_COPYING) {
		ask_for_spooled_copy(m, p, &rest);
		return;
	}
	if (stage == DIFF_COMPARING) {
		if (!inbox_is_flowing(m, p))
			inbox_discard(r->source, p); /* the next answer includes them */
		send_query(r, p, wire_take(&rest, rest.left));
		return;
	}
	end_request(r->source, p, true);
	r->gaps = r->stalls = 0;
	r->has_outgrown = false;
	if (stage == DIFF_HELD) {
		(void)wire_require(in, adopt(m, p, wire_take(&rest, rest.left)));
	} else {
		peer_cuts_note_repair(m);
		repair_note_state(m, r->source, p);
		repair_cancel(m, p);
	}
}

/* ---- copies ---- */

/* A copy that seems not to fit is tried anyway, because the source's may be smaller. A primary does
 * not repeat that, because each attempt fills the memory that its clients need. */
static bool spares_clients(const struct mesh *m, unsigned p)
{
	const struct repair *r = &m->partition[p].repair;
	return r->copy == REPAIR_ASKS_WORKER && r->refusal == REFUSAL_MEMORY &&
	       partset_has(&m->primary.active, p);
}

/* The node chooses a copy by the size of its own partition, but the source's may be much larger.
 * That is no reason to pause. */
static bool can_turn_to_spool(const struct mesh *m, unsigned p)
{
	const struct repair *r = &m->partition[p].repair;
	return (r->has_compared || r->replaces) && !r->has_outgrown && r->refusal == REFUSAL_NONE &&
	       m->spool.stage != SPOOL_NO_FILE;
}

void copy_on_status(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	struct status status;
	if (!take_status(m, channel, in, &status))
		return;
	struct wire rest = status.rest;
	const unsigned p = status.partition, refusal = status.refusal, stage = wire_u8(&rest);
	const bool needs_copy = wire_u8(&rest) != 0 || m->partition[p].repair.replaces;
	const uint64_t crowded_bytes = wire_varint(&rest), offset = wire_varint(&rest);
	struct repair *r = &m->partition[p].repair;
	if (!wire_require(in, !rest.is_bad))
		return;
	bool is_crowded =
		stage == COPY_RECEIVING && crowded_bytes > m->node_memory / COPY_LARGE_SHARE;
	const bool needs_spool = spool_blocks(m, p);
	const bool was_short = r->refusal == REFUSAL_MEMORY || r->has_outgrown;
	const bool lacks_room = is_crowded || refusal == REFUSAL_MEMORY || was_short || needs_spool;
	const bool may_spool = lacks_room && m->spool.stage != SPOOL_NO_FILE;
	const bool compares = needs_copy || needs_spool;
	if ((refusal == REFUSAL_NONE || refusal == REFUSAL_MEMORY) && offset == 0 && compares &&
	    can_compare(m, p, may_spool)) {
		begin_comparison(m, p, may_spool);
	} else if (refusal == REFUSAL_GAP) {
		repair_cancel(m, p);
	} else if (refusal == REFUSAL_MEMORY && can_turn_to_spool(m, p)) {
		end_request(r->source, p, true);
		r->has_outgrown = true;
		retry_soon(m, p);
	} else if (refusal != REFUSAL_NONE || (is_crowded && spares_clients(m, p))) {
		/* The source need not keep a copy that the worker has discarded. */
		end_request(r->source, p, offset == 0 && r->copy == REPAIR_ASKS_SOURCE);
		repair_pause(m, p, refusal != REFUSAL_NONE ? refusal : REFUSAL_MEMORY,
			     stored_get(&r->goal), r->copy != REPAIR_ASKS_WORKER);
	} else if (stage == COPY_RECEIVING) {
		send_offset(r, p, needs_copy, wire_u64(&rest), offset);
	} else {
		end_request(r->source, p, true);
		if (stage == COPY_MERGING)
			queue_request(m, WORKER_COPY_STEP, p);
		else
			(void)wire_require(in, adopt(m, p, wire_take(&rest, rest.left)));
	}
}

static void feed(struct mesh *m, struct worker_channel *channel)
{
	if (fifo_len(&channel->copy_requests) > 0 && channel_waits_for_disk(m, channel)) {
		wake_in(m, BATCH_US);
		return;
	}
	while (fifo_len(&channel->copy_requests) > 0 && channel->copy_unanswered < UNANSWERED_MAX) {
		struct wire queue = wire_of(fifo_bytes(&channel->copy_requests));
		struct wire message = wire_of(wire_section(&queue));
		unsigned type = wire_u8(&message);
		const struct slice fields = { message.at, message.left };
		unsigned p = wire_u8(&message);
		if (spool_is_behind(m, p))
			return;
		if (is_current(m, p, wire_varint(&message))) {
			channel_put(channel, type, fields);
			channel->copy_unanswered++;
		}
		fifo_consume(&channel->copy_requests,
			     fifo_len(&channel->copy_requests) - queue.left);
	}
}

/* Returns true if this node is on either side of a comparison, or spools a copy. */
static bool has_comparison(const struct mesh *m)
{
	bool has = m->spool.stage == SPOOL_RECEIVING;
	PARTSET_EACH (p, &m->repairing) {
		const struct repair *r = &m->partition[p].repair;
		has |= r->attempt != 0 &&
		       (r->copy == REPAIR_COMPARES || r->copy == REPAIR_AWAITS_ANSWER);
	}
	for (unsigned i = 0; i < m->links; i++) {
		PARTSET_EACH (p, &m->link[i]->transfer.wanted)
			has |= m->link[i]->transfer.copy[p].query.len > 0;
	}
	return has;
}

/* An answer can outlast its comparison: in the worker, on a link, or in a buffer here. */
static bool may_have_late_answer(struct mesh *m)
{
	bool may = spill_is_in_use();
	for (unsigned i = 0; i < m->self.shards; i++)
		may |= m->channel[i].dump.stage != DUMP_NONE && m->channel[i].dump.is_answer;
	for (unsigned i = 0; i < m->links; i++) {
		struct partset *queried = &m->link[i]->transfer.queried;
		*queried = partset_common(*queried, &m->repairing);
		may |= !partset_is_empty(queried);
	}
	return may;
}

void copy_step(struct mesh *m)
{
	/* Its messages have whole elements, and pass through several buffers of this process. */
	(void)spill_set_automatic(may_have_late_answer(m) || has_comparison(m));
	PARTSET_EACH (p, &m->repairing) {
		struct repair *r = &m->partition[p].repair;
		if (r->is_for_file && !m->redo.is_open)
			repair_cancel(m, p);
		if (!r->is_for_file || !r->owes_ack || redo_is_behind(&m->redo))
			continue;
		r->owes_ack = false;
		send_offset(r, p, true, m->redo.copy[p].id, m->redo.copy[p].offset);
	}
	for (unsigned i = 0; i < m->self.shards; i++)
		feed(m, &m->channel[i]);
	for (unsigned i = 0; i < m->links; i++) {
		PARTSET_EACH (p, &m->link[i]->transfer.copying) {
			const struct repair *r = &m->partition[p].repair;
			if (r->attempt == 0 || r->source != m->link[i])
				end_request(m->link[i], p, false);
		}
	}
}
