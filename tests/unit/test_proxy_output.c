/* The output of a client: order, pieces, what is put together on the way, and what a shard loses.
 * The shard is a page and some memory of this test.
 */
#include <ev.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../../src/proxy/proxy.h"
#include "../../src/proxy/reply/reply.h"
#include "../../src/proxy/reply/output.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/resp/writer.h"
#include "test_base.h"

enum { ARENA_BYTES = 4 << 20, EPOCH = 7 };

static struct shard_link *shard;
static struct shardpage *page;
static char *arena;
static struct output out;
static struct buf got, want;
static int ends[2];

static void start(void)
{
	proxy.page = mem_calloc(1, sizeof(*proxy.page));
	proxy.requests = aligned_alloc(64, sizeof(*proxy.requests));
	memset(proxy.requests, 0, sizeof(*proxy.requests));
	proxy.shard_count = 1;
	page = aligned_alloc(64, sizeof(*page));
	memset(page, 0, sizeof(*page));
	page->arena_epoch = EPOCH;
	arena = mem_alloc(ARENA_BYTES);
	for (size_t i = 0; i < ARENA_BYTES; i++)
		arena[i] = (char)('a' + i % 23 + i / 1000 % 3);
	shard = &proxy.shards[0];
	memset(shard, 0, sizeof(*shard));
	shard->page = page;
	shard->view.arena = (void *)arena;
	shard->view.bytes = ARENA_BYTES;
	list_init(&shard->loans);
	output_init(&out);
	buf_init(&got);
	buf_init(&want);
	BH_ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
}

static void stop(void)
{
	output_fini(&out);
	ck_assert_uint_eq(shard->loan_count, 0);
	ck_assert_uint_eq(shard->lent_bytes, 0);
	ck_assert_uint_eq(proxy_stats()->lent_bytes, 0);
	for (int i = 0; i < LINK_LOANS; i++)
		ck_assert_uint_eq(proxy.requests->ring[0].loan[i], 0);
	buf_free(&got);
	buf_free(&want);
	close(ends[0]);
	close(ends[1]);
	mem_free(arena);
	free(page);
	free(proxy.requests);
	mem_free(proxy.page);
}

static struct loan *borrow(size_t at, size_t len)
{
	static uint64_t ring_end;
	struct reply_blob blob = { (uint64_t)(uintptr_t)(arena + at), len, EPOCH };

	BH_ASSERT(loan_is_possible(shard, &blob));
	return loan_create(shard, &blob, ring_end += 16);
}

static void receive(void)
{
	char bytes[65536];
	ssize_t n;

	while ((n = read(ends[1], bytes, sizeof(bytes))) > 0)
		buf_append(&got, bytes, (size_t)n);
}

/* One write of up to `max` bytes. */
static enum output_result send_some(size_t max)
{
	size_t sent = 0;
	enum output_result r = output_send(&out, ends[0], NULL, max, &sent);

	receive();
	return r;
}

static void send_all(size_t max)
{
	while (output_bytes(&out) > 0)
		ck_assert_int_eq(send_some(max), OUTPUT_SENT);
}

static void check(void)
{
	ck_assert_uint_eq(got.len, want.len);
	if (got.len)
		ck_assert_mem_eq(got.data, want.data, got.len);
	buf_clear(&got);
	buf_clear(&want);
}

static void add_short(const char *text)
{
	buf_append_str(output_tail(&out), text);
	buf_append_str(&want, text);
}

static void add_lent(size_t at, size_t len)
{
	output_add(&out, chunk_lent(borrow(at, len), 0, len));
	buf_append(&want, arena + at, len);
}

