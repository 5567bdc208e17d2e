/* The dots of a pack or intset, in element order, in a block of their own.
 *
 * An array does not know its length: `count` is that of its value, before the change. Functions
 * that take a shard run in its transaction, and may move the array.
 */
#ifndef BULKHEAD_STORE_REPLICATION_DOT_ARRAY_H
#define BULKHEAD_STORE_REPLICATION_DOT_ARRAY_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

struct dot_array;
struct shard;

enum { DOT_BYTES = sizeof(uint64_t), DOT_ARRAY_BYTES_MIN = DOT_BYTES };

/* Returns an array of any length in which every dot is 0. */
struct dot_array *dot_array_create(struct shard *sh);
/* `dots` are u64, unaligned, and at least one. */
struct dot_array *dot_array_create_from(struct shard *sh, const void *dots, uint64_t count);
/* `a` may be NULL. */
void dot_array_free(struct shard *sh, struct dot_array *a);

uint64_t dot_array_get(const struct dot_array *a, uint64_t index);
/* Returns true if a block of `usable` bytes holds so many dots. Trusts nothing. */
bool dot_array_verify(const struct dot_array *a, uint64_t count, uint64_t usable);

void dot_array_set(struct shard *sh, struct dot_array **place, uint64_t count, uint64_t index,
		   uint64_t dot);
/* Sets every dot of an array that has not changed since dot_array_create(). */
void dot_array_fill(struct shard *sh, struct dot_array *a, uint64_t dot);
/* Opens a gap, for dot_array_set(). *place may be NULL if count is 0. */
void dot_array_insert(struct shard *sh, struct dot_array **place, uint64_t count, uint64_t index);
void dot_array_remove(struct shard *sh, struct dot_array **place, uint64_t count, uint64_t index,
		      uint64_t n);

static inline uint64_t dot_load(const void *at)
{
	uint64_t word;
	memcpy(&word, at, sizeof(word));
	return word;
}

#endif
