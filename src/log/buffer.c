/* The log buffer; see the header. */
#include "bulkhead/log/buffer.h"

#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/frame.h"
#include "bulkhead/log/unsynced.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"

enum { MOVE_BYTES = 1 << 20 };
enum { FRAME_SLACK_SHARE = 8 };        /* growing an expected frame would copy it */
enum { SHORT_FRAME_BYTES = 64 << 10 }; /* too little to check against node-memory */
enum { EFFECT_OVERHEAD_MAX = 256, STAGED_EFFECT_BYTES_MIN = 4 << 10 };

/* Stands in the place of a long frame that is in the spill file. */
struct stub {
	uint32_t unused, mark; /* the second is where a frame has its length */
	uint64_t offset;
};
#define STUB_MARK UINT32_MAX

bool wal_has_room(const struct log_words *log, uint64_t bytes)
{
	uint64_t unwritten = load_acquire(&log->end) - load_acquire(&log->written);
	if (bytes > WAL_RING_FRAME_MAX)
		return unwritten == 0;
	return unwritten + bytes <= SHARDPAGE_LOG_BYTES;
}

static uint8_t *at_offset(const struct shardpage *page, uint64_t offset)
{
	return (uint8_t *)(uintptr_t)page + offset;
}

static uint8_t *in_ring(const struct shardpage *page, uint64_t lsn)
{
	return at_offset(page, SHARDPAGE_LOG_OFFSET + lsn % SHARDPAGE_LOG_BYTES);
}

static uint64_t bytes_before_wrap(uint64_t lsn)
{
	return SHARDPAGE_LOG_BYTES - lsn % SHARDPAGE_LOG_BYTES;
}

/* Copies what is not staged. The staged part never wraps. */
static void put_ring_frame(struct shard *sh, uint64_t lsn)
{
	const struct journal *j = &sh->journal;
	const uint64_t first = MIN(j->frame.len, bytes_before_wrap(lsn));
	uint8_t *place = in_ring(sh->page, lsn), *start = in_ring(sh->page, 0);
	if (j->staged > 0)
		memcpy(place, j->frame.data, sizeof(struct wal_frame));
	memcpy(place + j->staged, j->frame.data + j->staged, first - j->staged);
	memcpy(start, j->frame.data + first, j->frame.len - first);
	wal_frame_set_checksum(place, first, start, j->frame.len - first, lsn);
}

/* Brings the staged effects into sh->journal.frame. */
static void unstage(struct shard *sh, uint64_t lsn)
{
	struct journal *j = &sh->journal;
	const size_t head = sizeof(struct wal_frame);
	if (j->staged > 0)
		memcpy(j->frame.data + head, in_ring(sh->page, lsn) + head, j->staged - head);
	j->staged = 0;
}

static uint64_t effect_bytes(const struct effect *e)
{
	return (uint64_t)e->key_len + e->value_len + e->member_len + e->delta_text_len;
}

/* Encodes a large effect in the ring, if that has room now. A scope's effects stay in the frame's
 * buffer, where they can be pruned. A node that paces its writes must not touch the ring early. */
