/* A worker against proxies that do not keep to the rules. The proxies are this test: it writes into
 * their segments and pages as they could.
 */
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "../../src/worker/worker-local.h"
#include "../../src/worker/crossshard/crossshard.h"
#include "../../src/worker/request/request.h"
#include "../../src/worker/worker.h"
#include "bulkhead/base/io.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "test_base.h"

enum { SHARDS = 2, PROXIES = 2, RING = 64 << 10, SLAB = 64 << 10, ARGS_MAX = 8 };
#define ARENA_BYTES (64ull << 20)

/* Both lie in other slots: "a" in 15495, "b" in 3300. */
#define FOREIGN "a"
#define OWN "b"

static struct worker w;
static struct clockpage clock_page;
static struct crashpage crash_page;
static struct shardpage other_shard;
static struct proxypage page[PROXIES];
static const struct proxypage *const pages[PROXIES] = { &page[0], &page[1] };
static struct request_segment *segment[PROXIES];
static struct request_writer writer[PROXIES];
static uint16_t assumed_end; /* not 0: requests are narrowed */
static int supervisor;       /* its end of the control socket */

static void *memory(uint64_t address, uint64_t bytes)
{
	int fd = region_create("test", bytes);
	void *p = fd < 0 ? NULL : region_map(fd, address, bytes, true);

	ck_assert_ptr_nonnull(p);
	return p;
}

static void start_proxy(uint32_t slot)
{
	uint64_t bytes = request_segment_bytes(SHARDS, RING, SLAB);
	struct control_segment info = { .index = slot, .generation = 1, .bytes = bytes };

	proxypage_own(&page[slot], slot);
	segment[slot] = memory(0, bytes);
	request_segment_init(segment[slot], slot, 1, SHARDS, RING, SLAB);
	request_writer_init(&writer[slot], segment[slot], 0, &w.replies->ring[slot][1]);
	w.proxypages[slot] = &page[slot];
	w.proxy_bells[slot] =
		(struct doorbell){ .fd = eventfd(0, EFD_NONBLOCK), .sleeper = &page[slot].sleep };
	links_add(&w, &info, segment[slot]);
}

static void start_worker(void)
{
	char left_over[256]; /* by the test before */

	while (recv(supervisor, left_over, sizeof(left_over), 0) > 0)
		;
	w = (struct worker){ .shards = SHARDS,
			     .clock = &clock_page,
			     .crash = &crash_page,
			     .proxy_count = PROXIES,
			     .arena_bytes = ARENA_BYTES,
			     .go = { .mode = START_FRESH } };
	w.settings.slowlog_log_slower_than = -1;
	w.settings.worker_stall_ms = 1000;
	w.settings.hz = 10;
	w.page = memory(BH_SHARDPAGE_BASE, SHARDPAGE_BYTES);
	w.shard.page = w.page;
	w.peers[1].page = &other_shard;
	w.shard.rng_state[0] = 1;
	w.arena_memory = memory(BH_ARENA_BASE, ARENA_BYTES);
	w.replies = memory(0, reply_segment_bytes(reply_ring_bytes_for(RING)));
	reply_segment_init(w.replies, 0, reply_ring_bytes_for(RING));
	buf_init(&w.reply);
	request_body_init(&w.body);
	for (uint32_t slot = 0; slot < PROXIES; slot++)
		start_proxy(slot);
	worker_install_hooks(&w);
	worker_take_over(&w);
	ck_assert_uint_eq(w.live_proxies, 3);
}

