/* Transactions over a real arena and shardpage: what is restored, when seq moves, what a
 * successor does. */
#include "bulkhead/store/tx.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/pack.h"

#include "test_base.h"
#include "test_child.h"
#include "test_store.h"

static struct store s;

/* A committed block filled with `byte`. */
static uint8_t *new_block(size_t len, uint8_t byte)
{
	tx_begin(&s.sh);
	uint8_t *block = arena_alloc(&s.sh, len);
	memset(block, byte, len);
	tx_commit(&s.sh);
	return block;
}

static bool is_filled(const uint8_t *p, size_t len, uint8_t byte)
{
	for (size_t i = 0; i < len; i++) {
		if (p[i] != byte)
			return false;
	}
	return true;
}

START_TEST(test_tx_commit_keeps_rollback_restores)
{
	static const size_t lens[] = { 1, 7, 8, 9, 16, 63, 64, 65, 4096, 100000, 3u << 20 };
	size_t len = lens[_i];
	store_open(&s);
	uint8_t *block = new_block(len, 'a');
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, len);
	memset(block, 'b', len);
	tx_rollback(&s.sh);
	ck_assert(is_filled(block, len, 'a'));
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, len);
	memset(block, 'b', len);
	tx_commit(&s.sh);
	ck_assert(is_filled(block, len, 'b'));
	ck_assert_uint_eq(atomic_load(&s.sh.page->undo_len), 0);
	store_close(&s);
}
END_TEST

START_TEST(test_tx_oldest_image_wins)
{
	store_open(&s);
	uint8_t *block = new_block(100, 'a');
	tx_begin(&s.sh);
	tx_touch(&s.sh, block + 10, 8);
	memset(block + 10, 'b', 8);
	tx_touch(&s.sh, block, 100);
	memset(block, 'c', 100);
	tx_touch(&s.sh, block + 14, 1);
	block[14] = 'd';
	tx_rollback(&s.sh);
	ck_assert(is_filled(block, 100, 'a'));
	store_close(&s);
}
END_TEST

START_TEST(test_tx_page_words)
{
	store_open(&s);
	struct link_position *link = &s.sh.page->link[3][1];
	uint64_t seq = atomic_load(&s.sh.page->seq);
	tx_begin(&s.sh);
	tx_touch_quiet(&s.sh, link, sizeof(*link));
	link->applied = 7;
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq);
	tx_commit(&s.sh);
	tx_begin(&s.sh);
	tx_touch_quiet(&s.sh, link, sizeof(*link));
	link->applied = 8;
	tx_rollback(&s.sh);
	ck_assert_uint_eq(link->applied, 7);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq);
	tx_begin(&s.sh);
	tx_touch(&s.sh, (const void *)&s.sh.page->done, 8);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 1);
	tx_commit(&s.sh);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 2);
	store_close(&s);
}
END_TEST

START_TEST(test_tx_seq_is_odd_while_the_arena_changes)
{
	store_open(&s);
	uint8_t *block = new_block(64, 'a');
	uint64_t seq = atomic_load(&s.sh.page->seq);
	ck_assert_uint_eq(seq % 2, 0);
	tx_begin(&s.sh);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq);
	tx_touch(&s.sh, block, 8);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 1);
	tx_touch(&s.sh, block + 8, 8);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 1);
	tx_commit(&s.sh);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 2);
	tx_begin(&s.sh); /* a free alone changes the arena in the commit */
	arena_free(&s.sh, block);
	tx_commit(&s.sh);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 4);
	tx_begin(&s.sh);
	tx_commit(&s.sh);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 4);
	store_close(&s);
}
END_TEST

START_TEST(test_tx_readers_stay_stopped)
{
	store_open(&s);
	uint64_t seq = atomic_load(&s.sh.page->seq);
	tx_readers_stop(&s.sh);
	tx_readers_stop(&s.sh);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 1);
	new_block(10, 'x');
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 1);
	tx_readers_resume(&s.sh);
	tx_readers_resume(&s.sh);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq), seq + 2);
	store_close(&s);
}
END_TEST

