/* A multi-value register with TTLs and counter parts (cell.h): applying changes and merging states.
 *
 * Invariant: items are sorted by dot, then kind. Merging is commutative, associative and
 * idempotent.
 */
#include "cell/cell.h"

#include "bulkhead/base/fault.h"
#include "object/object-local.h"

struct cell cell_make(struct replica *r)
{
	struct buf *memory = replica_buffer(r);
	return (struct cell){ .memory = memory, .items = (void *)memory->data };
}

struct item *cell_find(const struct cell *c, enum item_kind kind, uint64_t dot)
{
	CELL_EACH (item, c) {
		if (item->kind == kind && item->dot == dot)
			return item;
	}
	return NULL;
}

static bool is_after(const struct item *a, const struct item *b)
{
	return a->dot != b->dot ? a->dot > b->dot : a->kind > b->kind;
}

void cell_put(struct cell *c, const struct item *item)
{
	size_t at = c->count;
	while (at > 0 && is_after(&c->items[at - 1], item))
		at--;
	if (at > 0 && !is_after(item, &c->items[at - 1])) {
		c->items[at - 1] = *item;
		return;
	}
	c->memory->len = c->count * sizeof(*item);
	buf_reserve(c->memory, sizeof(*item));
	c->items = (void *)c->memory->data;
	for (size_t i = c->count++; i > at; i--)
		c->items[i] = c->items[i - 1];
	c->items[at] = *item;
}

/* ---- reading ---- */

struct item *cell_winner(const struct cell *c)
{
	for (size_t i = c->count; i-- > 0;) {
		if (c->items[i].kind == ITEM_VALUE)
			return &c->items[i];
	}
	return NULL;
}

bool cell_is_counter(const struct cell *c)
{
	CELL_EACH (item, c) {
		if (item_is_live_part(item))
			return true;
	}
	return false;
}

bool cell_exists(const struct cell *c)
{
	return cell_winner(c) != NULL || cell_is_counter(c);
}

struct item *cell_sole_value(const struct cell *c)
{
	struct item *value = NULL;
	CELL_EACH (item, c) {
		if (item_is_live_part(item) || (item->kind == ITEM_VALUE && value != NULL))
			return NULL;
		if (item->kind == ITEM_VALUE)
			value = item;
	}
	return value;
}

bool cell_is_single_write(const struct cell *c, bool has_ttl)
{
	return c->count == 1u + has_ttl && c->items[0].kind == ITEM_VALUE &&
	       (!has_ttl || cell_find(c, ITEM_TTL, c->items[0].dot) != NULL);
}

uint64_t cell_ttl(const struct cell *c)
{
	uint64_t longest = 0, longest_weak = 0;
	CELL_EACH (item, c) {
		uint64_t *max = item->is_weak ? &longest_weak : &longest;
		if (item->kind == ITEM_TTL && item->expire_ms == 0)
			return 0;
		if (item->kind == ITEM_TTL && item->expire_ms > *max)
			*max = item->expire_ms;
	}
	return longest != 0 ? longest : longest_weak;
}

uint64_t cell_expiry(const struct cell *c)
{
	uint64_t longest = 0;
	CELL_EACH (item, c) {
		if (item->kind == ITEM_TTL)
			return cell_ttl(c);
		if (item_is_live_part(item) && item->seen_expire_ms > longest)
			longest = item->seen_expire_ms;
	}
	return longest;
}

/* ---- merging ---- */

static unsigned join_part(struct item *part, const struct item *other)
{
	bool has_more = other->added.stamp > part->added.stamp;
	bool resets_more =
		other->reset.stamp > part->reset.stamp && !FAULT_BREAKS("replica.resets");
	if (has_more) {
		part->added = other->added;
		part->value = other->value;
		part->fingerprint = other->fingerprint;
		part->seen_expire_ms = other->seen_expire_ms;
	}
	if (resets_more)
		part->reset = other->reset;
	return has_more || resets_more ? 1u << ITEM_PART : 0;
}

static bool is_cleared(const struct item *item, const struct change *change)
{
	if (change->clear & (1u << item->kind | (item->is_weak ? CLEAR_WEAK_TTLS : 0)))
		return change->seen == NULL || vector_covers(change->seen, item->dot) ||
		       (FAULT_BREAKS("replica.siblings") && item->dot < change->dot);
	if (item->kind != ITEM_PART)
		return false;
	return ((change->clear & CLEAR_OWN_PARTS) && span_covers(&change->origin, item->dot)) ||
	       cell_find(&change->items, ITEM_DROP, item->dot) != NULL;
}

/* The item was removed by a node with the vector `seen`; NULL: by a local write. */
static unsigned note_removal(struct cell *c, const struct item *item, const struct vector *seen)
{
	if (seen == NULL || !item_is_live_part(item) || vector_covers(seen, item->added.stamp))
		return 0;
	c->lost = item->added.stamp;
	return LOST_INCREMENT;
}

unsigned cell_apply(struct cell *c, const struct change *change)
{
	unsigned outcome = 0;
	size_t kept = 0;
	CELL_EACH (item, c) {
		if (is_cleared(item, change)) {
			outcome |= 1u << item->kind | note_removal(c, item, change->seen);
			continue;
		}
		if (item->kind == ITEM_VALUE && (change->clear & CLEAR_VALUES))
			outcome |= MET_CONFLICT;
		c->items[kept++] = *item;
	}
	c->count = kept;
	for (size_t i = 0; i < change->items.count; i++) {
		const struct item *item = &change->items.items[i];
		struct item *own = cell_find(c, item->kind, item->dot);
		if (own != NULL && item->kind == ITEM_PART) {
			outcome |= join_part(own, item);
		} else if (own == NULL && item->dot == change->dot && item->kind != ITEM_DROP) {
			cell_put(c, item);
			outcome |= 1u << item->kind;
		} else if (own == NULL && item->kind == ITEM_PART &&
			   item->added.stamp == change->dot) {
			c->lost = change->dot;
			outcome |= LOST_INCREMENT;
		}
	}
	return outcome;
}

unsigned cell_merge(struct cell *c, const struct cell *theirs, const struct sides *sides)
{
	unsigned outcome = 0;
	size_t kept = 0;
	CELL_EACH (item, c) {
		if (!cell_find(theirs, item->kind, item->dot) &&
		    vector_covers(sides->theirs, item->dot))
			outcome |= 1u << item->kind | note_removal(c, item, sides->theirs);
		else
			c->items[kept++] = *item;
	}
	c->count = kept;
	bool has_value = cell_winner(c) != NULL;
	CELL_EACH (item, theirs) {
		struct item *own = cell_find(c, item->kind, item->dot);
		bool was_removed =
			vector_covers(sides->ours, item->dot) && !FAULT_BREAKS("replica.union");
		if (own != NULL && item->kind == ITEM_PART) {
			outcome |= join_part(own, item);
		} else if (own == NULL && !was_removed && item->kind != ITEM_DROP) {
			cell_put(c, item);
			outcome |= 1u << item->kind;
			outcome |= item->kind == ITEM_VALUE && has_value ? MET_CONFLICT : 0;
		} else if (own == NULL) {
			outcome |= note_removal(c, item, sides->ours);
		}
	}
	return outcome;
}
