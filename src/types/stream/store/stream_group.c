/* Groups of consumers: finding, changing, and counting what they have read. Worker only; what takes
 * the shard changes, in the open transaction.
 *
 * A pending entry is a block that two trees name: the group's and its consumer's. */
#include <stdlib.h>
#include <string.h>

#include "types/stream/store/stream-local.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "types/zset/store/zset.h"

/* ---- names ----------------------------------------------------------------------------------- */

int stream_name_compare(struct stream_name a, struct stream_name b)
{
	return zset_compare_bytes(a.bytes, a.len, b.bytes, b.len);
}

static struct stream_name group_name_in(const void *item)
{
	return stream_group_name(*(struct stream_group *const *)item);
}

static struct stream_name consumer_name_in(const void *item)
{
	return stream_consumer_name(*(struct stream_consumer *const *)item);
}

static int compare_group(const void *item, const void *key)
{
	return stream_name_compare(group_name_in(item), *(const struct stream_name *)key);
}

static int compare_groups(const void *a, const void *b)
{
	return stream_name_compare(group_name_in(a), group_name_in(b));
}

static int compare_consumer(const void *item, const void *key)
{
	return stream_name_compare(consumer_name_in(item), *(const struct stream_name *)key);
}

static int compare_consumers(const void *a, const void *b)
{
	return stream_name_compare(consumer_name_in(a), consumer_name_in(b));
}

const struct otree_type stream_group_type = {
	.item_bytes = sizeof(struct stream_group *),
	.compare = compare_group,
	.compare_items = compare_groups,
};
const struct otree_type stream_consumer_type = {
	.item_bytes = sizeof(struct stream_consumer *),
	.compare = compare_consumer,
	.compare_items = compare_consumers,
};

static int compare_deliveries(const void *item, const void *key)
{
	const struct stream_delivery *a = item, *b = key;
	if (a->time != b->time)
		return a->time < b->time ? -1 : 1;
	if (a->order != b->order)
		return a->order < b->order ? -1 : 1;
	return stream_id_compare(a->id, b->id);
}

const struct otree_type stream_delivery_type = {
	.item_bytes = sizeof(struct stream_delivery),
	.compare = compare_deliveries,
};

/* ---- finding --------------------------------------------------------------------------------- */

struct stream_group *stream_group_find(const struct stream *s, struct stream_name name)
{
	struct stream_group **item = otree_find(&s->groups, &stream_group_type, &name);
	return item != NULL ? *item : NULL;
}

struct stream_consumer *stream_consumer_find(const struct stream_group *g, struct stream_name name)
{
	struct stream_consumer **item = otree_find(&g->consumers, &stream_consumer_type, &name);
	return item != NULL ? *item : NULL;
}

struct stream_pending *stream_pending_find(const struct stream_group *g, struct stream_id id)
{
	const struct stream_item *item = otree_find(&g->pending, &stream_item_type, &id);
	return item != NULL ? item->ptr : NULL;
}

bool stream_consumer_is_released(const struct stream_consumer *c)
{
	return stream_name_compare(stream_consumer_name(c), STREAM_RELEASED) == 0;
}

bool stream_is_unread(const struct stream *s, struct stream_id id)
{
	const struct stream_group *g;
	STREAM_EACH_GROUP (g, s) {
		if (stream_id_compare(g->last, id) < 0)
			return true;
	}
	return false;
}

bool stream_is_referenced(const struct stream *s, struct stream_id id)
{
	const struct stream_group *g;
	STREAM_EACH_GROUP (g, s) {
		if (stream_pending_find(g, id) != NULL)
			return true;
	}
	return stream_is_unread(s, id);
}

bool stream_has_gap(const struct stream *s, struct stream_id first, struct stream_id from)
{
	return s->length > 0 && stream_id_compare(s->max_deleted, STREAM_ID_MIN) != 0 &&
	       stream_id_compare(first, s->max_deleted) <= 0 &&
	       stream_id_compare(from, s->max_deleted) <= 0;
}

int64_t stream_entries_up_to(const struct stream *s, struct stream_id first, struct stream_id id)
{
	if (s->added == 0)
		return 0;
	int to_last = stream_id_compare(id, s->last);
	if (to_last == 0 || (s->length == 0 && to_last < 0))
		return (int64_t)s->added;
	if (to_last > 0)
		return STREAM_READ_UNKNOWN;
	bool has_gap = stream_id_compare(s->max_deleted, STREAM_ID_MIN) != 0 &&
		       stream_id_compare(s->max_deleted, first) >= 0;
	int to_first = stream_id_compare(id, first);
	if (has_gap || to_first > 0)
		return STREAM_READ_UNKNOWN;
	return (int64_t)(s->added - s->length + (to_first == 0));
}

/* ---- changing -------------------------------------------------------------------------------- */

struct stream_group *stream_group_add(struct shard *sh, struct stream *s, struct stream_name name)
{
	struct stream_group *g = arena_alloc(sh, sizeof(*g) + name.len);
	*g = (struct stream_group){ .name_len = name.len };
	if (name.len > 0)
		memcpy(g->name, name.bytes, name.len);
	otree_insert(sh, &s->groups, &stream_group_type, &name, &g);
	return g;
}

