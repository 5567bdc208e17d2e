/* Defragments a stream. Where two structures point to a block, the walk over one moves it and
 * updates the other. */
#include "bulkhead/base/panic.h"
#include "reclaim/defrag-local.h"
#include "types/stream/store/stream-local.h"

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
bool stream_defrag(struct defrag *d, void *value)
{
	struct stream *s = value;
	struct defrag_cursor *c = &d->value;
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
