/* Lookups in the keyspace, scanning, random keys. Worker only; nothing here changes data except
 * format and keyspace_make().
 *
 * A keyspace, once made for a (database, partition), stays until a flush: it is small, and whoever
 * used it will use it again. */
#include "container/dict-local.h"
#include "keyspace/keyspace-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"

#define POSITION_MASK ((1ull << DICT_CURSOR_BITS) - 1)

static uint64_t hash_entry(const void *item)
{
	uint32_t len;
	const uint8_t *key = entry_key(item, &len);
	return hash_bytes(key, len);
}

static bool equal_entry(const void *item, const void *key, size_t len)
{
	uint32_t own_len;
	const uint8_t *own = entry_key(item, &own_len);
	return own_len == len && memcmp(own, key, len) == 0;
}

const struct dict_type entry_dict_type = { .hash = hash_entry, .equal = equal_entry };

struct keyspace *const keyspace_empty_row[BH_PARTITIONS] = { NULL };

static void init_group(struct db_group *group, unsigned first)
{
	memset(group, 0, sizeof(*group));
	for (unsigned i = 0; i < DB_GROUP; i++)
		group->row_of[i] = (uint16_t)(first + i);
}

static void clear_counters(struct shard *sh, uint64_t *counters, unsigned count)
{
	tx_touch_quiet(sh, counters, count * sizeof(*counters));
	memset(counters, 0, count * sizeof(*counters));
}

void keyspace_format(struct shard *sh)
{
	const unsigned dbs = shardpage_dbs(sh->page);
	tx_begin(sh);
	struct keyspace_root *root = arena_alloc(sh, sizeof(*root));
	memset(root, 0, sizeof(*root));
	init_group(&root->first, 0);
	dict_init(&root->scripts.texts);
	dict_init(&root->scripts.libraries_by_name);
	dict_init(&root->scripts.versions_by_name);
	tx_touch(sh, &sh->arena->root, sizeof(sh->arena->root));
	sh->arena->root = root;
	clear_counters(sh, sh->page->keys, dbs);
	clear_counters(sh, sh->page->expires, dbs);
	clear_counters(sh, sh->page->subexpires, dbs);
	clear_counters(sh, &sh->page->more_dbs, 1);
	tx_commit(sh);
}

static void add_group(struct shard *sh, unsigned first)
{
	struct db_group **place = &keyspace_root_of(sh)->more[first / DB_GROUP];
	struct db_group *group = arena_alloc(sh, sizeof(*group));
	init_group(group, first);
	tx_lock_all_partitions(sh);
	tx_touch(sh, place, sizeof(*place));
	*place = group;
	if (first < shardpage_dbs(sh->page))
		return;
	tx_touch_quiet(sh, &sh->page->more_dbs, sizeof(sh->page->more_dbs));
	sh->page->more_dbs = first + DB_GROUP - BH_MEMBER_DBS;
}

struct keyspace **keyspace_make_row(struct shard *sh, unsigned db)
{
	const struct keyspace_root *root = keyspace_root_of(sh);
	if (__builtin_expect(keyspace_group(root, db) == NULL, 0))
		add_group(sh, db - db % DB_GROUP);
	/* A swap has made the groups of both its databases. */
	const unsigned row = keyspace_row_number(root, db);
	return keyspace_group(root, row)->space[row % DB_GROUP];
}

struct keyspace *keyspace_at(const struct shard *sh, unsigned db, unsigned partition)
{
	if (__builtin_expect(db < BH_DBS, 1))
		return keyspace_row(sh, db)[partition];
	return hidden_keyspace(&keyspace_root_of(sh)->replicated[partition], db);
}

struct keyspace **keyspace_slot(struct shard *sh, unsigned db, unsigned partition)
{
	tx_lock_partition(sh, partition);
	return db < BH_DBS ? &keyspace_make_row(sh, db)[partition]
			   : replicated_hidden_make(sh, db, partition);
}

struct keyspace *keyspace_make(struct shard *sh, unsigned db, unsigned partition)
{
	struct keyspace **place = keyspace_slot(sh, db, partition);
	if (__builtin_expect(*place == NULL, 0)) {
		struct keyspace *ks = arena_alloc(sh, sizeof(*ks));
		dict_init(&ks->keys);
		dict_init(&ks->expires);
		dict_init(&ks->subexpires);
		ks->folded = 0;
		tx_touch(sh, place, sizeof(*place));
		*place = ks;
	}
	return *place;
}

struct entry *keyspace_find(const struct shard *sh, unsigned db, const struct key *k)
{
	const struct keyspace *ks = keyspace_at(sh, db, k->partition);
	if (ks == NULL)
		return NULL;
	return dict_find_inline(&ks->keys, &entry_dict_type, k->hash, k->ptr, k->len);
}

static bool has_hash(const void *item, const void *key, size_t len)
{
	(void)len;
	return entry_dict_type.hash(item) == *(const uint64_t *)key;
}

struct entry *keyspace_find_by_hash(const struct keyspace *ks, uint64_t hash)
{
	static const struct dict_type by_hash = { .equal = has_hash };
	return dict_find(&ks->keys, &by_hash, hash, &hash, 0);
}

