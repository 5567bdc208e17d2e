/* The log buffer; see the header. */
#include "bulkhead/log/buffer.h"

#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/frame.h"
#include "bulkhead/log/unsynced.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/range.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"

enum { MOVE_BYTES = 1 << 20 };
enum { SHORT_FRAME_BYTES = 64 << 10 }; /* too little to check against node-memory */

static uint64_t load(const _Atomic uint64_t *word)
{
	return atomic_load_explicit(word, memory_order_acquire);
}

bool wal_has_room(const struct log_words *log, uint64_t bytes)
{
	uint64_t unwritten = load(&log->end) - load(&log->written);
	if (bytes > WAL_RING_FRAME_MAX)
		return unwritten == 0;
	return unwritten + bytes <= SHARDPAGE_LOG_BYTES;
}

static uint8_t *at_offset(const struct shardpage *page, uint64_t offset)
{
	return (uint8_t *)(uintptr_t)page + offset;
}

static void copy_to_ring(struct shardpage *page, uint64_t lsn, const char *bytes, uint64_t len)
{
	uint64_t offset = lsn % SHARDPAGE_LOG_BYTES;
	uint64_t first = SHARDPAGE_LOG_BYTES - offset;
	if (first > len)
		first = len;
	memcpy(at_offset(page, SHARDPAGE_LOG_OFFSET + offset), bytes, first);
	memcpy(at_offset(page, SHARDPAGE_LOG_OFFSET), bytes + first, len - first);
}

/* Each piece returns to the kernel once it has been copied. Its bounds are those of pages. */
static void move_bytes(uint8_t *to, uint8_t *from, size_t len)
{
	for (size_t at = 0, n; at < len; at += n) {
		n = MIN(len - at, MOVE_BYTES - (uintptr_t)(from + at) % MOVE_BYTES);
		memcpy(to + at, from + at, n);
		if (n == MOVE_BYTES)
			(void)madvise(from + at, n, MADV_DONTNEED);
	}
}

void wal_offer_input(struct wal *wal, void *bytes, size_t len)
{
	BH_ASSERT(!wal->sh->tx.is_open);
	if (len > 2 * MOVE_BYTES)
		wal->input = (struct wal_input){ .begin = bytes, .end = (uint8_t *)bytes + len };
}

bool wal_end_input(struct wal *wal)
{
	const bool is_taken = wal->input.is_taken;
	wal->input = (struct wal_input){ 0 };
	return is_taken;
}

/* The pages of a gap take no memory until the commit fills it. */
static void encode(struct wal_input *in, const struct effect *e, struct buf *frame)
{
	const bool is_value = e->value_len >= e->member_len;
	const uintptr_t element = (uintptr_t)(is_value ? e->value : e->member);
	const size_t bytes = is_value ? e->value_len : e->member_len;
	if (bytes <= 2 * MOVE_BYTES || in->element != NULL || element < (uintptr_t)in->begin ||
	    element + bytes > (uintptr_t)in->end) {
		effect_encode(e, frame);
		return;
	}
	in->gap_offset = effect_encode_without(e, (const uint8_t *)element, frame);
	in->element = in->gap_offset != 0 ? (uint8_t *)element : NULL;
	in->element_bytes = bytes;
}

static void fill_gap(struct wal_input *in, struct buf *frame)
{
	if (in->element == NULL || in->is_taken)
		return;
	BH_ASSERT(in->gap_offset + in->element_bytes <= frame->len);
	move_bytes((uint8_t *)frame->data + in->gap_offset, in->element, in->element_bytes);
	in->is_taken = true;
}

/* The supervisor sets its word and then reads `newer_frame`. This does the reverse, and all four
 * accesses are sequentially consistent. So the supervisor knows of every newer effect. */
static bool may_use_newer_effect(const struct wal *wal)
{
	struct log_words *log = &wal->sh->page->log;
	if (wal->keeps_old_format == NULL)
		return true;
	if (*wal->keeps_old_format)
		return false;
	tx_touch_quiet(wal->sh, &log->newer_frame, sizeof(log->newer_frame));
	log->newer_frame = load(&log->end) + 1;
	return !*wal->keeps_old_format;
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	static const struct wal_frame empty;
	struct wal *wal = (struct wal *)(void *)sink;
	struct buf *frame = &wal->sh->journal.frame;
	uint64_t bytes = (uint64_t)e->key_len + e->value_len + e->member_len + e->delta_text_len;
	BH_ASSERT(wal->sh->tx.is_open && !wal->sh->tx.is_prepared);
	if (e->kind == EFFECT_ZSET_REMOVE_RANGE && !may_use_newer_effect(wal)) {
		range_expand(wal->sh, e, sink);
		return;
	}
	if (effect_is_too_long(e))
		tx_out_of_room(wal->sh, TX_SHORT_OF_FORMAT,
			       "the log takes no effect of this length");
	if (frame->len + bytes + 256 > WAL_PAYLOAD_MAX)
		tx_out_of_room(wal->sh, TX_SHORT_OF_UNDO, "the log takes no frame of this length");
	if (frame->len + bytes > SHORT_FRAME_BYTES) /* the frame, and its copy in the buffer */
		memory_enforce(wal->sh, 0, bytes + MIN(bytes, (uint64_t)JOURNAL_COPY_BYTES_MAX));
	if (frame->len == 0)
		buf_append(frame, &empty, sizeof(empty));
	encode(&wal->input, e->shorter != NULL && may_use_newer_effect(wal) ? e->shorter : e,
	       frame);
	if (wal->notes_keys)
		unsynced_note(wal->sh, e);
	wal->sh->page->log.changes++;
	wal->sh->page->log.dirty += !effect_is_hidden(e);
}