void stream_group_set_standing(struct shard *sh, struct stream *s, struct stream_group *g,
			       enum stream_standing standing)
{
	if (g->standing == standing)
		return;
	tx_touch_quiet(sh, &s->quiet_groups, sizeof(s->quiet_groups));
	tx_touch_quiet(sh, &g->standing, sizeof(g->standing));
	s->quiet_groups -= g->standing == STANDING_QUIET;
	s->quiet_groups += standing == STANDING_QUIET;
	g->standing = standing;
}

void stream_group_remove(struct shard *sh, struct stream *s, struct stream_group *g)
{
	const struct stream_name name = stream_group_name(g);
	stream_group_set_standing(sh, s, g, STANDING_UNCHECKED);
	bool found = otree_remove(sh, &s->groups, &stream_group_type, &name);
	BH_ASSERT(found);
	value_release(sh, TYPE_STREAM << 4 | STREAM_GROUP_ENCODING, g);
}

struct stream_consumer *stream_consumer_add(struct shard *sh, struct stream_group *g,
					    struct stream_name name)
{
	struct stream_consumer *c = arena_alloc(sh, sizeof(*c) + name.len);
	*c = (struct stream_consumer){ .active_ms = STREAM_NEVER_ACTIVE, .name_len = name.len };
	if (name.len > 0)
		memcpy(c->name, name.bytes, name.len);
	otree_insert(sh, &g->consumers, &stream_consumer_type, &name, &c);
	return c;
}

void stream_consumer_remove(struct shard *sh, struct stream_group *g, struct stream_consumer *c)
{
	const struct stream_name name = stream_consumer_name(c);
	while (c->pending.count > 0) {
		const struct stream_item *item =
			otree_item(&stream_item_type, otree_last(&c->pending));
		stream_pending_remove(sh, g, item->id, item->ptr);
	}
	bool found = otree_remove(sh, &g->consumers, &stream_consumer_type, &name);
	BH_ASSERT(found);
	arena_free(sh, c);
}

struct stream_pending *stream_pending_create(struct shard *sh, uint64_t time_ms, uint64_t count)
{
	struct stream_pending *p = arena_alloc(sh, sizeof(*p));
	*p = (struct stream_pending){ .time_ms = time_ms, .count = count };
	return p;
}

static void put_pending(struct shard *sh, struct otree *t, struct stream_id id,
			struct stream_pending *p)
{
	const struct stream_item item = { id, p };
	otree_insert(sh, t, &stream_item_type, &id, &item);
}

static void take_pending(struct shard *sh, struct otree *t, struct stream_id id)
{
	bool found = otree_remove(sh, t, &stream_item_type, &id);
	BH_ASSERT(found);
}

struct stream_delivery stream_delivery_of(struct stream_id id, const struct stream_pending *p)
{
	uint64_t time = stream_consumer_is_released(p->consumer) ? 0 : p->time_ms + 1;
	return (struct stream_delivery){ time, p->order, id };
}

void stream_group_index(struct shard *sh, unsigned partition, struct stream_group *g)
{
	static struct buf items; /* building may leave by a jump */
	if (g->deliveries.count == g->pending.count)
		return;
	buf_clear(&items);
	OTREE_EACH (pos, &g->pending) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const struct stream_delivery d = stream_delivery_of(item->id, item->ptr);
		buf_append(&items, &d, sizeof(d));
	}
	qsort(items.data, g->pending.count, sizeof(struct stream_delivery), compare_deliveries);
	tx_lock_partition(sh, partition);
	otree_build(sh, &g->deliveries, &stream_delivery_type, items.data, g->pending.count);
	buf_free(&items);
}

static void take_delivery(struct shard *sh, struct stream_group *g, struct stream_id id,
			  const struct stream_pending *p)
{
	if (g->deliveries.count == 0)
		return;
	const struct stream_delivery d = stream_delivery_of(id, p);
	bool found = otree_remove(sh, &g->deliveries, &stream_delivery_type, &d);
	BH_ASSERT(found);
}

void stream_pending_set(struct shard *sh, struct stream_group *g, struct stream_consumer *c,
			struct stream_id id, uint64_t time_ms, uint64_t count)
{
	const bool is_indexed = g->deliveries.count > 0;
	struct stream_pending *p = stream_pending_find(g, id);
	if (p == NULL) {
		p = stream_pending_create(sh, time_ms, count);
		put_pending(sh, &g->pending, id, p);
	} else {
		take_delivery(sh, g, id, p);
		tx_touch(sh, p, sizeof(*p));
		p->time_ms = time_ms;
		p->count = count;
	}
	tx_touch(sh, &g->last_order, sizeof(g->last_order));
	p->order = ++g->last_order;
	if (p->consumer != c) {
		if (p->consumer != NULL)
			take_pending(sh, &p->consumer->pending, id);
		p->consumer = c;
		put_pending(sh, &c->pending, id, p);
	}
	if (is_indexed) {
		const struct stream_delivery d = stream_delivery_of(id, p);
		otree_insert(sh, &g->deliveries, &stream_delivery_type, &d, &d);
	}
}

void stream_pending_remove(struct shard *sh, struct stream_group *g, struct stream_id id,
			   struct stream_pending *p)
{
	take_delivery(sh, g, id, p);
	take_pending(sh, &p->consumer->pending, id);
	take_pending(sh, &g->pending, id);
	arena_free(sh, p);
}