/* One record with these words; `order` is a multi's key or a single's horizon. */
static void send_record(uint32_t slot, uint16_t kind, uint64_t order, unsigned command,
			const char *const *words)
{
	struct request_source args[ARGS_MAX];
	struct request_head head = { .kind = kind,
				     .command = (uint16_t)command,
				     .order = order,
				     .shards = kind == REQUEST_MULTI ? 3 : 1,
				     /* says the proxy; the worker's setting decides */
				     .flags = REQUEST_MAY_DEBUG,
				     .resp = 2 };

	head.flags |= assumed_end != 0 ? REQUEST_NARROWED : 0;
	head.assumed_end = assumed_end;
	for (; words[head.argc]; head.argc++)
		args[head.argc] =
			(struct request_source){ .data = words[head.argc],
						 .len = (uint32_t)strlen(words[head.argc]) };
	head.body_bytes = (uint32_t)request_body_bytes(args, head.argc);
	ck_assert(request_writer_put(&writer[slot], &head, args));
	request_writer_publish(&writer[slot]);
}
#define SEND(slot, kind, order, command, ...) \
	send_record(slot, kind, order, COMMAND_##command, \
		    (const char *const[]){ __VA_ARGS__, NULL })

static void serve(void)
{
	for (int i = 0; i < 20; i++)
		(void)serve_turn(&w);
}

/* Slot that the worker has accused, or -1. */
static int accused(void)
{
	static struct control_message msg;
	const struct control_proxy_dead *about = (const void *)msg.payload;

	if (control_recv(supervisor, &msg) != 1)
		return -1;
	ck_assert_int_eq(msg.head.type, CONTROL_LINK_VIOLATION);
	ck_assert_uint_eq(about->generation, 1);
	return (int)about->slot;
}

static bool has(const char *name)
{
	struct key k;

	key_init(&k, name, strlen(name));
	return keyspace_find(&w.shard, 0, &k) != NULL;
}

static uint64_t answers(uint32_t slot)
{
	return w.replies->ring[slot][1].tail;
}

START_TEST(own_keys_are_served)
{
	start_worker();
	SEND(0, REQUEST_SINGLE, 0, set, "set", OWN, "v");
	serve();
	ck_assert(has(OWN));
	ck_assert_uint_gt(answers(0), 0);
	ck_assert_int_eq(accused(), -1);
}
END_TEST

START_TEST(a_key_of_another_shard_is_rejected)
{
	start_worker();
	SEND(0, REQUEST_SINGLE, 0, set, "set", FOREIGN, "v");
	SEND(0, REQUEST_SINGLE, 0, set, "set", OWN, "v");
	SEND(1, REQUEST_SINGLE, 0, set, "set", "{b}1", "v");
	serve();
	ck_assert_int_eq(accused(), 0);
	ck_assert_int_eq(accused(), -1);
	ck_assert(!has(FOREIGN));
	ck_assert(has(OWN));
	ck_assert_uint_eq(w.page->stats.error_replies, 1);
	ck_assert(has("{b}1"));
	ck_assert_uint_eq(keyspace_count(&w.shard, 0), 2);
	ck_assert(keyspace_verify(&w.shard, NULL, NULL, NULL, &(const char *){ NULL }));
}
END_TEST

/* Whatever was done before the key was seen is undone, and no key of the command is overlooked. */
START_TEST(any_key_counts_and_nothing_stays)
{
	static const char *const lines[][ARGS_MAX] = {
		{ "mset", OWN, "new", FOREIGN, "new" },
		{ "del", OWN, FOREIGN },
		{ "unlink", OWN, FOREIGN },
		{ "rename", OWN, FOREIGN },
		{ "rename", FOREIGN, OWN },
		{ "copy", OWN, FOREIGN },
		{ "lcs", OWN, FOREIGN },
		{ "exists", OWN, FOREIGN },
		{ "touch", OWN, FOREIGN },
		{ "mget", OWN, FOREIGN },
		{ "append", FOREIGN, "x" },
		{ "incr", FOREIGN },
		{ "getdel", FOREIGN },
		{ "persist", FOREIGN },
		{ "msetnx", "{b}2", "x", FOREIGN, "x" },
	};

	start_worker();
	SEND(1, REQUEST_SINGLE, 0, set, "set", OWN, "old");
	serve();
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		const struct command *cmd = command_by_name(lines[i][0], strlen(lines[i][0]));
		uint8_t before[KEYSPACE_DIGEST_BYTES], after[KEYSPACE_DIGEST_BYTES];
		uint64_t rollbacks = w.page->stats.rollbacks;

		keyspace_digest(&w.shard, KEYSPACE_ALL_DBS, before);
		send_record(0, REQUEST_SINGLE, 0, cmd->id, lines[i]);
		serve();
		keyspace_digest(&w.shard, KEYSPACE_ALL_DBS, after);
		ck_assert_msg(accused() == 0, "%s: nobody was accused", lines[i][0]);
		ck_assert_msg(memcmp(before, after, sizeof(before)) == 0, "%s: data changed",
			      lines[i][0]);
		ck_assert_uint_eq(w.page->stats.rollbacks, rollbacks + 1);
		w.links[0].is_accused = false;
	}
	ck_assert(keyspace_verify(&w.shard, NULL, NULL, NULL, &(const char *){ NULL }));
}
END_TEST

