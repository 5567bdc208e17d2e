/* Writes partitions to the rollback file. A worker makes the same pieces as for a peer.
 *
 *   first record:  version u8 | cut | a vector for each partition
 *
 * One partition is saved at a time, so its pieces are adjacent. A copy that was interrupted stays
 * in the file, and is superseded by the next first piece of that partition.
 */
#include "sync/rollback/save.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/copy.h"
#include "bulkhead/crdt/round.h"
#include "sync/records.h"
#include "transport/channel.h"

enum { FILE_VERSION = 1, TORN_FILE_VERSION = 3 }; /* 2 is the spool's */

static bool note_head(struct rollback *r, struct wire in)
{
	const unsigned version = wire_u8(&in);
	r->is_torn = version == TORN_FILE_VERSION;
	(void)wire_require(&in, version == FILE_VERSION || r->is_torn);
	const struct cut_id cut = wire_cut_id(&in);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		struct vector v;
		if (!wire_vector(&in, &v))
			return false;
		stored_set(&r->vector[p], &v);
		if (v.count == 0 && !r->is_torn)
			partset_add(&r->saved, p);
	}
	r->cut = cut;
	return true;
}

/* For the piece at the file's end. Returns false if its partition was no longer at the cut. */
static bool note_piece(struct rollback *r, const struct piece *piece)
{
	if (piece->offset == 0) {
		r->begin[piece->partition] = r->file.end;
		partset_remove(&r->saved, piece->partition);
		partset_remove(&r->needed, piece->partition);
	}
	if (!piece->is_last)
		return true;
	if (r->is_torn)
		stored_set(&r->vector[piece->partition], &piece->vector);
	if (!rollback_is_at_cut(r, piece->partition, &piece->vector))
		return false;
	partset_add(&r->saved, piece->partition);
	return true;
}

/* A file gets a partition that has left the cut only after it has become torn. */
static bool scan_piece(struct rollback *r, struct wire in)
{
	struct piece piece;
	if (!piece_decode(&in, &piece))
		return false;
	r->is_torn |= piece.is_last && !rollback_is_at_cut(r, piece.partition, &piece.vector);
	return note_piece(r, &piece);
}

bool save_scan(struct rollback *r)
{
	struct slice record;
	enum record_result result;
	for (uint64_t at = r->file.end;
	     (result = records_read(&r->file, &at, &record)) == RECORD_READ; r->file.end = at) {
		if (!(r->file.end == 0 ? note_head : scan_piece)(r, wire_of(record)))
			return true;
	}
	return result == RECORD_MISSING;
}

void save_begin(struct mesh *m, bool is_torn)
{
	struct rollback *r = &m->causal->rollback;
	struct buf head = { 0 };
	BH_ASSERT(r->file.end == 0);
	wire_put_u8(&head, is_torn ? TORN_FILE_VERSION : FILE_VERSION);
	wire_put_cut_id(&head, m->consensus->log.cut);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		wire_put_vector(&head, stored_get(&m->partition[p].applied));
	(void)note_head(r, wire_of(slice_of_buf(&head)));
	records_append(&r->file, slice_of_buf(&head));
	buf_free(&head);
	r->stage = ROLLBACK_SAVING;
}

void save_end_copy(struct mesh *m)
{
	struct rollback_copy *copy = &m->causal->rollback.copy;
	struct worker_channel *channel = m->partition[copy->partition].channel;
	if (!copy->is_active)
		return;
	buf_clear(&channel->chunk);
	wire_put_u8(&channel->chunk, copy->partition);
	wire_put_varint(&channel->chunk, m->self.node_id);
	channel_put(channel, WORKER_COPY_END, slice_of_buf(&channel->chunk));
	rollback_copy_reset(copy);
}

static void request_piece(struct mesh *m, struct rollback_copy *copy)
{
	struct worker_channel *channel = m->partition[copy->partition].channel;
	struct buf *fields = &channel->chunk;
	buf_clear(fields);
	wire_put_u8(fields, copy->partition);
	wire_put_varint(fields, ROLLBACK_ATTEMPT);
	wire_put_varint(fields, m->self.node_id);
	wire_put_u8(fields, true);
	wire_put_u64(fields, copy->id);
	wire_put_varint(fields, copy->offset);
	wire_put_varint(fields, copy->offset);
	channel_put(channel, WORKER_COPY_GET, slice_of_buf(fields));
	copy->is_active = copy->awaits_worker = true;
}

/* The primary holds its replies for as long as a majority acknowledges pieces, of any copy. */
static void report_progress(struct mesh *m, struct rollback *r)
{
	struct peer_link *l = m->consensus->log.source;
	if (l == NULL || elapsed_us(m, r->reported_us) < TICK_US ||
	    !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	r->reported_us = m->now.mono_us;
	size_t begin = peer_begin(link_out(l), PEER_COPY_ACK);
	wire_put_u8(link_out(l), r->copy.partition);
	wire_put_varint(link_out(l), ROLLBACK_ATTEMPT);
	wire_put_u64(link_out(l), 0);
	wire_put_varint(link_out(l), 0);
	wire_end_section(link_out(l), begin);
}

static void store_piece(struct mesh *m, struct rollback *r)
{
	struct wire in = wire_of(slice_of_buf(&r->copy.answer));
	struct piece piece;
	if (!piece_decode(&in, &piece) || !note_piece(r, &piece)) {
		r->failure = "a shard has lost writes";
		return;
	}
	if (piece.id == 0) {
		rollback_copy_reset(&r->copy);
		r->retry_us = m->now.mono_us + TICK_US;
		return;
	}
	records_append(&r->file, slice_of_buf(&r->copy.answer));
	report_progress(m, r);
	r->copy.id = piece.id;
	r->copy.offset = piece.offset + piece.bytes.len;
	buf_clear(&r->copy.answer);
	if (piece.is_last)
		save_end_copy(m);
}

bool save_step(struct mesh *m, const struct partset *partitions)
{
	struct rollback *r = &m->causal->rollback;
	BH_ASSERT(r->stage == ROLLBACK_SAVING && !r->copy.awaits_worker);
	if (r->copy.answer.len > 0)
		store_piece(m, r);
	if (r->failure != NULL || m->now.mono_us < r->retry_us)
		return false;
	const struct partset missing = partset_without(*partitions, &r->saved);
	if (partset_is_empty(&missing))
		return r->file.state == FILE_IDLE && records_sync(&r->file);
	if (!r->copy.is_active)
		r->copy.partition = partset_next(&missing, 0);
	request_piece(m, &r->copy);
	return false;
}
