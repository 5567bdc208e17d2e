#include "text/text.h"

#include <sys/param.h>

#include "bulkhead/base/bytes.h"
#include "image/stream.h"

enum {
	BLOCK_BYTES = 184, /* a longer block is split, unless it is one posting */
	MERGED_BYTES_MAX = BLOCK_BYTES * 3 / 4,
	EMBEDDED_BYTES = sizeof(((struct posting_block *)0)->embedded),
	GROWTH_BYTES = 16,
	PREFETCH_BLOCKS = 4,
};

/* A posting, by offsets in its block. At the end of the block, `doc` is DOC_END. */
struct spot {
	uint32_t previous_doc, doc;
	uint32_t start, after_doc, end;
};

static uint8_t *bytes_of(const struct posting_block *block)
{
	return block->len <= EMBEDDED_BYTES ? (uint8_t *)block->embedded : block->bytes;
}

static struct posting_block *blocks_of(const struct postings *list)
{
	return list->last_block == 0 ? (struct posting_block *)&list->only : list->blocks;
}

/* Rounds up to the sizes that malloc() has. */
static size_t capacity_for(size_t len)
{
	return roundup(len + EMBEDDED_BYTES, GROWTH_BYTES) - EMBEDDED_BYTES;
}

static void resize(struct posting_block *block, uint32_t len, size_t *bytes)
{
	struct posting_block old = *block;
	block->len = len;
	if (capacity_for(len) == capacity_for(old.len))
		return;
	/* realloc() would bypass the thread's cache, and leave fragments when it shrinks. */
	if (len > EMBEDDED_BYTES) {
		block->bytes = mem_alloc(capacity_for(len));
		*bytes += heap_bytes(block->bytes);
	}
	memcpy(bytes_of(block), bytes_of(&old), MIN(len, old.len));
	if (old.len > EMBEDDED_BYTES)
		counted_free(bytes, old.bytes);
}

/* Replaces the bytes from `start` to `end` by a gap of `len` bytes, and returns the gap. */
static uint8_t *splice(struct posting_block *block, uint32_t start, uint32_t end, size_t len,
		       size_t *bytes)
{
	uint32_t tail = block->len - end, total = (uint32_t)(start + len + tail);
	if (total > block->len)
		resize(block, total, bytes);
	memmove(bytes_of(block) + start + len, bytes_of(block) + end, tail);
	resize(block, total, bytes);
	return bytes_of(block) + start;
}

/* Reads the posting after `spot`; the first one follows a zeroed spot. */
static inline struct spot next_spot(const struct posting_block *block, struct spot spot)
{
	struct spot next = { spot.doc, DOC_END, spot.end, spot.end, spot.end };
	if (spot.end == block->len)
		return next;
	const uint8_t *base = bytes_of(block), *at = base + spot.end;
	next.doc = spot.doc + (uint32_t)postings_read_varint(&at);
	next.after_doc = (uint32_t)(at - base);
	next.end = (uint32_t)postings_read_varint(&at);
	next.end += (uint32_t)(at - base);
	return next;
}

static struct spot find_spot(const struct posting_block *block, uint32_t doc)
{
	struct spot spot = { 0 };
	if (doc > block->last_doc)
		spot = (struct spot){ .doc = block->last_doc, .end = block->len };
	while (spot.doc < doc)
		spot = next_spot(block, spot);
	return spot;
}

/* Returns the number of the first block that reaches `doc`, or else `last`. */
static uint32_t find_block(const struct posting_block *blocks, uint32_t last, uint32_t doc)
{
	uint32_t low = blocks[last].last_doc < doc ? last : 0;
	while (low < last) {
		uint32_t middle = low + (last - low) / 2;
		if (blocks[middle].last_doc < doc)
			low = middle + 1;
		else
			last = middle;
	}
	return low;
}

/* Appends the postings from `spot` on to another block. */
static void move_postings(struct posting_block *to, struct posting_block *from, struct spot spot,
			  size_t *bytes)
{
	uint8_t head[VARINT_BYTES_MAX];
	size_t head_len = varint_encode(head, spot.doc - to->last_doc);
	size_t rest = from->len - spot.after_doc;
	uint8_t *gap = splice(to, to->len, to->len, head_len + rest, bytes);
	memcpy(mempcpy(gap, head, head_len), bytes_of(from) + spot.after_doc, rest);
	to->last_doc = from->last_doc;
	from->last_doc = spot.previous_doc;
	resize(from, spot.start, bytes);
}

static void insert_block(struct postings *list, uint32_t at, struct posting_block block,
			 size_t *bytes)
{
	size_t count = ++list->last_block;
	if (count == 1) {
		struct posting_block only = list->only;
		list->blocks = counted_realloc(bytes, NULL, 2 * sizeof(block));
		list->blocks[0] = only;
	} else if (powerof2(count)) {
		list->blocks = counted_realloc(bytes, list->blocks, 2 * count * sizeof(block));
	}
	memmove(list->blocks + at + 1, list->blocks + at, (count - at) * sizeof(block));
	list->blocks[at] = block;
}

static void remove_block(struct postings *list, uint32_t at, size_t *bytes)
{
	struct posting_block *blocks = list->blocks;
	size_t count = list->last_block--;
	memmove(blocks + at, blocks + at + 1, (count - at) * sizeof(*blocks));
	if (count == 1) {
		list->only = blocks[0];
		counted_free(bytes, blocks);
	} else if (powerof2(count)) {
		list->blocks = counted_realloc(bytes, blocks, 2 * count * sizeof(*blocks));
	}
}

