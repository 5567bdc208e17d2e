/* The worker's side of the messages in crdt/channel.h.
 *
 * Invariant: requests are answered in order, and handling one twice changes nothing, except that a
 * message is published again.
 */
#include "crdt-local.h"

#include "bulkhead/base/spill.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/crdt/term.h"
#include "bulkhead/store/post_client.h"
#include "audit/audit.h"
#include "copy/copy.h"
#include "diff/diff.h"
#include "merge/merge.h"
#include "object/recent.h"
#include "object/stamps.h"
#include "object/subscribers.h"
#include "round-local.h"

void replica_connect(struct replica *r)
{
	memset(r->is_reported, 0, sizeof(r->is_reported));
	r->wants_wake = r->is_cut_due = false;
	r->libraries_offered = 0;
	r->unsent = UINT64_MAX;
	subscribers_reset(r);
	accesses_reset(r);
	audit_cancel_all(r);
	in_place_reset(r);
}

void serve_put_refusal(const struct replica *r, enum worker_message request, unsigned partition,
		       enum refusal refusal, struct buf *out)
{
	if (refusal == REFUSAL_NONE)
		return;
	size_t begin = worker_message_begin(out, WORKER_REFUSED);
	wire_put_u8(out, request);
	wire_put_u8(out, partition);
	wire_put_u8(out, refusal);
	wire_put_vector(out, replicated_vector(r->sh, partition));
	wire_end_section(out, begin);
}

static void serve_deltas(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out)
{
	bool is_refused[BH_PARTITIONS] = { 0 };
	struct merge_ahead ahead = { 0 };
	while (in->left > 0) {
		merge_look_ahead(&ahead, r, *in);
		struct slice delta = wire_bytes(in);
		if (!wire_require(in, delta.len > 0) || is_refused[delta.ptr[0]])
			continue;
		enum refusal refusal = merge_delta(r, delta, pressure);
		is_refused[delta.ptr[0]] = refusal != REFUSAL_NONE;
		serve_put_refusal(r, WORKER_DELTAS, delta.ptr[0], refusal, out);
	}
}

void serve_put_vectors(struct replica *r, struct buf *out)
{
	for (unsigned p = r->first; p < r->end; p++) {
		if (r->is_reported[p])
			continue;
		r->is_reported[p] = true;
		wire_put_u8(out, p);
		wire_put_vector(out, replicated_vector(r->sh, p));
	}
}

static void serve_poll(struct replica *r, struct wire *in, struct buf *out)
{
	struct shard *sh = r->sh;
	libraries_offer(r, out);
	accesses_report(r, true, out);
	const uint64_t clock_ms = replica_promise_clock(r);
	r->unsent = wire_u64(in);
	r->poll_flags = wire_u8(in);
	r->reformed_keys = 0;
	assembly_sweep(r);
	backlog_publish(sh);
	unfinished_report(r, out);
	size_t begin = worker_message_begin(out, WORKER_VECTORS);
	wire_put_u64(out, clock_ms);
	wire_put_u64(out, sh->page->replica.end);
	wire_put_u64(out, sh->page->log.end);
	wire_put_u8(out, replicated_membership(sh));
	serve_put_vectors(r, out);
	wire_end_section(out, begin);
}

static void serve_watermarks(struct replica *r, struct wire *in)
{
	retention_on_watermarks(r, in);
	replica_hear_clock(r, wire_u64(in));
	replica_hear_lost_stamp(r, wire_u64(in));
	r->incarnation = wire_u64(in);
	retention_update(r);
}

static void serve_state_get(struct replica *r, struct wire *in, struct buf *out)
{
	unsigned partition = wire_u8(in);
	if (!wire_require(in, replica_owns(r, partition)))
		return;
	size_t start = out->len, begin = worker_message_begin(out, WORKER_STATE);
	wire_put_u64(out, r->sh->page->log.end);
	enum refusal refusal =
		r->is_unfinished[partition] ? REFUSAL_GAP : replica_dump_state(r, partition, out);
	wire_end_section(out, begin);
	if (refusal != REFUSAL_NONE)
		out->len = start;
	serve_put_refusal(r, WORKER_STATE_GET, partition, refusal, out);
}

static void serve_copy_get(struct replica *r, struct wire *in, struct buf *out)
{
	struct wire partition = *in;
	if (!replica_can_copy(r))
		(void)upgrade_step(r);
	if (!source_serve_get(r, in, out))
		serve_state_get(r, &partition, out);
}

