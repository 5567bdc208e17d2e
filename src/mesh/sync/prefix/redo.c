/* Writes to the redo file what a replica cannot hold in memory until its cut is complete: copies of
 * partitions, and more deltas than fit. The replica's data does not change meanwhile.
 *
 * The next segment is received while the last one is loaded, so a replica catches up under any
 * load that it can apply.
 *
 * Invariant: a segment ends only when all that precedes it is durable in the WALs. So after any
 * crash, the last segment that has an end is all that has to be loaded.
 */
#include "sync/prefix/prefix.h"

#include "bulkhead/base/panic.h"
#include "sync/sync.h"
#include "transport/transport.h"

enum { RECORD_BYTES = 16 * CHUNK_BYTES };

bool redo_open(struct mesh *m)
{
	struct redo *r = &m->redo;
	if (r->is_open)
		return true;
	if (r->must_rewind || r->is_sealed || m->loading.stage == LOAD_SCANNING)
		return false;
	BH_ASSERT(r->has_file && fifo_len(&r->unwritten) == 0);
	r->is_open = true;
	r->has_hurried = false;
	r->segment.begin = r->file.end;
	r->segment.goals.used = m->held.partitions;
	for (unsigned i = 0; i < m->self.shards; i++) {
		buf_append(&r->unwritten.buf, m->held.items[i].data, m->held.items[i].len);
		held_clear(&m->held, &m->channel[i]);
	}
	return true;
}

void redo_add(struct redo *r, unsigned type, struct slice item)
{
	BH_ASSERT(r->is_open);
	segment_put_item(&r->unwritten.buf, type, item);
	if (type != WORKER_PUBLISH && type != WORKER_LOAD_PIECE)
		partset_add(&r->segment.goals.used, item.ptr[0]);
}

bool redo_add_piece(struct redo *r, const struct piece *piece, struct slice fields)
{
	struct redo_copy *copy = &r->copy[piece->partition];
	if (piece->offset != 0 && (piece->id != copy->id || piece->offset != copy->offset))
		return false;
	*copy = (struct redo_copy){ piece->id, piece->offset + piece->bytes.len };
	if (piece->is_last)
		*copy = (struct redo_copy){ 0 };
	redo_add(r, WORKER_LOAD_PIECE, fields);
	return true;
}

void redo_note_copy(struct redo *r, const struct piece *piece, const struct vector *replaced)
{
	struct segment *s = &r->segment;
	partset_add(&s->goals.used, piece->partition);
	s->copy_id[piece->partition] = piece->id;
	if (replaced != NULL && !partset_has(&s->replaced.used, piece->partition))
		vectors_join(&s->replaced, piece->partition, replaced);
}

bool redo_is_behind(const struct redo *r)
{
	return fifo_len(&r->unwritten) > 2 * RECORD_BYTES;
}

static bool are_wals_durable(struct mesh *m, struct redo *r)
{
	bool are_durable = true;
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		if (channel_durable_lsn(channel) >= channel->vectors_lsn)
			continue;
		if (!r->has_hurried)
			channel_put(channel, WORKER_CLOSE_WAL, (struct slice){ 0 });
		are_durable = false;
	}
	r->has_hurried |= !are_durable;
	return are_durable;
}

static void end_segment(struct redo *r)
{
	r->is_open = false;
	memset(r->copy, 0, sizeof(r->copy));
}

bool redo_awaits_copy(const struct mesh *m)
{
	PARTSET_EACH (p, &m->repairing) {
		if (m->partition[p].repair.is_for_file)
			return true;
	}
	return false;
}

bool redo_seal(struct mesh *m, struct cut_id cut, struct slice libraries)
{
	struct redo *r = &m->redo;
	BH_ASSERT(r->is_open && m->round.stage == ROUND_IDLE);
	if (m->loading.stage != LOAD_IDLE || redo_awaits_copy(m))
		return false;
	if (!are_wals_durable(m, r)) {
		wake_in(m, BATCH_US); /* no event tells of the sync's end */
		return false;
	}
	PARTSET_EACH (p, &r->segment.goals.used)
		stored_set(&r->segment.goals.of[p], stored_get(&m->partition[p].fed));
	r->segment.cut = cut;
	buf_append(&r->segment.libraries, libraries.ptr, libraries.len);
	memset(m->intake.large, 0, sizeof(m->intake.large)); /* their pieces stay in this one */
	segment_put_end(&r->segment, &r->unwritten.buf);
	end_segment(r);
	r->is_sealed = true;
	return true;
}

void redo_discard(struct redo *r)
{
	if (!r->is_open && !r->is_sealed)
		return;
	r->is_sealed = false;
	const uint64_t begin = r->segment.begin;
	segment_free(&r->segment);
	r->segment.begin = begin;
	r->must_rewind = true;
	fifo_free(&r->unwritten);
	end_segment(r);
}

static bool is_obsolete(const struct mesh *m)
{
	return !m->redo.is_open && !m->redo.is_sealed && m->loading.stage == LOAD_IDLE &&
	       m->members.table.data_state != DATA_LOADING && integrity_is_recorded(m);
}

int redo_step(struct mesh *m)
{
	struct redo *r = &m->redo;
	struct record_file *f = &r->file;
	if (!r->has_file || f->state != FILE_IDLE)
		return 0;
	if (r->must_rewind) {
		r->must_rewind = false;
		records_rewind(f, r->segment.begin);
	} else if (f->error != 0 && (r->is_open || r->is_sealed)) {
		return f->error;
	} else if ((f->end != 0 || f->error != 0) && is_obsolete(m)) {
		if (f->end != 0)
			records_clear(f);
		f->error = 0;
	}
	while (f->state == FILE_IDLE && f->error == 0 &&
	       fifo_len(&r->unwritten) >= (r->is_open ? RECORD_BYTES : 1)) {
		const struct slice record = { fifo_bytes(&r->unwritten).ptr,
					      num_min(fifo_len(&r->unwritten), RECORD_BYTES) };
		records_append(f, record);
		fifo_consume(&r->unwritten, record.len);
	}
	if (r->is_sealed && f->state == FILE_IDLE && fifo_len(&r->unwritten) == 0 &&
	    records_sync(f)) {
		fifo_free(&r->unwritten);
		r->is_sealed = false;
		r->segment.end = f->end;
		load_begin(m, &r->segment);
	}
	return 0;
}