START_TEST(test_tx_successor_rolls_back)
{
	store_open(&s);
	uint8_t *block = new_block(3000, 'a');
	uint64_t blocks, bytes, blocks_before, bytes_before;
	store_verify(&s, &blocks_before, &bytes_before);
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, 3000);
	memset(block, 'b', 3000);
	arena_alloc(&s.sh, 50);
	arena_alloc(&s.sh, 50000);
	arena_free(&s.sh, block);
	store_crash(&s);
	ck_assert_int_eq(store_attach(&s), TX_RECOVERY_ROLLED_BACK);
	ck_assert(is_filled(block, 3000, 'a'));
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq) % 2, 0);
	store_verify(&s, &blocks, &bytes);
	ck_assert_uint_eq(blocks, blocks_before);
	ck_assert_uint_eq(bytes, bytes_before);
	ck_assert_int_eq(tx_recover(&s.sh, true), TX_RECOVERY_CLEAN);
	store_close(&s);
}
END_TEST

START_TEST(test_tx_killed_between_commit_and_seq)
{
	store_open(&s);
	uint8_t *block = new_block(8, 'a');
	atomic_fetch_add(&s.sh.page->seq, 1);
	store_crash(&s);
	ck_assert_int_eq(store_attach(&s), TX_RECOVERY_CLEAN);
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq) % 2, 0);
	ck_assert(is_filled(block, 8, 'a'));
	store_close(&s);
}
END_TEST

START_TEST(test_tx_cold_start_restores_the_page_only)
{
	store_open(&s);
	uint8_t *block = new_block(64, 'a');
	s.sh.page->keys[2] = 5;
	tx_check_reset(&s.sh);
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, 64);
	memset(block, 'b', 64);
	tx_touch_quiet(&s.sh, &s.sh.page->keys[2], 8);
	s.sh.page->keys[2] = 6;
	store_crash(&s);
	void *memory = store_map(&s);
	ck_assert_int_eq(tx_recover(&s.sh, false), TX_RECOVERY_ROLLED_BACK);
	ck_assert_uint_eq(s.sh.page->keys[2], 5);
	ck_assert_int_eq(block[0], 'b');
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq) % 2, 1);
	ck_assert_uint_eq(atomic_load(&s.sh.page->undo_len), 0);
	ck_assert_int_eq(region_punch(memory, 0, s.bytes), 0);
	arena_format(&s.sh, memory, s.bytes);
	tx_readers_resume(&s.sh);
	ck_assert_uint_eq(arena_used_bytes(&s.sh), 0);
	store_close(&s);
}
END_TEST

/* Ways in which a predecessor that ran wild may have left the undo area; record 2 of 3 is hit. */
enum damage {
	DAMAGE_ADDRESS,
	DAMAGE_LEN,
	DAMAGE_CHECK,
	DAMAGE_UNDO_LEN,
	DAMAGE_UNDO_LEN_HUGE,
	DAMAGE_FORGED_OUTSIDE,
	DAMAGE_FORGED_SEQ,
	DAMAGE_FORGED_LONG,
	DAMAGE__COUNT
};

static void forge(uint8_t *foot_at, uint64_t image_at, uint64_t address, uint32_t len)
{
	struct tx_foot foot = { address, len, tx_foot_check(address, len, image_at) };
	memcpy(foot_at, &foot, sizeof(foot));
}

static void damage(enum damage kind)
{
	uint8_t *undo = (uint8_t *)s.sh.page + SHARDPAGE_UNDO_OFFSET;
	uint64_t len = atomic_load(&s.sh.page->undo_len);
	uint64_t record = 64 + sizeof(struct tx_foot);
	uint8_t *foot_at = undo + len - record - sizeof(struct tx_foot);
	struct tx_foot *foot = (struct tx_foot *)foot_at;
	uint64_t image_at = len - 2 * record;
	switch (kind) {
	case DAMAGE_ADDRESS:
		foot->address ^= 0x40;
		break;
	case DAMAGE_LEN:
		foot->len = 56;
		break;
	case DAMAGE_CHECK:
		foot->check++;
		break;
	case DAMAGE_UNDO_LEN:
		atomic_store(&s.sh.page->undo_len, len - 8);
		break;
	case DAMAGE_UNDO_LEN_HUGE:
		atomic_store(&s.sh.page->undo_len, UINT64_MAX - 7);
		break;
	case DAMAGE_FORGED_OUTSIDE:
		forge(foot_at, image_at, BH_ARENA_BASE + s.bytes - 32, 64);
		break;
	case DAMAGE_FORGED_SEQ:
		forge(foot_at, image_at, BH_SHARDPAGE_BASE + offsetof(struct shardpage, seq) - 60,
		      64);
		break;
	case DAMAGE_FORGED_LONG:
		forge(foot_at, image_at, foot->address, 1u << 30);
		break;
	default:
		ck_abort();
	}
}

