/* A stream's group, as a part of the stream's value and, once it was given up, as a value of its
 * own. Worker only.
 *
 * It is taken apart in this order: the deliveries, each consumer's tree and the consumer, then the
 * group's tree and the pending entries. So no tree ever names what is gone; a pending entry may,
 * but who looks at one comes from its consumer. */
#include <stdlib.h>
#include <string.h>

#include "types/stream/store/stream-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "types/common/store/methods.h"

enum { PENDING_BYTES_MAX = 32 }; /* of a block for one */

static struct stream_item *item_at(struct otree_pos pos)
{
	return otree_item(&stream_item_type, pos);
}

/* ---- freeing --------------------------------------------------------------------------------- */

static uint64_t blocks(const void *value)
{
	const struct stream_group *g = value;
	/* The consumers' trees have together about as many nodes as the group's. */
	return g->pending.count + 2 * otree_blocks(&g->pending) + otree_blocks(&g->deliveries) +
	       2 * g->consumers.count + otree_blocks(&g->consumers);
}

void stream_item_free(void *item, void *sh)
{
	arena_free(sh, ((struct stream_item *)item)->ptr);
}

/* Frees a leaf of the last consumer's tree, or the consumer; returns the number of blocks. */
static size_t shed_consumer(struct shard *sh, struct stream_group *g)
{
	struct stream_consumer *c = stream_consumer_at(otree_last(&g->consumers));
	const struct stream_name name = stream_consumer_name(c);
	if (c->pending.count > 0) {
		(void)otree_shed(sh, &c->pending, &stream_item_type, NULL, NULL);
		return 1;
	}
	(void)otree_remove(sh, &g->consumers, &stream_consumer_type, &name);
	arena_free(sh, c);
	return 2;
}

static bool shed(struct shard *sh, void *value, unsigned n)
{
	struct stream_group *g = value;
	size_t freed = 0;
	tx_touch(sh, &g->state, sizeof(g->state));
	g->state = STREAM_SHED;
	for (; g->deliveries.count > 0 && freed < n; freed++)
		(void)otree_shed(sh, &g->deliveries, &stream_delivery_type, NULL, NULL);
	while (g->consumers.count > 0 && freed < n)
		freed += shed_consumer(sh, g);
	while (g->consumers.count == 0 && g->pending.count > 0 && freed < n)
		freed += 1 + otree_shed(sh, &g->pending, &stream_item_type, stream_item_free, sh);
	return g->consumers.count == 0 && g->pending.count == 0;
}

/* ---- memory, copying ------------------------------------------------------------------------- */

uint64_t stream_group_bytes(const struct shard *sh, const struct stream_group *g)
{
	uint64_t sum = arena_usable(sh, g) + otree_bytes(&g->pending, &stream_item_type) +
		       otree_bytes(&g->consumers, &stream_consumer_type) +
		       otree_bytes(&g->deliveries, &stream_delivery_type) +
		       g->pending.count * PENDING_BYTES_MAX;
	OTREE_EACH (pos, &g->consumers) {
		const struct stream_consumer *c = stream_consumer_at(pos);
		sum += arena_usable(sh, c) + otree_bytes(&c->pending, &stream_item_type);
	}
	return sum;
}

/* Its pending entries are copied to `items`. */
static struct stream_consumer *consumer_copy(struct shard *sh, const struct stream_consumer *from,
					     struct stream_item *items)
{
	struct stream_consumer *to = arena_alloc(sh, sizeof(*to) + from->name_len);
	uint64_t n = 0;
	memcpy(to, from, sizeof(*to) + from->name_len);
	otree_init(&to->pending);
	OTREE_EACH (pos, &from->pending) {
		const struct stream_item *item = item_at(pos);
		const struct stream_pending *old = item->ptr;
		struct stream_pending *p = stream_pending_create(sh, old->time_ms, old->count);
		p->consumer = to;
		p->order = old->order;
		items[n++] = (struct stream_item){ item->id, p };
	}
	otree_build(sh, &to->pending, &stream_item_type, items, n);
	return to;
}

