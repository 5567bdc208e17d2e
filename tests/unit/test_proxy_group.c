/* When the open group is published (PROTOCOLS 4, "Groups"). The test sets the proxy's clock, and
 * stands in for the workers. */
#include <sys/mman.h>

#include "../../src/proxy/proxy.h"
#include "../../src/proxy/reply/reply.h"
#include "../../src/proxy/routing/routing.h"
#include "test_base.h"

enum { SHARDS = 4, RING_BYTES = 65536, CLIENTS_MAX = 8 };

static struct proxypage page;
static struct shardpage shard_pages[SHARDS];

/* A new client pipelines two requests for `coordinator` and the next shard. */
static void add_members(unsigned coordinator)
{
	static struct client clients[CLIENTS_MAX];
	static unsigned count;
	const struct command *cmd = &command_table[COMMAND_rename];
	const struct request_head head = { .command = cmd->id,
					   .shards = 3ull << coordinator,
					   .home = coordinator };

	ck_assert_uint_lt(count, CLIENTS_MAX);
	for (int i = 0; i < 2; i++) {
		struct pending *p = pending_create(&clients[count], cmd, 1);

		again_keep(p, &head, cmd->flags, NULL, 0);
		group_add(p, cmd->flags);
	}
	count++;
}

/* Ends an event-loop iteration. Returns the number of members that `shard` has received so far. */
static uint64_t iterate(unsigned shard)
{
	group_publish_if_due();
	return proxy.shards[shard].in_flight;
}

/* Leaves a group of two running on shards 0 and 1. */
static void start(void)
{
	static struct reply_ring replies;

	proxy.requests = mmap(NULL, request_segment_bytes(SHARDS, RING_BYTES, 0),
			      PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	ck_assert_ptr_ne(proxy.requests, MAP_FAILED);
	proxy.requests->shards = proxy.shard_count = SHARDS;
	proxy.requests->ring_bytes = RING_BYTES;
	proxy.pages[0] = proxy.page = &page;
	proxy.page_count = 1;
	proxy.mono_ms = 1000;
	for (unsigned s = 0; s < SHARDS; s++) {
		proxy.shards[s] = (struct shard_link){ .index = s,
						       .state = SHARD_UP,
						       .view.page = &shard_pages[s] };
		request_writer_init(&proxy.shards[s].writer, proxy.requests, s, &replies);
	}
	add_members(0);
	ck_assert_uint_eq(iterate(0), 2);
}

START_TEST(a_group_stays_open_while_the_previous_one_runs)
{
	start();
	for (int i = 0; i < 3; i++) {
		add_members(0);
		ck_assert_uint_eq(iterate(0), 2);
	}
	const uint64_t ticket = page.ticket;

	shard_pages[0].committed_done = page.last_multi[0];
	ck_assert_uint_eq(iterate(0), 8);
	ck_assert_uint_eq(page.ticket, ticket + 1);
}
END_TEST

START_TEST(a_stalled_coordinator_delays_it_by_two_milliseconds)
{
	start();
	add_members(0);
	proxy.mono_ms++;
	ck_assert_uint_eq(iterate(0), 2);
	proxy.mono_ms++;
	ck_assert_uint_eq(iterate(0), 4);
}
END_TEST

START_TEST(a_group_of_other_shards_does_not_wait)
{
	start();
	add_members(2);
	ck_assert_uint_eq(iterate(2), 2);
}
END_TEST

START_TEST(no_group_waits_if_replies_wait_for_the_disk)
{
	start();
	proxy.settings.appendonly = true;
	proxy.settings.appendfsync = FSYNC_ALWAYS;
	add_members(0);
	ck_assert_uint_eq(iterate(0), 4);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(a_group_stays_open_while_the_previous_one_runs),
		TEST(a_stalled_coordinator_delays_it_by_two_milliseconds),
		TEST(a_group_of_other_shards_does_not_wait),
		TEST(no_group_waits_if_replies_wait_for_the_disk),
	};

	return RUN_TESTS("proxy/group", tests);
}