START_TEST(test_tx_corrupt_undo_changes_nothing)
{
	store_open(&s);
	uint8_t *block = new_block(192, 'a');
	tx_begin(&s.sh);
	for (int i = 0; i < 3; i++) {
		tx_touch(&s.sh, block + i * 64, 64);
		memset(block + i * 64, 'b', 64);
	}
	damage((enum damage)_i);
	store_crash(&s);
	ck_assert_int_eq(store_attach(&s), TX_RECOVERY_CORRUPT);
	ck_assert(is_filled(block, 192, 'b'));
	ck_assert_uint_eq(atomic_load(&s.sh.page->seq) % 2, 1);
	tx_discard(&s.sh);
	ck_assert_uint_eq(atomic_load(&s.sh.page->undo_len), 0);
	ck_assert_int_eq(tx_recover(&s.sh, false), TX_RECOVERY_CLEAN);
	store_close(&s);
}
END_TEST

START_TEST(test_tx_big_undo_is_given_back)
{
	size_t len = 15u << 20;
	store_open(&s);
	uint8_t *block = new_block(5 * len, 'a');
	for (int round = 0; round < 2; round++) {
		tx_begin(&s.sh);
		for (size_t i = 0; i < 5; i++) {
			ck_assert(!tx_is_full(&s.sh));
			tx_touch(&s.sh, block + i * len, len);
		}
		ck_assert(tx_is_full(&s.sh));
		ck_assert_uint_ge(store_resident(s.page_fd), 5 * len);
		if (round == 0)
			tx_commit(&s.sh);
		else
			store_crash(&s);
		if (round == 1)
			ck_assert_int_eq(store_attach(&s), TX_RECOVERY_ROLLED_BACK);
		ck_assert_uint_le(store_resident(s.page_fd), 2 * TX_UNDO_KEEP_BYTES);
	}
	ck_assert_uint_ge(s.sh.page->stats.undo_bytes_peak, 5 * len);
	store_close(&s);
}
END_TEST

/* The second image of a range is left out once there are many, but not one that is longer. */
START_TEST(test_tx_image_is_saved_once)
{
	const size_t len = 2u << 20;
	store_open(&s);
	uint8_t *block = new_block(len, 'a');
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, len);
	memset(block, 'b', len);
	tx_touch(&s.sh, block + 8, 8);
	uint64_t undo_len = s.sh.tx.undo_len;
	for (unsigned i = 0; i < 1000; i++) {
		tx_touch(&s.sh, block + 8, 8);
		tx_touch(&s.sh, block + 8, 4);
		memset(block + 8, (int)i, 8);
	}
	ck_assert_uint_eq(s.sh.tx.undo_len, undo_len);
	tx_touch(&s.sh, block + 8, 9);
	ck_assert_uint_gt(s.sh.tx.undo_len, undo_len);
	tx_rollback(&s.sh);
	ck_assert(is_filled(block, len, 'a'));
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, len);
	tx_touch(&s.sh, block + 8, 8);
	memset(block, 'c', len);
	tx_rollback(&s.sh);
	ck_assert(is_filled(block, len, 'a'));
	store_close(&s);
}
END_TEST

/* What was saved before a savepoint, or for a command that was undone, counts for nothing behind
 * it; and a savepoint costs no more in a transaction that has already changed much. */
START_TEST(test_tx_savepoints_of_a_big_transaction)
{
	const size_t len = 2u << 20;
	store_open(&s);
	uint8_t *block = new_block(len, 'a'), *word = new_block(8, 'a');
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, len);
	memset(block, 'b', len);
	tx_touch(&s.sh, word, 8);
	memset(word, 'b', 8);
	size_t heap = mem_used();
	struct tx_savepoint point = tx_save(&s.sh);
	ck_assert_uint_eq(mem_used(), heap);
	tx_touch(&s.sh, word, 8);
	memset(word, 'c', 8);
	tx_rollback_to(&s.sh, &point);
	ck_assert(is_filled(word, 8, 'b'));
	point = tx_save(&s.sh);
	tx_touch(&s.sh, block, 8);
	memset(block, 'c', 8);
	tx_rollback_to(&s.sh, &point);
	/* No other savepoint comes before the end. */
	tx_touch(&s.sh, block, 8);
	memset(block, 'd', 8);
	ck_assert_uint_gt(s.sh.tx.undo_len, point.undo_len);
	tx_rollback(&s.sh);
	ck_assert(is_filled(block, len, 'a'));
	ck_assert(is_filled(word, 8, 'a'));
	store_close(&s);
}
END_TEST

