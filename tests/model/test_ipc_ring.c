/*
 * Links against naive models, in one process.
 *
 * Honest: random requests and replies go through small rings, whose positions start just below
 * 2^32, just below 2^64 and elsewhere, against plain queues; the writer must accept exactly what a
 * byte-by-byte account of the ring says fits.
 *
 * Hostile: a ring with valid traffic is spoilt at random, and the reader's verdict on every record
 * must be that of a judge that was written from the format's description, in 128-bit arithmetic.
 * Every byte of what is accepted is read; AddressSanitizer sees what lies outside
 * (test_ipc_link.h).
 *
 *	test_ipc_ring [seed]
 */
#include <stdio.h>
#include <string.h>

#include "../unit/test_base.h"
#include "../unit/test_ipc_link.h"
#include "bulkhead/base/rand.h"

#define RING 1024u
#define SLAB 65536u
#define QUEUE_MAX 64 /* more records than a ring holds */
#define ARGS_MAX 6
#define HONEST_STEPS (test_is_long() ? 40000 : 10000)
#define HOSTILE_ROUNDS (test_is_long() ? 30000 : 8000)

static uint64_t seed = 20240517;
static struct rng rng;
static struct test_link l;

static const uint64_t starts[] = {
	0, (1ull << 32) - 4096, (1ull << 32) - 16, UINT64_MAX - 4095, UINT64_MAX - 15, 1ull << 63
};

static uint32_t below(uint32_t n)
{
	return (uint32_t)rng_below(&rng, n);
}

/* ---- the model of an honest link ---- */

struct sent_request {
	struct request_head head;
	uint32_t len[ARGS_MAX];
	uint32_t unit[ARGS_MAX];
	uint8_t bytes[ARGS_MAX][256]; /* of inline arguments */
};

struct sent_reply {
	struct reply_head head;
	uint8_t bytes[256];
};

static struct sent_request requests[QUEUE_MAX];
static struct sent_reply replies[QUEUE_MAX];
static unsigned requests_first, requests_count, replies_first, replies_count;
static uint64_t request_freed, reply_freed; /* positions given back by the consumers */

/* Bytes that a record takes if it starts at `tail`: its own and a PAD in front of it. */
static uint64_t naive_need(uint64_t tail, uint32_t bytes)
{
	uint64_t left = RING - tail % RING;

	return bytes <= left ? bytes : left + bytes;
}

static bool naive_fits(uint64_t tail, uint64_t freed, uint32_t bytes)
{
	uint64_t used = 0;

	for (uint64_t p = freed; p != tail; p += 16)
		used += 16;
	return used + naive_need(tail, bytes) <= RING;
}

static void make_request(struct sent_request *r, struct request_source *args)
{
	uint32_t room = RING / 4 - 64;

	memset(r, 0, sizeof(*r));
	r->head.kind = (uint16_t)(REQUEST_SINGLE + below(3));
	r->head.command = (uint16_t)below(BH_COMMANDS_MAX);
	r->head.token = rng_u64(&rng);
	r->head.order = rng_u64(&rng);
	r->head.shards = 1u << LINK_SHARD | below(1u << LINK_SHARDS);
	r->head.client_id = rng_u64(&rng);
	r->head.db = (uint16_t)below(BH_DBS);
	r->head.resp = (uint8_t)(2 + below(2));
	r->head.argc = below(ARGS_MAX + 1);
	r->head.body_unit = below(4) == 0 ? 900 : 0;
	room -= r->head.argc * 8;
	for (uint32_t i = 0; i < r->head.argc; i++) {
		if (below(4) == 0) {
			r->unit[i] = 1 + below(800);
			r->len[i] = below(SLAB - 899 * SLAB_UNIT);
		} else {
			r->len[i] = below(room > 60 ? 60 : room + 1);
			room -= r->len[i];
			for (uint32_t k = 0; k < r->len[i]; k++)
				r->bytes[i][k] = (uint8_t)rng_u64(&rng);
		}
		args[i] = (struct request_source){ r->bytes[i], r->len[i], r->unit[i] };
	}
	r->head.body_bytes = (uint32_t)request_body_bytes(args, r->head.argc);
	r->head.bytes = request_record_bytes(r->head.body_unit ? 0 : r->head.body_bytes);
}

/* A body in the slab may be written only when no request with an older one is waiting. */
static bool slab_body_waits(void)
{
	for (unsigned i = 0; i < requests_count; i++)
		if (requests[(requests_first + i) % QUEUE_MAX].head.body_unit != 0)
			return true;
	return false;
}