/* The other shard commits its part of the MSET, whatever came before it in this ring. */
START_TEST(a_rejected_record_does_not_drop_later_parts)
{
	start_worker();
	w.settings.slowlog_log_slower_than = 0;
	SEND(0, REQUEST_SINGLE, 0, set, "set", OWN);
	SEND(0, REQUEST_SINGLE, 0, shard_exec, "exec", "no table");
	SEND(0, REQUEST_SINGLE, 0, _COUNT, "of a newer proxy");
	SEND(0, REQUEST_SAMPLE, 0, get, FOREIGN);
	SEND(0, REQUEST_MULTI, bakery_begin(&page[0], pages, PROXIES, 0), mset, "mset", OWN, "v");
	bakery_end(&page[0]);
	serve();
	ck_assert_int_eq(accused(), 0);
	ck_assert_int_eq(accused(), -1);
	ck_assert_uint_eq(w.page->stats.error_replies, 3);
	ck_assert(has(OWN));
}
END_TEST

START_TEST(only_pops_may_be_narrowed)
{
	start_worker();
	assumed_end = 1;
	SEND(0, REQUEST_SINGLE, 0, blpop, "blpop", OWN, FOREIGN, "0");
	serve();
	ck_assert_int_eq(accused(), -1);
	ck_assert_uint_eq(w.page->stats.waiters, 0);
	assumed_end = 2;
	SEND(0, REQUEST_SINGLE, 0, set, "set", FOREIGN, "v");
	assumed_end = 0;
	serve();
	ck_assert_int_eq(accused(), 0);
	ck_assert(!has(FOREIGN));
}
END_TEST

START_TEST(samples_are_checked_too)
{
	start_worker();
	SEND(0, REQUEST_SAMPLE, 0, get, OWN, FOREIGN);
	serve();
	ck_assert_int_eq(accused(), 0);
}
END_TEST

START_TEST(debug_needs_the_setting)
{
	start_worker();
	SEND(0, REQUEST_SINGLE, 0, debug_segfault, "debug", "segfault");
	serve();
	ck_assert_int_eq(accused(), 0);
	w.settings.enable_debug_command = DEBUG_COMMAND_YES;
	SEND(1, REQUEST_SINGLE, 0, debug_digest, "debug", "digest");
	serve();
	ck_assert_int_eq(accused(), -1);
	ck_assert_uint_gt(answers(1), 0);
}
END_TEST

/* Page 0 names a multi that is never sent. Proxy 1, honest, stamps its requests with it. */
START_TEST(a_horizon_that_never_comes_holds_nobody_up)
{
	start_worker();
	page[0].ticket = 1ull << 40;
	page[0].last_multi[0] = bakery_key(1ull << 40, 0);
	SEND(1, REQUEST_SINGLE, bakery_horizon(pages, PROXIES, 0), set, "set", OWN, "v");
	serve();
	ck_assert(has(OWN));
	/* It takes the ticket back: the horizon is beyond every ticket now. */
	SEND(1, REQUEST_SINGLE, bakery_horizon(pages, PROXIES, 0), set, "set", "{b}1", "v");
	page[0].ticket = 0;
	serve();
	ck_assert(has("{b}1"));
	ck_assert_int_eq(accused(), -1);
}
END_TEST