/* Splits a block before the posting that reaches `offset`, or else after its first. */
static void split(struct postings *list, uint32_t at, uint32_t offset, size_t *bytes)
{
	struct posting_block *block = &blocks_of(list)[at], upper = { 0 };
	struct spot spot = { 0 };
	while (spot.start == 0 || spot.end < offset)
		spot = next_spot(block, spot);
	if (spot.doc == DOC_END)
		return;
	move_postings(&upper, block, spot, bytes);
	insert_block(list, at + 1, upper, bytes);
}

static void merge_with_next(struct postings *list, uint32_t at, size_t *bytes)
{
	struct posting_block *block = &blocks_of(list)[at];
	if (at >= list->last_block || (size_t)block[0].len + block[1].len > MERGED_BYTES_MAX)
		return;
	move_postings(block, block + 1, find_spot(block + 1, 1), bytes);
	remove_block(list, at + 1, bytes);
}

/* Rewrites a posting and the distance of the next. Returns the change in the number of postings. */
static int rewrite(struct posting_block *block, uint32_t doc, struct arg payload, size_t *bytes)
{
	struct spot spot = find_spot(block, doc);
	struct spot next = spot.doc == doc ? next_spot(block, spot) : spot;
	uint8_t head[2 * VARINT_BYTES_MAX], tail[VARINT_BYTES_MAX];
	size_t head_len = 0, tail_len = 0;
	uint32_t last_doc = spot.previous_doc;
	if (payload.len > 0) {
		head_len = varint_encode(head, doc - last_doc);
		head_len += varint_encode(head + head_len, payload.len);
		last_doc = doc;
	}
	if (next.doc == DOC_END)
		block->last_doc = last_doc;
	else
		tail_len = varint_encode(tail, next.doc - last_doc);
	uint8_t *gap =
		splice(block, spot.start, next.after_doc, head_len + payload.len + tail_len, bytes);
	if (payload.len > 0)
		gap = mempcpy(mempcpy(gap, head, head_len), payload.ptr, payload.len);
	memcpy(gap, tail, tail_len);
	return (payload.len > 0) - (spot.doc == doc);
}

void postings_set(struct postings *list, uint32_t doc, struct arg payload, size_t *bytes)
{
	uint32_t at = find_block(blocks_of(list), list->last_block, doc);
	struct posting_block *block = &blocks_of(list)[at];
	bool is_appended = doc > block->last_doc;
	list->count += rewrite(block, doc, payload, bytes);
	if (block->len > BLOCK_BYTES) {
		/* A list that grows at its end gets full blocks. */
		split(list, at, is_appended ? block->len : block->len / 2, bytes);
	} else if (!is_appended && list->last_block > 0) {
		if (block->len == 0)
			remove_block(list, at, bytes);
		else
			merge_with_next(list, at, bytes);
		if (at > 0)
			merge_with_next(list, at - 1, bytes);
	}
}

void postings_fini(struct postings *list)
{
	struct posting_block *blocks = blocks_of(list);
	for (uint32_t i = 0; i <= list->last_block; i++)
		if (blocks[i].len > EMBEDDED_BYTES)
			mem_free(blocks[i].bytes);
	if (list->last_block > 0)
		mem_free(list->blocks);
}

void postings_save(const struct postings *list, struct stream *s)
{
	const struct posting_block *blocks = blocks_of(list);
	stream_put(s, &list->last_block, sizeof(list->last_block));
	for (uint32_t i = 0; i <= list->last_block; i++) {
		const uint32_t head[] = { blocks[i].last_doc, blocks[i].len };
		if (i + PREFETCH_BLOCKS <= list->last_block)
			__builtin_prefetch(bytes_of(&blocks[i + PREFETCH_BLOCKS]));
		stream_put(s, head, sizeof(head));
		stream_put(s, bytes_of(&blocks[i]), blocks[i].len);
	}
}

void postings_load(struct postings *list, struct stream *s, size_t *bytes)
{
	uint32_t last_block, head[2];
	stream_get(s, &last_block, sizeof(last_block));
	for (uint32_t i = 0; i <= last_block && !s->has_failed; i++) {
		stream_get(s, head, sizeof(head));
		struct posting_block block = { .last_doc = head[0] };
		resize(&block, head[1], bytes);
		stream_get(s, bytes_of(&block), block.len);
		if (i == 0)
			list->only = block;
		else
			insert_block(list, i, block, bytes);
	}
}

struct posting_cursor postings_open(const struct postings *list)
{
	const struct posting_block *blocks = blocks_of(list);
	return (struct posting_cursor){
		.payload_end = bytes_of(blocks),
		.block = blocks,
		.last_block = blocks + list->last_block,
	};
}

bool postings_skip_blocks(struct posting_cursor *c, uint32_t target)
{
	if (c->last_block->last_doc < target)
		return false;
	/* The target is usually near, so the range doubles until it contains it. */
	uint32_t left = (uint32_t)(c->last_block - c->block), reach = 1;
	while (reach < left && c->block[reach].last_doc < target)
		reach *= 2;
	c->block += find_block(c->block, MIN(reach, left), target);
	c->payload_end = bytes_of(c->block);
	c->doc = 0;
	if (c->block < c->last_block)
		__builtin_prefetch(bytes_of(c->block + 1));
	return true;
}