static void honest_send(void)
{
	struct sent_request *r = &requests[(requests_first + requests_count) % QUEUE_MAX];
	struct request_source args[ARGS_MAX];
	struct request_head template;
	bool fits;

	make_request(r, args);
	if (r->head.body_unit != 0) {
		if (slab_body_waits())
			return;
		request_body_write(l.slab + 900 * SLAB_UNIT, r->head.body_bytes, args,
				   r->head.argc);
	}
	fits = naive_fits(l.writer.tail, request_freed, r->head.bytes);
	template = r->head;
	template.bytes = 0;
	ck_assert_int_eq(request_writer_fits(&l.writer, r->head.bytes), fits);
	ck_assert_int_eq(request_writer_put(&l.writer, &template, args), fits);
	if (!fits)
		return;
	if (below(8) == 0) /* given up and reserved again */
		ck_assert(request_writer_put(&l.writer, &template, args));
	request_writer_publish(&l.writer);
	requests_count++;
	ck_assert_uint_lt(requests_count, QUEUE_MAX);
}

static void compare_request(const struct sent_request *sent, const struct request_head *got)
{
	ck_assert_mem_eq(got, &sent->head, sizeof(*got));
	ck_assert(request_body_load(&l.reader, l.applied, got, &l.body));
	ck_assert_uint_eq(l.body.argc, sent->head.argc);
	for (uint32_t i = 0; i < l.body.argc; i++) {
		ck_assert_uint_eq(l.body.argv[i].len, sent->len[i]);
		if (sent->unit[i] != 0)
			ck_assert_ptr_eq(l.body.argv[i].ptr, l.slab + sent->unit[i] * SLAB_UNIT);
		else if (sent->len[i] != 0)
			ck_assert_mem_eq(l.body.argv[i].ptr, sent->bytes[i], sent->len[i]);
	}
}

static void honest_receive(void)
{
	struct request_head got;
	enum ring_result result =
		request_ring_next(&l.reader, request_reader_tail(&l.reader), &l.applied, &got);

	if (requests_count == 0) {
		ck_assert_int_eq(result, RING_EMPTY);
		return;
	}
	ck_assert_int_eq(result, RING_RECORD);
	compare_request(&requests[requests_first], &got);
	l.applied += got.bytes;
	requests_first = (requests_first + 1) % QUEUE_MAX;
	requests_count--;
	if (below(3) == 0) {
		reply_ring_consume(l.replies, LINK_SLOT, LINK_INDEX, l.applied);
		request_freed = l.applied;
	}
}

static void honest_reply(void)
{
	struct sent_reply *r = &replies[(replies_first + replies_count) % QUEUE_MAX];
	uint64_t room = reply_ring_room(l.replies, l.reply_tail, reply_head_load(l.reader.ring));
	uint64_t end;

	memset(r, 0, sizeof(*r));
	r->head.kind = below(2) == 0 ? REPLY_INLINE : REPLY_SLOW;
	r->head.flags = (uint16_t)below(2);
	r->head.token = rng_u64(&rng);
	r->head.usec = (uint32_t)rng_u64(&rng);
	r->head.len = below(reply_inline_max(RING) + 1);
	for (uint32_t k = 0; k < r->head.len; k++)
		r->bytes[k] = (uint8_t)rng_u64(&rng);
	if (room < 2 * reply_record_bytes(r->head.len))
		return;
	r->head.bytes = reply_record_bytes(r->head.len);
	ck_assert(naive_fits(l.reply_tail, reply_freed, r->head.bytes));
	end = l.reply_tail + naive_need(l.reply_tail, r->head.bytes);
	l.reply_tail = reply_ring_write(l.replies, LINK_SLOT, LINK_INDEX, l.reply_tail, &r->head,
					r->bytes);
	ck_assert_uint_eq(l.reply_tail, end);
	reply_ring_publish(l.replies, LINK_SLOT, LINK_INDEX, l.reply_tail);
	replies_count++;
	ck_assert_uint_lt(replies_count, QUEUE_MAX);
}

