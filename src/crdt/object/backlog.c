/* The ring of recent deltas; bulkhead/crdt/backlog.h has the memory ordering.
 *
 * Invariant: a reader gets only committed records, and notices any that were overwritten while it
 * copied.
 */
#include "bulkhead/crdt/backlog.h"

#include <sys/param.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/tx.h"

enum { LINE_BYTES = 64, PREFETCH_FROM = 2048, PREFETCH_TO = PREFETCH_FROM + 3 * LINE_BYTES };

/* A record is a head, a `struct cross_shard` if it says so, and the payload. No padding. */
struct head {
	uint32_t bytes; /* of the whole record */
	uint16_t kind;
	uint16_t is_cross_shard;
	uint64_t lsn;
};

struct cross_shard {
	uint64_t key, shards;
};

static void copy_out(const struct shardpage *page, uint64_t size, uint64_t position, void *to,
		     uint64_t len)
{
	const uint8_t *ring = (const uint8_t *)page + SHARDPAGE_BACKLOG_OFFSET;
	uint64_t offset = position % size, first = size - offset;
	if (len <= first) {
		memcpy(to, ring + offset, len);
		return;
	}
	memcpy(to, ring + offset, first);
	memcpy((uint8_t *)to + first, ring, len - first);
}

/* Returns the offset after the bytes. */
static uint64_t copy_in(struct shardpage *page, uint64_t size, uint64_t offset, const void *from,
			uint64_t len)
{
	uint8_t *ring = (uint8_t *)page + SHARDPAGE_BACKLOG_OFFSET;
	uint64_t first = size - offset;
	if (len < first) {
		memcpy(ring + offset, from, len);
		return offset + len;
	}
	memcpy(ring + offset, from, first);
	memcpy(ring, (const uint8_t *)from + first, len - first);
	return len - first;
}

static uint32_t record_bytes(const struct shardpage *page, uint64_t size, uint64_t position)
{
	uint32_t bytes;
	copy_out(page, size, position, &bytes, sizeof(bytes));
	return bytes;
}

/* Returns how many of the bytes are whole records. */
static size_t whole_records(const char *data, size_t len)
{
	size_t at = 0;
	for (struct head head; len - at >= sizeof(head); at += head.bytes) {
		memcpy(&head, data + at, sizeof(head));
		if (head.bytes < sizeof(head) || head.bytes > len - at)
			break;
	}
	return at;
}

/* Leaves `out` empty if the range cannot be in a ring of that size. */
static void copy_records(const struct shardpage *page, uint64_t size, uint64_t position,
			 uint64_t available, uint64_t bytes, struct buf *out)
{
	buf_clear(out);
	if (available > size)
		return;
	uint64_t first = record_bytes(page, size, position), wanted = bytes > first ? bytes : first;
	uint64_t len = available < wanted ? available : wanted;
	buf_reserve(out, len);
	copy_out(page, size, position, out->data, len);
	out->len = whole_records(out->data, len);
}

bool backlog_read(const struct shardpage *page, uint64_t position, uint64_t bytes, struct buf *out)
{
	const struct replica_words *words = &page->replica;
	uint64_t committed = load_acquire(&words->committed), resizes, size;
	buf_clear(out);
	if (position >= committed)
		return position >= load_acquire(&words->begin);
	do {
		resizes = load_acquire(&words->resizes);
		size = load_acquire(&words->size);
		copy_records(page, size, position, committed - position, bytes, out);
		atomic_thread_fence(memory_order_acquire);
	} while (size != load_acquire(&words->size) || resizes != load_acquire(&words->resizes));
	if (position >= load_acquire(&words->begin))
		return true;
	buf_clear(out);
	return false;
}

/* Decodes what precedes the payload. */
static bool decode_head(struct wire *in, struct backlog_record *ret)
{
	struct head head;
	uint64_t left = in->left;
	if (left < sizeof(head))
		return false;
	memcpy(&head, in->at, sizeof(head));
	(void)wire_take(in, sizeof(head));
	*ret = (struct backlog_record){ .kind = head.kind, .lsn = head.lsn, .bytes = head.bytes };
	if (head.is_cross_shard) {
		ret->key = wire_u64(in);
		ret->shards = wire_u64(in);
	}
	ret->payload_bytes = head.bytes - (left - in->left);
	return ret->payload_bytes < head.bytes;
}

bool backlog_next(struct wire *in, struct backlog_record *ret)
{
	if (!decode_head(in, ret))
		return false;
	ret->payload = wire_take(in, ret->payload_bytes);
	return !in->is_bad;
}

