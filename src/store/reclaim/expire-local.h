/* What the removal of expired keys and that of expired fields share: one walk, two things to do. */
#ifndef BULKHEAD_STORE_RECLAIM_EXPIRE_LOCAL_H
#define BULKHEAD_STORE_RECLAIM_EXPIRE_LOCAL_H

#include "bulkhead/store/shard.h"
#include "keyspace/keyspace-local.h"

enum { EXPIRE_LOOK_MAX = 24 };

struct expire_look;

/* Keys that expire, or hashes with fields that do. */
struct expiring {
	enum keyspace_table table;
	/* Whether the entry has something to lose. */
	bool (*is_due)(const struct entry *e, uint64_t now_ms);
	/* Removes it, in transactions of its own. False if the deadline came first: the same
	 * entries are looked at again. */
	bool (*remove)(struct shard *sh, unsigned db, const struct expire_look *look,
		       uint64_t deadline_ns);
};

/* What was found in some buckets. */
struct expire_look {
	const struct expiring *what;
	uint64_t now_ms;
	unsigned seen, due_len;
	double ttl_sum_ms; /* of the keys that are not due */
	unsigned ttl_count;
	bool is_full; /* there was one more than fits */
	struct entry *due[EXPIRE_LOOK_MAX];
};

extern const struct expiring expiring_fields;

#endif
