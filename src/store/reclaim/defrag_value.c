/* Defragments values of several blocks. Where two structures point to a block, the walk over one
 * moves it and updates the other. */
#include "reclaim/defrag-local.h"

#include "bulkhead/base/panic.h"
#include "types/hash/store/hash-local.h"
#include "types/list/store/list-local.h"
#include "types/set/store/set-local.h"
#include "types/stream/store/stream-local.h"
#include "types/zset/store/zset-local.h"

/* A consumer with more pending entries stays in place, because each of them points to it. */
enum { CONSUMER_PENDING_MAX = 128 };

enum {
	PHASE_ELEMENTS,
	PHASE_INDEX,
	PHASE_GROUP_PENDING,
	PHASE_DELIVERIES,
	PHASE_CONSUMERS,
	PHASE_CONSUMER_PENDING
};

static void move_item(struct defrag *d, void *item, void *arg)
{
	(void)arg;
	(void)defrag_move(d, item);
}

/* The position counts the remaining nodes, so that a growing list cannot prolong the pass. */
static bool step_list(struct defrag *d, struct list *list, struct defrag_cursor *c)
{
	struct list_node *node = list->defrag_next;
	if (c->position == 0) {
		node = list->first;
		c->position = list->nodes;
	}
	if (node == NULL)
		return true;
	struct list_node **ref = node->prev != NULL ? &node->prev->next : &list->first;
	if (defrag_move(d, ref) != NULL) {
		node = *ref;
		defrag_set(d, node->next != NULL ? &node->next->prev : &list->last, node);
		list_count_move(d->sh, list);
	}
	(void)defrag_move(d, &node->pack);
	c->position--;
	defrag_set(d, &list->defrag_next, c->position > 0 ? node->next : NULL);
	return list->defrag_next == NULL;
}

static void *move_set_item(struct defrag *d, void *item, void *arg)
{
	(void)arg;
	return defrag_block(d, item);
}

static void *move_field(struct defrag *d, void *old, void *arg)
{
	struct hash_field *field = defrag_block(d, old);
	if (field != old)
		hash_table_reindex(d->sh, arg, old, field);
	return field;
}

static bool step_hash(struct defrag *d, struct hash_table *t, struct defrag_cursor *c)
{
	if (c->phase != PHASE_ELEMENTS)
		return defrag_otree(d, &t->expiring, &hash_due_type, &c->position, NULL, NULL);
	if (defrag_dict(d, &t->fields, &c->position, move_field, t))
		c->phase = PHASE_INDEX;
	return false;
}

static void move_member(struct defrag *d, void *item, void *arg)
{
	struct zset_item *it = item;
	const struct zset_member *old = defrag_move(d, &it->member);
	if (old != NULL)
		dict_replace(d->sh, arg, zset_member_type.hash(old), old, it->member);
}

static bool step_zset(struct defrag *d, struct zset *z, struct defrag_cursor *c)
{
	if (c->phase != PHASE_ELEMENTS)
		return defrag_dict(d, &z->members, &c->position, NULL, NULL);
	if (defrag_otree(d, &z->order, &zset_order_type, &c->position, move_member, &z->members))
		c->phase = PHASE_INDEX;
	return false;
}

static void move_stream_node(struct defrag *d, void *item, void *arg)
{
	move_item(d, &((struct stream_item *)item)->ptr, arg);
}

static void move_pending(struct defrag *d, void *item, void *arg)
{
	(void)arg;
	struct stream_item *it = item;
	const struct stream_pending *old = defrag_move(d, &it->ptr);
	if (old == NULL)
		return;
	struct stream_item *own = otree_find(&old->consumer->pending, &stream_item_type, &it->id);
	BH_ASSERT(own != NULL);
	defrag_set(d, &own->ptr, it->ptr);
}

static void move_consumer(struct defrag *d, void *item, void *arg)
{
	(void)arg;
	struct stream_consumer **ref = item;
	if ((*ref)->pending.count > CONSUMER_PENDING_MAX || defrag_move(d, ref) == NULL)
		return;
	for (struct otree_pos pos = otree_first(&(*ref)->pending); !otree_is_end(pos);
	     pos = otree_next(&stream_item_type, pos)) {
		const struct stream_item *it = otree_item(&stream_item_type, pos);
		defrag_set(d, &((struct stream_pending *)it->ptr)->consumer, *ref);
	}
}

static void step_group(struct defrag *d, struct stream_group *g, struct defrag_cursor *c)
{
	uint64_t *at = &c->position;
	if (c->phase == PHASE_GROUP_PENDING) {
		if (defrag_otree(d, &g->pending, &stream_item_type, at, move_pending, NULL))
			c->phase = PHASE_DELIVERIES;
	} else if (c->phase == PHASE_DELIVERIES) {
		if (defrag_otree(d, &g->deliveries, &stream_delivery_type, at, NULL, NULL))
			c->phase = PHASE_CONSUMERS;
	} else if (c->phase == PHASE_CONSUMERS) {
		if (defrag_otree(d, &g->consumers, &stream_consumer_type, at, move_consumer, NULL))
			c->phase = PHASE_CONSUMER_PENDING;
	} else if (c->consumer < g->consumers.count) {
		struct otree_pos pos = otree_at(&g->consumers, &stream_consumer_type, c->consumer);
		struct stream_consumer **consumer = otree_item(&stream_consumer_type, pos);
		if (defrag_otree(d, &(*consumer)->pending, &stream_item_type, at, NULL, NULL))
			c->consumer++;
	} else {
		*c = (struct defrag_cursor){ .phase = PHASE_GROUP_PENDING, .group = c->group + 1 };
	}
}

/* Idempotency records stay in place: they are short-lived, and three trees name each. */
static bool step_stream(struct defrag *d, struct stream *s, struct defrag_cursor *c)
{
	uint64_t *at = &c->position;
	if (c->phase == PHASE_ELEMENTS) {
		if (defrag_otree(d, &s->nodes, &stream_item_type, at, move_stream_node, NULL))
			c->phase = PHASE_INDEX;
	} else if (c->phase == PHASE_INDEX) {
		if (defrag_otree(d, &s->groups, &stream_group_type, at, move_item, NULL))
			c->phase = PHASE_GROUP_PENDING;
	} else if (c->group < s->groups.count) {
		struct otree_pos pos = otree_at(&s->groups, &stream_group_type, c->group);
		step_group(d, *(struct stream_group **)otree_item(&stream_group_type, pos), c);
	} else {
		return true;
	}
	return false;
}

bool defrag_value(struct defrag *d, const struct entry *e)
{
	void *value = entry_value(e);
	struct defrag_cursor *c = &d->value;
	switch (e->type_enc) {
	case TYPE_LIST << 4 | ENCODING_QUICKLIST:
		return step_list(d, value, c);
	case TYPE_SET << 4 | ENCODING_HASHTABLE:
		return defrag_dict(d, &((struct set_table *)value)->dict, &c->position,
				   move_set_item, NULL);
	case TYPE_HASH << 4 | ENCODING_HASHTABLE:
		return step_hash(d, value, c);
	case TYPE_ZSET << 4 | ENCODING_SKIPLIST:
		return step_zset(d, value, c);
	case TYPE_STREAM << 4 | ENCODING_STREAM:
		return step_stream(d, value, c);
	default:
		return true;
	}
}