static bool stage(const struct wal *wal, const struct effect *e)
{
	struct shard *sh = wal->sh;
	struct journal *j = &sh->journal;
	if (effect_bytes(e) < STAGED_EFFECT_BYTES_MIN || tx_has_scope(sh) ||
	    wal->unwritten_max != UINT64_MAX || spill_has(j->frame.data))
		return false;
	const uint64_t lsn = load_acquire(&sh->page->log.end);
	struct buf place = { .data = (char *)in_ring(sh->page, lsn),
			     .len = j->frame.len,
			     .cap = j->frame.len + effect_bytes(e) + EFFECT_OVERHEAD_MAX };
	if (place.cap > MIN(WAL_RING_FRAME_MAX, bytes_before_wrap(lsn)) ||
	    !wal_has_room(&sh->page->log, place.cap))
		return false;
	memcpy(place.data + j->staged, j->frame.data + j->staged, j->frame.len - j->staged);
	effect_encode(e, &place);
	buf_reserve(&j->frame, place.len - j->frame.len);
	j->staged = j->frame.len = place.len;
	return true;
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

/* A frame in memory needs room for its copy in the buffer too. */
static void make_room(const struct wal *wal, const struct effect *e, uint64_t bytes)
{
	struct buf *frame = &wal->sh->journal.frame;
	if (wal->spill != NULL)
		effect_spill_removals(wal->sh, e, frame);
	if (!spill_has(frame->data) || bytes > frame->cap - frame->len)
		memory_enforce(wal->sh, 0, bytes + MIN(bytes, (uint64_t)JOURNAL_COPY_BYTES_MAX));
}

/* The heap keeps the pages of the blocks that a frame has outgrown, and no limit counts them. */
static void return_outgrown(const struct shard *sh, size_t bytes)
{
	enum { ROOM_SHARE = 16 };
	if (bytes > memory_room(sh) / ROOM_SHARE)
		mem_trim();
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	static const struct wal_frame empty;
	struct wal *wal = (struct wal *)(void *)sink;
	struct buf *frame = &wal->sh->journal.frame;
	const uint64_t bytes = effect_bytes(e);
	BH_ASSERT(wal->sh->tx.is_open && !wal->sh->tx.is_prepared);
	if (effect_is_too_long(e))
		tx_out_of_room(wal->sh, TX_SHORT_OF_FORMAT,
			       "the log takes no effect of this length");
	if (frame->len + bytes + EFFECT_OVERHEAD_MAX > WAL_PAYLOAD_MAX)
		tx_out_of_room(wal->sh, TX_SHORT_OF_UNDO, "the log takes no frame of this length");
	if (frame->len + bytes > SHORT_FRAME_BYTES)
		make_room(wal, e, bytes);
	if (frame->len == 0)
		buf_append(frame, &empty, sizeof(empty));
	const struct effect *logged = e->shorter != NULL ? e->shorter : e;
	const size_t cap = frame->cap;
	if (!stage(wal, logged))
		effect_encode(logged, frame);
	if (frame->cap != cap && cap > SHORT_FRAME_BYTES)
		return_outgrown(wal->sh, cap);
	if (wal->notes_keys)
		unsynced_note(wal->sh, e);
	wal->sh->page->log.changes++;
	wal->sh->page->log.dirty += !effect_is_hidden(e);
}

static uint64_t prune(struct tx_log *log, const struct tx_savepoint *since)
{
	struct shard *sh = list_container(log, struct wal, log)->sh;
	BH_ASSERT(sh->journal.staged <= since->journal_len);
	effect_prune(sh, &sh->journal.frame,
		     since->journal_len > 0 ? since->journal_len : sizeof(struct wal_frame));
	return sh->journal.frame.len - since->journal_len;
}

static void put_long_frame(const struct wal *wal, uint64_t lsn)
{
	struct journal *j = &wal->sh->journal;
	uint8_t *place = at_offset(wal->sh->page, SHARDPAGE_LONG_FRAME_OFFSET);
	uint8_t *frame = (uint8_t *)j->frame.data;
	unstage(wal->sh, lsn);
	wal_frame_set_checksum(frame, j->frame.len, NULL, 0, lsn);
	if (wal->spill != NULL && spill_has(frame)) {
		const struct stub stub = { .mark = STUB_MARK,
					   .offset = (uint64_t)(frame - wal->spill) };
		spill_keep(frame);
		memcpy(place, &stub, sizeof(stub));
	} else if (j->frame.len > JOURNAL_COPY_BYTES_MAX) {
		move_bytes(place, frame, j->frame.len);
		j->moved_to = place;
	} else {
		memcpy(place, frame, j->frame.len);
	}
}

static void append(struct shard *sh)
{
	static const struct wal_frame empty;
	struct journal *j = &sh->journal;
	struct log_words *log = &sh->page->log;
	struct wal *wal = j->wal;
	struct wal_sectioner *s = &wal->sectioner;
	if (j->frame.len == 0 && j->shards == 0 && !s->is_forced)
		return;
	if (j->frame.len == 0)
		buf_append(&j->frame, &empty, sizeof(empty));
	uint64_t lsn = atomic_load_explicit(&log->end, memory_order_relaxed);
	const uint32_t flags =
		j->shards == 0 && wal_section_goes_on(s, lsn) ? 0 : wal_section_begin(s, sh, lsn);
	const uint64_t ended = s->begins_batch ? 0 : j->shards;
	wal_frame_close(&j->frame, load_acquire(&log->stable) | (j->is_run ? WAL_FRAME_IS_RUN : 0),
			ended ? log->key_base + j->key : log->last_key, ended, flags);
	uint64_t len = j->frame.len;
	const bool is_long =
		len > WAL_RING_FRAME_MAX || (len > SPILL_BYTES_MIN && spill_has(j->frame.data));
	while (!wal_has_room(log, is_long ? UINT64_MAX : len) ||
	       lsn - load_acquire(&log->written) > wal->unwritten_max)
		wal->wait(wal);
	if (j->shards != 0)
		wal_add_part(sh, lsn, ended ? lsn + len : UINT64_MAX);
	s->begins_batch = s->is_forced = false;
	if (is_long) {
		put_long_frame(wal, lsn);
		tx_touch_quiet(sh, &log->long_begin, 2 * sizeof(uint64_t));
		atomic_store_explicit(&log->long_begin, lsn, memory_order_relaxed);
		atomic_store_explicit(&log->long_end, lsn + len, memory_order_relaxed);
	} else {
		put_ring_frame(sh, lsn);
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
	sh->sink = &wal->sink;
	sh->journal.wal = wal;
	sh->journal.append = append;
	wal->log.prune = prune;
	tx_log_attach(sh, &wal->log);
}

uint64_t wal_expect_frame(struct wal *wal, uint64_t bytes)
{
	BH_ASSERT(!wal->sh->tx.is_open);
	if (wal->spill == NULL || !spill_is_due(bytes) ||
	    !spill_reserve(&wal->sh->journal.frame, bytes + bytes / FRAME_SLACK_SHARE))
		return bytes + MIN(bytes, (uint64_t)JOURNAL_COPY_BYTES_MAX);
	return 0;
}

static struct wal_spilled read_stub(const struct shardpage *page, uint64_t bytes)
{
	struct stub stub;
	memcpy(&stub, at_offset(page, SHARDPAGE_LONG_FRAME_OFFSET), sizeof(stub));
	const bool is_stub = stub.mark == STUB_MARK && bytes <= SHARDPAGE_LONG_FRAME_BYTES &&
			     stub.offset <= SPILL_FILE_BYTES_MAX - bytes;
	return is_stub ? (struct wal_spilled){ stub.offset, bytes } : (struct wal_spilled){ 0 };
}

struct wal_spilled wal_find_spilled(const struct shardpage *page)
{
	const uint64_t end = load_acquire(&page->log.long_end);
	return load_acquire(&page->log.written) < end
		       ? read_stub(page, end - load_acquire(&page->log.long_begin))
		       : (struct wal_spilled){ 0 };
}

bool wal_is_long_frame_spilled(const struct shardpage *page)
{
	return read_stub(page, 1).bytes > 0;
}

uint64_t wal_piece(const struct shardpage *page, const uint8_t *spill, uint64_t from, uint64_t to,
		   const void **ret)
{
	uint64_t begin = load_acquire(&page->log.long_begin),
		 end = load_acquire(&page->log.long_end);
	if (from >= begin && from < end) {
		const struct wal_spilled spilled = read_stub(page, end - begin);
		if (spilled.bytes > 0 && spill == NULL)
			return 0;
		const uint8_t *frame = spilled.bytes > 0
					       ? spill + spilled.offset
					       : at_offset(page, SHARDPAGE_LONG_FRAME_OFFSET);
		*ret = frame + (from - begin);
		return (to < end ? to : end) - from;
	}
	uint64_t len = MIN(bytes_before_wrap(from), to - from);
	if (from < begin && len > begin - from)
		len = begin - from;
	*ret = in_ring(page, from);
	return len;
}
