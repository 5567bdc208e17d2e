/* Applies a segment of the redo file (redo.c), while its partitions are closed to readers.
 *
 *   IDLE or SCANNING → PAUSED → READING → POLLING → IDLE
 *                        ▲──────────────────┘ a worker has refused a write, or has died
 *
 * A pass first drops all partitions that get a copy, so the node needs no more memory than its
 * primary. The file records no progress: the vectors show what is left, and a pass skips the rest.
 *
 * Once a segment is durable, its goals count as the node's vectors. A dropped partition then looks
 * empty to no peer, which could otherwise lead without writes that this node has confirmed.
 *
 * Invariant: no partition changes before the segment is durable and the member file says LOADING.
 */
#include "sync/prefix/load.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/copy.h"
#include "state/lookup.h"
#include "sync/prefix/integrity.h"
#include "sync/prefix/segment.h"
#include "sync/records.h"
#include "transport/channel.h"
#include "util/events.h"

enum {
	RETRY_US = 4 * TICK_US,
	VAIN_PASSES_MAX = 4, /* then the primary may have less data by now */
	UNREAD_BYTES = 2 << 20,
};

static void take_segment(struct mesh *m, struct segment *segment)
{
	struct loading *load = &m->loading;
	segment_move(&load->segment, segment);
	load->stage = LOAD_PAUSED;
	load->due_us = 0;
	load->missing = load->segment.goals.used;
	load->vain_passes = 0;
	load->refusal = REFUSAL_NONE;
	integrity_set(m, DATA_LOADING);
	wake_in(m, 0);
}

void load_begin(struct mesh *m, struct segment *segment)
{
	struct loading *load = &m->loading;
	BH_ASSERT(load->stage == LOAD_IDLE && m->integrity.state == DATA_WHOLE);
	take_segment(m, segment);
	load->has_messages = true;
	load->changed = load->missing;
	PARTSET_EACH (p, &load->segment.goals.used)
		(void)load_filter_vector(load, p, stored_get(&m->partition[p].applied));
}

const struct vector *load_vector(const struct loading *load, unsigned p)
{
	return stored_get(partset_has(&load->missing, p) ? &load->segment.goals.of[p]
							 : &load->worker.of[p]);
}

const struct vector *load_filter_vector(struct loading *load, unsigned p, const struct vector *v)
{
	if (!partset_has(&load->segment.goals.used, p))
		return v;
	vectors_remove(&load->worker, p);
	vectors_join(&load->worker, p, v);
	if (vector_includes(v, stored_get(&load->segment.goals.of[p])))
		partset_remove(&load->missing, p);
	else
		partset_add(&load->missing, p);
	return load_vector(load, p);
}

bool load_note_refusal(struct loading *load, unsigned p, enum refusal refusal)
{
	if (load->stage < LOAD_PAUSED || !partset_has(&load->segment.goals.used, p))
		return false;
	if (!partset_has(&load->skipped, p) && load->refusal == REFUSAL_NONE)
		load->refusal = refusal;
	partset_add(&load->skipped, p);
	return true;
}

void load_close_channel(struct loading *load)
{
	if (load->stage <= LOAD_PAUSED)
		return;
	load->stage = LOAD_PAUSED;
	load->has_messages = false;
}

static void end_load(struct mesh *m, enum data_state state)
{
	struct loading *load = &m->loading;
	segment_free(&load->segment);
	segment_free(&load->scanned);
	fifo_free(&load->unread);
	load->stage = LOAD_IDLE;
	load->missing = (struct partset){ 0 };
	load->refusal = REFUSAL_NONE;
	integrity_set(m, state);
	m->is_repair_due = true;
	wake_in(m, 0);
}

/* The node goes by the workers' vectors again, which have shrunk. */
static void give_up(struct mesh *m, const char *cause)
{
	struct loading *load = &m->loading;
	events_log(m, true,
		   "cannot load " REDO_FILE_NAME ": %s; clients wait until a peer has sent the data "
		   "again",
		   cause);
	load->has_failed = true;
	partset_join(&load->changed, &load->worker.used);
	load->changed = partset_common(load->changed, &load->segment.goals.used);
	PARTSET_EACH (p, &load->changed)
		stored_free(&m->partition[p].fed);
	m->intake.must_drop = true;
	end_load(m, DATA_TORN);
}

