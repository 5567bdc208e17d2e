/* What the tests of src/store share: a shard on real segments, and the death of its worker.
 *
 * store_crash() is what a kill does: the mappings and the handle are gone, the segments stay as
 * they are. Segments are not inherited by fork, so a test in a child process makes its own shard
 * there. */
#ifndef BULKHEAD_TESTS_UNIT_TEST_STORE_H
#define BULKHEAD_TESTS_UNIT_TEST_STORE_H

#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/mman.h>
#include <unistd.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

#define STORE_TEST_BYTES (256ull << 20)

struct store {
	struct shard sh;
	int arena_fd, page_fd;
	uint64_t bytes;
};

static inline void *store_map(struct store *s)
{
	unsigned index = s->sh.index;
	void *memory =
		region_map(s->arena_fd, BH_ARENA_BASE + index * BH_ARENA_STRIDE, s->bytes, true);
	ck_assert_ptr_nonnull(memory);
	s->sh.page = region_map(s->page_fd, BH_SHARDPAGE_BASE + index * BH_SHARDPAGE_STRIDE,
				SHARDPAGE_BYTES, true);
	ck_assert_ptr_nonnull(s->sh.page);
	return memory;
}

/* Memory for a dict's items that the allocator does not know. It straddles a multiple of 32 GiB in
 * the arena's address range, so that their offsets differ in all high bits. */
static inline void *store_far_memory(const struct store *s, size_t bytes)
{
	uintptr_t at = ((uintptr_t)s->sh.arena + BH_ARENA_STRIDE / 2 - bytes / 2) & ~0xffffull;
	void *memory = mmap((void *)at, bytes, PROT_READ | PROT_WRITE,
			    MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
	ck_assert_ptr_ne(memory, MAP_FAILED);
	return memory;
}

static inline void store_open_bytes(struct store *s, unsigned index, uint64_t bytes)
{
	memset(s, 0, sizeof(*s));
	s->sh.index = index;
	s->bytes = bytes;
	s->arena_fd = region_create("test-arena", bytes);
	s->page_fd = region_create("test-shardpage", SHARDPAGE_BYTES);
	ck_assert_int_ge(s->arena_fd, 0);
	ck_assert_int_ge(s->page_fd, 0);
	void *memory = store_map(s);
	tx_readers_stop(&s->sh);
	arena_format(&s->sh, memory, bytes);
	tx_readers_resume(&s->sh);
}

static inline void store_open(struct store *s)
{
	store_open_bytes(s, 0, STORE_TEST_BYTES);
}

/* Forgets the handle, an open transaction included. */
static inline void store_crash(struct store *s)
{
	unsigned index = s->sh.index;
	region_unmap(s->sh.arena, s->bytes);
	region_unmap(s->sh.page, SHARDPAGE_BYTES);
	s->sh.tx.is_open = false;
	tx_fini(&s->sh);
	memset(&s->sh, 0, sizeof(s->sh));
	s->sh.index = index;
}

/* The successor, warm. */
static inline enum tx_recovery store_attach(struct store *s)
{
	void *memory = store_map(s);
	ck_assert(arena_attach(&s->sh, memory, s->bytes));
	return tx_recover(&s->sh, true);
}

static inline void store_close(struct store *s)
{
	store_crash(s);
	close(s->arena_fd);
	close(s->page_fd);
}

/* Bytes of the machine's memory that a segment takes. */
static inline uint64_t store_resident(int fd)
{
	struct stat st;
	ck_assert_int_eq(fstat(fd, &st), 0);
	return (uint64_t)st.st_blocks * 512;
}

/* Aborts the test with the reason if the allocator's tables contradict each other. */
static inline void store_verify(const struct store *s, uint64_t *ret_blocks, uint64_t *ret_bytes)
{
	const char *why = "";
	ck_assert_msg(arena_verify(&s->sh, ret_blocks, ret_bytes, &why), "arena_verify: %s", why);
	ck_assert_uint_eq(*ret_bytes, arena_used_bytes(&s->sh));
}

#endif