static void serve_state_put(struct replica *r, struct wire *in, enum refusal pressure,
			    struct buf *out)
{
	const struct slice state = wire_take(in, in->left);
	if (!wire_require(in, state.len > 0))
		return;
	enum refusal refusal = receiver_foresee(r, state, pressure);
	if (refusal == REFUSAL_NONE)
		refusal = receiver_merge_state(r, state);
	serve_put_refusal(r, WORKER_STATE_PUT, state.ptr[0], refusal, out);
}

static void serve_load_drop(struct replica *r, struct wire *in, struct buf *out)
{
	struct vector goal, replaced;
	const unsigned partition = wire_u8(in);
	if (wire_vector(in, &goal) && wire_vector(in, &replaced) &&
	    wire_require(in, replica_owns(r, partition)))
		serve_put_refusal(r, WORKER_LOAD_DROP, partition,
				  receiver_drop(r, partition, &goal, &replaced), out);
}

static void serve_load_piece(struct replica *r, struct wire *in, enum refusal pressure,
			     struct buf *out)
{
	struct piece piece;
	if (piece_decode(in, &piece) && wire_require(in, replica_owns(r, piece.partition)))
		serve_put_refusal(r, WORKER_LOAD_PIECE, piece.partition,
				  receiver_load(r, &piece, pressure), out);
}

/* Returns false if the message is not about a state sync. */
static bool serve_copy(struct replica *r, unsigned type, struct wire *in, enum refusal pressure,
		       struct buf *out)
{
	if (type == WORKER_COPY_PUT && compare_serve_piece(r, in, out))
		return true;
	if (type == WORKER_COPY_GET)
		serve_copy_get(r, in, out);
	else if (type == WORKER_COPY_END)
		source_serve_end(r, in);
	else if (type == WORKER_LOAD_DROP)
		serve_load_drop(r, in, out);
	else if (type == WORKER_LOAD_PIECE)
		serve_load_piece(r, in, pressure, out);
	else if (type == WORKER_COPY_ASK || type == WORKER_COPY_PUT || type == WORKER_COPY_STEP)
		receiver_serve(r, type, in, pressure, out);
	else if (type == WORKER_DIFF_QUERY)
		answer_serve(r, in, out);
	else if (type == WORKER_DIFF_BEGIN || type == WORKER_DIFF_STEP)
		compare_serve(r, type, in, out);
	else if (type == WORKER_SPOOL)
		in_place_serve(r, in, pressure, out);
	else
		return false;
	return true;
}

/* Comparisons and merges handle each element whole, in several buffers. Making a piece spills only
 * what it has to (log/checkpoint.c), because its buffer holds a window of ordinary pieces. */
static bool serve_sync(struct replica *r, unsigned type, struct wire *in, enum refusal pressure,
		       struct buf *out)
{
	const bool was_automatic = spill_set_automatic(type != WORKER_COPY_GET);
	const bool is_known = serve_copy(r, type, in, pressure, out);
	(void)spill_set_automatic(was_automatic);
	return is_known;
}

static void serve_sleep(struct replica *r, struct wire *in)
{
	r->wake_after = wire_u64(in);
	r->may_repeat_wake = wire_u8(in) != 0 && r->config.mono_ms != NULL;
	r->wants_wake = true;
}

static void serve_claim(struct replica *r, struct wire *in)
{
	unsigned partition = wire_u8(in);
	if (wire_require(in, replica_owns(r, partition)))
		replica_claim(r, partition);
}

static void serve_term(struct replica *r, struct wire *in, struct buf *out)
{
	const unsigned partition = wire_u8(in);
	const uint64_t term = wire_varint(in);
	if (wire_require(in, replica_owns(r, partition) && term > 0 && term <= TERM_MAX))
		serve_put_refusal(r, WORKER_TERM, partition, replica_mark_term(r, partition, term),
				  out);
}

static void serve_drop(struct replica *r, struct wire *in, struct buf *out)
{
	struct vector safe;
	unsigned partition = wire_u8(in);
	if (!wire_vector(in, &safe) || !wire_require(in, replica_owns(r, partition)))
		return;
	audit_cancel(r, partition);
	source_cancel(r, partition);
	receiver_cancel(r, partition);
	drop_require_verification(r);
	compare_cancel(r, partition);
	bool is_dropped = !r->is_unfinished[partition] && replica_drop(r, partition, &safe);
	backlog_publish(r->sh);
	size_t begin = worker_message_begin(out, WORKER_DROPPED);
	wire_put_u8(out, partition);
	wire_put_u8(out, is_dropped);
	wire_put_u64(out, r->sh->page->replica.end);
	wire_end_section(out, begin);
}

