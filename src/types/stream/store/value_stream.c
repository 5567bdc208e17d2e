/* Streams, for whoever treats values of all types alike. Worker only. */
#include <string.h>

#include "types/stream/store/stream-local.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "types/common/store/methods.h"
#include "bulkhead/base/panic.h"
#include "reclaim/defrag-local.h"

/* Where counting blocks stops: from here on a value is freed in steps anyway. */
enum { BLOCKS_COUNTED_MAX = 4096 };

/* ---- freeing --------------------------------------------------------------------------------- */

static uint64_t blocks(const void *value)
{
	const struct stream *s = value;
	uint64_t n = otree_blocks(&s->nodes) + s->nodes.count + otree_blocks(&s->groups);
	if (s->idmp != NULL)
		n += 1 + value_ops_stream_idmp.blocks(s->idmp);
	for (struct otree_pos pos = otree_first(&s->groups);
	     !otree_is_end(pos) && n < BLOCKS_COUNTED_MAX; pos = otree_next(pos))
		n += 1 + value_ops_stream_group.blocks(stream_group_at(pos));
	return n;
}

/* Frees the last group, or a part of it. */
static void shed_group(struct shard *sh, struct stream *s, unsigned n)
{
	struct stream_group *g = stream_group_at(otree_last(&s->groups));
	if (!value_ops_stream_group.shed(sh, g, n))
		return;
	const struct stream_name name = stream_group_name(g);
	(void)otree_remove(sh, &s->groups, &stream_group_type, &name);
	arena_free(sh, g);
}

static bool shed(struct shard *sh, void *value, unsigned n)
{
	struct stream *s = value;
	size_t freed = 0;
	tx_touch(sh, &s->state, sizeof(s->state));
	s->state = STREAM_SHED;
	while (s->nodes.count > 0 && freed < n)
		freed += 1 + otree_shed(sh, &s->nodes, &stream_item_type, stream_item_free, sh);
	if (s->nodes.count > 0)
		return false;
	if (s->idmp != NULL) {
		if (!value_ops_stream_idmp.shed(sh, s->idmp, n))
			return false;
		arena_free(sh, s->idmp);
		tx_touch(sh, &s->idmp, sizeof(s->idmp));
		s->idmp = NULL;
	}
	if (s->groups.count > 0)
		shed_group(sh, s, n);
	return s->groups.count == 0;
}

/* ---- memory ---------------------------------------------------------------------------------- */

static uint64_t bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	const struct stream *s = value;
	uint64_t seen = 0, sum = 0;
	for (struct otree_pos pos = otree_first(&s->nodes);
	     !otree_is_end(pos) && (samples == 0 || seen < samples);
	     pos = otree_next(pos), seen++) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		sum += arena_usable(sh, item->ptr);
	}
	if (seen < s->nodes.count)
		sum = (uint64_t)((double)sum / (double)seen * (double)s->nodes.count);
	sum += arena_usable(sh, s) + otree_bytes(&s->nodes, &stream_item_type) +
	       otree_bytes(&s->groups, &stream_group_type);
	OTREE_EACH (pos, &s->groups)
		sum += stream_group_bytes(sh, stream_group_at(pos));
	return sum + (s->idmp != NULL ? value_ops_stream_idmp.bytes(sh, s->idmp, samples) : 0);
}

/* ---- copying --------------------------------------------------------------------------------- */

static void copy_nodes(struct shard *sh, struct stream *to, const struct stream *from)
{
	uint64_t n = 0;
	struct stream_item *items = mem_alloc((from->nodes.count + 1) * sizeof(*items));
	OTREE_EACH (pos, &from->nodes) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const struct stream_node *node = item->ptr;
		size_t size = sizeof(*node) + node->bytes;
		items[n] = (struct stream_item){ item->id, arena_alloc(sh, size) };
		memcpy(items[n++].ptr, node, size);
	}
	otree_build(sh, &to->nodes, &stream_item_type, items, n);
	mem_free(items);
}

static void copy_groups(struct shard *sh, struct stream *to, const struct stream *from)
{
	uint64_t n = 0;
	struct stream_group **groups = mem_alloc((from->groups.count + 1) * sizeof(*groups));
	OTREE_EACH (pos, &from->groups)
		groups[n++] = stream_group_copy(sh, stream_group_at(pos));
	otree_build(sh, &to->groups, &stream_group_type, groups, n);
	mem_free(groups);
}

