/* How the metadata of a type is folded (store/fold.h). For the store's own files. */
#ifndef BULKHEAD_STORE_REPLICATION_FOLD_LOCAL_H
#define BULKHEAD_STORE_REPLICATION_FOLD_LOCAL_H

#include "bulkhead/store/fold.h"
#include "keyspace/entry-local.h"

enum { FOLDED_BYTES_MAX = 63, UNFOLDED_BYTES_MAX = ENTRY_EMBED_MAX };

struct folded {
	uint8_t bytes[FOLDED_BYTES_MAX];
	uint32_t len;
	uint64_t oldest_dot; /* in it, or near that */
};

/* Exactly two types have these. `expire_ms` is that of the key, which stays the same while its
 * metadata is folded. */
struct fold_ops {
	/* Returns false if the metadata has no folded form. */
	bool (*fold)(const struct entry *meta, uint64_t expire_ms, struct folded *ret);
	/* Plans the same value again, in aligned `room` of UNFOLDED_BYTES_MAX. Returns false if the
	 * bytes are malformed. */
	bool (*unfold)(const uint8_t *bytes, uint32_t len, uint64_t expire_ms, void *room,
		       struct entry_plan *ret);
};

/* To be called before an entry is rewritten or removed. `e` may be NULL. */
static inline void fold_before_change(struct shard *sh, unsigned db, const struct key *k,
				      struct entry *e)
{
	if (e != NULL && __builtin_expect(e->flags & ENTRY_FOLDED, 0))
		fold_undo(sh, db, k, e);
}

/* Returns how many keys an entry with ENTRY_FOLDED holds in a block of `usable` bytes, or 0 if they
 * are damaged. The rest of the entry has been checked. */
unsigned fold_verify(const struct entry *e, uint64_t usable);

#endif
