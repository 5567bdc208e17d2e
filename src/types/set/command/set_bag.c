/* A hash table with open addressing over an array of members. */
#include "types/set/command/set_bag.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/store/memory.h"

enum { CAP_MIN = 16, SLOTS_PER_ITEM = 2 };

void bag_init(struct bag *b, struct exec *x)
{
	*b = (struct bag){ .x = x };
}

void bag_fini(struct bag *b)
{
	mem_free(b->items);
	mem_free(b->slots);
}

static struct bag_item item_of(const struct set_member *m)
{
	struct bag_item item = { .bytes = m->bytes, .len = m->len };
	int64_t number = m->number;
	if (m->kind == SET_KIND_NUMBER ||
	    (m->kind == SET_KIND_UNKNOWN &&
	     num_parse_i64((const char *)m->bytes, m->len, &number))) {
		item.bytes = NULL;
		item.number = number;
		item.hash = (uint32_t)hash_bytes(&number, sizeof(number));
	} else {
		item.hash = (uint32_t)(m->has_hash ? m->hash : hash_bytes(m->bytes, m->len));
	}
	return item;
}

static bool are_equal(const struct bag_item *a, const struct bag_item *b)
{
	if (a->hash != b->hash || a->len != b->len || (a->bytes == NULL) != (b->bytes == NULL))
		return false;
	return a->bytes == NULL || memcmp(a->bytes, b->bytes, a->len) == 0;
}

/* The slot of the item, or the free one where it would go. */
static uint32_t *slot_of(const struct bag *b, const struct bag_item *item)
{
	uint64_t mask = b->cap * SLOTS_PER_ITEM - 1, at = item->hash & mask;
	while (b->slots[at] != 0 && !are_equal(&b->items[b->slots[at] - 1], item))
		at = (at + 1) & mask;
	return &b->slots[at];
}

static bool grow(struct bag *b)
{
	uint64_t cap = b->cap > 0 ? 2 * b->cap : CAP_MIN;
	uint64_t each = sizeof(*b->items) + SLOTS_PER_ITEM * sizeof(*b->slots);
	if (cap > UINT32_MAX / SLOTS_PER_ITEM ||
	    (cap > CAP_MIN * CAP_MIN && !memory_allows_heap(b->x->sh, cap * each))) {
		exec_abort(b->x, ERR_OOM_NODE);
		return false;
	}
	b->items = mem_realloc(b->items, cap * sizeof(*b->items));
	mem_free(b->slots);
	b->slots = mem_calloc(cap * SLOTS_PER_ITEM, sizeof(*b->slots));
	b->cap = cap;
	for (uint64_t i = 0; i < b->used; i++)
		*slot_of(b, &b->items[i]) = (uint32_t)i + 1;
	return true;
}

bool bag_add(struct set_member *m, void *arg)
{
	struct bag *b = arg;
	struct bag_item item = item_of(m);
	if (b->used == b->cap && !grow(b))
		return false;
	uint32_t *slot = slot_of(b, &item);
	if (*slot == 0) {
		b->items[b->used++] = item;
		*slot = (uint32_t)b->used;
		b->count++;
	}
	return true;
}

bool bag_remove(struct set_member *m, void *arg)
{
	struct bag *b = arg;
	struct bag_item item = item_of(m);
	if (b->count == 0)
		return true;
	uint32_t slot = *slot_of(b, &item);
	if (slot != 0 && !b->items[slot - 1].is_gone) {
		b->items[slot - 1].is_gone = true;
		b->count--;
	}
	return true;
}

bool bag_each(const struct bag *b, set_visit_fn visit, void *arg)
{
	char digits[NUM_I64_MAX];
	for (uint64_t i = 0; i < b->used; i++) {
		const struct bag_item *item = &b->items[i];
		struct set_member m = set_member_of(item->bytes, item->len);
		if (item->is_gone)
			continue;
		if (item->bytes == NULL) {
			m = set_member_of(digits, num_format_i64(digits, item->number));
			m.kind = SET_KIND_NUMBER;
			m.number = item->number;
		}
		if (!visit(&m, arg))
			return false;
	}
	return true;
}
