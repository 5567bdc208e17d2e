/* Moves the *base* of a partition, its copy from before it got a loose part, between its worker and
 * the undo file (undo.c).
 *
 * Each record is a piece as a worker makes it for a peer (crdt/copy.h). One partition is saved at a
 * time, so its pieces are adjacent. A copy that was interrupted stays in the file.
 *
 * A base replaces its partition through the spool (crdt/diff/whole.c), which finishes that after
 * any crash. The vectors show what is left to do.
 *
 * Invariant: a partition is saved once, and is in `durable` only when its last piece is.
 */
#include "sync/whole/base.h"

#include "bulkhead/crdt/copy.h"
#include "bulkhead/crdt/term.h"
#include "sync/records.h"
#include "sync/spool.h"
#include "sync/whole/revertible.h"
#include "transport/channel.h"
#include "util/events.h"

enum { DISK_RETRY_US = 5000 * 1000 };

static struct worker_channel *channel_of(const struct mesh *m)
{
	return m->partition[m->undo.copy.partition].channel;
}

static bool can_ask(const struct mesh *m, const struct worker_channel *channel)
{
	return channel->is_ready && !(m->undo.unheeded >> channel->shard & 1);
}

static void send_request(struct mesh *m, enum worker_message type, struct slice fields)
{
	channel_put(channel_of(m), type, fields);
	m->undo.copy.is_active = m->undo.copy.awaits_worker = true;
	m->undo.asked_us = m->now.mono_us;
}

/* Returns false if the answer is to a request that was cancelled. */
static bool take_answer(struct undo *u, const struct worker_channel *channel)
{
	const bool is_heeded = u->copy.awaits_worker && !(u->unheeded >> channel->shard & 1);
	u->unheeded &= ~(1ull << channel->shard);
	u->copy.awaits_worker &= !is_heeded;
	return is_heeded;
}

void base_cancel(struct mesh *m)
{
	struct undo *u = &m->undo;
	struct worker_channel *channel = channel_of(m);
	if (u->copy.is_active && u->stage == UNDO_RESTORING) {
		spool_cancel(m);
	} else if (u->copy.is_active && channel->is_ready) {
		buf_clear(&channel->chunk);
		wire_put_u8(&channel->chunk, u->copy.partition);
		wire_put_varint(&channel->chunk, m->self.node_id);
		channel_put(channel, WORKER_COPY_END, slice_of_buf(&channel->chunk));
	}
	u->unheeded |= (uint64_t)u->copy.awaits_worker << channel->shard;
	rollback_copy_reset(&u->copy);
}

void base_clear(struct undo *u)
{
	PARTSET_EACH (p, &u->saved)
		stored_free(&u->base[p]);
	u->saved = u->durable = (struct partset){ 0 };
	u->durable_end = u->retry_us = 0;
	records_erase(&u->file);
}

/* ---- saving ---- */

/* For the piece at the file's end. */
static void note_piece(struct undo *u, const struct piece *piece)
{
	if (piece->offset == 0)
		u->begin[piece->partition] = u->file.end;
	if (!piece->is_last)
		return;
	stored_set(&u->base[piece->partition], &piece->vector);
	partset_add(&u->saved, piece->partition);
}

bool base_scan(struct undo *u)
{
	struct slice record;
	enum record_result result;
	for (uint64_t at = u->file.end;
	     (result = records_read(&u->file, &at, &record)) == RECORD_READ; u->file.end = at) {
		struct wire in = wire_of(record);
		struct piece piece;
		if (!piece_decode(&in, &piece))
			break;
		note_piece(u, &piece);
	}
	u->durable_end = u->file.end; /* any of it may be in use */
	return result != RECORD_PENDING;
}

void base_on_piece(struct mesh *m, const struct worker_channel *channel, struct slice piece)
{
	if (take_answer(&m->undo, channel))
		buf_append(&m->undo.copy.answer, piece.ptr, piece.len);
}

static void store_piece(struct mesh *m, struct undo *u)
{
	struct wire in = wire_of(slice_of_buf(&u->copy.answer));
	struct piece piece;
	if (!piece_decode(&in, &piece) || piece.id == 0) { /* the worker cannot copy now */
		base_cancel(m);
		u->retry_us = m->now.mono_us + TICK_US;
		return;
	}
	note_piece(u, &piece);
	records_append(&u->file, slice_of_buf(&u->copy.answer));
	u->copy.id = piece.id;
	u->copy.offset = piece.offset + piece.bytes.len;
	buf_clear(&u->copy.answer);
	if (piece.is_last)
		base_cancel(m);
}

static void request_piece(struct mesh *m, const struct rollback_copy *copy)
{
	struct buf *fields = &channel_of(m)->chunk;
	buf_clear(fields);
	wire_put_u8(fields, copy->partition);
	wire_put_varint(fields, ROLLBACK_ATTEMPT);
	wire_put_varint(fields, m->self.node_id);
	wire_put_u8(fields, true);
	wire_put_u64(fields, copy->id);
	wire_put_varint(fields, copy->offset);
	wire_put_varint(fields, copy->offset);
	send_request(m, WORKER_COPY_GET, slice_of_buf(fields));
}

static bool can_copy(const struct mesh *m, unsigned p)
{
	return can_ask(m, m->partition[p].channel) && !partset_has(&m->spool.unfinished, p) &&
	       !(m->spool.stage == SPOOL_MERGING && m->spool.partition == p);
}

