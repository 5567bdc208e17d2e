#include "text/text.h"

#include <sys/param.h>

#include "bulkhead/base/panic.h"

enum {
	HEAD_BYTES = 4,
	MERGED_ITEMS_MAX = LEXICON_LEAF_ITEMS * 3 / 4,
	PREFETCH_ITEMS = 8,
};

struct probe {
	struct lexicon_item item; /* orders equal keys; no word comes first */
	struct arg key;
	bool is_after_prefix; /* it comes after all that start with the key */
};

static uint32_t head_of(struct arg key, uint8_t padding)
{
	uint32_t head = 0;
	for (uint32_t i = 0; i < HEAD_BYTES; i++)
		head = head << 8 | (i < key.len ? key.ptr[i] : padding);
	return head;
}

static struct arg key_of(const struct lexicon *l, const struct lexicon_word *word, uint32_t offset)
{
	return (struct arg){ word->bytes + offset, MIN(word->len - offset, l->key_bytes_max) };
}

static bool is_before(const struct lexicon *l, const struct lexicon_item *item,
		      const struct probe *probe)
{
	if (item->head != probe->item.head)
		return item->head < probe->item.head;
	struct arg key = key_of(l, item->word, item->offset);
	if (probe->is_after_prefix)
		key.len = MIN(key.len, probe->key.len);
	int order = word_compare(key, probe->key);
	if (order != 0 || probe->is_after_prefix)
		return order <= 0;
	return (uintptr_t)item->word + item->offset <
	       (uintptr_t)probe->item.word + probe->item.offset;
}

/* Returns the place of the first item that is not before the probe, or the last leaf's end. */
static struct lexicon_place locate(const struct lexicon *l, const struct probe *probe)
{
	struct lexicon_place place = { 0 };
	if (l->leaf_count == 0)
		return place;
	for (uint32_t high = l->leaf_count - 1; place.leaf < high;) {
		uint32_t middle = (place.leaf + high) / 2;
		const struct lexicon_leaf *leaf = l->leaves[middle];
		if (is_before(l, &leaf->items[leaf->count - 1], probe))
			place.leaf = middle + 1;
		else
			high = middle;
	}
	const struct lexicon_leaf *leaf = l->leaves[place.leaf];
	for (uint32_t high = leaf->count; place.item < high;) {
		uint32_t middle = (place.item + high) / 2;
		if (is_before(l, &leaf->items[middle], probe))
			place.item = middle + 1;
		else
			high = middle;
	}
	return place;
}

static struct probe probe_of(const struct lexicon *l, const struct lexicon_word *word,
			     uint32_t offset)
{
	struct arg key = key_of(l, word, offset);
	return (struct probe){ .item = { word, offset, head_of(key, 0) }, .key = key };
}

static struct lexicon_leaf *insert_leaf(struct lexicon *l, uint32_t at)
{
	if (powerof2(l->leaf_count))
		l->leaves = counted_realloc(&l->bytes, l->leaves,
					    sizeof(void *) * MAX(1, l->leaf_count * 2));
	memmove(l->leaves + at + 1, l->leaves + at, (l->leaf_count++ - at) * sizeof(void *));
	l->leaves[at] = counted_realloc(&l->bytes, NULL, sizeof(struct lexicon_leaf));
	l->leaves[at]->count = 0;
	return l->leaves[at];
}

static void remove_leaf(struct lexicon *l, uint32_t at)
{
	counted_free(&l->bytes, l->leaves[at]);
	memmove(l->leaves + at, l->leaves + at + 1, (--l->leaf_count - at) * sizeof(void *));
}

/* Appends the last `count` items of one leaf to another. */
static void move_items(struct lexicon_leaf *to, struct lexicon_leaf *from, uint32_t count)
{
	from->count -= count;
	memcpy(to->items + to->count, from->items + from->count, count * sizeof(*to->items));
	to->count += count;
}

static void merge_with_next(struct lexicon *l, uint32_t at)
{
	if (at + 1 >= l->leaf_count ||
	    l->leaves[at]->count + l->leaves[at + 1]->count > MERGED_ITEMS_MAX)
		return;
	move_items(l->leaves[at], l->leaves[at + 1], l->leaves[at + 1]->count);
	remove_leaf(l, at + 1);
}

void lexicon_fini(struct lexicon *l)
{
	for (uint32_t i = 0; i < l->leaf_count; i++)
		mem_free(l->leaves[i]);
	mem_free(l->leaves);
}

void lexicon_add(struct lexicon *l, const struct lexicon_word *word, uint32_t offset)
{
	struct probe probe = probe_of(l, word, offset);
	struct lexicon_place place = locate(l, &probe);
	struct lexicon_leaf *leaf = l->leaf_count ? l->leaves[place.leaf] : insert_leaf(l, 0);
	struct lexicon_item *item = &leaf->items[place.item];
	memmove(item + 1, item, (leaf->count++ - place.item) * sizeof(*item));
	*item = probe.item;
	if (leaf->count == LEXICON_LEAF_ITEMS)
		move_items(insert_leaf(l, place.leaf + 1), leaf, LEXICON_LEAF_ITEMS / 2);
}

void lexicon_remove(struct lexicon *l, const struct lexicon_word *word, uint32_t offset)
{
	struct probe probe = probe_of(l, word, offset);
	struct lexicon_place place = locate(l, &probe);
	struct lexicon_leaf *leaf = l->leaves[place.leaf];
	struct lexicon_item *item = &leaf->items[place.item];
	BH_ASSERT(place.item < leaf->count && item->word == word && item->offset == offset);
	memmove(item, item + 1, (--leaf->count - place.item) * sizeof(*item));
	if (leaf->count == 0)
		remove_leaf(l, place.leaf);
	else
		merge_with_next(l, place.leaf);
	if (place.leaf > 0)
		merge_with_next(l, place.leaf - 1);
}

struct lexicon_place lexicon_begin(const struct lexicon *l, struct arg prefix)
{
	return locate(l, &(struct probe){ .item.head = head_of(prefix, 0), .key = prefix });
}

struct lexicon_place lexicon_end(const struct lexicon *l, struct arg prefix)
{
	struct probe probe = { .item.head = head_of(prefix, UINT8_MAX),
			       .key = prefix,
			       .is_after_prefix = true };
	return locate(l, &probe);
}

const struct lexicon_item *lexicon_next(const struct lexicon *l, struct lexicon_place *place,
					struct lexicon_place end)
{
	if (place->leaf > end.leaf || (place->leaf == end.leaf && place->item >= end.item))
		return NULL;
	const struct lexicon_leaf *leaf = l->leaves[place->leaf];
	const struct lexicon_item *item = &leaf->items[place->item];
	if (place->item + PREFETCH_ITEMS < leaf->count)
		__builtin_prefetch(item[PREFETCH_ITEMS].word);
	if (++place->item == leaf->count)
		*place = (struct lexicon_place){ .leaf = place->leaf + 1 };
	return item;
}
