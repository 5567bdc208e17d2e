/* Taking apart what was given up: big values and flushed keyspaces, a few blocks per transaction.
 * Worker only.
 *
 * Of each keyspace the indexes of expiry go first: they name entries of the other table, so they
 * never name one that is gone. */
#include "reclaim/lazyfree.h"

#include "keyspace/entry-local.h"
#include "replication/dots-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"

/* Buckets have five or six keys each. A step ends with the bucket, or the node, in which the number
 * of blocks was reached. */
enum { BUCKETS_PER_TX = 24, BLOCKS_PER_TX = 128 };

static void free_entry(void *item, void *arg)
{
	struct shard *sh = arg;
	const struct entry *e = item;
	entry_count_compressed(sh, e, -1);
	value_release(sh, e->type_enc, entry_value(e));
	dot_array_free(sh, entry_dots(e));
	arena_free(sh, item);
}

static void touch_graveyard(struct shard *sh, struct keyspace_root *root)
{
	tx_touch(sh, &root->graveyard, sizeof(root->graveyard) + sizeof(root->graveyard_len));
}

size_t lazyfree_value(struct shard *sh, struct value_head **place)
{
	struct keyspace_root *root = keyspace_root_of(sh);
	struct value_head *value = *place;
	tx_touch(sh, &root->dead_values, sizeof(root->dead_values) + sizeof(root->dead_values_len));
	bool is_done = value_shed(sh, value, BLOCKS_PER_TX);
	if (is_done) {
		tx_touch(sh, place, sizeof(*place));
		*place = value->next;
		root->dead_values_len--;
		arena_free(sh, value);
	}
	return is_done;
}

size_t lazyfree_keyspace(struct shard *sh, struct keyspace **place)
{
	struct keyspace_root *root = keyspace_root_of(sh);
	struct keyspace *ks = *place;
	const size_t freed_max = sh->tx.freed_count + BLOCKS_PER_TX;
	bool more;
	size_t keys = 0;
	touch_graveyard(sh, root);
	for (unsigned i = 0;
	     i < BUCKETS_PER_TX && ks->keys.table != NULL && sh->tx.freed_count < freed_max; i++) {
		if (ks->expires.table != NULL)
			(void)dict_shed(sh, &ks->expires, NULL, NULL, &more);
		else if (ks->subexpires.table != NULL)
			(void)dict_shed(sh, &ks->subexpires, NULL, NULL, &more);
		else
			keys += dict_shed(sh, &ks->keys, free_entry, sh, &more);
	}
	if (ks->keys.table == NULL) {
		tx_touch(sh, place, sizeof(*place));
		*place = ks->next;
		arena_free(sh, ks);
	}
	root->graveyard_len -= keys;
	return keys;
}

uint64_t lazyfree_pending(const struct shard *sh)
{
	const struct keyspace_root *root = keyspace_root_of(sh);
	return root->graveyard_len + root->dead_values_len;
}

bool lazyfree_step(struct shard *sh, uint64_t budget_us)
{
	struct keyspace_root *root = keyspace_root_of(sh);
	struct shard_stats *stats = &sh->page->stats;
	if (root->graveyard == NULL && root->dead_values == NULL)
		return false;
	uint64_t deadline = clock_mono_ns() + budget_us * 1000;
	do {
		tx_begin(sh);
		stats->lazyfreed_objects += root->dead_values != NULL
						    ? lazyfree_value(sh, &root->dead_values)
						    : lazyfree_keyspace(sh, &root->graveyard);
		tx_commit(sh);
		stats->lazyfree_pending = lazyfree_pending(sh);
	} while ((root->graveyard != NULL || root->dead_values != NULL) &&
		 clock_mono_ns() < deadline);
	return root->graveyard != NULL || root->dead_values != NULL;
}
