/*
 * The offsets that docs/internals/SHM-LAYOUT.md draws. A failure here means that a shared structure
 * has moved: change the drawing and BH_ABI with it, or a process of the old build reads the wrong
 * words.
 */
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/shardpage.h"
#include "test_base.h"

#define DRAWN_AT(type, member, offset) \
	ck_assert_msg(offsetof(struct type, member) == (offset), "%s.%s is at %#zx", #type, \
		      #member, offsetof(struct type, member))
#define DRAWN_SIZE(type, size) \
	ck_assert_msg(sizeof(struct type) == (size), "struct %s has %#zx bytes", #type, \
		      sizeof(struct type))

START_TEST(test_addresses)
{
	ck_assert_uint_eq(BH_ARENA_BASE, 0x110000000000);
	ck_assert_uint_eq(BH_ARENA_BASE + BH_ARENA_STRIDE, 0x118000000000);
	ck_assert_uint_eq(BH_ARENA_BASE + BH_SHARDS_MAX * BH_ARENA_STRIDE, 0x310000000000);
	ck_assert_uint_eq(BH_SHARDPAGE_BASE, 0x400000000000);
	ck_assert_uint_eq(BH_SHARDPAGE_BASE + BH_SHARDPAGE_STRIDE, 0x400200000000);
	ck_assert_uint_eq(BH_MAP_BEGIN, BH_ARENA_BASE);
	ck_assert_uint_eq(BH_MAP_END, 0x408000000000);
}
END_TEST

START_TEST(test_request_segment)
{
	ck_assert_uint_eq(REQUEST_SEGMENT_MAGIC, 0x7165727048427562);
	ck_assert_uint_eq(LINK_RINGS_OFFSET, 0x10000);
	DRAWN_AT(request_segment, abi, 0x8);
	DRAWN_AT(request_segment, slot, 0xc);
	DRAWN_AT(request_segment, generation, 0x10);
	DRAWN_AT(request_segment, shards, 0x18);
	DRAWN_AT(request_segment, ring_bytes, 0x1c);
	DRAWN_AT(request_segment, slab_offset, 0x20);
	DRAWN_AT(request_segment, slab_bytes, 0x28);
	DRAWN_AT(request_segment, ring, 0x40);
	DRAWN_SIZE(request_segment, 0xe040);
	DRAWN_AT(request_ring, tail, 0);
	DRAWN_AT(request_ring, reply_head, 0x40);
	DRAWN_AT(request_ring, loans_ended, 0x48);
	DRAWN_AT(request_ring, loan, 0x80);
	DRAWN_SIZE(request_ring, 0x380);
	ck_assert_uint_eq(LINK_LOANS, 96);
	DRAWN_AT(request_head, kind, 4);
	DRAWN_AT(request_head, command, 6);
	DRAWN_AT(request_head, token, 8);
	DRAWN_AT(request_head, order, 16);
	DRAWN_AT(request_head, shards, 24);
	DRAWN_AT(request_head, client_id, 32);
	DRAWN_AT(request_head, argc, 40);
	DRAWN_AT(request_head, db, 44);
	DRAWN_AT(request_head, resp, 60);
	DRAWN_AT(request_head, flags, 46);
	DRAWN_AT(request_head, body_unit, 48);
	DRAWN_AT(request_head, body_bytes, 52);
	DRAWN_AT(request_head, home, 56);
	DRAWN_SIZE(request_head, 64);
	DRAWN_AT(request_arg, unit, 4);
	DRAWN_SIZE(request_arg, 8);
}
END_TEST

START_TEST(test_reply_segment)
{
	ck_assert_uint_eq(REPLY_SEGMENT_MAGIC, 0x7065727048427562);
	DRAWN_AT(reply_segment, abi, 0x8);
	DRAWN_AT(reply_segment, shard, 0xc);
	DRAWN_AT(reply_segment, ring_bytes, 0x10);
	DRAWN_AT(reply_segment, ring, 0x40);
	DRAWN_SIZE(reply_segment, 0x1040);
	DRAWN_AT(reply_ring, consumed, 0x8);
	DRAWN_AT(reply_ring, generation, 0x10);
	DRAWN_AT(reply_ring, backlog, 0x18);
	DRAWN_SIZE(reply_ring, 64);
	DRAWN_AT(reply_head, kind, 4);
	DRAWN_AT(reply_head, flags, 6);
	DRAWN_AT(reply_head, token, 8);
	DRAWN_AT(reply_head, len, 16);
	DRAWN_AT(reply_head, usec, 20);
	DRAWN_SIZE(reply_head, 24);
	DRAWN_AT(reply_blob, len, 8);
	DRAWN_AT(reply_blob, arena_epoch, 16);
	DRAWN_SIZE(reply_blob, 24);
	DRAWN_AT(message_head, channel_len, 4);
	DRAWN_SIZE(message_head, 8);
	DRAWN_AT(message_cause, order, 8);
	DRAWN_AT(message_cause, is_forgotten, 16);
	DRAWN_SIZE(message_cause, 24);
	DRAWN_AT(message_forwarded, from, 8);
	DRAWN_AT(message_forwarded, kind, 16);
	DRAWN_AT(message_forwarded, count, 20);
	DRAWN_SIZE(message_forwarded, 24);
}
END_TEST

START_TEST(test_shardpage)
{
	DRAWN_AT(shardpage, abi, 0x8);
	DRAWN_AT(shardpage, shard, 0xc);
	DRAWN_AT(shardpage, layout_hash, 0x10);
	DRAWN_AT(shardpage, state, 0x18);
	DRAWN_AT(shardpage, pressure, 0x1c);
	DRAWN_AT(shardpage, generation, 0x20);
	DRAWN_AT(shardpage, seq, 0x40);
	DRAWN_AT(shardpage, done, 0x48);
	DRAWN_AT(shardpage, arena_epoch, 0x50);
	DRAWN_AT(shardpage, undo_len, 0x80);
	DRAWN_AT(shardpage, hlc, 0x88);
	DRAWN_AT(shardpage, open_link, 0x90);
	DRAWN_AT(shardpage, open_position, 0x98);
	DRAWN_AT(shardpage, fatal_link, 0xa0);
	DRAWN_AT(shardpage, fatal_deaths, 0xb0);
	DRAWN_AT(shardpage, sleep, 0xc0);
	DRAWN_AT(shardpage, link, 0x100);
	DRAWN_SIZE(link_position, 48);
	DRAWN_AT(shardpage, more_dbs, 0xd00);
	DRAWN_AT(shardpage, fence, 0xd40);
	DRAWN_AT(fence_words, answered, 0x20);
	DRAWN_AT(fence_words, cpu, 0x40);
	DRAWN_AT(fence_words, commit, 0x80);
	DRAWN_AT(fence_words, lane, 0x480);
	DRAWN_SIZE(fence_words, 0xa80);
	DRAWN_AT(shardpage, backlog, 0x17c0);
	DRAWN_SIZE(link_backlog, 32);
	DRAWN_AT(shardpage, channels, 0x1fc0);
	DRAWN_AT(shardpage, tracked_keys, 0x1fe0);
	DRAWN_AT(shardpage, stats, 0x1ff0);
	ck_assert_uint_eq(SHARDPAGE_OUTBOX_OFFSET, 0x60200000);
	ck_assert_uint_eq(SHARDPAGE_UNDO_OFFSET, 0x200000);
	ck_assert_uint_eq(SHARDPAGE_UNDO_BYTES, 3ull << 29);
}
END_TEST

START_TEST(test_proxypage)
{
	DRAWN_AT(proxypage, abi, 0x8);
	DRAWN_AT(proxypage, slot, 0xc);
	DRAWN_AT(proxypage, intent, 0x40);
	DRAWN_AT(proxypage, ticket, 0x48);
	DRAWN_AT(proxypage, last_multi, 0x80);
	DRAWN_AT(proxypage, sleep, 0x280);
	DRAWN_AT(proxypage, pause_until_ms, 0x2c0);
	DRAWN_AT(proxypage, pause_mode, 0x2c8);
	DRAWN_AT(proxypage, stats, 0x300);
	DRAWN_SIZE(sleep_word, 64);
	ck_assert_uint_eq(PROXYPAGE_BYTES, 18 << 20);
	ck_assert_uint_eq(bakery_key(5, 3), 5 << 8 | 3);
}
END_TEST

START_TEST(test_crashpage_and_clockpage)
{
	DRAWN_AT(crashpage, abi, 0x8);
	DRAWN_AT(crashpage, generation, 0xc);
	DRAWN_AT(crashpage, pid, 0x10);
	DRAWN_AT(crashpage, phase, 0x14);
	DRAWN_AT(crashpage, heartbeat, 0x18);
	DRAWN_AT(crashpage, panicked, 0x20);
	DRAWN_AT(crashpage, request, 0x28);
	DRAWN_AT(crashpage, text, 0xa0);
	DRAWN_AT(crash_request, client_id, 0x8);
	DRAWN_AT(crash_request, argc, 0x10);
	DRAWN_AT(crash_request, key_len, 0x14);
	DRAWN_AT(crash_request, command, 0x18);
	DRAWN_AT(crash_request, key, 0x38);
	DRAWN_SIZE(crash_request, 120);
	ck_assert_uint_eq(CRASHPAGE_BYTES, 16384);
	DRAWN_AT(clockpage, started_mono_ms, 0x8);
	DRAWN_AT(clockpage, node_started_ms, 0x10);
	DRAWN_AT(clockpage, run_id, 0x18);
	DRAWN_AT(clockpage, hash_seed, 0x40);
	DRAWN_AT(clockpage, memory, 0x80);
	DRAWN_AT(clockpage, ticket_limit, 0x100);
	DRAWN_AT(clockpage, import, 0x400);
	DRAWN_AT(node_memory, limit, 0x08);
	DRAWN_AT(node_memory, used, 0x10);
	DRAWN_AT(node_memory, arenas, 0x18);
	DRAWN_AT(node_memory, private, 0x48);
	DRAWN_AT(node_memory, begun, 0x70);
	ck_assert_uint_eq(CLOCKPAGE_BYTES, 4096);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_addresses),     TEST(test_request_segment),
		TEST(test_reply_segment), TEST(test_shardpage),
		TEST(test_proxypage),     TEST(test_crashpage_and_clockpage),
	};

	return RUN_TESTS("ipc/layout", tests);
}