START_TEST(everything_in_its_order)
{
	struct rng rng;
	size_t total;

	rng_seed(&rng, 5);
	start();
	for (int round = 0; round < 200; round++) {
		struct buf b;

		for (int i = 0; i < 5; i++) {
			switch (rng_below(&rng, 4)) {
			case 0:
				add_short("+OK\r\n");
				break;
			case 1:
				add_lent(rng_below(&rng, 1000), 1 + rng_below(&rng, 300000));
				break;
			case 2:
				buf_init(&b);
				buf_append(&b, arena + i, rng_below(&rng, 100000) + 1);
				buf_append(&want, b.data, b.len);
				output_add(&out, chunk_bytes(&b));
				break;
			default:
				total = OUTPUT_TAIL_BYTES + rng_below(&rng, 5);
				buf_append(output_tail(&out), arena, total);
				buf_append(&want, arena, total);
				break;
			}
		}
		send_all(1 + rng_below(&rng, 200000));
		check();
	}
	ck_assert_uint_eq(output_memory(&out), out.tail.cap);
	stop();
}
END_TEST

START_TEST(a_lost_reply_that_has_not_begun_is_an_error)
{
	start();
	add_short("+OK\r\n");
	output_add(&out, chunk_lent(borrow(0, 1000000), 0, 1000000));
	page->arena_epoch++;
	buf_append_str(&want, LOST_REPLY);
	add_short("+PONG\r\n");
	send_all(100000);
	check();
	stop();
}
END_TEST

START_TEST(a_lost_reply_that_has_begun_ends_the_connection)
{
	start();
	add_lent(0, 1000000);
	ck_assert_int_eq(send_some(1000), OUTPUT_SENT);
	ck_assert_uint_eq(got.len, 1000);
	page->arena_epoch++;
	ck_assert_int_eq(send_some(1000), OUTPUT_LOST);
	ck_assert_uint_eq(got.len, 1000);
	stop();
}
END_TEST

/* What comes before it is sent before the connection ends. */
START_TEST(replies_in_front_of_a_lost_one)
{
	start();
	add_lent(0, 1000000);
	ck_assert_int_eq(send_some(999990), OUTPUT_SENT);
	while (got.len < 999990)
		ck_assert_int_eq(send_some(999990 - got.len), OUTPUT_SENT);
	page->arena_epoch++;
	ck_assert_int_eq(send_some(1000), OUTPUT_LOST);
	ck_assert_mem_eq(got.data, want.data, got.len);
	stop();
}
END_TEST

/* With the right bytes, whenever the copy is made, and whatever becomes of the arena afterwards. */
START_TEST(what_is_lent_too_long_is_copied)
{
	enum { LEN = 3 << 20 };

	start();
	add_lent(5, LEN);
	for (unsigned i = 0; i < LOANS_WELCOME; i++)
		add_lent(i, 1000);
	ck_assert_int_eq(send_some(100000), OUTPUT_SENT);
	ck_assert_uint_eq(shard->loan_count, LOANS_WELCOME + 1);
	ck_assert(loans_step());
	ck_assert(loans_step());
	ck_assert_int_eq(send_some(100000), OUTPUT_SENT);
	while (loans_step())
		;
	ck_assert_uint_eq(shard->loan_count, LOANS_WELCOME);
	ck_assert_uint_eq(proxy_stats()->loans_copied, 1);
	memset(arena + 1500, 'X', LEN);
	send_all(SIZE_MAX);
	check();
	stop();
}
END_TEST

START_TEST(a_copy_of_what_is_gone_is_none)
{
	start();
	for (unsigned i = 0; i <= LOANS_WELCOME; i++)
		output_add(&out, chunk_lent(borrow(i, 1000), 0, 1000));
	page->arena_epoch++;
	ck_assert(!loans_step());
	ck_assert_uint_eq(shard->loan_count, LOANS_WELCOME);
	for (unsigned i = 0; i <= LOANS_WELCOME; i++)
		buf_append_str(&want, LOST_REPLY);
	send_all(SIZE_MAX);
	check();
	stop();
}
END_TEST

/* ---- arrays of several shards ---- */

enum { KEYS = 300, PARTS = 3 };

/* Values of keys, in request order, into their parts; what a client shall get into `want`. */
static struct pending *make_parts(enum merge_how how, size_t value_max, bool lend)
{
	static struct pending p;
	static struct buf part[PARTS];
	struct rng rng;
	size_t count[PARTS] = { 0 }, at = 0;
	uint8_t owner[KEYS];
	size_t len[KEYS];