/* Elements that were removed lie where the next ones are written: an undo needs them, also when a
 * savepoint comes between. */
START_TEST(test_tx_savepoint_between_changes_of_a_pack)
{
	uint8_t before[40];
	store_open(&s);
	tx_begin(&s.sh);
	struct pack *pk = pack_create(&s.sh, sizeof(before) - sizeof(*pk), true);
	(void)pack_insert(&s.sh, &pk, NULL, "first", 5, PACK_ROOMY);
	const uint8_t *last = pack_insert(&s.sh, &pk, NULL, "removed", 7, PACK_ROOMY);
	tx_commit(&s.sh);
	struct pack *old = pk;
	memcpy(before, pk, pk->end);
	tx_begin(&s.sh);
	(void)pack_remove(&s.sh, &pk, last, 1);
	(void)tx_save(&s.sh);
	(void)pack_insert(&s.sh, &pk, NULL, "written", 7, PACK_ROOMY);
	ck_assert_ptr_eq(pk, old);
	tx_rollback(&s.sh);
	ck_assert_mem_eq(pk, before, pk->end);
	store_close(&s);
}
END_TEST

/* What was freed is in nobody's hands before the transaction ends, whatever was promised before. */
START_TEST(test_tx_goes_on_after_it_was_prepared)
{
	const size_t len = 100;
	store_open(&s);
	uint8_t *freed = new_block(len, 'a'), *word = new_block(8, 'a');
	tx_begin(&s.sh);
	tx_touch(&s.sh, word, 8);
	memset(word, 'b', 8);
	arena_free(&s.sh, freed);
	for (unsigned i = 0; i < 3; i++) {
		struct tx_savepoint point = tx_save(&s.sh);
		tx_touch(&s.sh, word, 8);
		memset(word, 'x', 8);
		tx_prepare(&s.sh);
		tx_unprepare(&s.sh, &point);
		ck_assert(is_filled(word, 8, 'b'));
		ck_assert(is_filled(freed, len, 'a'));
		ck_assert_ptr_ne(arena_alloc(&s.sh, len), freed);
	}
	tx_commit(&s.sh);
	ck_assert(is_filled(word, 8, 'b'));
	tx_begin(&s.sh);
	ck_assert_ptr_eq(arena_alloc(&s.sh, len), freed);
	tx_rollback(&s.sh);
	store_close(&s);
}
END_TEST

static void touch_all(void *arg)
{
	uint8_t *block = arg;
	for (size_t i = 0; i < 1000; i++) {
		tx_touch(&s.sh, block + i, 1);
		block[i] = 'b';
	}
}

static void take_all(void *arg)
{
	(void)arg;
	for (;;)
		memset(arena_alloc(&s.sh, 100000), 'x', 100000);
}

START_TEST(test_tx_lowered_limit_applies_only_in_try)
{
	store_open(&s);
	uint8_t *block = new_block(1000, 'a');
	s.sh.undo_bytes_max = 1;
	tx_begin(&s.sh);
	touch_all(block);
	tx_commit(&s.sh);
	ck_assert(is_filled(block, 1000, 'b'));
	store_close(&s);
}
END_TEST

static void commit(void *arg)
{
	tx_commit(arg);
}

/* A participant prepares outside tx_try(), relying on tx_can_end(). */
START_TEST(test_tx_can_end_reserves_enough)
{
	enum { BLOCKS = 4000 };
	static void *blocks[BLOCKS];
	store_open(&s);
	tx_begin(&s.sh);
	for (size_t i = 0; i < BLOCKS; i++)
		blocks[i] = arena_alloc(&s.sh, i % 200 == 0 ? 100000 : 16 + i % 1000);
	tx_commit(&s.sh);
	s.sh.undo_bytes_max = 1;
	tx_begin(&s.sh);
	for (size_t i = 0; i < BLOCKS; i++)
		arena_free(&s.sh, blocks[i * 7 % BLOCKS]);
	while (!tx_can_end(&s.sh))
		s.sh.undo_bytes_max += 1024;
	ck_assert_int_eq(tx_try(&s.sh, commit, &s.sh), TX_SHORT_OF_NOTHING);
	store_close(&s);
}
END_TEST

