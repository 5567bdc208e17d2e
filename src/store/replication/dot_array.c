/* Dot arrays of packs and intsets. An array has no header: its value knows the length. */
#include "replication/dots-local.h"

#include "bulkhead/store/arena.h"

/* Replaces `cut` dots at `index` with a gap of `add`. */
static void splice(struct shard *sh, uint64_t **dots, uint64_t count, uint64_t index, uint64_t cut,
		   uint64_t add)
{
	uint64_t *old = *dots;
	uint64_t bytes = (count - cut + add) * DOT_BYTES, tail = (count - index - cut) * DOT_BYTES;
	uint64_t usable = arena_usable(sh, old);
	if (bytes > usable || (bytes > 0 && arena_rounded(bytes) * 2 < usable)) {
		*dots = arena_alloc(sh, bytes);
		memcpy(*dots, old, index * DOT_BYTES);
		memcpy(*dots + index + add, old + index + cut, tail);
		arena_free(sh, old);
	} else if (tail > 0) {
		/* Always the same range, so that a large transaction saves it only once. */
		tx_touch(sh, old, usable);
		memmove(old + index + add, old + index + cut, tail);
	}
}

uint64_t *dot_array_insert(struct shard *sh, uint64_t **dots, uint64_t count, uint64_t index)
{
	if (*dots == NULL)
		*dots = arena_alloc(sh, DOT_BYTES);
	else
		splice(sh, dots, count, index, 0, 1);
	return *dots + index;
}

void dot_array_remove(struct shard *sh, uint64_t **dots, uint64_t count, uint64_t index, uint64_t n)
{
	splice(sh, dots, count, index, n, 0);
}

void dot_array_free(struct shard *sh, uint64_t *dots)
{
	if (dots != NULL)
		arena_free(sh, dots);
}