static void honest_take_reply(void)
{
	const struct sent_reply *sent = &replies[replies_first];
	struct reply_head got;
	const uint8_t *payload;
	enum ring_result result =
		reply_ring_next(&l.reply_reader, reply_reader_tail(&l.reply_reader), &l.reply_head,
				&got, &payload);

	if (replies_count == 0) {
		ck_assert_int_eq(result, RING_EMPTY);
		return;
	}
	ck_assert_int_eq(result, RING_RECORD);
	ck_assert_mem_eq(&got, &sent->head, sizeof(got));
	if (got.len != 0)
		ck_assert_mem_eq(payload, sent->bytes, got.len);
	l.reply_head += got.bytes;
	replies_first = (replies_first + 1) % QUEUE_MAX;
	replies_count--;
	if (below(3) == 0) {
		reply_reader_release(l.requests, LINK_SHARD, l.reply_head);
		reply_freed = l.reply_head;
	}
}

/* Phases with one side faster than the other make full and empty rings equally common. */
static void honest_run(uint64_t start)
{
	void (*const step[])(void) = { honest_send, honest_receive, honest_reply,
				       honest_take_reply };
	unsigned bias = 0;

	link_open(&l, RING, SLAB, start, start);
	requests_count = replies_count = 0;
	request_freed = reply_freed = start;
	for (int i = 0; i < HONEST_STEPS; i++) {
		if (i % 200 == 0)
			bias = below(4);
		step[below(3) == 0 ? bias : below(4)]();
	}
	link_close(&l);
}

START_TEST(test_honest_links)
{
	rng_seed(&rng, seed);
	for (size_t i = 0; i < sizeof(starts) / sizeof(starts[0]); i++)
		honest_run(starts[i]);
}
END_TEST

/* ---- the judge of hostile requests ---- */

typedef unsigned __int128 wide;

static bool in_slab(wide unit, wide len)
{
	return unit != 0 && unit * SLAB_UNIT + len <= SLAB;
}

/* Bytes of the ring behind position `p`, or NULL if that many are not contiguous and published. */
static const uint8_t *at(uint64_t p, uint64_t tail, wide n)
{
	return n <= tail - p && p % RING + n <= RING ? l.ring + p % RING : NULL;
}

/* Only an operation over several shards can have a home, which is one of them. */
static bool judge_home(const struct request_head *h)
{
	if ((h->flags & 2) == 0 || h->kind == REQUEST_SAMPLE)
		return true;
	return h->kind == REQUEST_MULTI && h->home < 64 && (h->shards >> h->home & 1);
}

/* A group's head is a two-phase commit, and its members are not. A joint request is a member. */
static bool judge_group(const struct request_head *h)
{
	const bool is_head = h->flags & 256, is_member = h->flags & 512;

	if (h->kind == REQUEST_SAMPLE)
		return true;
	if (h->kind == REQUEST_MULTI)
		return !is_member && (!is_head || (h->flags & 2));
	return !is_head && (is_member || h->kind != REQUEST_JOINT);
}

static bool judge_fields(const struct request_head *h)
{
	if (h->kind < REQUEST_SINGLE || h->kind > REQUEST_JOINT || !judge_home(h) ||
	    !judge_group(h))
		return false;
	if (h->kind == REQUEST_MULTI &&
	    (!(h->shards >> LINK_SHARD & 1) || h->shards >> LINK_SHARDS != 0))
		return false;
	if (h->kind != REQUEST_SAMPLE && h->resp != 2 && h->resp != 3)
		return false;
	return h->command < BH_COMMANDS_MAX && h->db < BH_DBS && h->flags < 2048;
}

static enum ring_result judge_head(uint64_t tail, uint64_t *p, struct request_head *h)
{
	const uint8_t *record;

	if (tail == *p)
		return RING_EMPTY;
	if (tail - *p > RING || tail % 16 != 0)
		return RING_VIOLATION;
	record = at(*p, tail, 16);
	memcpy(h, record, 16);
	if (h->kind == REQUEST_PAD) {
		if (h->bytes != RING - *p % RING || !at(*p, tail, h->bytes))
			return RING_VIOLATION;
		*p += h->bytes;
		return judge_head(tail, p, h);
	}
	if (!at(*p, tail, 64) || !at(*p, tail, h->bytes))
		return RING_VIOLATION;
	memcpy(h, record, 64);
	if (!judge_fields(h) || (wide)h->argc * 8 > h->body_bytes)
		return RING_VIOLATION;
	if (h->argc > REQUEST_ARGC_MAX || h->body_bytes > REQUEST_BODY_MAX)
		return RING_VIOLATION;
	if (h->body_unit == 0)
		return h->bytes == ((wide)h->body_bytes + 64 + 15) / 16 * 16 ? RING_RECORD
									     : RING_VIOLATION;
	return h->bytes == 64 && in_slab(h->body_unit, h->body_bytes) ? RING_RECORD
								      : RING_VIOLATION;
}

