/*
 * The process-private heap. Never returns NULL: a process without memory cannot keep its promises,
 * so running out is fatal(EX_OSERR) and the supervisor starts it again. The dataset does not live
 * here but in the arena. All functions are safe to call from several threads.
 */
#ifndef BULKHEAD_BASE_MEM_H
#define BULKHEAD_BASE_MEM_H

#include <stddef.h>

/* Gives back a block to the heap; NULL is allowed. */
void mem_free(void *p);

/* Returns `n` uninitialised bytes, aligned for any type. n = 0 gives a distinct pointer too. */
void *mem_alloc(size_t n) __attribute__((malloc, returns_nonnull, alloc_size(1)));

/* Returns a zeroed array of `n` elements of `size` bytes; an overflow of n * size is fatal. */
void *mem_calloc(size_t n, size_t size) __attribute__((malloc, returns_nonnull, alloc_size(1, 2)));

/* Resizes block `p` (NULL: allocates) to `n` bytes; the old pointer is dead afterwards. */
void *mem_realloc(void *p, size_t n) __attribute__((returns_nonnull, alloc_size(2)));

/* Makes room for one more element in the array `at`, in which `count` of `cap` are in use. The
 * capacity starts at `first` and doubles. */
#define MEM_MAKE_ROOM(at, count, cap, first) \
	do { \
		if (__builtin_expect((count) == (cap), 0)) { \
			(cap) = (cap) != 0 ? 2 * (cap) : (first); \
			(at) = mem_realloc((at), (cap) * sizeof(*(at))); \
		} \
	} while (0)

/* Returns a copy of the string `s`, which the caller owns. */
char *mem_strdup(const char *s) __attribute__((malloc, returns_nonnull));

/* Returns a copy of the `n` bytes at `p`, which the caller owns; p may be NULL if n is 0. */
void *mem_memdup(const void *p, size_t n) __attribute__((malloc, returns_nonnull));

/* Bytes now allocated through this header, as the allocator rounded them up. */
size_t mem_used(void);

/* For a process that takes and frees many long buffers: they come from the heap, which keeps what
 * is freed until mem_trim(). By itself libc would give their pages back and fault them in again,
 * for each of them. */
void mem_keep_freed(void);

/* After mem_keep_freed(): the process can afford to keep `bytes` of freed memory. That decides up
 * to which length, between 4 and 32 MiB, buffers come from the heap. */
void mem_afford(size_t bytes);

/* For a process with large, growing tables: blocks from 256 KiB on are mapped, so they grow without
 * a copy. By itself libc raises that length to 32 MiB as it sees such blocks freed. */
void mem_map_tables(void);

/* Returns the freed memory that has not been needed since the last call. */
size_t mem_take_idle_bytes(void);

/* The largest mem_used() since the last mem_trim(). */
size_t mem_peak(void);

/* Gives freed memory that the allocator keeps back to the kernel: milliseconds for 100 MiB. */
void mem_trim(void);

#endif