/* Returns false if what is there cannot be a record of a ring of that size. */
static bool copy_part(const struct shardpage *page, uint64_t size, uint64_t position,
		      uint64_t offset, uint64_t bytes, struct buf *out, struct backlog_record *ret)
{
	uint8_t head[sizeof(struct head) + sizeof(struct cross_shard)];
	struct wire in = wire_of((struct slice){ head, sizeof(head) });
	copy_out(page, size, position, head, sizeof(head));
	if (!decode_head(&in, ret) || ret->bytes > size || offset > ret->payload_bytes)
		return false;
	const uint64_t left = ret->payload_bytes - offset;
	buf_clear(out);
	buf_reserve(out, MAX(MIN(bytes, left), 1));
	out->len = MIN(bytes, left);
	copy_out(page, size, position + ret->bytes - left, out->data, out->len);
	ret->payload = slice_of_buf(out);
	return true;
}

bool backlog_read_part(const struct shardpage *page, uint64_t position, uint64_t offset,
		       uint64_t bytes, struct buf *out, struct backlog_record *ret)
{
	const struct replica_words *words = &page->replica;
	uint64_t resizes, size;
	bool is_record;
	if (position >= load_acquire(&words->committed))
		return false;
	do {
		resizes = load_acquire(&words->resizes);
		size = load_acquire(&words->size);
		is_record = copy_part(page, size, position, offset, bytes, out, ret);
		atomic_thread_fence(memory_order_acquire);
	} while (size != load_acquire(&words->size) || resizes != load_acquire(&words->resizes));
	return is_record && position >= load_acquire(&words->begin);
}

void backlog_reset(struct shard *sh, uint64_t bytes)
{
	struct replica_words *words = &sh->page->replica;
	uint64_t begin = load_acquire(&words->begin), committed = load_acquire(&words->committed);
	uint64_t end = (begin > committed ? begin : committed) + 1;
	BH_ASSERT(bytes >= BACKLOG_BYTES_MIN && bytes <= SHARDPAGE_BACKLOG_BYTES);
	store_release(&words->local_end, end);
	store_release(&words->begin, end);
	atomic_thread_fence(memory_order_release); /* before the next append overwrites a record */
	store_release(&words->size, bytes);
	tx_begin(sh);
	tx_touch_quiet(sh, &words->end, sizeof(words->end) + sizeof(words->own_end));
	words->end = words->own_end = end;
	tx_commit(sh);
	backlog_publish(sh);
}

/* A transaction must not overwrite its own records: a rollback would leave `begin` after `end`. */
static uint64_t size_for(uint64_t records, uint64_t bytes)
{
	enum { SPARE_BYTES_MAX = 64 << 20 }; /* for the writes that follow while it is being sent */
	bytes += records * (sizeof(struct head) + sizeof(struct cross_shard));
	return bytes + MIN(bytes, SPARE_BYTES_MAX);
}

bool backlog_takes(const struct shard *sh, uint64_t records, uint64_t bytes)
{
	return size_for(records, bytes) <= load_acquire(&sh->page->replica.size);
}

/* Frees a little more than is needed, so that the line that readers poll is written rarely. */
static void make_room(struct shardpage *page, uint64_t size, uint64_t end, uint64_t kept_max)
{
	enum { SLACK_BYTES = BACKLOG_BYTES_MIN / 4 };
	uint64_t begin = load_acquire(&page->replica.begin);
	if (end - begin <= kept_max)
		return;
	while (end - begin > kept_max - SLACK_BYTES)
		begin += record_bytes(page, size, begin);
	store_release(&page->replica.begin, begin);
	atomic_thread_fence(memory_order_release);
}

static void resize(struct shardpage *page, uint64_t to)
{
	struct replica_words *words = &page->replica;
	uint8_t *ring = (uint8_t *)page + SHARDPAGE_BACKLOG_OFFSET;
	const uint64_t from = load_acquire(&words->size), unit = from < to ? from : to;
	BH_ASSERT(from % unit == 0 && to % unit == 0 && to <= SHARDPAGE_BACKLOG_BYTES);
	make_room(page, from, words->end, unit);
	for (uint64_t at = load_acquire(&words->begin), len; at < words->end; at += len) {
		len = unit - at % unit;
		len = len < words->end - at ? len : words->end - at;
		if (at % to != at % from)
			memcpy(ring + at % to, ring + at % from, len);
	}
	store_release(&words->resizes, load_acquire(&words->resizes) + 1);
	store_release(&words->size, to);
	atomic_thread_fence(memory_order_release); /* before the old layout is overwritten */
}

