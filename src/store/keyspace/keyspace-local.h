/* What the store's own files need of the keyspace beyond keyspace.h. */
#ifndef BULKHEAD_STORE_KEYSPACE_KEYSPACE_LOCAL_H
#define BULKHEAD_STORE_KEYSPACE_KEYSPACE_LOCAL_H

#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"

static inline struct keyspace_root *keyspace_root_of(const struct shard *sh)
{
	return sh->arena->root;
}

extern struct keyspace *const keyspace_empty_row[BH_PARTITIONS];

static inline struct keyspace *const *keyspace_row(const struct shard *sh, unsigned db)
{
	const struct keyspace_root *root = keyspace_root_of(sh);
	const unsigned row = keyspace_row_number(root, db);
	const struct db_group *group = keyspace_group(root, row);
	return group != NULL ? group->space[row % DB_GROUP] : keyspace_empty_row;
}

/* Returns the row for changes, and allocates its group if needed. In the open transaction. */
struct keyspace **keyspace_make_row(struct shard *sh, unsigned db);

/* The table of a keyspace that a walk is about. */
enum keyspace_table { KEYSPACE_KEYS, KEYSPACE_EXPIRES, KEYSPACE_SUBEXPIRES };

static inline struct dict *keyspace_dict(struct keyspace *ks, enum keyspace_table table)
{
	switch (table) {
	case KEYSPACE_EXPIRES:
		return &ks->expires;
	case KEYSPACE_SUBEXPIRES:
		return &ks->subexpires;
	default:
		return &ks->keys;
	}
}

/* Locks the partition, and returns the address of the pointer to a keyspace. In a transaction. */
struct keyspace **keyspace_slot(struct shard *sh, unsigned db, unsigned partition);
/* Like keyspace_at(), but locks the partition and makes a missing keyspace. In a transaction. */
struct keyspace *keyspace_make(struct shard *sh, unsigned db, unsigned partition);

/* Returns some entry whose key has this hash, or NULL. A walk remembers a key in this way, because
 * the name may be huge. */
struct entry *keyspace_find_by_hash(const struct keyspace *ks, uint64_t hash);

/* One of the database's keyspaces with keys (or with keys that expire: no other table), each as
 * likely as it has many; NULL if there is none. `rnd` is a random number. Fenced partitions are
 * left out, also from the count. */
struct keyspace *keyspace_pick_unfenced(const struct shard *sh, unsigned db,
					enum keyspace_table table, uint64_t rnd,
					unsigned *ret_partition);
uint64_t keyspace_count_unfenced(const struct shard *sh, unsigned db, enum keyspace_table table);

/* keyspace_scan() over all partitions of this shard, for any table; 0 when done. */
uint64_t keyspace_sweep(const struct shard *sh, unsigned db, enum keyspace_table table,
			uint64_t cursor, void (*visit)(void *item, void *arg), void *arg);

#endif