START_TEST(test_tx_try_returns_when_something_is_short)
{
	store_open(&s);
	uint8_t *block = new_block(1000, 'a');
	s.sh.undo_bytes_max = 10000;
	tx_begin(&s.sh);
	ck_assert_int_eq(tx_try(&s.sh, touch_all, block), TX_SHORT_OF_UNDO);
	ck_assert_int_eq(block[0], 'b');
	ck_assert_uint_le(s.sh.tx.undo_len, 10000);
	tx_rollback(&s.sh);
	ck_assert(is_filled(block, 1000, 'a'));
	s.sh.undo_bytes_max = 0;
	tx_begin(&s.sh);
	ck_assert_int_eq(tx_try(&s.sh, take_all, NULL), TX_SHORT_OF_ARENA);
	tx_rollback(&s.sh);
	tx_begin(&s.sh);
	ck_assert_int_eq(tx_try(&s.sh, touch_all, block), TX_SHORT_OF_NOTHING);
	tx_commit(&s.sh);
	ck_assert(is_filled(block, 1000, 'b'));
	store_close(&s);
}
END_TEST

START_TEST(test_tx_stamps_only_grow)
{
	store_open(&s);
	s.sh.actor = 0x123;
	uint64_t last = 0;
	static const uint64_t times[] = { 5000, 5000, 5001, 4000, 5001, 9000 };
	for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
		s.sh.now_ms = TX_STAMP_EPOCH_MS + times[i];
		tx_begin(&s.sh);
		for (int n = 0; n < 3000; n++) { /* more than the logical counter holds */
			uint64_t stamp = tx_stamp(&s.sh);
			ck_assert_uint_gt(stamp, last);
			ck_assert_uint_eq(stamp & 0xfff, 0x123);
			last = stamp;
		}
		tx_commit(&s.sh);
	}
	ck_assert_uint_eq(last >> 23, 9000 + 1);
	tx_begin(&s.sh);
	uint64_t undone = tx_stamp(&s.sh);
	tx_rollback(&s.sh);
	tx_begin(&s.sh);
	ck_assert_uint_eq(tx_stamp(&s.sh), undone);
	tx_commit(&s.sh);
	store_close(&s);
}
END_TEST

/* Our own bugs panic. */
static void touch_outside_transaction(void)
{
	store_open(&s);
	uint8_t *block = new_block(8, 'a');
	tx_touch(&s.sh, block, 8);
}
static void touch_stack(void)
{
	store_open(&s);
	tx_begin(&s.sh);
	int word = 0;
	tx_touch(&s.sh, &word, sizeof(word));
}
static void touch_past_the_end(void)
{
	store_open(&s);
	tx_begin(&s.sh);
	tx_touch(&s.sh, (uint8_t *)s.sh.arena + s.bytes - 8, 16);
}
static void touch_seq(void)
{
	store_open(&s);
	tx_begin(&s.sh);
	tx_touch(&s.sh, (const void *)&s.sh.page->seq, 8);
}
static void touch_undo_area(void)
{
	store_open(&s);
	tx_begin(&s.sh);
	tx_touch(&s.sh, (uint8_t *)s.sh.page + SHARDPAGE_UNDO_OFFSET - 8, 16);
}
static void begin_twice(void)
{
	store_open(&s);
	tx_begin(&s.sh);
	tx_begin(&s.sh);
}
static void exhaust_undo(void)
{
	store_open(&s);
	uint8_t *block = new_block(1000, 'a');
	tx_begin(&s.sh);
	s.sh.tx.undo_len = SHARDPAGE_UNDO_BYTES - 1024; /* as if there were so much already */
	tx_touch(&s.sh, block, 1000);
	tx_touch(&s.sh, block + 1, 1);
}

START_TEST(test_tx_misuse_panics)
{
	static void (*const misuse[])(void) = {
		touch_outside_transaction, touch_stack, touch_past_the_end, touch_seq,
		touch_undo_area,           begin_twice,
	};
	struct child c;
	child_run(&c, misuse[_i]);
	assert_killed_by(&c, SIGABRT);
}
END_TEST

START_TEST(test_tx_exhausted_undo_panics)
{
	struct child c;
	child_run(&c, exhaust_undo);
	assert_killed_by(&c, SIGABRT);
	ck_assert_ptr_nonnull(strstr(c.text, "undo area exhausted"));
}
END_TEST

