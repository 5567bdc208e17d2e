/* The crash list and the quarantine as the next supervisor finds them. */
#include <stdlib.h>
#include <string.h>

#include "test_base.h"

#include "../../src/supervisor/process/process-local.h"
#include "bulkhead/base/mem.h"

enum { FIRST_ENTRY = 0x20 };

static struct supervisor *sup;
static uint8_t segment[CRASHLOG_BYTES] __attribute__((aligned(64)));

static void start(void)
{
	sup = mem_calloc(1, sizeof(*sup));
	sup->node.settings.quarantine_seconds = 90;
	memset(segment, 0, sizeof(segment));
	sup->segments.crashes_map = (void *)segment;
	crashes_open(sup);
}

/* The supervisor is gone; what it has written stays. */
static void next_supervisor(void)
{
	mem_free(sup);
	sup = mem_calloc(1, sizeof(*sup));
	sup->node.settings.quarantine_seconds = 90;
	sup->segments.crashes_map = (void *)segment;
	crashes_open(sup);
}

static void add(uint32_t generation, uint64_t fingerprint)
{
	struct crash c = { .role = ROLE_WORKER,
			   .slot = 1,
			   .generation = generation,
			   .request = { .fingerprint = fingerprint, .command = "incr" },
			   .cause = "killed by SIGSEGV" };

	crashes_add(sup, &c);
}

static bool lists(void (*list)(const struct supervisor *, struct buf *), const char *text)
{
	struct buf out;
	bool has;

	buf_init(&out);
	list(sup, &out);
	buf_append(&out, "", 1);
	has = strstr(out.data, text) != NULL;
	buf_free(&out);
	return has;
}

START_TEST(both_lists_are_kept)
{
	start();
	add(1, 0xabc);
	ck_assert(!lists(quarantine_list, "abc"));
	ck_assert(quarantine_add(sup, 0xdef, 1000));
	next_supervisor();
	ck_assert_uint_eq(crashes_count(sup), 1);
	ck_assert(lists(quarantine_list, "0000000000000def"));
	add(2, 0xabc);
	ck_assert(lists(quarantine_list, "0000000000000abc"));
	ck_assert_uint_eq(quarantine_clear(sup, 0xdef, false), 1);
	next_supervisor();
	ck_assert(lists(quarantine_list, "0000000000000abc"));
	ck_assert(!lists(quarantine_list, "0000000000000def"));
	crashes_clear(sup);
	next_supervisor();
	ck_assert_uint_eq(crashes_count(sup), 0);
	add(3, 1);
	ck_assert(lists(crashes_list, "3     "));
	mem_free(sup);
}
END_TEST

/* A supervisor that was killed between listing a death and noting it leaves it to the next one. */
START_TEST(a_death_is_listed_once)
{
	start();
	add(7, 0xabc);
	next_supervisor();
	add(7, 0xabc);
	ck_assert_uint_eq(crashes_count(sup), 1);
	ck_assert(!lists(quarantine_list, "abc"));
	mem_free(sup);
}
END_TEST

START_TEST(the_list_has_an_end)
{
	struct buf out;

	start();
	buf_init(&out);
	for (uint32_t i = 1; i <= 3 * CRASHES_MAX + 5; i++) {
		add(i, 0);
		if (i % 10 == 0)
			next_supervisor();
	}
	ck_assert_uint_eq(crashes_count(sup), CRASHES_MAX);
	ck_assert_uint_eq(crashes_total(&sup->node), 3 * CRASHES_MAX + 5);
	ck_assert(crashes_show(sup, 3 * CRASHES_MAX + 5, &out));
	ck_assert(crashes_show(sup, 2 * CRASHES_MAX + 6, &out));
	ck_assert(!crashes_show(sup, 2 * CRASHES_MAX + 5, &out));
	ck_assert(!crashes_show(sup, 3 * CRASHES_MAX + 6, &out));
	ck_assert(!crashes_show(sup, 0, &out));
	buf_free(&out);
	mem_free(sup);
}
END_TEST

/* Killed while it wrote an entry: its name is 0, and what it replaced is gone. */
START_TEST(a_torn_entry_is_none)
{
	start();
	for (uint32_t i = 1; i <= CRASHES_MAX + 2; i++)
		add(i, 0);
	/* id CRASHES_MAX + 3 would come to index 3. */
	size_t stride = (sizeof(uint64_t) + sizeof(struct crash) + 7) / 8 * 8;
	memset(segment + FIRST_ENTRY + 3 * stride, 0, sizeof(uint64_t));
	memset(segment + FIRST_ENTRY + 3 * stride + 100, 'x', 300);
	next_supervisor();
	ck_assert_uint_eq(crashes_count(sup), CRASHES_MAX - 1);
	ck_assert(!lists(crashes_list, "xxxx"));
	add(CRASHES_MAX + 3, 0);
	ck_assert_uint_eq(crashes_count(sup), CRASHES_MAX);
	mem_free(sup);
}
END_TEST

/* Whatever lies there, nothing that is shown runs past its entry. */
START_TEST(garbage_is_not_shown)
{
	for (unsigned fill = 1; fill < 256; fill += 2) {
		struct buf out;

		start();
		add(1, 5);
		ck_assert(quarantine_add(sup, 0xdef, 1000));
		memset(segment + FIRST_ENTRY, (int)fill, sizeof(segment) - FIRST_ENTRY);
		next_supervisor();
		ck_assert_uint_eq(crashes_count(sup), 0);
		buf_init(&out);
		crashes_list(sup, &out);
		quarantine_list(sup, &out);
		ck_assert_uint_lt(out.len, 1000);
		buf_free(&out);
		add(2, 5);
		ck_assert_uint_eq(crashes_count(sup), 1);
		mem_free(sup);
	}
}
END_TEST

START_TEST(another_build_starts_empty)
{
	start();
	add(1, 5);
	segment[8]++; /* the size of an entry */
	next_supervisor();
	ck_assert_uint_eq(crashes_count(sup), 0);
	add(2, 5);
	next_supervisor();
	ck_assert_uint_eq(crashes_count(sup), 1);
	mem_free(sup);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(both_lists_are_kept),  TEST(a_death_is_listed_once),
		TEST(the_list_has_an_end),  TEST(a_torn_entry_is_none),
		TEST(garbage_is_not_shown), TEST(another_build_starts_empty),
	};

	return RUN_TESTS("supervisor/crashes", tests);
}
