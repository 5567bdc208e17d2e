/* What the search process publishes (ADR 129). It is the only writer while it lives; after its
 * death the supervisor is. The page is all zeros on a node that never had an index.
 */
#ifndef BULKHEAD_IPC_SEARCHPAGE_H
#define BULKHEAD_IPC_SEARCHPAGE_H

#include <stdatomic.h>
#include <stdint.h>

#define SEARCHPAGE_BYTES 4096u

#ifdef BH_SEARCH
#define SEARCH_IS_BUILT 1
#else
#define SEARCH_IS_BUILT 0
#endif

enum { SEARCHPAGE_NAME_BYTES = 64 };

struct searchpage {
	/* For searchpage_charge(): the size of the indexes, and of the data that they reflect. */
	_Atomic uint64_t charged_bytes, data_bytes;
	/* With more data, writes to indexed keys wait for the indexes. 0: they never do. */
	_Atomic uint64_t data_bytes_max;
	_Alignas(64) _Atomic uint64_t beat_ms; /* monotonic time of the last heartbeat */
	_Atomic uint64_t waited_ms;            /* of the request that has waited longest to run */
	_Atomic uint64_t cpu_user_us, cpu_sys_us;
#define FIGURE(name, help) _Atomic uint64_t name;
#include "bulkhead/ipc/searchpage.def"
#undef FIGURE
	/* One index of each kind, for messages. They may be torn or lack a terminator. */
	char building[SEARCHPAGE_NAME_BYTES], failed[SEARCHPAGE_NAME_BYTES];
};
_Static_assert(sizeof(struct searchpage) <= SEARCHPAGE_BYTES, "fits its segment");

/* Returns what the indexes add to `data_bytes`, the data of all shards, under maxmemory.
 *
 * Indexes shrink only some time after their keys were removed. Until then they count as shrinking
 * in proportion to the data; otherwise eviction would go on meanwhile. `page` may be NULL. */
static inline uint64_t searchpage_charge(const struct searchpage *page, uint64_t data_bytes)
{
	const uint64_t bytes = page ? page->charged_bytes : 0, then = bytes ? page->data_bytes : 0;

	return data_bytes >= then ? bytes
				  : (uint64_t)((unsigned __int128)bytes * data_bytes / then);
}

#endif