#ifdef BH_UNDO_CHECK
static void forgotten_touch(void)
{
	store_open(&s);
	uint8_t *block = new_block(64, 'a');
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, 8);
	block[8] = 'b';
	tx_commit(&s.sh);
}
static void late_touch(void)
{
	store_open(&s);
	uint8_t *block = new_block(64, 'a');
	tx_begin(&s.sh);
	block[0] = 'b';
	tx_touch(&s.sh, block, 8);
	tx_commit(&s.sh);
}
static void store_between_transactions(void)
{
	store_open(&s);
	uint8_t *block = new_block(64, 'a');
	block[63] = 'b';
	tx_begin(&s.sh);
	tx_commit(&s.sh);
}
static void forgotten_page_word(void)
{
	store_open(&s);
	tx_begin(&s.sh);
	s.sh.page->link[15][3].reply_tail = 1;
	tx_commit(&s.sh);
}
static void forgotten_touch_of_freed_block(void)
{
	store_open(&s);
	uint8_t *block = new_block(64, 'a');
	tx_begin(&s.sh);
	memset(block, 'b', 64);
	arena_free(&s.sh, block);
	tx_commit(&s.sh);
}
static void forgotten_touch_then_rollback(void)
{
	store_open(&s);
	uint8_t *block = new_block(64, 'a');
	tx_begin(&s.sh);
	block[5] = 'b';
	tx_rollback(&s.sh);
}

START_TEST(test_tx_check_finds_missing_touch)
{
	static void (*const misuse[])(void) = {
		forgotten_touch,
		late_touch,
		store_between_transactions,
		forgotten_page_word,
		forgotten_touch_of_freed_block,
		forgotten_touch_then_rollback,
	};
	struct child c;
	child_run(&c, misuse[_i]);
	assert_killed_by(&c, SIGABRT);
	ck_assert_ptr_nonnull(strstr(c.text, "undo check"));
}
END_TEST
#endif

START_TEST(test_tx_dead_memory_needs_no_touch)
{
	store_open(&s);
	uint8_t *block = new_block(64, 'a');
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, 8);
	tx_fresh(&s.sh, block + 32, 32);
	memset(block + 32, 'b', 32);
	block[0] = 'b';
	uint8_t *fresh = arena_alloc(&s.sh, 5000);
	memset(fresh, 'c', 5000);
	tx_fresh(&s.sh, fresh + 100, 10);
	tx_commit(&s.sh);
	tx_begin(&s.sh);
	tx_touch(&s.sh, block, 8);
	tx_fresh(&s.sh, block + 32, 32);
	memset(block + 32, 'd', 32);
	tx_rollback(&s.sh);
	ck_assert_int_eq(block[0], 'b');
	ck_assert(is_filled(fresh, 5000, 'c'));
	new_block(10, 'x');
	store_close(&s);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_tx");
	TCase *tc = tcase_create("tx");
	tcase_add_loop_test(tc, test_tx_commit_keeps_rollback_restores, 0, 11);
	tcase_add_test(tc, test_tx_oldest_image_wins);
	tcase_add_test(tc, test_tx_page_words);
	tcase_add_test(tc, test_tx_seq_is_odd_while_the_arena_changes);
	tcase_add_test(tc, test_tx_readers_stay_stopped);
	tcase_add_test(tc, test_tx_successor_rolls_back);
	tcase_add_test(tc, test_tx_killed_between_commit_and_seq);
	tcase_add_test(tc, test_tx_cold_start_restores_the_page_only);
	tcase_add_loop_test(tc, test_tx_corrupt_undo_changes_nothing, 0, DAMAGE__COUNT);
	tcase_add_test(tc, test_tx_big_undo_is_given_back);
	tcase_add_test(tc, test_tx_image_is_saved_once);
	tcase_add_test(tc, test_tx_savepoints_of_a_big_transaction);
	tcase_add_test(tc, test_tx_savepoint_between_changes_of_a_pack);
	tcase_add_test(tc, test_tx_goes_on_after_it_was_prepared);
	tcase_add_test(tc, test_tx_lowered_limit_applies_only_in_try);
	tcase_add_test(tc, test_tx_can_end_reserves_enough);
	tcase_add_test(tc, test_tx_try_returns_when_something_is_short);
	tcase_add_test(tc, test_tx_stamps_only_grow);
	tcase_add_loop_test(tc, test_tx_misuse_panics, 0, 6);
	tcase_add_test(tc, test_tx_exhausted_undo_panics);
#ifdef BH_UNDO_CHECK
	tcase_add_loop_test(tc, test_tx_check_finds_missing_touch, 0, 6);
#endif
	tcase_add_test(tc, test_tx_dead_memory_needs_no_touch);
	tcase_set_timeout(tc, 120);
	suite_add_tcase(suite, tc);
	SRunner *runner = srunner_create(suite);
	srunner_run_all(runner, CK_ENV);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