bool backlog_grow(struct shard *sh, uint64_t records, uint64_t bytes)
{
	const uint64_t size = load_acquire(&sh->page->replica.size);
	const uint64_t needed = roundup(size_for(records, bytes), size);
	if (needed > SHARDPAGE_BACKLOG_BYTES)
		return false;
	if (needed > size)
		resize(sh->page, needed);
	return true;
}

void backlog_shrink(struct shard *sh, uint64_t bytes)
{
	if (load_acquire(&sh->page->replica.size) != bytes)
		resize(sh->page, bytes);
	(void)region_punch(sh->page, SHARDPAGE_BACKLOG_OFFSET + bytes,
			   SHARDPAGE_BACKLOG_BYTES - bytes);
}

void backlog_drop(struct shard *sh, uint64_t position)
{
	struct replica_words *words = &sh->page->replica;
	const uint64_t size = load_acquire(&words->size);
	uint64_t begin = load_acquire(&words->begin);
	BH_ASSERT(!sh->tx.is_open && position <= words->end);
	while (begin < position)
		begin += record_bytes(sh->page, size, begin);
	store_release(&words->begin, begin);
	atomic_thread_fence(memory_order_release);
	const uint64_t offset = words->end % size, unused = size - (words->end - begin);
	const uint64_t before_wrap = MIN(unused, size - offset);
	(void)region_punch(sh->page, SHARDPAGE_BACKLOG_OFFSET + offset, before_wrap);
	(void)region_punch(sh->page, SHARDPAGE_BACKLOG_OFFSET, unused - before_wrap);
}

uint64_t backlog_begin(struct shard *sh, enum backlog_kind kind, uint64_t bytes)
{
	struct replica_words *words = &sh->page->replica;
	/* Readers wait until `done` has reached the key, which a round does not raise. */
	const bool is_round =
		shardpage_is_in_round(sh->page) && sh->page->round.logged == sh->page->round.staged;
	const struct cross_shard cross = { sh->journal.key, is_round ? 0 : sh->journal.shards };
	const struct head head = {
		.bytes = (uint32_t)(sizeof(head) + (cross.shards ? sizeof(cross) : 0) + bytes),
		.kind = (uint16_t)kind,
		.is_cross_shard = cross.shards != 0,
		.lsn = load_acquire(&sh->page->log.end),
	};
	uint64_t size = load_acquire(&words->size);
	make_room(sh->page, size, words->end + head.bytes, size);
	uint64_t offset = copy_in(sh->page, size, words->end % size, &head, sizeof(head));
	if (head.is_cross_shard)
		offset = copy_in(sh->page, size, offset, &cross, sizeof(cross));
	/* The ring is larger than the cache, and make_room() reads ahead of the writes. */
	for (uint64_t ahead = PREFETCH_FROM; ahead < PREFETCH_TO; ahead += LINE_BYTES)
		__builtin_prefetch((char *)sh->page + SHARDPAGE_BACKLOG_OFFSET + offset + ahead, 1);
	tx_touch_quiet(sh, &words->end, sizeof(words->end) + sizeof(words->own_end));
	words->end += head.bytes;
	if (kind != BACKLOG_MERGED)
		store_release(&words->local_end, words->end);
	if (kind == BACKLOG_OWN || kind == BACKLOG_OMITTED)
		words->own_end = words->end;
	if (kind == BACKLOG_OMITTED) {
		tx_touch_quiet(sh, &words->omitted_end, sizeof(words->omitted_end));
		words->omitted_end = words->end;
	}
	return offset;
}

uint64_t backlog_write(struct shard *sh, uint64_t offset, struct slice part)
{
	return copy_in(sh->page, load_acquire(&sh->page->replica.size), offset, part.ptr, part.len);
}

void backlog_append(struct shard *sh, enum backlog_kind kind, struct slice payload)
{
	const uint64_t offset = backlog_begin(sh, kind, payload.len);
	if (payload.len > 0)
		(void)backlog_write(sh, offset, payload);
}

void backlog_claim(struct shard *sh)
{
	struct replica_words *words = &sh->page->replica;
	tx_touch_quiet(sh, &words->own_end, sizeof(words->own_end));
	words->own_end = words->end;
}

void backlog_publish(struct shard *sh)
{
	struct replica_words *words = &sh->page->replica;
	uint64_t done = load_acquire(&sh->page->done);
	if (words->end == load_acquire(&words->committed) &&
	    words->own_end == load_acquire(&words->committed_own) &&
	    done == load_acquire(&words->committed_done))
		return;
	store_release(&words->committed, words->end);
	store_release(&words->committed_own, words->own_end);
	store_release(&words->committed_done, done);
}