/* The order of honest requests stays: a single behind such a horizon runs after the multi of its
 * own proxy, and after those of others that the horizon covers. */
START_TEST(order_stays_behind_such_a_horizon)
{
	uint64_t key;

	start_worker();
	page[0].ticket = 1ull << 40;
	page[0].last_multi[0] = bakery_key(1ull << 40, 0);
	key = bakery_begin(&page[1], pages, PROXIES, 0);
	SEND(1, REQUEST_MULTI, key, append, "append", OWN, "m");
	bakery_sent(&page[1], 0, key);
	bakery_end(&page[1]);
	SEND(1, REQUEST_SINGLE, bakery_horizon(pages, PROXIES, 0), append, "append", OWN, "s");
	serve();
	ck_assert_uint_eq(w.page->done, key);
	ck_assert_int_eq(accused(), -1);
	SEND(1, REQUEST_SINGLE, 0, get, "get", OWN);
	uint64_t before = answers(1);
	serve();
	ck_assert_uint_eq(answers(1) - before, reply_record_bytes(sizeof("$2\r\nms\r\n") - 1));
}
END_TEST

/* A key of the past moves nothing back. */
START_TEST(done_only_grows)
{
	uint64_t key;

	start_worker();
	page[1].ticket = 100;
	key = bakery_begin(&page[0], pages, PROXIES, 0);
	SEND(0, REQUEST_MULTI, key, del, "del", OWN);
	bakery_end(&page[0]);
	serve();
	ck_assert_uint_eq(w.page->done, key);
	SEND(0, REQUEST_MULTI, bakery_key(1, 0), del, "del", OWN);
	serve();
	ck_assert_uint_eq(w.page->done, key);
}
END_TEST

/* Proxy 0 says for ever that it is about to publish. */
START_TEST(an_intent_that_stays_is_reported)
{
	uint64_t key;

	start_worker();
	page[0].intent = 1;
	key = bakery_begin(&page[1], pages, PROXIES, 0);
	SEND(1, REQUEST_MULTI, key, set, "set", OWN, "v");
	bakery_sent(&page[1], 0, key);
	bakery_end(&page[1]);
	for (int ms = 0; ms < 900; ms += 100) {
		serve();
		order_watch(&w, 100);
	}
	ck_assert_int_eq(accused(), -1);
	ck_assert(!has(OWN));
	serve();
	order_watch(&w, 100);
	ck_assert_int_eq(accused(), 0);
	ck_assert(!w.links[0].is_broken); /* its death decides, for all shards alike */
	links_proxy_dead(&w, &(struct control_proxy_dead){ .generation = 1, .void_from = 1 });
	serve();
	ck_assert(has(OWN));
}
END_TEST

/* Publications that come and go, as those of an honest proxy, are nobody's fault. */
START_TEST(short_publications_are_not_reported)
{
	start_worker();
	for (int i = 0; i < 100; i++) {
		uint64_t key = bakery_begin(&page[1], pages, PROXIES, 0);

		SEND(1, REQUEST_MULTI, key, incr, "incr", OWN);
		bakery_end(&page[1]);
		page[0].intent = (key >> 8);
		serve();
		order_watch(&w, 100);
		page[0].intent = 0;
		serve();
		order_watch(&w, 100);
	}
	ck_assert_int_eq(accused(), -1);
	ck_assert(has(OWN));
}
END_TEST

