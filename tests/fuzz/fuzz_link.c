/*
 * libFuzzer target for everything that reads a ring written by another process.
 *
 * Input: a control block, then the ring's bytes, then the slab's. The control block chooses between
 * the request and the reply reader, and sets position and tail. It also says whether the rules that
 * random bytes hardly ever meet (a record's size, its kind) are met for them, so that the fuzzer
 * gets behind them soon.
 *
 * Properties: no walk is longer than the ring; a record lies between position and tail and does not
 * cross the ring's end; every argument lies in private memory or in the slab, and all of its bytes
 * can be read; inline arguments do not change when the ring does. ASan sees reads outside
 * (test_ipc_link.h).
 */
#include <stdint.h>
#include <string.h>

#include "../unit/test_ipc_link.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define RING 1024u
#define SLAB 65536u

struct control {
	uint64_t position;
	uint32_t published; /* tail - position */
	uint8_t replies;
	uint8_t repair;
	uint8_t shift; /* moves the position next to 2^32 or 2^64 */
	uint8_t pad;
};

static struct test_link l;

static void touch(const uint8_t *p, size_t n)
{
	volatile uint8_t sum = 0;

	for (size_t i = 0; i < n; i++)
		sum = (uint8_t)(sum + p[i]);
}

static bool inside(const uint8_t *p, size_t n, const void *area, size_t area_bytes)
{
	uintptr_t a = (uintptr_t)p, b = (uintptr_t)area;

	return a >= b && n <= area_bytes && a - b <= area_bytes - n;
}

static void check_record(uint64_t position, uint64_t tail, uint32_t bytes)
{
	BH_ASSERT(bytes <= tail - position && bytes % 16 == 0);
	BH_ASSERT((position & (RING - 1)) + bytes <= RING);
}

static void check_body(void)
{
	uint64_t inline_sum = 0, again = 0;

	for (uint32_t i = 0; i < l.body.argc; i++) {
		bool is_private = inside(l.body.argv[i].ptr, l.body.argv[i].len, l.body.memory,
					 l.body.capacity);

		BH_ASSERT(is_private ||
			  inside(l.body.argv[i].ptr, l.body.argv[i].len, l.slab, SLAB));
		touch(l.body.argv[i].ptr, l.body.argv[i].len);
		for (uint32_t k = 0; is_private && k < l.body.argv[i].len; k++)
			inline_sum += l.body.argv[i].ptr[k] * (k + 1ull);
	}
	memset(l.ring, 0xa5, RING);
	for (uint32_t i = 0; i < l.body.argc; i++)
		if (inside(l.body.argv[i].ptr, l.body.argv[i].len, l.body.memory, l.body.capacity))
			for (uint32_t k = 0; k < l.body.argv[i].len; k++)
				again += l.body.argv[i].ptr[k] * (k + 1ull);
	BH_ASSERT(inline_sum == again);
}

static void repair_request(uint64_t position, uint64_t tail)
{
	struct request_head *h = (struct request_head *)(void *)(l.ring + (position & (RING - 1)));

	if (RING - (position & (RING - 1)) < sizeof(*h) || tail - position < sizeof(*h))
		return;
	h->kind = (uint16_t)(1 + h->kind % REQUEST_JOINT);
	h->command %= BH_COMMANDS_MAX;
	h->db %= BH_DBS;
	h->resp = (uint8_t)(2 + h->resp % 2);
	h->flags &= REQUEST_FLAGS_ALL;
	h->shards = (h->shards & ((1u << LINK_SHARDS) - 1)) | 1u << LINK_SHARD;
	h->argc %= 64;
	h->body_bytes %= 960;
	h->body_unit = h->body_unit % 4 == 0 ? h->body_unit % 1024 : 0;
	h->bytes = h->body_unit != 0 ? (uint32_t)sizeof(*h) : request_record_bytes(h->body_bytes);
}

static void walk_requests(uint64_t position, uint64_t tail, const uint8_t *ring_bytes, bool repair)
{
	struct request_head head;

	for (unsigned records = 0;; records++) {
		enum ring_result result;

		BH_ASSERT(records <= RING / sizeof(head));
		memcpy(l.ring, ring_bytes, RING);
		if (repair)
			repair_request(position, tail);
		result = request_ring_next(&l.reader, tail, &position, &head);
		if (result == RING_EMPTY)
			BH_ASSERT(position == tail);
		if (result != RING_RECORD)
			return;
		check_record(position, tail, head.bytes);
		if (!request_body_load(&l.reader, position, &head, &l.body))
			return;
		BH_ASSERT(l.body.argc == head.argc);
		check_body();
		position += head.bytes;
	}
}

static void walk_replies(uint64_t position, uint64_t tail, const uint8_t *ring_bytes, bool repair)
{
	struct reply_head head;
	const uint8_t *payload;

	memcpy(l.reply_ring, ring_bytes, RING);
	for (unsigned records = 0;; records++) {
		struct reply_head *h =
			(struct reply_head *)(void *)(l.reply_ring + (position & (RING - 1)));
		enum ring_result result;

		BH_ASSERT(records <= RING / 32);
		if (repair && RING - (position & (RING - 1)) >= sizeof(*h)) {
			h->flags &= REPLY_FLAGS_ALL;
			h->len %= 1000;
			h->bytes = reply_record_bytes(h->len);
		}
		result = reply_ring_next(&l.reply_reader, tail, &position, &head, &payload);
		if (result == RING_EMPTY)
			BH_ASSERT(position == tail);
		if (result != RING_RECORD)
			return;
		check_record(position, tail, head.bytes);
		BH_ASSERT(inside(payload, head.len, l.reply_ring, RING));
		BH_ASSERT(head.kind != REPLY_BLOB || (uintptr_t)payload % 8 == 0);
		touch(payload, head.len);
		position += head.bytes;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t ring_bytes[RING];
	struct control c = { 0 };
	uint64_t tail;
	size_t n;

	if (!l.ring)
		link_open(&l, RING, SLAB, 0, 0);
	n = size < sizeof(c) ? size : sizeof(c);
	memcpy(&c, data, n);
	data += n;
	size -= n;
	memset(ring_bytes, 0, RING);
	n = size < RING ? size : RING;
	memcpy(ring_bytes, data, n);
	data += n;
	size -= n;
	n = size < 4096 ? size : 4096;
	memset(l.slab, 0, 4096);
	memcpy(l.slab, data, n);

	c.position &= ~15ull; /* the reader's own position is always aligned */
	if (c.shift == 1)
		c.position = (1ull << 32) - (c.position & (2 * RING - 1));
	else if (c.shift == 2)
		c.position = 0 - (c.position & (2 * RING - 1));
	tail = c.position + (c.repair & 2 ? c.published & 0x7f0 : c.published);
	(c.replies & 1 ? walk_replies : walk_requests)(c.position, tail, ring_bytes, c.repair & 1);
	return 0;
}