static void *copy(struct shard *sh, const void *value)
{
	const struct stream *from = value;
	struct stream *to = stream_create(sh);
	to->length = from->length;
	to->last = from->last;
	to->added = from->added;
	to->max_deleted = from->max_deleted;
	copy_nodes(sh, to, from);
	copy_groups(sh, to, from);
	stream_idmp_copy(sh, to, from);
	to->state = STREAM_ALIVE;
	return to;
}

/* ---- meaning --------------------------------------------------------------------------------- */

static void digest_entry(struct stream_entry *e, uint8_t sum[VALUE_DIGEST_BYTES])
{
	value_digest_next(sum, &e->id, sizeof(e->id), &e->fields, sizeof(e->fields));
	for (uint64_t i = 0; i < e->fields; i++) {
		char digits[2][PACK_DIGITS_MAX];
		const uint8_t *name, *value;
		uint64_t name_len, value_len;
		stream_entry_pair(e, &name, &value);
		name = pack_text(name, digits[0], &name_len);
		value = pack_text(value, digits[1], &value_len);
		value_digest_next(sum, name, name_len, value, value_len);
	}
}

static void digest_idmp(const struct stream *s, uint8_t sum[VALUE_DIGEST_BYTES])
{
	const struct stream_idmp_facts *f = &s->idmp->facts;
	const uint64_t facts[] = { f->duration_s, f->max_size }; /* counters differ between nodes */
	value_digest_next(sum, facts, sizeof(facts), NULL, 0);
	for (uint64_t i = 0; i < stream_idmp_count(s); i++) {
		const struct stream_idmp_record r = stream_idmp_at(s, IDMP_BY_NAME, i);
		value_digest_next(sum, r.producer.bytes, r.producer.len, r.iid.bytes, r.iid.len);
		value_digest_next(sum, &r.id, sizeof(r.id), NULL, 0);
	}
}

static void digest(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	const struct stream *s = value;
	const uint64_t facts[] = { s->length,         s->last.ms,         s->last.seq,    s->added,
				   s->max_deleted.ms, s->max_deleted.seq, s->groups.count };
	struct stream_walk w;
	struct stream_entry e;
	stream_walk_init(&w, s, STREAM_ID_MIN, STREAM_ID_MAX, false);
	while (stream_walk_next(&w, &e))
		digest_entry(&e, sum);
	value_digest_next(sum, facts, sizeof(facts), NULL, 0);
	if (s->idmp != NULL)
		digest_idmp(s, sum);
	OTREE_EACH (pos, &s->groups)
		stream_group_digest(stream_group_at(pos), sum);
}

static void emit(struct shard *sh, const struct effect *base, const void *value)
{
	const struct stream *s = value;
	struct stream_walk w;
	struct stream_entry e;
	struct buf elements = { 0 };

	stream_walk_init(&w, s, STREAM_ID_MIN, STREAM_ID_MAX, false);
	while (stream_walk_next(&w, &e))
		stream_tell_entry(sh->sink, base, &e, &elements);
	buf_free(&elements);
	stream_tell_rest(sh->sink, base, s);
}

/* ---- checking -------------------------------------------------------------------------------- */

struct check {
	struct value_check *c;
	const char *why;
	uint64_t live, quiet_groups;
	struct stream_id last; /* of the entries so far */
};

static bool fail(struct check *k, const char *why)
{
	k->why = why;
	return false;
}

/* A number among `left` elements at *p. */
static bool take_number(const uint8_t **p, uint64_t *left, int64_t *ret)
{
	if (*left == 0)
		return false;
	struct pack_value v = pack_get(*p);
	*p += pack_element_size(*p);
	*left -= 1;
	*ret = v.number;
	return v.bytes == NULL;
}

/* One entry among `left` well-formed elements. */
static bool check_entry(struct check *k, const struct stream_item *item, const uint8_t **p,
			uint64_t *left, uint64_t *ret_live)
{
	const struct stream_node *node = item->ptr;
	int64_t flags, ms, seq, fields = node->names, count;
	uint64_t before = *left;
	if (!take_number(p, left, &flags) || !take_number(p, left, &ms) ||
	    !take_number(p, left, &seq) ||
	    (flags & ~(STREAM_ENTRY_DELETED | STREAM_ENTRY_SAME_NAMES)) != 0)
		return fail(k, "an entry of a stream without a head");
	bool has_names = (flags & STREAM_ENTRY_SAME_NAMES) == 0;
	if (has_names && !take_number(p, left, &fields))
		return fail(k, "an entry of a stream without fields");
	uint64_t values = (uint64_t)fields * (has_names ? 2 : 1);
	if (fields <= 0 || (uint64_t)fields > *left || values >= *left)
		return fail(k, "an entry of a stream that is cut off");
	for (uint64_t i = 0; i < values; i++)
		*p += pack_element_size(*p);
	*left -= values;
	uint64_t elements = before - *left;
	if (!take_number(p, left, &count) || (uint64_t)count != elements)
		return fail(k, "an entry of a stream with a wrong count");
	struct stream_id id = { item->id.ms + (uint64_t)ms, item->id.seq + (uint64_t)seq };
	/* After XSETID a removed entry may be above those behind it. */
	if (flags & STREAM_ENTRY_DELETED)
		return true;
	if (stream_id_compare(id, k->last) <= 0 || stream_id_compare(id, item->id) < 0)
		return fail(k, "entries of a stream that are not in order");
	k->last = id;
	*ret_live += 1;
	return true;
}