void load_free(struct loading *load)
{
	segment_free(&load->segment);
	segment_free(&load->scanned);
	vectors_free(&load->worker);
	fifo_free(&load->unread);
}

/* ---- reading ---- */

static enum record_result read_record(struct loading *load, struct rollback_file *f)
{
	struct slice record;
	if (f->state != FILE_IDLE)
		return RECORD_PENDING;
	const enum record_result result = records_read(f, &load->offset, &record);
	if (result == RECORD_READ)
		buf_append(&load->unread.buf, record.ptr, record.len);
	return result;
}

/* Returns false if the item is malformed. */
static bool scan_item(struct loading *load, unsigned type, struct slice item)
{
	struct wire in = wire_of(item);
	if (type != SEGMENT_END)
		return type != SEGMENT_GOAL || segment_read_goal(&load->scanned, item);
	load->scanned.begin = wire_u64(&in);
	load->scanned.end = load->offset;
	segment_move(&load->segment, &load->scanned);
	return !in.is_bad;
}

/* Returns false while the file has more. What follows the last end is the beginning of a segment,
 * or is damaged. */
static bool find_last_segment(struct loading *load, struct rollback_file *f)
{
	enum record_result result;
	while ((result = read_record(load, f)) == RECORD_READ) {
		struct slice item;
		unsigned type;
		for (size_t len; (len = segment_peek_item(fifo_bytes(&load->unread), &type, &item)) != 0;
		     fifo_consume(&load->unread, len)) {
			if (!scan_item(load, type, item))
				return true;
		}
	}
	return result == RECORD_MISSING;
}

/* The last process may not have synced the segment. */
static void scan(struct mesh *m, struct loading *load)
{
	struct rollback_file *f = &m->redo.file;
	if (f->end == 0 && !find_last_segment(load, f))
		return;
	f->end = load->segment.end;
	if (f->state != FILE_IDLE || (f->error == 0 && !records_sync(f)))
		return;
	segment_move(&load->scanned, &load->segment);
	if (f->end == 0 || f->error != 0)
		give_up(m, f->error != 0 ? strerror(f->error) : "it is damaged");
	else
		take_segment(m, &load->scanned);
}

/* ---- a pass ---- */

static void put_drop(struct worker_channel *channel, const struct segment *s, unsigned p)
{
	buf_clear(&channel->chunk);
	wire_put_u8(&channel->chunk, p);
	wire_put_vector(&channel->chunk, stored_get(&s->goals.of[p]));
	wire_put_vector(&channel->chunk, stored_get(&s->replaced.of[p]));
	channel_put(channel, WORKER_LOAD_DROP, slice_of_buf(&channel->chunk));
}

static void begin_pass(struct mesh *m, struct loading *load)
{
	const struct segment *s = &load->segment;
	if (!integrity_is_recorded(m) || m->now.mono_us < load->due_us ||
	    m->round.stage != ROUND_IDLE)
		return;
	load->stage = LOAD_READING;
	load->offset = s->begin;
	fifo_free(&load->unread);
	load->skipped = partset_without(partset_all(), &load->missing);
	load->uncopied = (struct partset){ 0 };
	load->missing_before = partset_count(&load->missing);
	load->refusal = REFUSAL_NONE;
	PARTSET_EACH (p, &load->missing) {
		if (s->copy_id[p] == 0)
			continue;
		partset_add(&load->uncopied, p);
		put_drop(m->partition[p].channel, s, p);
	}
	if (!partset_is_empty(&load->uncopied) && load->vain_passes == 0)
		events_log(m, false, "loading the copies of %u partitions; their readers wait",
			   partset_count(&load->uncopied));
}