static bool judge_body(uint64_t p, const struct request_head *h)
{
	const uint8_t *body =
		h->body_unit ? l.slab + (size_t)h->body_unit * SLAB_UNIT : l.ring + p % RING + 64;
	wide inline_bytes = 0;

	for (uint32_t i = 0; i < h->argc; i++) {
		struct request_arg row;

		memcpy(&row, body + (size_t)i * 8, 8);
		if (row.unit != 0 ? !in_slab(row.unit, row.len) : row.len >= REQUEST_INLINE_MAX)
			return false;
		inline_bytes += row.unit == 0 ? row.len : 0;
	}
	return (wide)h->argc * 8 + inline_bytes == h->body_bytes;
}

/* ---- hostile requests ---- */

static unsigned accepted, refused_heads, refused_bodies;

/* Values that tend to be at an edge. */
static uint32_t edge_value(void)
{
	static const uint32_t values[] = {
		0,         1,        15,   16,   48,      63,        64,
		80,        RING / 4, RING, 2048, 1 << 20, SLAB - 64, UINT32_MAX - 63,
		UINT32_MAX
	};
	uint32_t v = values[below(sizeof(values) / sizeof(values[0]))];

	switch (below(4)) {
	case 0:
		return v + 1;
	case 1:
		return v - 1;
	case 2:
		return below(RING);
	default:
		return v;
	}
}

static void spoil(uint64_t first, uint64_t tail)
{
	uint32_t span = (uint32_t)(tail - first), n = 1 + below(3);

	for (uint32_t i = 0; i < n; i++) {
		uint32_t offset = (uint32_t)((first + below(span) / 4 * 4) % RING);
		uint32_t v = edge_value();

		switch (below(4)) {
		case 0:
			l.ring[offset] = (uint8_t)rng_u64(&rng);
			break;
		case 1:
			l.ring[offset] ^= (uint8_t)(1u << below(8));
			break;
		case 2: /* the first record's head is where most rules are */
			memcpy(l.ring + (first + below(16) * 4) % RING, &v, 4);
			break;
		default:
			memcpy(l.ring + offset, &v, 4);
			break;
		}
	}
}

static uint64_t spoil_tail(uint64_t first, uint64_t tail)
{
	switch (below(16)) {
	case 0:
		return first + below(2 * RING);
	case 1:
		return rng_u64(&rng);
	case 2:
		return tail + 16 - 32 * below(2);
	case 3:
		return first + below(RING / 16) * 16;
	default:
		return tail;
	}
}

static void read_all_arguments(void)
{
	const uint8_t *private = l.body.memory, *private_end = private + l.body.capacity;
	volatile uint8_t sum = 0;

	for (uint32_t i = 0; i < l.body.argc; i++) {
		const uint8_t *a = l.body.argv[i].ptr;
		uint32_t len = l.body.argv[i].len;

		ck_assert((a >= private && a + len <= private_end) ||
			  (a >= l.slab && a + len <= l.slab + SLAB));
		for (uint32_t k = 0; k < len; k++)
			sum = (uint8_t)(sum + a[k]);
	}
}

static void hostile_walk(uint64_t tail, int round)
{
	for (int records = 0;; records++) {
		uint64_t judged = l.applied;
		struct request_head head, expected;
		enum ring_result verdict = judge_head(tail, &judged, &expected);
		enum ring_result result = request_ring_next(&l.reader, tail, &l.applied, &head);
		bool body;

		ck_assert_msg(result == verdict, "seed %llu round %d: %d, the judge says %d",
			      (unsigned long long)seed, round, result, verdict);
		refused_heads += result == RING_VIOLATION;
		if (result != RING_RECORD)
			return;
		ck_assert_uint_eq(l.applied, judged);
		ck_assert_mem_eq(&head, &expected, sizeof(head));
		body = request_body_load(&l.reader, l.applied, &head, &l.body);
		ck_assert_msg(body == judge_body(judged, &head), "seed %llu round %d: body %d",
			      (unsigned long long)seed, round, body);
		if (!body) {
			refused_bodies++;
			return;
		}
		accepted++;
		read_all_arguments();
		l.applied += head.bytes;
		ck_assert_int_lt(records, QUEUE_MAX);
	}
}