struct stream_group *stream_group_copy(struct shard *sh, const struct stream_group *from)
{
	struct stream_group *to = arena_alloc(sh, sizeof(*to) + from->name_len);
	struct stream_item *items = mem_alloc((from->pending.count + 1) * sizeof(*items));
	struct stream_consumer **consumers =
		mem_alloc((from->consumers.count + 1) * sizeof(struct stream_consumer *));
	uint64_t n = 0, pending = 0;
	memcpy(to, from, sizeof(*to) + from->name_len);
	to->standing = STANDING_UNCHECKED;
	otree_init(&to->pending);
	otree_init(&to->consumers);
	otree_init(&to->deliveries);
	OTREE_EACH (pos, &from->consumers) {
		consumers[n] = consumer_copy(sh, stream_consumer_at(pos), items + pending);
		pending += consumers[n++]->pending.count;
	}
	qsort(items, pending, sizeof(*items), stream_item_type.compare);
	otree_build(sh, &to->pending, &stream_item_type, items, pending);
	otree_build(sh, &to->consumers, &stream_consumer_type, consumers, n);
	mem_free(items);
	mem_free(consumers);
	return to;
}

/* ---- meaning --------------------------------------------------------------------------------- */

void stream_group_digest(const struct stream_group *g, uint8_t sum[VALUE_DIGEST_BYTES])
{
	const uint64_t facts[] = { g->last.ms, g->last.seq, (uint64_t)g->entries_read,
				   g->pending.count, g->consumers.count };
	value_digest_next(sum, g->name, g->name_len, facts, sizeof(facts));
	OTREE_EACH (pos, &g->consumers) {
		const struct stream_consumer *c = stream_consumer_at(pos);
		const int64_t times[] = { c->seen_ms, c->active_ms };
		value_digest_next(sum, c->name, c->name_len, times, sizeof(times));
	}
	OTREE_EACH (pos, &g->pending) {
		const struct stream_item *item = item_at(pos);
		const struct stream_pending *p = item->ptr;
		const uint64_t delivery[] = { item->id.ms, item->id.seq, p->time_ms, p->count };
		value_digest_next(sum, p->consumer->name, p->consumer->name_len, delivery,
				  sizeof(delivery));
	}
}

/* ---- checking -------------------------------------------------------------------------------- */

struct check {
	struct value_check *c;
	const struct stream_group *g;
	const struct stream_consumer *consumer; /* at hand */
	uint64_t pending;                       /* of all consumers */
};

static bool check_pending(void *item, void *arg)
{
	struct check *k = arg;
	return k->c->claim(k->c, ((struct stream_item *)item)->ptr, sizeof(struct stream_pending));
}

/* The group's tree is known to be whole. */
static bool check_own(void *arg_item, void *arg)
{
	struct check *k = arg;
	const struct stream_item *item = arg_item;
	const struct stream_pending *p = stream_pending_find(k->g, item->id);
	return p != NULL && p == item->ptr && p->consumer == k->consumer;
}

static bool check_delivery(void *item, void *arg)
{
	const struct stream_delivery *d = item;
	const struct stream_pending *p = stream_pending_find(((struct check *)arg)->g, d->id);
	if (p == NULL)
		return false;
	const struct stream_delivery expected = stream_delivery_of(d->id, p);
	return d->time == expected.time && d->order == expected.order;
}

static bool check_consumer(void *arg_item, void *arg)
{
	struct check *k = arg;
	const struct stream_consumer *c = *(struct stream_consumer **)arg_item;
	const struct otree_check own = { value_claim_block, check_own, k };
	const char *why;
	if (!k->c->claim(k->c, c, sizeof(*c)) ||
	    c->name_len > arena_usable(k->c->sh, c) - sizeof(*c))
		return false;
	k->consumer = c;
	k->pending += c->pending.count;
	return otree_verify(&c->pending, &stream_item_type, &own, &why);
}

static bool check(struct value_check *c, const void *value, const char **ret_why)
{
	const struct stream_group *g = value;
	struct check k = { .c = c, .g = g };
	const struct otree_check pending = { value_claim_block, check_pending, &k };
	const struct otree_check consumers = { value_claim_block, check_consumer, &k };
	const struct otree_check deliveries = { value_claim_block, check_delivery, &k };
	const char *why;
	*ret_why = "a group of a stream that is damaged";
	if (!c->claim(c, g, sizeof(*g)) || g->name_len > arena_usable(c->sh, g) - sizeof(*g))
		return false;
	if (!otree_verify(&g->pending, &stream_item_type, &pending, &why) ||
	    !otree_verify(&g->consumers, &stream_consumer_type, &consumers, &why) ||
	    !otree_verify(&g->deliveries, &stream_delivery_type, &deliveries, &why))
		return false;
	bool is_index_whole = g->deliveries.count == 0 || g->deliveries.count == g->pending.count;
	return (k.pending == g->pending.count && is_index_whole) || g->state != STREAM_ALIVE;
}

const struct value_ops value_ops_stream_group = {
	.blocks = blocks,
	.shed = shed,
	.check = check,
};
