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
#include "sync/prefix/prefix.h"

#include "bulkhead/base/panic.h"
#include "state/causal.h"
#include "state/lookup.h"
#include "sync/sync.h"
#include "transport/transport.h"
#include "util/util.h"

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
	if (m->consensus != NULL)
		m->consensus->log.replacement.filed = (struct partset){ 0 };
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
	/* In strong mode a partition that is ahead has writes that were never committed. */
	const struct vector *goal = stored_get(&load->segment.goals.of[p]);
	if (vector_includes(v, goal) && (load->segment.cut.term == 0 || vector_includes(goal, v)))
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
	load->wants_gate = false;
	load->missing = (struct partset){ 0 };
	load->refusal = REFUSAL_NONE;
	integrity_set(m, state);
	m->is_repair_due = true;
	wake_in(m, 0);
}

static void use_workers_vectors(struct mesh *m)
{
	struct loading *load = &m->loading;
	load->changed = partset_common(load->worker.used, &load->segment.goals.used);
	PARTSET_EACH (p, &load->changed)
		stored_free(&m->partition[p].fed);
	load->has_failed = true;
}

static void give_up(struct mesh *m, const char *cause)
{
	events_log(m, true,
		   "cannot load " REDO_FILE_NAME
		   ": %s; clients wait until a peer has sent the data "
		   "again",
		   cause);
	use_workers_vectors(m);
	end_load(m, DATA_TORN);
}

void load_note_logged(struct mesh *m)
{
	BH_ASSERT(m->loading.stage == LOAD_COMPLETE);
	end_load(m, DATA_WHOLE);
}

/* ---- reading ---- */

static enum record_result read_record(struct loading *load, struct record_file *f)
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
	if (type != SEGMENT_END)
		return type != SEGMENT_GOAL || segment_read_goal(&load->scanned, item);
	if (!segment_read_end(&load->scanned, item))
		return false;
	load->scanned.end = load->offset;
	segment_move(&load->segment, &load->scanned);
	return true;
}

/* Returns false while the file has more. What follows the last end is the beginning of a segment,
 * or is damaged. */
static bool find_last_segment(struct loading *load, struct record_file *f)
{
	enum record_result result;
	while ((result = read_record(load, f)) == RECORD_READ) {
		struct slice item;
		unsigned type;
		for (size_t len;
		     (len = segment_peek_item(fifo_bytes(&load->unread), &type, &item)) != 0;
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
	struct record_file *f = &m->redo.file;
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

/* Strong mode: an earlier process may have finished the load, and taken later cuts since. */
static bool is_obsolete(const struct mesh *m, const struct segment *s)
{
	bool is_logged = true;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct shardpage *page = m->channel[i].page;
		if (cut_precedes(s->cut, page->cut))
			return true;
		is_logged &= !cut_precedes(page->cut, s->cut) && !shardpage_is_gated(page);
	}
	return is_logged && partset_is_empty(&m->loading.missing);
}

/* In strong mode a round first closes the gate, so that the WALs say that the data is partial. */
static bool may_begin(struct mesh *m, struct loading *load)
{
	if (!integrity_is_recorded(m) || m->now.mono_us < load->due_us ||
	    m->round.stage != ROUND_IDLE)
		return false;
	if (m->consensus != NULL && is_obsolete(m, &load->segment)) {
		use_workers_vectors(m);
		end_load(m, DATA_WHOLE);
		return false;
	}
	load->wants_gate = true;
	return m->consensus == NULL || (m->causal->gate.is_closed && m->causal->gate.spared == 0);
}

static void begin_pass(struct mesh *m, struct loading *load)
{
	const struct segment *s = &load->segment;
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

/* The file may have the only copy of its writes, so it is kept unless another node has them. */
static bool is_dispensable(const struct mesh *m)
{
	const unsigned p = partset_next(&m->loading.missing, 0);
	const struct peer_link *l = link_of_node(m, m->members.table.primary[p].node_id);
	if (m->consensus != NULL && m->consensus->log.committed == 0)
		return false;
	if (m->consensus != NULL)
		return cut_precedes(m->consensus->log.cut,
				    (struct cut_id){ m->consensus->log.term,
						     m->consensus->log.committed });
	return l != NULL && partset_has(&l->primary.stance.writing, p) &&
	       elapsed_us(m, l->stream->received_us) < SILENCE_US;
}

static bool is_forced(const struct mesh *m)
{
	const unsigned p = partset_next(&m->loading.missing, 0);
	return m->consensus != NULL
		       ? m->consensus->log.accepts_torn
		       : is_primary(m, p) && m->members.table.primary[p].reason == REASON_FORCED;
}

static void end_pass(struct mesh *m, struct loading *load)
{
	const enum refusal refusal = load->refusal;
	const bool may_pass =
		refusal == REFUSAL_MEMORY || refusal == REFUSAL_DISK || refusal == REFUSAL_CLOCK;
	if (partset_is_empty(&load->missing)) {
		load->stage = LOAD_COMPLETE;
		if (m->consensus == NULL)
			end_load(m, DATA_WHOLE);
		return;
	}
	load->vain_passes += partset_count(&load->missing) >= load->missing_before;
	if (!may_pass || is_forced(m) ||
	    (refusal == REFUSAL_MEMORY && load->vain_passes >= VAIN_PASSES_MAX &&
	     is_dispensable(m))) {
		give_up(m, refusal_text(refusal != REFUSAL_NONE ? refusal : REFUSAL_GAP));
		return;
	}
	events_log(m, true, "loading " REDO_FILE_NAME " is paused and will be retried: %s",
		   refusal_text(refusal));
	load->stage = LOAD_PAUSED;
	load->due_us = m->now.mono_us + (RETRY_US << num_min(load->vain_passes, VAIN_PASSES_MAX));
}

/* A strong primary holds its replies for as long as a majority acknowledges pieces, of any copy. */
static void report_progress(struct mesh *m, struct loading *load)
{
	struct peer_link *l = m->consensus != NULL ? m->consensus->log.source : NULL;
	if (l == NULL || elapsed_us(m, load->reported_us) < TICK_US ||
	    !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	load->reported_us = m->now.mono_us;
	const size_t begin = peer_begin(link_out(l), PEER_COPY_ACK);
	wire_put_u8(link_out(l), 0);
	wire_put_varint(link_out(l), 0); /* no attempt has that number */
	wire_put_u64(link_out(l), 0);
	wire_put_varint(link_out(l), 0);
	wire_end_section(link_out(l), begin);
}

void load_step(struct mesh *m)
{
	struct loading *load = &m->loading;
	if (load->stage == LOAD_READING && load->vain_passes == 0)
		report_progress(m, load);
	if (load->stage == LOAD_SCANNING)
		scan(m, load);
	if (load->stage == LOAD_PAUSED && may_begin(m, load))
		begin_pass(m, load);
	if (load->stage == LOAD_READING)
		read_pass(m, load);
	if (load->stage == LOAD_POLLING && channels_have_answered(m, load->due_us))
		end_pass(m, load);
}
