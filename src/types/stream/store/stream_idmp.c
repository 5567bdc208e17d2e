/* Idempotency records of streams. Each is a block that three trees name. Worker only.
 *
 * Records that were given up are a value of their own, so that they go in steps: first two of the
 * trees, then the last one with the blocks. */
#include <string.h>

#include "types/stream/store/stream-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "types/common/store/methods.h"

struct block {
	struct stream_id id;
	uint64_t dot;
	uint32_t producer_len, iid_len;
	uint8_t names[];
};

/* ---- trees; a key is a struct stream_idmp_record --------------------------------------------- */

static struct block *block_in(const void *item)
{
	return *(struct block *const *)item;
}

static struct stream_idmp_record record_in(const void *item)
{
	const struct block *b = block_in(item);
	return (struct stream_idmp_record){ { b->names, b->producer_len },
					    { b->names + b->producer_len, b->iid_len },
					    b->id,
					    b->dot };
}

static int compare(const void *item, const struct stream_idmp_record *key,
		   enum stream_idmp_order by)
{
	const struct stream_idmp_record r = record_in(item);
	int order = by == IDMP_BY_ENTRY ? stream_id_compare(r.id, key->id) : 0;
	if (order == 0)
		order = stream_name_compare(r.producer, key->producer);
	if (order == 0 && by == IDMP_BY_PRODUCER)
		order = stream_id_compare(r.id, key->id);
	return order != 0 ? order : stream_name_compare(r.iid, key->iid);
}

#define COMPARISONS(name, by) \
	static int compare_##name(const void *item, const void *key) \
	{ \
		return compare(item, key, by); \
	} \
	static int compare_items_##name(const void *a, const void *b) \
	{ \
		const struct stream_idmp_record key = record_in(b); \
		return compare(a, &key, by); \
	}
COMPARISONS(name, IDMP_BY_NAME)
COMPARISONS(producer, IDMP_BY_PRODUCER)
COMPARISONS(entry, IDMP_BY_ENTRY)

static const struct otree_type types[IDMP_ORDERS] = {
	[IDMP_BY_NAME] = { sizeof(struct block *), compare_name, compare_items_name, 0 },
	[IDMP_BY_PRODUCER] = { sizeof(struct block *), compare_producer, compare_items_producer,
			       0 },
	[IDMP_BY_ENTRY] = { sizeof(struct block *), compare_entry, compare_items_entry, 0 },
};

static void *find_item(const struct stream *s, const struct stream_idmp_record *r)
{
	if (s == NULL || s->idmp == NULL)
		return NULL;
	return otree_find(&s->idmp->records[IDMP_BY_NAME], &types[IDMP_BY_NAME], r);
}

/* ---- looking --------------------------------------------------------------------------------- */

struct stream_idmp_facts stream_idmp_facts_of(const struct shard *sh, const struct stream *s)
{
	if (s != NULL && s->idmp != NULL)
		return s->idmp->facts;
	return (struct stream_idmp_facts){ .duration_s = sh->limits.stream_idmp_duration_s,
					   .max_size = sh->limits.stream_idmp_max_size };
}

struct stream_idmp_record stream_idmp_at(const struct stream *s, enum stream_idmp_order order,
					 uint64_t rank)
{
	const struct otree_type *type = &types[order];
	return record_in(otree_item(type, otree_at(&s->idmp->records[order], rank)));
}

/* How many records lie before the producer's first one with an entry from `id` on. */
static uint64_t rank_of(const struct stream *s, struct stream_name producer, struct stream_id id)
{
	const struct stream_idmp_record key = { .producer = producer, .id = id };
	return otree_rank(&s->idmp->records[IDMP_BY_PRODUCER], &types[IDMP_BY_PRODUCER], &key);
}

uint64_t stream_idmp_count_of(const struct stream *s, struct stream_name producer)
{
	uint64_t end = rank_of(s, producer, STREAM_ID_MAX);
	while (end < stream_idmp_count(s) &&
	       stream_name_compare(stream_idmp_at(s, IDMP_BY_PRODUCER, end).producer, producer) ==
		       0)
		end++;
	return end - rank_of(s, producer, STREAM_ID_MIN);
}

struct stream_idmp_record stream_idmp_oldest_of(const struct stream *s, struct stream_name producer)
{
	return stream_idmp_at(s, IDMP_BY_PRODUCER, rank_of(s, producer, STREAM_ID_MIN));
}

bool stream_idmp_has_expired(const struct shard *sh, const struct stream *s, struct stream_id id)
{
	const uint64_t now_ms = shard_expiry_ms(sh);
	return id.ms < now_ms && now_ms - id.ms >= s->idmp->facts.duration_s * 1000;
}

bool stream_idmp_find(const struct stream *s, const struct stream_idmp_record *r,
		      struct stream_idmp_record *ret)
{
	const void *item = find_item(s, r);
	if (item != NULL)
		*ret = record_in(item);
	return item != NULL;
}

/* ---- changing -------------------------------------------------------------------------------- */

void stream_idmp_set(struct shard *sh, struct stream *s, const struct stream_idmp_facts *facts)
{
	if (s->idmp != NULL) {
		tx_touch(sh, &s->idmp->facts, sizeof(*facts));
		s->idmp->facts = *facts;
		return;
	}
	struct stream_idmp *idmp = arena_alloc(sh, sizeof(*idmp));
	*idmp = (struct stream_idmp){ .facts = *facts };
	tx_touch(sh, &s->idmp, sizeof(s->idmp));
	s->idmp = idmp;
}

