/* BH_UNDO_CHECK: the proof that a partition is locked before it changes. Empty in other builds.
 *
 * A private map names the owner of each word that a direct read can reach: a partition, or all of
 * them for the words that lead to a database's row. tx_touch(), tx_fresh() and arena_free() panic
 * if that owner is not locked, and undo_check.c proves that no store bypasses them.
 *
 * A transaction outdates the map of the partitions that it locked, and the next one walks them
 * again. To bound the cost, a large partition waits for some transactions, unchecked. The map is
 * created after the first lock, because not every arena has a keyspace. */
#include "tx/tx-local.h"

#ifdef BH_UNDO_CHECK

#include <sys/mman.h>

#include "keyspace/entry-local.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/value-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

enum { ALL_PARTITIONS = BH_PARTITIONS, OWNERS, WORD_BYTES = 8, WALK_WORDS_PER_TX = 1024 };

struct lock_check {
	const struct shard *sh;
	uint64_t *map; /* a tag for each word of the arena; sparse */
	uint64_t bytes;
	uint64_t tag[OWNERS];       /* number of the walk * OWNERS + owner; 0: outdated */
	uint64_t next_walk[OWNERS]; /* tx.id */
	uint64_t walks;
	uint64_t walk_tag, walk_words; /* of the running walk */
};

static void own_range(struct lock_check *c, const void *ptr, uint64_t len)
{
	uint64_t *tags = c->map + ((uintptr_t)ptr - (uintptr_t)c->sh->arena) / WORD_BYTES;
	for (uint64_t i = 0; i < len / WORD_BYTES; i++)
		tags[i] = c->walk_tag;
	c->walk_words += len / WORD_BYTES;
}

/* Of a huge block only the start, which has the header that every change stores to. */
static bool own_block(const void *block, uint64_t bytes, void *arg)
{
	enum { OWNED_BYTES_MAX = 64 << 10 };
	struct lock_check *c = arg;
	if (!arena_is_block(c->sh, block))
		return false;
	const uint64_t usable = arena_usable(c->sh, block);
	own_range(c, block, usable < OWNED_BYTES_MAX ? usable : OWNED_BYTES_MAX);
	return usable >= bytes;
}

static bool own_value_block(struct value_check *check, const void *block, uint64_t bytes)
{
	return own_block(block, bytes, check->audit);
}

static bool own_entry(void *item, void *arg)
{
	const struct entry *e = item;
	struct lock_check *c = arg;
	struct value_check check = { .sh = c->sh, .audit = c, .claim = own_value_block };
	const char *why = NULL;
	if (!own_block(e, sizeof(*e), c))
		return false;
	if (entry_value(e) == NULL)
		return true;
	const struct value_ops *ops = value_ops_of(e->type_enc);
	return ops != NULL && ops->blocks != NULL ? ops->check(&check, entry_value(e), &why)
						  : own_block(entry_value(e), 0, c);
}

/* Reporting corrupt data is left to keyspace_verify(). */
static void own_tables(struct lock_check *c, const struct db_group *group, unsigned partition)
{
	const struct dict_check check = { own_block, own_entry, c };
	const char *why = NULL;
	for (unsigned row = 0; row < DB_GROUP; row++) {
		struct keyspace *const *slot = &group->space[row][partition];
		own_range(c, slot, sizeof(*slot));
		if (*slot != NULL && own_block(*slot, sizeof(**slot), c))
			(void)dict_verify(&(*slot)->keys, &entry_dict_type, &check, &why);
	}
}

static void walk(struct lock_check *c, unsigned owner)
{
	const struct keyspace_root *root = keyspace_root_of(c->sh);
	c->walk_tag = c->tag[owner] = ++c->walks * OWNERS + owner;
	c->walk_words = 0;
	if (owner == ALL_PARTITIONS)
		own_range(c, root->more, sizeof(root->more));
	for (unsigned db = 0; db < shardpage_dbs(c->sh->page); db += DB_GROUP) {
		const struct db_group *group = keyspace_group(root, db);
		if (group != NULL && owner == ALL_PARTITIONS)
			own_range(c, group->row_of, sizeof(group->row_of));
		else if (group != NULL)
			own_tables(c, group, owner);
	}
	c->next_walk[owner] = c->sh->tx.id + c->walk_words / WALK_WORDS_PER_TX;
}

void lock_check_begin(struct shard *sh)
{
	struct lock_check *c = sh->tx.lock_check;
	if (c == NULL)
		return;
	c->sh = sh;
	for (unsigned owner = 0; owner < OWNERS; owner++) {
		if (c->tag[owner] == 0 && c->next_walk[owner] <= sh->tx.id)
			walk(c, owner);
	}
}

static bool is_locked(const struct shard *sh, unsigned owner)
{
	return owner == ALL_PARTITIONS ? sh->tx.locked_count == BH_PARTITIONS
				       : sh->page->partition[owner].seq % 2 == 1;
}

void tx_assert_locked(const struct shard *sh, const void *ptr, size_t len)
{
	const struct lock_check *c = sh->tx.lock_check;
	const uint64_t offset = (uintptr_t)ptr - (uintptr_t)sh->arena;
	if (c == NULL || offset >= c->bytes || len > c->bytes - offset)
		return;
	for (uint64_t i = offset / WORD_BYTES; i * WORD_BYTES < offset + len; i++) {
		const unsigned owner = (unsigned)(c->map[i] % OWNERS);
		if (c->map[i] != 0 && c->map[i] == c->tag[owner] && !is_locked(sh, owner))
			panic("lock check: %zu bytes at %p change before partition %u (%u: all) is "
			      "locked",
			      len, ptr, owner, ALL_PARTITIONS);
	}
}

static struct lock_check *create(uint64_t bytes)
{
	struct lock_check *c = mem_calloc(1, sizeof(*c));
	c->bytes = bytes;
	c->map = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
		      MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	BH_ASSERT(c->map != MAP_FAILED);
	return c;
}

void lock_check_end(struct shard *sh)
{
	struct tx *tx = &sh->tx;
	if (tx->locked_count == 0)
		return;
	if (tx->lock_check == NULL)
		tx->lock_check = create(sh->arena->bytes);
	for (unsigned i = 0; i < tx->locked_count; i++)
		tx->lock_check->tag[tx->locked[i]] = 0;
	if (is_locked(sh, ALL_PARTITIONS))
		tx->lock_check->tag[ALL_PARTITIONS] = 0;
}

void lock_check_fini(struct shard *sh)
{
	struct lock_check *c = sh->tx.lock_check;
	if (c != NULL)
		(void)munmap(c->map, c->bytes);
	mem_free(c);
	sh->tx.lock_check = NULL;
}

#endif