static void send_piece(struct loading *load, struct worker_channel *channel, struct slice item)
{
	struct wire in = wire_of(item);
	struct piece piece;
	if (!piece_decode(&in, &piece) || !partset_has(&load->uncopied, piece.partition) ||
	    piece.id != load->segment.copy_id[piece.partition])
		return;
	channel_put(channel, WORKER_LOAD_PIECE, item);
	if (piece.is_last)
		partset_remove(&load->uncopied, piece.partition);
}

/* Returns false if the worker has no room for the item. */
static bool send_item(struct mesh *m, struct loading *load, unsigned type, struct slice item)
{
	const unsigned p = item.ptr[0];
	struct worker_channel *channel = m->partition[p].channel;
	if (type == WORKER_PUBLISH ? !load->has_messages : partset_has(&load->skipped, p))
		return true;
	if (fifo_len(&channel->stream->out) >= WINDOW_BYTES || channel_waits_for_disk(m, channel)) {
		wake_in(m, BATCH_US);
		return false;
	}
	if (type == WORKER_LOAD_PIECE)
		send_piece(load, channel, item);
	else if (type == WORKER_PUBLISH)
		channel_put(channel, type, item);
	else if (!partset_has(&load->uncopied, p))
		channel_put_delta(channel, item);
	return true;
}

static void read_pass(struct mesh *m, struct loading *load)
{
	for (;;) {
		struct slice item;
		unsigned type;
		const size_t len = segment_peek_item(fifo_bytes(&load->unread), &type, &item);
		const bool reads = load->offset < load->segment.end &&
				   (len == 0 || fifo_len(&load->unread) < UNREAD_BYTES);
		const enum record_result result =
			reads ? read_record(load, &m->redo.file) : RECORD_MISSING;
		if (result == RECORD_READ)
			continue;
		if (len == 0 && result == RECORD_MISSING)
			give_up(m, m->redo.file.error != 0 ? strerror(m->redo.file.error)
							   : "it is damaged");
		if (len == 0)
			return;
		if (type >= SEGMENT_GOAL)
			break;
		if (!send_item(m, load, type, item))
			return;
		fifo_consume(&load->unread, len);
	}
	load->stage = LOAD_POLLING;
	load->has_messages = false;
	load->due_us = m->now.mono_us + 1;
	wake_in(m, 1);
}

static bool hears_primary(const struct mesh *m)
{
	const struct peer_link *l = link_of_node(m, m->members.table.primary[0].node_id);
	return l != NULL && !partset_is_empty(&l->primary.stance.writing) &&
	       elapsed_us(m, l->stream->received_us) < SILENCE_US;
}

/* The file may have the only copy of its writes, so it is kept while nobody else leads. */
static void end_pass(struct mesh *m, struct loading *load)
{
	const enum refusal refusal = load->refusal;
	const bool may_pass =
		refusal == REFUSAL_MEMORY || refusal == REFUSAL_DISK || refusal == REFUSAL_CLOCK;
	const bool is_forced = is_primary(m, 0) && m->members.table.primary[0].reason == REASON_FORCED;
	if (partset_is_empty(&load->missing)) {
		end_load(m, DATA_WHOLE);
		return;
	}
	load->vain_passes += partset_count(&load->missing) >= load->missing_before;
	if (!may_pass || is_forced ||
	    (refusal == REFUSAL_MEMORY && load->vain_passes >= VAIN_PASSES_MAX && hears_primary(m))) {
		give_up(m, refusal_text(refusal != REFUSAL_NONE ? refusal : REFUSAL_GAP));
		return;
	}
	events_log(m, true, "loading " REDO_FILE_NAME " is paused and will be retried: %s",
		   refusal_text(refusal));
	load->stage = LOAD_PAUSED;
	load->due_us = m->now.mono_us + (RETRY_US << min_u64(load->vain_passes, VAIN_PASSES_MAX));
}

void load_step(struct mesh *m)
{
	struct loading *load = &m->loading;
	if (load->stage == LOAD_SCANNING)
		scan(m, load);
	if (load->stage == LOAD_PAUSED)
		begin_pass(m, load);
	if (load->stage == LOAD_READING)
		read_pass(m, load);
	if (load->stage == LOAD_POLLING && channels_have_answered(m, load->due_us))
		end_pass(m, load);
}
