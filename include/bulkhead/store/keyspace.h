/* All keys of a shard: a dict per (partition, database), and beside each an index of the keys that
 * expire. Lookups here are pure and find expired keys too; commands look keys up through mutate.h,
 * which removes what has expired.
 */
#ifndef BULKHEAD_STORE_KEYSPACE_H
#define BULKHEAD_STORE_KEYSPACE_H

#include "bulkhead/store/channels.h"
#include "bulkhead/store/dict.h"
#include "bulkhead/store/entry.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/shard.h"
#include "bulkhead/store/tracking.h"

/* A key with everything derived from it, computed once per request. */
struct key {
	const uint8_t *ptr; /* the caller's bytes, not copied */
	uint32_t len;
	uint8_t partition;
	uint64_t hash;
};
/* Returns the Redis Cluster hash slot. Only the cluster protocol uses it. */
uint16_t key_slot(const void *ptr, size_t len);
/* Returns the partition of a key or channel. */
unsigned key_partition(const void *ptr, size_t len);
/* Returns true if the name has a hash tag, so that no suffix can change its slot. */
bool key_has_tag(const void *ptr, size_t len);
void key_init(struct key *k, const void *ptr, size_t len);

/* Who owns a partition: contiguous ranges, a fixed function of the number of shards, the same in
 * every role. */
unsigned partition_shard(unsigned partition, unsigned shards);
/* First partition of a shard; partition_first(shards, shards) is BH_PARTITIONS. */
unsigned partition_first(unsigned shard, unsigned shards);

struct keyspace {
	struct dict keys;
	struct dict expires;    /* the same entries, those with ENTRY_TTL */
	struct dict subexpires; /* likewise, those with ENTRY_FIELD_TTL */
	union {
		uint64_t folded;       /* keys that lie elsewhere (store/fold.h) */
		struct keyspace *next; /* in the graveyard */
	};
};

/* The shard as a member of a cluster; store/replicated.h. */
struct cluster_member {
	uint32_t membership; /* enum membership */
	uint32_t node_id;
	uint64_t epoch_start_ms; /* not in files: every recovery starts a new epoch */
	struct cut_id cut;       /* strong mode: the latest that the shard has in full */
	bool is_partial;         /* it also has a part of later ones, or has lost writes */
};

/* Both blocks are allocated at their first use, and small: every write reads them. */
struct replicated_partition {
	struct keyspace **hidden; /* HIDDEN_SLOTS of them, less the last `slots_omitted` */
	struct vector *vector;    /* cut off after `capacity` spans */
	uint32_t capacity;
	uint32_t slots_omitted;
	uint64_t epoch_start_ms; /* overrides the member's if it is later; not in files either */
};

/* Most partitions that a shard copies to peers at once. */
enum { PARTITION_COPIES_MAX = 8 };

/* The tables of consecutive rows, and the rows of the databases with the same numbers. They differ
 * after SWAPDB. */
enum { DB_GROUP = BH_MEMBER_DBS };
struct db_group {
	struct keyspace *space[DB_GROUP][BH_PARTITIONS]; /* NULL: never used, or flushed */
	uint16_t row_of[DB_GROUP];
};

/* Everything here is [tx]. */
struct keyspace_root {
	struct db_group first;
	/* By number / DB_GROUP, from 1. NULL: never written to or swapped. */
	struct db_group *more[BH_DBS / DB_GROUP];
	struct keyspace *graveyard;     /* detached by FLUSH…, freed in bounded steps */
	uint64_t graveyard_len;         /* keys in it */
	struct value_head *dead_values; /* big values of removed keys, freed in bounded steps */
	uint64_t dead_values_len;
	struct channels channels; /* who is subscribed to what */
	struct tracking tracking; /* who may hold which key in a cache */
	struct scripts scripts;
	struct dictionaries dictionaries;
	struct cluster_member member;
	struct replicated_partition replicated[BH_PARTITIONS];
	uint64_t followed[PARTITION_COPIES_MAX]; /* shardpage.followed, for each of those copies */
};