static uint64_t prune(struct tx_log *log, const struct tx_savepoint *since)
{
	struct shard *sh = list_container(log, struct wal, log)->sh;
	effect_prune(sh, &sh->journal.frame,
		     since->journal_len > 0 ? since->journal_len : sizeof(struct wal_frame));
	return sh->journal.frame.len - since->journal_len;
}

bool wal_has_room_for_part(const struct log_words *log)
{
	return log->part_tail - log->part_head < LOG_PARTS_MAX;
}

/* Where there is no place left, the last one stands for several: they are final in one step, and
 * later than each of them alone would be. */
static void add_part(struct shard *sh, const struct log_part *part)
{
	struct log_words *log = &sh->page->log;
	struct log_part *last = &log->part[(log->part_tail - 1) % LOG_PARTS_MAX];
	tx_touch_quiet(sh, &log->part_tail, 2 * sizeof(uint64_t));
	log->last_key = part->key;
	if (wal_has_room_for_part(log)) {
		log->part[log->part_tail++ % LOG_PARTS_MAX] = *part;
		return;
	}
	tx_touch_quiet(sh, last, sizeof(*last));
	last->end = part->end;
	last->last_key = part->key;
	last->shards |= part->shards;
}

static void append(struct shard *sh)
{
	static const struct wal_frame empty;
	struct journal *j = &sh->journal;
	struct log_words *log = &sh->page->log;
	struct wal *wal = j->wal;
	struct log_part part = { .key = log->key_base + j->key, .shards = j->shards };
	if (j->frame.len == 0 && part.shards == 0)
		return;
	if (j->frame.len == 0)
		buf_append(&j->frame, &empty, sizeof(empty));
	uint64_t lsn = atomic_load_explicit(&log->end, memory_order_relaxed);
	fill_gap(&wal->input, &j->frame);
	wal_frame_seal(&j->frame, lsn, load(&log->stable), part.shards ? part.key : log->last_key,
		       part.shards);
	uint64_t len = j->frame.len;
	while (!wal_has_room(log, len) || lsn - load(&log->written) > wal->unwritten_max)
		wal->wait(wal);
	part.last_key = part.key;
	part.begin = lsn;
	part.end = lsn + len;
	if (part.shards)
		add_part(sh, &part);
	if (len > WAL_RING_FRAME_MAX) {
		uint8_t *place = at_offset(sh->page, SHARDPAGE_LONG_FRAME_OFFSET);
		if (len > JOURNAL_COPY_BYTES_MAX) {
			move_bytes(place, (uint8_t *)j->frame.data, len);
			j->moved_to = place;
		} else {
			memcpy(place, j->frame.data, len);
		}
		tx_touch_quiet(sh, &log->long_begin, 2 * sizeof(uint64_t));
		atomic_store_explicit(&log->long_begin, lsn, memory_order_relaxed);
		atomic_store_explicit(&log->long_end, lsn + len, memory_order_relaxed);
	} else {
		copy_to_ring(sh->page, lsn, j->frame.data, len);
	}
	tx_touch_quiet(sh, &log->end, sizeof(log->end));
	atomic_store_explicit(&log->end, lsn + len, memory_order_relaxed);
	FAULT_POINT("log.appended");
}

void wal_attach(struct wal *wal, struct shard *sh, void (*wait)(struct wal *wal))
{
	BH_ASSERT(sh->sink == NULL && !sh->tx.is_open);
	wal->sink.emit = emit;
	wal->sh = sh;
	wal->wait = wait;
	wal->unwritten_max = UINT64_MAX;
	wal->keeps_old_format = NULL;
	wal->input = (struct wal_input){ 0 };
	sh->sink = &wal->sink;
	sh->journal.wal = wal;
	sh->journal.append = append;
	wal->log.prune = prune;
	tx_log_attach(sh, &wal->log);
}

uint64_t wal_piece(const struct shardpage *page, uint64_t from, uint64_t to, const void **ret,
		   bool *ret_is_long)
{
	uint64_t begin = load(&page->log.long_begin), end = load(&page->log.long_end);
	*ret_is_long = from >= begin && from < end;
	if (*ret_is_long) {
		*ret = at_offset(page, SHARDPAGE_LONG_FRAME_OFFSET + (from - begin));
		return (to < end ? to : end) - from;
	}
	uint64_t offset = from % SHARDPAGE_LOG_BYTES;
	uint64_t len = SHARDPAGE_LOG_BYTES - offset;
	if (len > to - from)
		len = to - from;
	if (from < begin && len > begin - from)
		len = begin - from;
	*ret = at_offset(page, SHARDPAGE_LOG_OFFSET + offset);
	return len;
}
