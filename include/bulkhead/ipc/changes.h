/* What a worker records about changes to indexed keys, in its shardpage (ADR 130).
 *
 * None of it is rolled back: a key that is noted without having changed only costs time. Times are
 * numbers of cuts, which the search process chooses.
 */
#ifndef BULKHEAD_IPC_CHANGES_H
#define BULKHEAD_IPC_CHANGES_H

#include <stdatomic.h>
#include <stdint.h>

enum { CHANGES_VERSIONS = 1 << 15, CHANGES_FILTER_BITS = 1 << 15 };

#define CHANGES_RING_BYTES 0x4000000ull /* 64 MiB, sparse */

struct changes_words {
	/* Raised with a new definition, and lowered only after a removal has committed. */
	_Atomic uint64_t index_count;
	/* Every change after this time has been noted. 0: changes are not being noted. */
	_Atomic uint64_t session;
	_Atomic uint64_t cut;           /* the last one, or the session */
	_Atomic uint64_t changed_after; /* `cut` at the last change to an indexed key or an index */
	/* Until this monotonic time, proxies hold back writes to indexed keys. */
	_Alignas(64) _Atomic uint64_t throttled_until_ms;
	/* Monotonic: when a document was last left out for lack of memory. It is tried again. */
	_Atomic uint64_t deferred_ms;
	_Alignas(64) _Atomic uint64_t head, tail; /* of the ring; they only grow */
};

/* A Bloom filter of the indexed prefixes, for proxies: changes/prefix_filter.h. */
struct prefix_filter {
	uint64_t lengths;
	uint64_t bits[CHANGES_FILTER_BITS / 64];
};

struct changes_area {
	uint8_t ring[CHANGES_RING_BYTES]; /* the names of changed keys */
	/* By the hash of a key: changed_after for these keys alone. Stored under the partition's
	 * sequence lock. */
	_Atomic uint64_t changed_after[CHANGES_VERSIONS];
	struct prefix_filter prefixes;
};

#define CHANGES_AREA_BYTES (CHANGES_RING_BYTES + 0x200000ull)
_Static_assert(sizeof(struct changes_area) <= CHANGES_AREA_BYTES, "fits its area");

#endif
