/* Old versions of keys, for searches that match at a pinned cut. They are private memory: if they
 * are lost, those searches start again.
 *
 * Invariant: the first change to an indexed key after a pinned cut adds a version. So the value at
 * that cut is the oldest version from the cut on, or else the present value. */
#ifndef BULKHEAD_SEARCH_CHANGES_SOURCE_VERSIONS_H
#define BULKHEAD_SEARCH_CHANGES_SOURCE_VERSIONS_H

#include "projection-local.h"
#include "protocol.h"

/* All zero is empty. */
struct versions {
	uint64_t newest_cut; /* 0: no cut is pinned */
	uint64_t released;   /* the cuts before this one */
	struct buf cuts;     /* the pinned ones */
	bool keeps_large;
	struct version **buckets, *oldest, *newest;
	uint64_t count, bucket_count, bytes;
};

void versions_pin(struct versions *v, uint64_t cut, enum changes_keep keep);
void versions_release(struct versions *v, uint64_t oldest_cut);
void versions_clear(struct versions *v);
/* Adds a version for the newest pinned cut, unless it exists. With NULL, it records that the old
 * value is unknown. Beyond `bytes_max` in all, every pin is lost. */
void versions_keep(struct versions *v, const struct key *k, const struct entry *e,
		   uint64_t bytes_max);
/* Replaces the present `value` with that at the cut. Returns false if that is unknown. */
bool versions_find(const struct versions *v, const struct key *k, uint64_t cut,
		   const struct projection *p, struct projected_value *value);

#endif