uint64_t keyspace_count(const struct shard *sh, unsigned db)
{
	return sh->page->keys[db];
}

/* One bucket of the first non-empty partition from the cursor's on, up to `last`. */
static uint64_t scan(const struct shard *sh, unsigned db, enum keyspace_table table,
		     uint64_t cursor, unsigned last, void (*visit)(void *item, void *arg),
		     void *arg)
{
	struct keyspace *const *row = keyspace_row(sh, db);
	uint64_t partition = cursor >> DICT_CURSOR_BITS;
	uint64_t position = cursor & POSITION_MASK;
	for (; partition <= last; partition++, position = 0) {
		if (row[partition] == NULL)
			continue;
		const struct dict *d = keyspace_dict(row[partition], table);
		if (d->count == 0)
			continue;
		position = dict_scan(d, position, visit, arg);
		return (partition + (position == 0)) << DICT_CURSOR_BITS | position;
	}
	return (last + 1ull) << DICT_CURSOR_BITS;
}

struct scan_visit {
	void (*visit)(struct entry *e, void *arg);
	void *arg;
};

static void visit_entry(void *item, void *arg)
{
	const struct scan_visit *v = arg;
	v->visit(item, v->arg);
}

uint64_t keyspace_scan(const struct shard *sh, unsigned db, uint64_t cursor,
		       unsigned last_partition, void (*visit)(struct entry *e, void *arg),
		       void *arg)
{
	struct scan_visit v = { visit, arg };
	BH_ASSERT(last_partition < BH_PARTITIONS);
	return scan(sh, db, KEYSPACE_KEYS, cursor, last_partition, visit_entry, &v);
}

static uint64_t count_unfenced(const struct shard *sh, unsigned db, enum keyspace_table table,
			       unsigned partition)
{
	struct keyspace *ks = keyspace_row(sh, db)[partition];
	return ks != NULL && !shard_is_fenced(sh, partition) ? keyspace_dict(ks, table)->count : 0;
}

uint64_t keyspace_count_unfenced(const struct shard *sh, unsigned db, enum keyspace_table table)
{
	uint64_t total = table == KEYSPACE_EXPIRES ? sh->page->expires[db] : sh->page->keys[db];
	if (!sh->fence.is_in_use || total == 0)
		return total;
	total = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		total += count_unfenced(sh, db, table, p);
	return total;
}

/* `total` is the number of keys in the tables that are not skipped. */
static struct keyspace *pick(const struct shard *sh, unsigned db, enum keyspace_table table,
			     bool skips_fenced, uint64_t total, uint64_t rnd,
			     unsigned *ret_partition)
{
	struct keyspace *const *row = keyspace_row(sh, db);
	uint64_t n = (uint64_t)((unsigned __int128)rnd * total >> 64);

	for (unsigned p = 0; total != 0 && p < BH_PARTITIONS; p++) {
		if (row[p] == NULL || (skips_fenced && shard_is_fenced(sh, p)))
			continue;
		const uint64_t here = keyspace_dict(row[p], table)->count;
		if (n < here) {
			*ret_partition = p;
			return row[p];
		}
		n -= here;
	}
	return NULL;
}

struct keyspace *keyspace_pick_unfenced(const struct shard *sh, unsigned db,
					enum keyspace_table table, uint64_t rnd,
					unsigned *ret_partition)
{
	const uint64_t total = keyspace_count_unfenced(sh, db, table);

	return pick(sh, db, table, sh->fence.is_in_use, total, rnd, ret_partition);
}

uint64_t keyspace_sweep(const struct shard *sh, unsigned db, enum keyspace_table table,
			uint64_t cursor, void (*visit)(void *item, void *arg), void *arg)
{
	unsigned first = (unsigned)(cursor >> DICT_CURSOR_BITS);
	if (sh->fence.is_in_use) {
		for (; first < BH_PARTITIONS && count_unfenced(sh, db, table, first) == 0; first++)
			cursor = (first + 1ull) << DICT_CURSOR_BITS;
	}
	cursor = scan(sh, db, table, cursor, BH_PARTITIONS - 1, visit, arg);
	return cursor >> DICT_CURSOR_BITS == BH_PARTITIONS ? 0 : cursor;
}

struct entry *keyspace_random(struct shard *sh, unsigned db)
{
	unsigned partition;
	struct keyspace *ks = pick(sh, db, KEYSPACE_KEYS, false, sh->page->keys[db],
				   shard_random(sh), &partition);
	return ks != NULL ? dict_random(&ks->keys, shard_random(sh)) : NULL;
}

uint64_t shard_random(struct shard *sh)
{
	struct rng rng;
	_Static_assert(sizeof(rng.s) == sizeof(sh->rng_state), "the generator's state");
	memcpy(rng.s, sh->rng_state, sizeof(rng.s));
	uint64_t rnd = rng_u64(&rng);
	memcpy(sh->rng_state, rng.s, sizeof(rng.s));
	return rnd;
}
