/* Moves single blocks, and the blocks that dicts and trees are made of. */
#include "reclaim/defrag-local.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "container/dict-local.h"
#include "container/otree-local.h"

void defrag_set(struct defrag *d, void *ref, const void *block)
{
	tx_touch(d->sh, ref, sizeof(block));
	memcpy(ref, &block, sizeof(block));
}

void *defrag_block(struct defrag *d, void *old)
{
	struct shard *sh = d->sh;
	size_t bytes = arena_usable(sh, old);
	d->scanned_bytes += bytes;
	if (!arena_should_move(sh, old, d->is_thorough)) {
		sh->page->stats.defrag_misses++;
		return old;
	}
	void *block = memcpy(arena_alloc(sh, bytes), old, bytes);
	arena_free(sh, old);
	d->moved_bytes += bytes;
	sh->page->stats.defrag_hits++;
	return block;
}

void *defrag_move(struct defrag *d, void *ref)
{
	void *old;
	memcpy(&old, ref, sizeof(old));
	void *block = defrag_block(d, old);
	if (block == old)
		return NULL;
	defrag_set(d, ref, block);
	return old;
}

static void update_slot(struct defrag *d, struct dict_bucket *b, unsigned slot, const void *block)
{
	if (block == dict_item(b, slot))
		return;
	tx_touch(d->sh, b, sizeof(*b));
	dict_set_item(b, slot, block);
}

static bool advance(uint64_t *position, uint64_t next, uint64_t end)
{
	*position = next < end ? next : 0;
	return next >= end;
}

bool defrag_dict(struct defrag *d, struct dict *dict, uint64_t *position, defrag_item_fn visit,
		 void *arg)
{
	uint64_t index = *position, end = dict_buckets(dict);
	if (index >= end)
		return advance(position, index, end);
	if (index == 0)
		(void)defrag_move(d, &dict->table);
	if (dict->directory_cap != 0 && index % DICT_SEGMENT_BUCKETS == 0)
		(void)defrag_move(d, (void **)dict->table + index / DICT_SEGMENT_BUCKETS);
	for (struct dict_bucket *b = dict_bucket_at(dict, index); b != NULL; b = dict_next(b)) {
		uint64_t items = visit != NULL ? dict_used(b) : 0;
		for (uint64_t m = items; m != 0; m &= m - 1)
			__builtin_prefetch(dict_item(b, dict_slot(m)));
		for (uint64_t m = items; m != 0; m &= m - 1)
			update_slot(d, b, dict_slot(m), visit(d, dict_item(b, dict_slot(m)), arg));
		if (b->is_chained)
			update_slot(d, b, DICT_CHAIN_SLOT, defrag_block(d, dict_next(b)));
	}
	return advance(position, index + 1, end);
}

static struct otree_leaf *move_leaf(struct defrag *d, void **ref)
{
	bool has_moved = defrag_move(d, ref) != NULL;
	struct otree_leaf *leaf = *ref;
	if (has_moved && leaf->prev != NULL)
		defrag_set(d, &leaf->prev->next, leaf);
	if (has_moved && leaf->next != NULL)
		defrag_set(d, &leaf->next->prev, leaf);
	return leaf;
}

bool defrag_otree(struct defrag *d, struct otree *t, const struct otree_type *type,
		  uint64_t *position, defrag_visit_fn visit, void *arg)
{
	uint64_t rank = *position;
	if (rank >= t->count)
		return advance(position, rank, t->count);
	void **ref = &t->root;
	void *separator = NULL; /* the one copy of the leaf's first key in an inner node */
	for (unsigned level = 0; level < t->depth; level++) {
		struct otree_inner *inner = *ref;
		if (rank == 0 && defrag_move(d, ref) != NULL)
			inner = *ref;
		uint32_t i = 0;
		for (; rank >= inner->link[i].count; i++)
			rank -= inner->link[i].count;
		if (i > 0)
			separator = otree_inner_key(type, inner, i);
		ref = &inner->link[i].child;
	}
	struct otree_leaf *leaf = move_leaf(d, ref);
	for (uint32_t i = 0; visit != NULL && i < leaf->count; i++)
		visit(d, otree_leaf_item(type, leaf, i), arg);
	/* The key may contain a pointer to a block that has just moved. */
	if (separator != NULL && memcmp(separator, leaf->items, otree_key_bytes(type)) != 0) {
		tx_touch(d->sh, separator, otree_key_bytes(type));
		memcpy(separator, leaf->items, otree_key_bytes(type));
	}
	return advance(position, *position - rank + leaf->count, t->count);
}