static enum refusal publish(struct replica *r, void *arg)
{
	struct wire in = *(const struct wire *)arg;
	unsigned partition = wire_u8(&in), kind = wire_u8(&in);
	struct slice channel = wire_bytes(&in), message = wire_take(&in, in.left);
	if (in.is_bad || !replica_owns(r, partition) ||
	    (kind != CHANNEL_EXACT && kind != CHANNEL_SHARD))
		return REFUSAL_MALFORMED;
	(void)post_from_client(r->sh,
			       &(struct post_message){ kind, (uint32_t)channel.len, channel.ptr,
						       message.ptr, message.len });
	return REFUSAL_NONE;
}

void serve_publish_message(struct replica *r, struct wire message)
{
	(void)replica_transact(r, publish, &message); /* at most once */
}

bool replica_serve(struct replica *r, struct slice message, enum refusal pressure, struct buf *out)
{
	struct wire in = wire_of(message);
	const unsigned type = wire_u8(&in);
	replica_review_trial(r);
	switch (type) {
	case WORKER_DELTAS:
		serve_deltas(r, &in, pressure, out);
		break;
	case WORKER_POLL:
		serve_poll(r, &in, out);
		break;
	case WORKER_SLEEP:
		serve_sleep(r, &in);
		break;
	case WORKER_STATE_GET:
		serve_state_get(r, &in, out);
		break;
	case WORKER_STATE_PUT:
		serve_state_put(r, &in, pressure, out);
		break;
	case WORKER_WATERMARKS:
		serve_watermarks(r, &in);
		break;
	case WORKER_MEMBERS:
		retention_on_members(r, &in);
		break;
	case WORKER_PUBLISH:
		serve_publish_message(r, in);
		break;
	case WORKER_ROUND:
		round_stage(r, &in, pressure, out);
		break;
	case WORKER_COMMITTED:
	case WORKER_CLOSE_WAL: /* these two are for the host */
	case WORKER_SYNC_WAL:
		break;
	case WORKER_CLAIM:
		serve_claim(r, &in);
		break;
	case WORKER_TERM:
		serve_term(r, &in, out);
		break;
	case WORKER_DROP:
		serve_drop(r, &in, out);
		break;
	case WORKER_PROTOCOL:
		r->protocol = wire_u8(&in);
		(void)upgrade_step(r);
		break;
	case WORKER_LIBRARY:
		libraries_serve(r, &in, pressure, out);
		break;
	case WORKER_SUBSCRIBERS:
		subscribers_serve(r, &in);
		break;
	case WORKER_ACCESSES:
		accesses_merge(r, &in);
		break;
	case WORKER_ACCESSES_GET:
		accesses_copy(r, &in, out);
		break;
	case WORKER_AUDIT:
		audit_serve(r, &in, pressure, out);
		break;
	default:
		return serve_sync(r, type, &in, pressure, out) && !in.is_bad;
	}
	return !in.is_bad;
}

/* Gossip does not push merged deltas, but its cursors must pass them before the ring wraps. */
static bool is_wake_due(const struct replica *r)
{
	const uint64_t end = r->sh->page->replica.end;
	if (!r->wants_wake || end <= r->wake_after)
		return false;
	return r->sh->page->replica.local_end > r->wake_after ||
	       end - r->wake_after > r->config.backlog_bytes / 8;
}

void replica_flush(struct replica *r, struct buf *out)
{
	const bool is_drained = out->len == 0;
	backlog_publish(r->sh);
	subscribers_report(r, out);
	accesses_report(r, false, out);
	recent_note(r);
	if (!cut_became_durable(r) && !is_wake_due(r))
		return;
	const uint64_t now_ms = r->may_repeat_wake ? r->config.mono_ms() : r->woken_ms;
	const size_t begin = worker_message_begin(out, WORKER_WAKE);
	/* A gossip process that does not read gets no more. */
	r->wants_wake &= now_ms != r->woken_ms && is_drained;
	r->wake_after = r->sh->page->replica.end;
	r->woken_ms = now_ms;
	wire_put_u8(out, r->wants_wake);
	wire_end_section(out, begin);
}
