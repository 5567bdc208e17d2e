/* The table of an operation's members: open addressing over hashes, at most half full, beside the
 * array of elements. */
#include "types/zset/command/zset_table.h"

#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"

enum { ELEMENTS_MIN = 16, SLOTS_MIN = 64 };

struct zset_table_slot {
	uint64_t hash;
	uint64_t number; /* of the element, + 1; 0: free */
};

void zset_table_init(struct zset_table *t, bool finds)
{
	*t = (struct zset_table){ 0 };
	if (finds) {
		t->slots = mem_calloc(SLOTS_MIN, sizeof(*t->slots));
		t->mask = SLOTS_MIN - 1;
	}
}

void zset_table_fini(struct zset_table *t)
{
	kept_text_fini(&t->texts);
	mem_free(t->slots);
	mem_free(t->elements);
	*t = (struct zset_table){ 0 };
}

void zset_table_add(struct zset_table *t, const struct zset_element *member)
{
	MEM_MAKE_ROOM(t->elements, t->n, t->cap, ELEMENTS_MIN);
	struct zset_element *e = &t->elements[t->n++];
	*e = *member;
	e->bytes = kept_text(&t->texts, member->bytes, member->len);
}

static struct zset_table_slot *find_slot(const struct zset_table *t, uint64_t hash,
					 const struct zset_element *member)
{
	for (uint64_t at = hash;; at++) {
		struct zset_table_slot *slot = &t->slots[at & t->mask];
		if (slot->number == 0)
			return slot;
		const struct zset_element *e = &t->elements[slot->number - 1];
		if (slot->hash == hash && member != NULL && e->len == member->len &&
		    memcmp(e->bytes, member->bytes, e->len) == 0)
			return slot;
	}
}

static void grow_slots(struct zset_table *t)
{
	struct zset_table_slot *old = t->slots;
	uint64_t n = t->mask + 1;
	t->slots = mem_calloc(n * 2, sizeof(*t->slots));
	t->mask = n * 2 - 1;
	for (uint64_t i = 0; i < n; i++)
		if (old[i].number != 0)
			*find_slot(t, old[i].hash, NULL) = old[i];
	mem_free(old);
}

struct zset_element *zset_table_get(struct zset_table *t, const struct zset_element *member,
				    bool *ret_is_new)
{
	uint64_t hash = hash_bytes(member->bytes, member->len);
	struct zset_table_slot *slot = find_slot(t, hash, member);
	*ret_is_new = slot->number == 0;
	if (!*ret_is_new)
		return &t->elements[slot->number - 1];
	zset_table_add(t, member);
	*slot = (struct zset_table_slot){ hash, t->n };
	if (t->n * 2 > t->mask)
		grow_slots(t);
	return &t->elements[t->n - 1];
}

static int compare(const void *a, const void *b)
{
	return zset_compare(a, b);
}

void zset_table_sort(struct zset_table *t)
{
	if (t->n > 1)
		qsort(t->elements, t->n, sizeof(*t->elements), compare);
}
