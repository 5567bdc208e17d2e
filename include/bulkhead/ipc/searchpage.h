/* What the search process publishes (ADR 129). Except for reserved_bytes, it is the only writer
 * while it lives; otherwise the supervisor is. The page is all zeros on a node that never had an
 * index.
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

/* Why the process saves its indexes (ADR 200). */
enum search_save {
	SAVE_FOR_UPGRADE, /* STOP follows its answer, and ends the save */
	SAVE_FOR_RESTART, /* STOP follows at once, and waits for the save */
	SAVE_FOR_RESHARD, /* likewise, but its shards are outdated, so it answers no search */
};

/* Indexing a document may take so many times its size. */
enum { SEARCH_EXPANSION = 8, SEARCH_SUFFIX_EXPANSION = 24 };
/* Of node-memory, which indexing one document may take. */
enum { SEARCH_DOCUMENT_SHARE = 2 };
/* Of node-memory, which gaps in the heap may take before they are worth a rebuild. */
enum { SEARCH_GAP_SHARE = 32 };
/* The copies of a document on its way to an index. */
enum { SEARCH_COPIES = 4 };
/* The data may grow ahead of the indexes by the free memory over this factor and the expansion. */
enum { SEARCH_LEAD_FACTOR = 4 };

/* The beginning of the cache file, which takes three fields of the page to the next supervisor. */
struct search_cache_head {
	uint64_t built_bytes, built_data_bytes, built_names;
	uint64_t check; /* the complement of their sum */
};

enum { SEARCHPAGE_HELD_BITS = 512 };

struct searchpage {
	/* For searchpage_charge(): the size of the indexes, and of the data that they reflect. */
	_Atomic uint64_t charged_bytes, data_bytes;
	/* Those two before the present rebuild. All four outlive the process, as does the next. */
	_Atomic uint64_t built_bytes, built_data_bytes;
	/* A bit, by the hash of its name, for each index that had fit by then. */
	_Atomic uint64_t built_names;
	/* headroom_bytes, and the part of the charge that the supervisor has not found in use. */
	_Atomic uint64_t reserved_bytes;
	/* With more data, writes to indexed keys wait for the indexes. 0: not known yet. */
	_Atomic uint64_t data_bytes_max;
	_Atomic uint64_t expansion;            /* the largest of any index */
	_Alignas(64) _Atomic uint64_t beat_ms; /* monotonic time of the last heartbeat */
	_Atomic uint64_t waited_ms;            /* of the request that has waited longest to run */
	_Atomic uint64_t gave_up_ms; /* when a request last waited in vain; 0: one has run since */
	_Atomic uint64_t cpu_user_us, cpu_sys_us;
#define FIGURE(name, help) _Atomic uint64_t name;
#include "bulkhead/ipc/searchpage.def"
#undef FIGURE
	/* One index of each kind, for messages. They may be torn or lack a terminator. */
	char building[SEARCHPAGE_NAME_BYTES], failed[SEARCHPAGE_NAME_BYTES];
	_Alignas(64) _Atomic uint64_t booked_bytes; /* ipc/ledger.h */
	_Atomic uint64_t loan_bytes;         /* of new indexes, which may yet prove too large */
	_Atomic uint64_t obsolete_bytes;     /* of removed documents, for which no key is evicted */
	_Atomic uint64_t documents_deferred; /* left out until there is memory for them */
	_Atomic uint64_t documents_too_large; /* left out until they are changed */
	/* Until this monotonic time, writes wait if their keys have a prefix of a lagging index. */
	_Alignas(64) _Atomic uint64_t held_until_ms;
	_Atomic uint64_t held_version; /* rises after each change of the next two */
	/* Those prefixes, for changes/prefix_filter.h. */
	uint64_t held_lengths, held_bits[SEARCHPAGE_HELD_BITS / 64];
};
_Static_assert(sizeof(struct searchpage) <= SEARCHPAGE_BYTES, "fits its segment");

/* Returns what the indexes add to `data_bytes`, the data of all shards, under a limit.
 *
 * Indexes shrink only some time after their keys were removed. Until then they count as shrinking
 * in proportion to the data; otherwise eviction would go on meanwhile. `page` may be NULL.
 *
 * The two fields are read in the opposite order to their writes. So the size of large indexes is
 * never paired with that of the data after an eviction. */
static inline uint64_t searchpage_charge(const struct searchpage *page, uint64_t data_bytes)
{
	const uint64_t then = page ? page->data_bytes : 0, bytes = page ? page->charged_bytes : 0;

	return bytes == 0 || data_bytes >= then
		       ? bytes
		       : (uint64_t)((unsigned __int128)bytes * data_bytes / then);
}

#endif