void stream_idmp_drop(struct shard *sh, struct stream *s)
{
	if (s->idmp == NULL)
		return;
	value_release(sh, TYPE_STREAM << 4 | STREAM_IDMP_ENCODING, s->idmp);
	tx_touch(sh, &s->idmp, sizeof(s->idmp));
	s->idmp = NULL;
}

bool stream_idmp_remove(struct shard *sh, struct stream *s, const struct stream_idmp_record *r)
{
	const void *item = find_item(s, r);
	if (item == NULL)
		return false;
	struct block *b = block_in(item);
	const struct stream_idmp_record stored = record_in(item);
	for (unsigned by = 0; by < IDMP_ORDERS; by++) {
		bool found = otree_remove(sh, &s->idmp->records[by], &types[by], &stored);
		BH_ASSERT(found);
	}
	arena_free(sh, b);
	return true;
}

void stream_idmp_put(struct shard *sh, struct stream *s, const struct stream_idmp_record *r)
{
	const void *item = find_item(s, r);
	struct block *b = item != NULL ? block_in(item) : NULL;
	if (b != NULL && stream_id_compare(b->id, r->id) == 0) {
		tx_touch(sh, &b->dot, sizeof(b->dot));
		b->dot = r->dot;
		return;
	}
	if (b != NULL)
		(void)stream_idmp_remove(sh, s, r);
	b = arena_alloc(sh, sizeof(*b) + r->producer.len + r->iid.len);
	*b = (struct block){ r->id, r->dot, r->producer.len, r->iid.len };
	memcpy(b->names, r->producer.bytes, r->producer.len);
	memcpy(b->names + r->producer.len, r->iid.bytes, r->iid.len);
	for (unsigned by = 0; by < IDMP_ORDERS; by++)
		otree_insert(sh, &s->idmp->records[by], &types[by], r, &b);
}

/* ---- as a value ------------------------------------------------------------------------------ */

void stream_idmp_copy(struct shard *sh, struct stream *to, const struct stream *from)
{
	if (from->idmp != NULL)
		stream_idmp_set(sh, to, &from->idmp->facts);
	for (uint64_t i = 0; i < stream_idmp_count(from); i++) {
		const struct stream_idmp_record r = stream_idmp_at(from, IDMP_BY_NAME, i);
		stream_idmp_put(sh, to, &r);
	}
}

static uint64_t blocks(const void *value)
{
	const struct otree *t = &((const struct stream_idmp *)value)->records[IDMP_BY_NAME];
	return t->count + IDMP_ORDERS * otree_blocks(t);
}

/* Takes all records to be as large as the first. */
static uint64_t bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	const struct otree *t = &((const struct stream_idmp *)value)->records[IDMP_BY_NAME];
	const struct otree_type *type = &types[IDMP_BY_NAME];
	uint64_t sum = arena_usable(sh, value) + IDMP_ORDERS * otree_bytes(t, type);
	(void)samples;
	if (t->count > 0)
		sum += t->count * arena_usable(sh, block_in(otree_item(type, otree_first(t))));
	return sum;
}

static void free_block(void *item, void *sh)
{
	arena_free(sh, block_in(item));
}

static bool shed(struct shard *sh, void *value, unsigned n)
{
	struct stream_idmp *idmp = value;
	size_t freed = 0;
	tx_touch(sh, &idmp->state, sizeof(idmp->state));
	idmp->state = STREAM_SHED;
	for (unsigned by = IDMP_ORDERS; by-- > 0;) {
		while (idmp->records[by].count > 0 && freed < n)
			freed += 1 + otree_shed(sh, &idmp->records[by], &types[by],
						by == IDMP_BY_NAME ? free_block : NULL, sh);
	}
	return idmp->records[IDMP_BY_NAME].count == 0;
}

struct check {
	struct value_check *c;
	const struct stream_idmp *idmp;
};

static bool check_block(void *item, void *arg)
{
	struct check *k = arg;
	const struct block *b = block_in(item);
	return k->c->claim(k->c, b, sizeof(*b)) &&
	       (uint64_t)b->producer_len + b->iid_len <= arena_usable(k->c->sh, b) - sizeof(*b);
}

/* An item of another order must be a record that the tree by name has claimed. */
static bool check_indexed(void *item, void *arg)
{
	const struct check *k = arg;
	const struct block *b = block_in(item);
	const uint64_t usable = arena_block_bytes(k->c->sh, b);
	if (usable < sizeof(*b) || (uint64_t)b->producer_len + b->iid_len > usable - sizeof(*b))
		return false;
	const struct stream_idmp_record r = record_in(item);
	const void *named = otree_find(&k->idmp->records[IDMP_BY_NAME], &types[IDMP_BY_NAME], &r);
	return named != NULL && block_in(named) == b;
}

static bool check(struct value_check *c, const void *value, const char **ret_why)
{
	struct check k = { c, value };
	const char *why;
	*ret_why = "idempotency records of a stream that are damaged";
	if (!c->claim(c, value, sizeof(*k.idmp)))
		return false;
	for (unsigned by = 0; by < IDMP_ORDERS; by++) {
		const struct otree *t = &k.idmp->records[by];
		const struct otree_check how = { value_claim_block,
						 by == IDMP_BY_NAME ? check_block : check_indexed,
						 &k };
		if (!otree_verify(t, &types[by], &how, &why) ||
		    (t->count != k.idmp->records[IDMP_BY_NAME].count &&
		     k.idmp->state != STREAM_SHED))
			return false;
	}
	return true;
}

const struct value_ops value_ops_stream_idmp = {
	.blocks = blocks,
	.shed = shed,
	.bytes = bytes,
	.check = check,
};