START_TEST(test_hostile_requests)
{
	rng_seed(&rng, seed);
	link_open(&l, RING, SLAB, 0, 0);
	for (int round = 0; round < HOSTILE_ROUNDS; round++) {
		uint64_t first = starts[below(6)] + below(RING / 16) * 16, tail;
		uint32_t n = 1 + below(6);

		l.writer.tail = l.writer.consumed = l.writer.reusable = l.applied = first;
		l.writer.attached = true;
		l.replies->ring[LINK_SLOT][LINK_INDEX].consumed = first;
		requests_first = requests_count = 0;
		request_freed = first;
		while (requests_count < n && naive_fits(l.writer.tail, first, RING / 4))
			honest_send();
		tail = l.writer.tail;
		if (tail == first)
			continue;
		spoil(first, tail);
		if (below(3) == 0)
			memset(l.slab + 900 * SLAB_UNIT + below(64), (int)below(256), below(64));
		hostile_walk(spoil_tail(first, tail), round);
	}
	/* A test that never accepts or never refuses has stopped testing. */
	ck_assert_uint_gt(accepted, HOSTILE_ROUNDS / 4);
	ck_assert_uint_gt(refused_heads, HOSTILE_ROUNDS / 4);
	ck_assert_uint_gt(refused_bodies, HOSTILE_ROUNDS / 40);
	link_close(&l);
}
END_TEST

/* ---- hostile replies ---- */

static bool judge_reply(uint64_t tail, uint64_t p, const struct reply_head *h)
{
	const struct reply_head *record = (const void *)(l.reply_ring + p % RING);

	if ((wide)record->bytes > tail - p || p % RING + (wide)record->bytes > RING)
		return false;
	if (h->kind < 1 || h->kind > 7 || h->flags > 63)
		return false;
	if ((h->kind == REPLY_BLOB || h->kind == REPLY_MESSAGE_BLOB) && h->len != 24)
		return false;
	if (h->kind == REPLY_MESSAGE && h->len < sizeof(struct message_head))
		return false;
	return ((wide)h->len + 24 + 15) / 16 * 16 == h->bytes;
}

static void hostile_reply_walk(uint64_t tail, int round)
{
	for (int records = 0; records < QUEUE_MAX; records++) {
		struct reply_head head = { 0 };
		const uint8_t *payload;
		enum ring_result result =
			reply_ring_next(&l.reply_reader, tail, &l.reply_head, &head, &payload);
		uint64_t p = l.reply_head;
		bool at_least_16 = tail != p && tail - p <= RING && tail % 16 == 0;

		if (result == RING_EMPTY) {
			ck_assert_uint_eq(p, tail);
			return;
		}
		if (result == RING_VIOLATION) {
			refused_heads++;
			ck_assert(!at_least_16 || head.kind == REPLY_PAD || tail - p < 24 ||
				  RING - p % RING < 24 || !judge_reply(tail, p, &head));
			return;
		}
		ck_assert_msg(judge_reply(tail, p, &head), "seed %llu round %d",
			      (unsigned long long)seed, round);
		ck_assert_ptr_eq(payload, l.reply_ring + p % RING + 24);
		for (uint32_t k = 0; k < head.len; k++)
			accepted += payload[k] >> 7;
		l.reply_head += head.bytes;
	}
	ck_abort_msg("seed %llu round %d: no end", (unsigned long long)seed, round);
}

START_TEST(test_hostile_replies)
{
	rng_seed(&rng, seed);
	link_open(&l, RING, SLAB, 0, 0);
	for (int round = 0; round < HOSTILE_ROUNDS; round++) {
		uint64_t first = starts[below(6)] + below(RING / 16) * 16;
		uint32_t v = edge_value(), n = 1 + below(6);
		uint64_t tail;

		l.reply_tail = l.reply_head = reply_freed = first;
		replies_first = replies_count = 0;
		reply_reader_release(l.requests, LINK_SHARD, first);
		for (uint32_t i = 0; i < n; i++)
			honest_reply();
		tail = l.reply_tail;
		if (tail == first)
			continue;
		memcpy(l.reply_ring + (first + below((uint32_t)(tail - first)) / 4 * 4) % RING, &v,
		       4);
		hostile_reply_walk(spoil_tail(first, tail), round);
	}
	ck_assert_uint_gt(accepted, HOSTILE_ROUNDS);
	ck_assert_uint_gt(refused_heads, HOSTILE_ROUNDS / 40);
	link_close(&l);
}
END_TEST

int main(int argc, char **argv)
{
	const struct test_entry tests[] = {
		TEST(test_honest_links),
		TEST_SLOW(test_hostile_requests),
		TEST_SLOW(test_hostile_replies),
	};

	if (argc > 1)
		seed = strtoull(argv[1], NULL, 0);
	return RUN_TESTS("ipc/link model", tests);
}
