/* A pack: short values one after the other in a single block of the arena. It is the compact form
 * of small collections and the node of lists and streams.
 *
 *   0  begin   2   offset of the first element from the block's start
 *   2  count   2   elements
 *   4  end     4   offset behind the last element
 *   8  dead room, elements, dead room
 *
 * An element is encoded as in Redis' listpacks: a head that tells type and length, the data, and
 * its own length once more, readable from the right. So a pack can be walked both ways, and DUMP
 * copies it as it is. The room outside [begin, end) is dead: adding at either end changes the
 * header and nothing else that was alive, which is all that an undo has to remember.
 *
 * Source of the element format: https://github.com/antirez/listpack/blob/master/listpack.md
 *
 * Looking is for any process that may trust the arena; changing is for the worker in the open
 * transaction. A changing function takes the pack by its place, because its block may move; the
 * old block is freed by it. Positions (`at`) are pointers to an element and hold until the pack is
 * changed.
 */
#ifndef BULKHEAD_STORE_PACK_H
#define BULKHEAD_STORE_PACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct shard;

struct pack {
	uint16_t begin, count;
	uint32_t end;
	uint8_t rest[];
};
_Static_assert(sizeof(struct pack) == 8, "header");

enum { PACK_COUNT_MAX = UINT16_MAX };
/* Longest value, and most bytes of elements in one pack. */
#define PACK_BYTES_MAX (1ull << 30)
/* A hash, set or sorted set leaves its pack at this size, whatever the settings allow. A change may
 * copy the pack, and a transaction keeps all copies until it ends. */
enum { PACK_COLLECTION_BYTES_MAX = 128 << 10 };
/* Longest text of a number. */
enum { PACK_DIGITS_MAX = 21 };

/* What an element holds. Text that is a canonical int64 is stored as a number. */
struct pack_value {
	const uint8_t *bytes; /* in the pack; NULL: a number */
	uint64_t len;
	int64_t number;
};

/* How much room a block gets when it has to grow: as little as the allocator allows, or enough for
 * more of the same. PACK_QUEUE is tight until elements leave at the other end, since the pack would
 * then move at nearly every push. */
enum pack_growth { PACK_TIGHT, PACK_ROOMY, PACK_QUEUE };

/* ---- looking ---- */

static inline uint32_t pack_bytes(const struct pack *pk) /* of all elements */
{
	return pk->end - pk->begin;
}
/* NULL where there is none. */
const uint8_t *pack_first(const struct pack *pk);
const uint8_t *pack_last(const struct pack *pk);
const uint8_t *pack_next(const struct pack *pk, const uint8_t *at);
const uint8_t *pack_prev(const struct pack *pk, const uint8_t *at);
/* Element `index`, negative ones from the end; walks from the nearer end. */
const uint8_t *pack_at(const struct pack *pk, int64_t index);
/* Returns the index of the element at `at`, or the count for NULL. Linear time. */
uint32_t pack_index(const struct pack *pk, const uint8_t *at);
struct pack_value pack_get(const uint8_t *at);
/* The value's text: in the pack, or written to `digits` if it is a number. */
const uint8_t *pack_text(const uint8_t *at, char digits[PACK_DIGITS_MAX], uint64_t *ret_len);
bool pack_equal(const uint8_t *at, const void *bytes, uint64_t len);
/* The first element equal to the text among `from` and every (skip + 1)-th behind it, or NULL. */
const uint8_t *pack_find(const struct pack *pk, const uint8_t *from, unsigned skip,
			 const void *bytes, uint64_t len);
/* Bytes that the value takes as an element. */
uint64_t pack_element_bytes(const void *bytes, uint64_t len);
/* Bytes that the element at `at` takes. */
uint64_t pack_element_size(const uint8_t *at);
/* Are the n bytes at p a row of whole, well-formed elements? Trusts nothing. */
bool pack_check(const uint8_t *p, uint64_t n, uint64_t *ret_count);
/* Is what lies in a block of `usable` bytes a pack? Trusts nothing. */
bool pack_verify(const struct pack *pk, uint64_t usable);

/* ---- changing ---- */

/* An empty pack with room for `room` bytes of elements; with `at_end` false the room is in front,
 * for a pack that grows there. */
struct pack *pack_create(struct shard *sh, uint64_t room, bool at_end);
/* A pack of the elements at p, which pack_check() accepted; count ≤ PACK_COUNT_MAX. p may lie in
 * another pack. */
struct pack *pack_create_from(struct shard *sh, const uint8_t *p, uint64_t n, uint16_t count);
/* Inserts before `at`, or at the end if that is NULL, and returns the new element. The caller made
 * sure that count and bytes stay in their limits. `bytes` must not lie in this pack. */
const uint8_t *pack_insert(struct shard *sh, struct pack **pk, const uint8_t *at, const void *bytes,
			   uint64_t len, enum pack_growth growth);
/* Inserts elements as they are encoded, e.g. from another pack. */
const uint8_t *pack_insert_elements(struct shard *sh, struct pack **pk, const uint8_t *at,
				    const uint8_t *p, uint64_t n, uint16_t count,
				    enum pack_growth growth);
/* Replaces the value of an element and returns the element's new place. */
const uint8_t *pack_replace(struct shard *sh, struct pack **pk, const uint8_t *at,
			    const void *bytes, uint64_t len, enum pack_growth growth);
/* Removes `n` elements from `at` on, which must be there; returns the element behind them, or NULL.
 * Moves to a smaller block when that saves at least half. */
const uint8_t *pack_remove(struct shard *sh, struct pack **pk, const uint8_t *at, uint32_t n);

#endif