/* Goes round, so that a worker that cannot copy holds up no other. */
static bool choose_missing(const struct mesh *m, struct undo *u)
{
	const struct partset missing = partset_without(u->wanted, &u->saved);
	for (unsigned i = 0; i < BH_PARTITIONS && !partset_is_empty(&missing); i++) {
		const unsigned p = u->turn++ % BH_PARTITIONS;
		if (partset_has(&missing, p) && can_copy(m, p)) {
			u->copy.partition = p;
			return true;
		}
	}
	return false;
}

static void postpone(struct mesh *m, struct undo *u)
{
	events_log(m, true,
		   "cannot write bulkhead.undo: %s; this node keeps its data, and catches up once "
		   "a retry succeeds",
		   strerror(u->file.error));
	base_cancel(m);
	records_rewind(&u->file, u->durable_end);
	PARTSET_EACH (p, &u->saved) {
		if (u->begin[p] < u->durable_end)
			continue;
		partset_remove(&u->saved, p);
		stored_free(&u->base[p]);
	}
	u->retry_us = m->now.mono_us + DISK_RETRY_US;
	u->lacks_disk = true;
}

void base_save(struct mesh *m)
{
	struct undo *u = &m->undo;
	if (u->file.error != 0)
		postpone(m, u);
	if (u->copy.answer.len > 0)
		store_piece(m, u);
	if (u->copy.is_active && (!can_copy(m, u->copy.partition) ||
				  (u->copy.awaits_worker && elapsed_us(m, u->asked_us) > STALL_US)))
		base_cancel(m);
	if (u->copy.awaits_worker)
		return;
	if (u->copy.is_active || (m->now.mono_us >= u->retry_us && choose_missing(m, u))) {
		request_piece(m, &u->copy);
	} else if (u->file.state == FILE_IDLE && !partset_equals(&u->durable, &u->saved) &&
		   records_sync(&u->file)) {
		u->durable = u->saved;
		u->durable_end = u->file.end;
		u->lacks_disk = false;
		wake_in(m, 0);
	}
}

/* ---- restoring ---- */

void base_on_status(struct mesh *m, const struct worker_channel *channel, struct wire *in)
{
	struct undo *u = &m->undo;
	const unsigned refusal = wire_u8(in);
	struct wire rest = wire_of(wire_take(in, in->left));
	if (!take_answer(u, channel))
		return;
	if (refusal != REFUSAL_NONE || !spool_is_reserved(m, u->copy.partition)) {
		if (refusal == REFUSAL_MALFORMED)
			u->failure = "bulkhead.undo is corrupt";
		u->retry_us = m->now.mono_us + TICK_US;
		base_cancel(m);
		return;
	}
	const bool is_last = wire_u8(&rest) == DIFF_SPOOLED;
	const uint64_t id = wire_u64(&rest);
	spool_append(m, id, wire_bytes(&rest), is_last);
	if (is_last)
		rollback_copy_reset(&u->copy);
}

static void begin_replacement(struct mesh *m, unsigned p)
{
	struct undo *u = &m->undo;
	struct buf *fields = &m->partition[p].channel->chunk;
	u->copy = (struct rollback_copy){ .partition = p, .offset = u->begin[p] };
	buf_clear(fields);
	wire_put_u8(fields, p);
	wire_put_varint(fields, ROLLBACK_ATTEMPT);
	wire_put_u8(fields, DIFF_OF_BASE);
	send_request(m, WORKER_DIFF_BEGIN, slice_of_buf(fields));
}

static void send_piece(struct mesh *m, struct undo *u)
{
	struct slice piece;
	if (spool_is_behind(m, u->copy.partition))
		return;
	const enum record_result result = records_read(&u->file, &u->copy.offset, &piece);
	if (result == RECORD_MISSING)
		u->failure = "bulkhead.undo is corrupt";
	if (result == RECORD_READ)
		send_request(m, WORKER_COPY_PUT, piece);
}

/* Returns true if the workers of the saved partitions have reported all that they were sent. */
static bool are_vectors_current(struct mesh *m, const struct undo *u)
{
	bool are_current = true;
	PARTSET_EACH (p, &u->saved) {
		struct worker_channel *channel = m->partition[p].channel;
		channel->wants_poll |= channel->polled_us <= u->asked_us;
		are_current &= can_ask(m, channel) && channel->answered_us > u->asked_us;
	}
	return are_current;
}

bool base_is_replaced(const struct mesh *m, unsigned p)
{
	return partset_has(&m->undo.saved, p) &&
	       vector_has_diverged(stored_get(&m->undo.base[p]),
				   stored_get(&m->partition[p].applied));
}

static bool has_changed(const struct mesh *m, unsigned p)
{
	const struct vector *v = stored_get(&m->partition[p].applied);
	for (const struct span *s = v->span; s < v->span + v->count; s++) {
		if (base_lacks(m, p, s))
			return true;
	}
	/* The primary's copy may have replaced it, and have no write that the base lacks. */
	return spool_blocks(m, p) || base_is_replaced(m, p);
}

bool base_restore(struct mesh *m)
{
	struct undo *u = &m->undo;
	wake_in(m, BATCH_US);
	if (u->copy.is_active && !u->copy.awaits_worker)
		send_piece(m, u);
	if (u->copy.is_active || m->spool.stage != SPOOL_FREE || m->group.bytes > 0)
		u->asked_us = m->now.mono_us;
	if (u->asked_us == m->now.mono_us || m->now.mono_us < u->retry_us ||
	    !are_vectors_current(m, u))
		return false;
	PARTSET_EACH (p, &u->saved) {
		if (!has_changed(m, p))
			continue;
		if (m->now.mono_us >= m->partition[p].repair.retry_us && spool_reserve(m, p))
			begin_replacement(m, p);
		return false;
	}
	return true;
}