static bool check_node(void *arg_item, void *arg)
{
	const struct stream_item *item = arg_item;
	const struct stream_node *node = item->ptr;
	struct check *k = arg;
	uint64_t names, left, entries = 0, live = 0;
	if (!k->c->claim(k->c, node, sizeof(*node)))
		return false;
	if (node->bytes > arena_usable(k->c->sh, node) - sizeof(*node) ||
	    node->names_bytes > node->bytes || !pack_check(node->data, node->names_bytes, &names) ||
	    names != node->names ||
	    !pack_check(node->data + node->names_bytes, node->bytes - node->names_bytes, &left))
		return fail(k, "a node of a stream that is damaged");
	for (const uint8_t *p = node->data + node->names_bytes; left > 0; entries++)
		if (!check_entry(k, item, &p, &left, &live))
			return false;
	if (live == 0 || live != node->live || entries != (uint64_t)node->live + node->dead)
		return fail(k, "a node of a stream that counts wrongly");
	k->live += live;
	return true;
}

static bool check_group(void *item, void *arg)
{
	struct check *k = arg;
	const struct stream_group *g = *(struct stream_group **)item;
	if (!value_ops_stream_group.check(k->c, g, &k->why))
		return false;
	k->quiet_groups += g->standing == STANDING_QUIET;
	return true;
}

static bool check(struct value_check *c, const void *value, const char **ret_why)
{
	const struct stream *s = value;
	struct check k = { .c = c };
	const struct otree_check nodes = { value_claim_block, check_node, &k };
	const struct otree_check groups = { value_claim_block, check_group, &k };
	const char *why = NULL;
	if (!c->claim(c, s, sizeof(*s)))
		return false;
	if (!otree_verify(&s->nodes, &stream_item_type, &nodes, &why) ||
	    !otree_verify(&s->groups, &stream_group_type, &groups, &why)) {
		*ret_why = k.why != NULL ? k.why : why;
		return false;
	}
	if (s->idmp != NULL && !value_ops_stream_idmp.check(c, s->idmp, ret_why))
		return false;
	if (s->state == STREAM_SHED)
		return true;
	if (k.live != s->length || k.quiet_groups != s->quiet_groups ||
	    stream_id_compare(k.last, s->last) > 0) {
		*ret_why = "a stream that counts wrongly";
		return false;
	}
	return true;
}

/* ---- defragmenting --------------------------------------------------------------------------- */

/* Where two structures point to a block, the walk over one moves it and updates the other. */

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
	OTREE_EACH (pos, &(*ref)->pending) {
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
		struct otree_pos pos = otree_at(&g->consumers, c->consumer);
		struct stream_consumer **consumer = otree_item(&stream_consumer_type, pos);
		if (defrag_otree(d, &(*consumer)->pending, &stream_item_type, at, NULL, NULL))
			c->consumer++;
	} else {
		*c = (struct defrag_cursor){ .phase = PHASE_GROUP_PENDING, .group = c->group + 1 };
	}
}

/* Idempotency records stay in place: they are short-lived, and three trees name each. */
static bool stream_defrag(struct defrag *d, void *value)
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
		step_group(d, stream_group_at(otree_at(&s->groups, c->group)), c);
	} else {
		return true;
	}
	return false;
}

static const struct value_ops value_ops_stream = {
	MANY_BLOCKS_METHODS(copy, digest, check, emit, blocks, shed, bytes, stream_defrag),
};

/* Reading does not consume an entry. */
static uint64_t supply(const struct entry *e)
{
	(void)e;
	return UINT64_MAX;
}

const struct type_ops stream_value = {
	.encodings[ENCODING_STREAM] = &value_ops_stream,
	.encodings[STREAM_GROUP_ENCODING] = &value_ops_stream_group,
	.encodings[STREAM_IDMP_ENCODING] = &value_ops_stream_idmp,
	.supply = supply,
};
