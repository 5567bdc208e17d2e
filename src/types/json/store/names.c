/* The index of a large object: a sorted set of words, each with the hash of a name above the arena
 * offset of its run. Two names of one run may share a word. */
#include <stdlib.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/scratch.h"
#include "types/json/store/tree-local.h"

enum { ALIGNMENT = 8, RUN_NAMES_MAX = TEXT_BYTES_MAX / 5 + 1 }; /* "":0, has five bytes */
#define RUN_MASK (BH_ARENA_STRIDE / ALIGNMENT - 1)
_Static_assert(BH_ARENA_BASE % BH_ARENA_STRIDE == 0, "the low bits of an address are its offset");

const struct otree_type json_names_type = { .item_bytes = sizeof(uint64_t),
					    .compare = num_compare_u64 };

static uint64_t word_of(struct json_bytes name, const struct run *run)
{
	return (hash_bytes(name.ptr, name.len) & ~RUN_MASK) |
	       ((uintptr_t)run / ALIGNMENT & RUN_MASK);
}

static bool contains(const uint64_t *words, size_t count, uint64_t word)
{
	while (count > 0 && words[count - 1] != word)
		count--;
	return count > 0;
}

/* Writes the distinct words of a run's text, and returns their number. */
static size_t list_words(const struct run *run, struct json_value text, uint64_t *words)
{
	struct json_iterator it;
	size_t count = 0;
	for (json_iterate(&it, text, 0); count < RUN_NAMES_MAX && json_next(&it);) {
		words[count] = word_of(it.child.name, run);
		count += !contains(words, count, words[count]);
	}
	return count;
}

void json_names_build(struct shard *sh, struct node *n)
{
	static struct scratch memory;
	size_t count = 0;
	if (n->opener != '{')
		return;
	uint64_t *words = scratch_take(&memory, rope_sums(&n->runs).weight * sizeof(*words));
	for (const struct run *run = rope_at(&n->runs, 0); run != NULL; run = rope_next(run))
		count += list_words(run, text_view(run->text), words + count);
	qsort(words, count, sizeof(*words), num_compare_u64);
	otree_build(sh, &n->names, &json_names_type, words, count);
}

void json_names_update(struct shard *sh, struct node *n, const struct run *run,
		       struct json_value before, struct json_value after)
{
	uint64_t old[RUN_NAMES_MAX], new[RUN_NAMES_MAX];
	size_t same = 0;
	if (n->opener != '{')
		return;
	const size_t old_count = list_words(run, before, old),
		     new_count = list_words(run, after, new);
	while (same < old_count && same < new_count && old[same] == new[same])
		same++;
	for (size_t i = same; i < old_count; i++) {
		if (!contains(new, new_count, old[i]))
			(void)otree_remove(sh, &n->names, &json_names_type, &old[i]);
	}
	for (size_t i = same; i < new_count; i++) {
		if (!contains(old, old_count, new[i]))
			otree_insert(sh, &n->names, &json_names_type, &new[i], &new[i]);
	}
}

bool json_names_find(const void *node, struct json_bytes name, struct json_child *ret)
{
	const struct node *n = node;
	const uint64_t hash = word_of(name, NULL);
	const char *arena = (const char *)n - (uintptr_t)n % BH_ARENA_STRIDE;
	for (struct otree_pos pos = otree_lower(&n->names, &json_names_type, &hash);
	     !otree_is_end(pos); pos = otree_next(pos)) {
		const uint64_t offset = *(const uint64_t *)otree_item(&json_names_type, pos) - hash;
		if (offset > RUN_MASK)
			break;
		const struct run *run = (const void *)(arena + offset * ALIGNMENT);
		if (!json_find(text_view(run->text), name, ret))
			continue;
		ret->index += rope_offset(&n->runs, run);
		if (run->nested != NULL)
			ret->value = json_node_view(run->nested);
		return true;
	}
	return false;
}

bool json_names_agree(const struct node *n)
{
	uint64_t words[RUN_NAMES_MAX], total = 0;
	for (const struct run *run = rope_at(&n->runs, 0); run != NULL && n->opener == '{';
	     run = rope_next(run)) {
		for (size_t i = list_words(run, text_view(run->text), words); i-- > 0; total++) {
			if (otree_find(&n->names, &json_names_type, &words[i]) == NULL)
				return false;
		}
	}
	return total == n->names.count;
}