/* Returns the group of a row or of a database, or NULL. */
static inline struct db_group *keyspace_group(const struct keyspace_root *root, unsigned number)
{
	return __builtin_expect(number < DB_GROUP, 1) ? (struct db_group *)(uintptr_t)&root->first
						      : root->more[number / DB_GROUP];
}

static inline unsigned keyspace_row_number(const struct keyspace_root *root, unsigned db)
{
	const struct db_group *group = keyspace_group(root, db);
	return group != NULL ? group->row_of[db % DB_GROUP] : db;
}

extern const struct dict_type entry_dict_type;

/* Builds an empty keyspace in a freshly formatted arena, in a transaction of its own. */
void keyspace_format(struct shard *sh);

struct entry *keyspace_find(const struct shard *sh, unsigned db, const struct key *k);

/* A lookup that is to come. */
struct prefetch {
	const struct key *key;
	unsigned db;
	uint64_t element_hash; /* of a member or field, if the key is a set or a hash; 0: none */
};
enum { PREFETCH_MAX = 64 };
/* Brings into the cache what these lookups will read, n <= PREFETCH_MAX, and changes nothing.
 * Returns how many entries and elements it has come to, for tests. Between transactions. */
unsigned keyspace_prefetch(const struct shard *sh, const struct prefetch *wanted, unsigned n);

struct keyspace *keyspace_at(const struct shard *sh, unsigned db,
			     unsigned partition); /* may be NULL */
uint64_t keyspace_count(const struct shard *sh, unsigned db);

/* One step of SCAN over the partitions of one database. A cursor is partition << 48 | position, so
 * it names its shard, outlives growth, restarts and even another number of shards. Visits one or
 * more buckets of the cursor's partition, skipping empty partitions up to `last_partition` (the end
 * of this shard's range), and returns the next cursor; (last_partition + 1) << 48 when the range is
 * done. Pure; Redis' guarantee. */
uint64_t keyspace_scan(const struct shard *sh, unsigned db, uint64_t cursor,
		       unsigned last_partition, void (*visit)(struct entry *e, void *arg),
		       void *arg);
/* Some key, close to uniform; NULL if the database is empty here. */
struct entry *keyspace_random(struct shard *sh, unsigned db);
/* Next number of the shard's private generator. */
uint64_t shard_random(struct shard *sh);

/* Calls visit(block, arg) for every arena block that belongs to something outside the keyspace. */
typedef void (*keyspace_others_fn)(const struct shard *sh,
				   void (*visit)(const void *block, void *arg), void *arg);
/* Walks everything reachable and checks it: dicts, entries, value blocks, expiry index, counters in
 * the shardpage, and that reachable blocks are exactly the allocator's live blocks (nothing leaked,
 * nothing doubly owned). `others` (may be NULL) names the blocks that are not the keyspace's, such
 * as unread replies. Trusts nothing it reads, so a damaged arena gives false with a static reason,
 * not a crash. Not in a transaction. Takes time in proportion to the data. For a
 * process with a heartbeat it calls `progress` (may be NULL) after every few thousand blocks. */
bool keyspace_verify(const struct shard *sh, keyspace_others_fn others, void (*progress)(void *arg),
		     void *arg, const char **ret_why);

enum { KEYSPACE_DIGEST_BYTES = 20, KEYSPACE_ALL_DBS = UINT16_MAX };
/* Digest of a value with its type and expiry (DEBUG DIGEST-VALUE). Encodings and history do not
 * show. */
void keyspace_digest_entry(const struct entry *e, uint8_t out[KEYSPACE_DIGEST_BYTES]);
/* Digest of one database, or of all with KEYSPACE_ALL_DBS: the XOR over all keys, so the digests of
 * shards can be combined by XOR; all zeros if there is no key (DEBUG DIGEST). Slow. */
void keyspace_digest(const struct shard *sh, unsigned db, uint8_t out[KEYSPACE_DIGEST_BYTES]);

#endif