/* Publishes a batch of one command on OWN and returns its sequence number. */
static uint64_t send_batch(uint32_t slot, unsigned command, uint64_t horizon)
{
	uint64_t key = bakery_begin(&page[slot], pages, PROXIES, 0);

	SEND(slot, REQUEST_BATCH_BEGIN, key, get, NULL);
	send_record(slot, REQUEST_SINGLE, horizon, command,
		    (const char *const[]){ command_table[command].name, OWN, NULL });
	SEND(slot, REQUEST_BATCH_END, key, get, NULL);
	bakery_end(&page[slot]);
	return key;
}

START_TEST(batches_run_in_sequence_number_order)
{
	start_worker();
	(void)send_batch(1, COMMAND_del, 0);
	uint64_t key = send_batch(0, COMMAND_incr, 0);
	serve();
	ck_assert(has(OWN));
	ck_assert_uint_eq(w.page->done, key);
}
END_TEST

START_TEST(a_partly_published_batch_is_void)
{
	start_worker();
	uint64_t key = send_batch(0, COMMAND_incr, 0);
	page[0].intent = key >> 8;
	serve();
	links_proxy_dead(&w,
			 &(struct control_proxy_dead){ .generation = 1, .void_from = key >> 8 });
	(void)serve_turn(&w);
	ck_assert(!has(OWN));
	ck_assert_uint_eq(w.page->done, key);
}
END_TEST

START_TEST(a_batch_without_an_end_breaks_the_link)
{
	start_worker();
	SEND(1, REQUEST_BATCH_BEGIN, bakery_key(1, 1), get, NULL);
	serve();
	ck_assert_int_eq(accused(), 1);
}
END_TEST

/* Proxy 0's request has a horizon beyond its own batch, so it can never run. */
START_TEST(a_stalled_batch_does_not_block_other_links_for_ever)
{
	start_worker();
	(void)send_batch(0, COMMAND_del, UINT64_MAX);
	(void)send_batch(1, COMMAND_incr, 0);
	serve();
	ck_assert(!has(OWN));
	for (int ms = 0; ms < 1000; ms += 100)
		order_watch(&w, 100);
	serve();
	ck_assert(has(OWN));
	ck_assert_int_eq(accused(), 0);
}
END_TEST

START_TEST(the_keys_are_where_this_test_thinks)
{
	ck_assert_uint_eq(partition_shard(key_slot(OWN, 1) >> 6, SHARDS), 0);
	ck_assert_uint_eq(partition_shard(key_slot(FOREIGN, 1) >> 6, SHARDS), 1);
}
END_TEST

/* The control socket takes its place before libcheck opens files of its own. */
static void open_control(void)
{
	int pair[2];

	BH_ASSERT(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, pair) == 0);
	if (pair[0] != PROCFD_CONTROL) {
		BH_ASSERT(pair[1] != PROCFD_CONTROL);
		BH_ASSERT(dup2(pair[0], PROCFD_CONTROL) == PROCFD_CONTROL);
	}
	supervisor = pair[1];
}

int main(void)
{
	const struct test_entry tests[] = {
		TEST(the_keys_are_where_this_test_thinks),
		TEST(own_keys_are_served),
		TEST(a_key_of_another_shard_is_rejected),
		TEST(any_key_counts_and_nothing_stays),
		TEST(a_rejected_record_does_not_drop_later_parts),
		TEST(only_pops_may_be_narrowed),
		TEST(samples_are_checked_too),
		TEST(debug_needs_the_setting),
		TEST(a_horizon_that_never_comes_holds_nobody_up),
		TEST(order_stays_behind_such_a_horizon),
		TEST(done_only_grows),
		TEST(batches_run_in_sequence_number_order),
		TEST(a_partly_published_batch_is_void),
		TEST(a_batch_without_an_end_breaks_the_link),
		TEST(a_stalled_batch_does_not_block_other_links_for_ever),
		TEST(an_intent_that_stays_is_reported),
		TEST(short_publications_are_not_reported),
	};

	BH_ASSERT(region_reserve_window());
	open_control();
	return RUN_TESTS("worker/links", tests);
}