	rng_seed(&rng, value_max);
	memset(&p, 0, sizeof(p));
	p.merge = (uint8_t)how;
	p.command = COMMAND_mget;
	p.parts_total = PARTS;
	p.parts = mem_calloc(PARTS, sizeof(*p.parts));
	p.key_count = KEYS;
	p.key_part = mem_alloc(KEYS);
	for (unsigned k = 0; k < KEYS; k++) {
		owner[k] = (uint8_t)(how == MERGE_BY_KEY ? rng_below(&rng, PARTS) : k / 100);
		p.key_part[k] = owner[k];
		len[k] = rng_below(&rng, 10) ? rng_below(&rng, 50) : rng_below(&rng, value_max);
		count[owner[k]]++;
	}
	for (unsigned i = 0; i < PARTS; i++) {
		buf_init(&part[i]);
		resp_write_array_head(&part[i], count[i]);
	}
	resp_write_array_head(&want, KEYS);
	for (unsigned k = 0; k < KEYS; k++) {
		resp_write_bulk(&part[owner[k]], arena + k, len[k]);
		resp_write_bulk(&want, arena + k, len[k]);
	}
	for (unsigned i = 0; i < PARTS; i++) {
		if (!lend) {
			p.parts[i].reply = part[i];
			continue;
		}
		BH_ASSERT(at + part[i].len <= ARENA_BYTES / 2);
		memcpy(arena + ARENA_BYTES / 2 + at, part[i].data, part[i].len);
		p.parts[i].lent = borrow(ARENA_BYTES / 2 + at, part[i].len);
		at += part[i].len;
		buf_free(&part[i]);
	}
	return &p;
}

static void send_merged(struct pending *p)
{
	output_add(&out, chunk_bytes(&p->reply));
	if (p->big)
		output_add(&out, p->big);
	pending_free_parts(p->parts, p->parts_total);
	mem_free(p->key_part);
}

START_TEST(arrays_are_put_together)
{
	static const enum merge_how hows[] = { MERGE_BY_KEY, MERGE_CONCAT };
	static const size_t most[] = { 100, 9000, 60000 };

	start();
	for (unsigned h = 0; h < 2; h++) {
		for (unsigned m = 0; m < 3; m++) {
			for (unsigned lend = 0; lend < 2; lend++) {
				struct pending *p = make_parts(hows[h], most[m], lend);

				merge_parts(p);
				ck_assert((p->big != NULL) == (m > 0));
				send_merged(p);
				add_short("+PONG\r\n");
				send_all(m == 1 ? 777 : SIZE_MAX);
				check();
			}
		}
	}
	stop();
}
END_TEST

/* Before its begin has been sent an error takes its place, later the connection ends. */
START_TEST(an_array_whose_part_is_lost)
{
	start();
	for (size_t sent = 0; sent < 2000; sent += 1000) {
		struct pending *p = make_parts(MERGE_BY_KEY, 60000, true);

		merge_parts(p);
		send_merged(p);
		if (sent)
			ck_assert_int_eq(send_some(sent), OUTPUT_SENT);
		page->arena_epoch++;
		if (sent) {
			while (send_some(SIZE_MAX) == OUTPUT_SENT)
				;
			ck_assert_uint_lt(got.len, want.len);
			ck_assert_mem_eq(got.data, want.data, got.len);
			output_fini(&out);
		} else {
			buf_clear(&want);
			buf_append_str(&want, LOST_REPLY);
			send_all(SIZE_MAX);
			check();
		}
		page->arena_epoch = EPOCH;
	}
	stop();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(everything_in_its_order),
		TEST(a_lost_reply_that_has_not_begun_is_an_error),
		TEST(a_lost_reply_that_has_begun_ends_the_connection),
		TEST(replies_in_front_of_a_lost_one),
		TEST(what_is_lent_too_long_is_copied),
		TEST(a_copy_of_what_is_gone_is_none),
		TEST(arrays_are_put_together),
		TEST(an_array_whose_part_is_lost),
	};

	return RUN_TESTS("proxy/output", tests);
}
