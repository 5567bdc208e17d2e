/* Hashes, for whoever treats values of all types alike. Worker only. */
#include "types/hash/store/hash-local.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "keyspace/mutate-local.h"
#include "types/common/store/methods.h"
#include "reclaim/defrag-local.h"
#include "bulkhead/store/dots.h"

/* ---- digests and effects: the same for all encodings ---- */

struct digest {
	uint8_t *sum;
	struct buf text;
};

static void digest_field(const struct hash_item *item, void *arg)
{
	struct digest *d = arg;
	const uint8_t *value = hash_item_value(item, NULL);
	if (item->expire_ms == 0) {
		value_digest_member(d->sum, item->field, item->field_len, value, item->value_len);
		return;
	}
	buf_clear(&d->text);
	buf_append(&d->text, &item->expire_ms, sizeof(item->expire_ms));
	buf_append(&d->text, value, item->value_len);
	value_digest_member(d->sum, item->field, item->field_len, d->text.data, d->text.len);
}

static void digest(enum value_encoding encoding, const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	struct digest d = { .sum = sum };
	hash_value_each(encoding, value, HASH_EVERY, digest_field, &d);
	buf_free(&d.text);
}

struct telling {
	struct shard *sh;
	const struct effect *base;
};

static void emit_field(const struct hash_item *item, void *arg)
{
	static struct expansion room; /* the sinks may read other fields */
	const struct telling *t = arg;
	struct effect e = value_effect(t->base, EFFECT_HASH_SET);
	e.member = item->field;
	e.member_len = item->field_len;
	e.value = hash_item_value(item, &room);
	e.value_len = item->value_len;
	e.expire_ms = item->expire_ms;
	mut_emit(t->sh, &e);
}

/* ---- packs ---- */

static const char damaged_pack[] = "a hash in a damaged pack";

static void digest_pairs(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	digest(ENCODING_LISTPACK, value, sum);
}

static void digest_triples(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	digest(ENCODING_LISTPACK_EX, value, sum);
}

static bool check_pairs(struct value_check *c, const void *value, const char **ret_why)
{
	return value_check_pack(c, value, 2, damaged_pack, ret_why);
}

/* By rising expiry, those without one last. */
static bool check_triples(struct value_check *c, const void *value, const char **ret_why)
{
	const struct pack *pk = value;
	const uint8_t *at = NULL;
	uint64_t before = 1;
	if (!value_check_pack(c, value, 3, damaged_pack, ret_why))
		return false;
	while ((at = hash_pack_next(pk, 3, at)) != NULL) {
		struct pack_value ttl = pack_get(pack_next(pk, pack_next(pk, at)));
		if (ttl.bytes != NULL || ttl.number < 0 ||
		    (ttl.number != 0 && (before == 0 || (uint64_t)ttl.number < before))) {
			*ret_why = "a hash whose fields are not in the order of their expiry";
			return false;
		}
		before = (uint64_t)ttl.number;
	}
	return true;
}

static void emit_pairs(struct shard *sh, const struct effect *base, const void *value)
{
	struct telling t = { .sh = sh, .base = base };
	hash_value_each(ENCODING_LISTPACK, value, HASH_EVERY, emit_field, &t);
}

static void emit_triples(struct shard *sh, const struct effect *base, const void *value)
{
	struct telling t = { .sh = sh, .base = base };
	hash_value_each(ENCODING_LISTPACK_EX, value, HASH_EVERY, emit_field, &t);
}

static const struct value_ops value_ops_hash_pack = {
	ONE_BLOCK_METHODS(value_copy_pack, digest_pairs, check_pairs, emit_pairs, image_of_pack,
			  image_to_pack),
	.read_bytes = reader_pack_bytes,
};

static bool has_field_ttl(void *value)
{
	const struct hash h = { .encoding = ENCODING_LISTPACK_EX, .value = value };
	return hash_earliest(&h) != 0;
}

static const struct value_ops value_ops_hash_pack_ex = {
	ONE_BLOCK_METHODS(value_copy_pack, digest_triples, check_triples, emit_triples,
			  image_of_pack, image_to_pack),
	.has_field_ttl = has_field_ttl,
};

/* ---- tables ---- */

static uint64_t table_blocks(const void *value)
{
	const struct hash_table *t = value;
	return t->fields.count + t->fields.chained + otree_blocks(&t->expiring);
}

struct shedding {
	struct shard *sh;
	struct hash_table *t;
};

static void free_field(void *field, void *arg)
{
	const struct shedding *s = arg;
	hash_table_free_field(s->sh, s->t, field);
}

/* The tree goes first: it names fields. */
static bool table_shed(struct shard *sh, void *value, unsigned blocks)
{
	struct hash_table *t = value;
	bool more = true;
	tx_touch(sh, t, sizeof(*t));
	t->is_shed = 1;
	for (unsigned n = 0; t->expiring.count > 0; n++) {
		if (n > blocks)
			return false;
		(void)otree_shed(sh, &t->expiring, &hash_due_type, NULL, NULL);
	}
	for (uint64_t n = 0; t->fields.table != NULL; n++) {
		if (n > blocks)
			return false;
		n += dict_shed(sh, &t->fields, free_field, &(struct shedding){ sh, t }, &more);
	}
	return true;
}

struct sizes {
	const struct shard *sh;
	uint64_t bytes;
};

static void add_size(void *field, void *arg)
{
	struct sizes *s = arg;
	s->bytes += arena_usable(s->sh, field);
}

/* Unlike in the other types, 0 samples give an estimate, because HRANDFIELD asks for that. */
static uint64_t table_bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	enum { BUCKET_SHARE = 12 };
	const struct hash_table *t = value;
	void *some[HASH_SAMPLES_MAX];
	struct sizes s = { sh, 0 };
	const uint64_t count = t->fields.count;
	const size_t n = samples < count ? hash_table_sample(t, samples, some) : 0;
	for (size_t i = 0; i < n; i++)
		add_size(some[i], &s);
	if (n > 0)
		s.bytes = (uint64_t)((unsigned __int128)s.bytes * count / n);
	for (uint64_t cursor = 0; samples >= count;) {
		if ((cursor = dict_scan(&t->fields, cursor, add_size, &s)) == 0)
			break;
	}
	return s.bytes + arena_usable(sh, t) + count * BUCKET_SHARE +
	       t->expiring.count * sizeof(struct hash_due);
}

static void *table_copy(struct shard *sh, const void *value)
{
	const struct value_head *head = value;
	return hash_table_copy(sh, value, head->has_dots);
}

static void table_digest(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	digest(ENCODING_HASHTABLE, value, sum);
}

static void table_emit(struct shard *sh, const struct effect *base, const void *value)
{
	struct telling t = { .sh = sh, .base = base };
	hash_value_each(ENCODING_HASHTABLE, value, HASH_EVERY, emit_field, &t);
}

/* ---- the check of a table ---- */

struct audit {
	struct value_check *c;
	const struct hash_table *t;
	uint64_t expiring, compressed;
};

static bool fits_block(const struct audit *a, const struct hash_field *f)
{
	return hash_field_bytes(f->field_len, hash_field_value_len(f) + dot_bytes(&a->t->head),
				(f->value_len & FIELD_TTL) != 0) <= arena_usable(a->c->sh, f);
}

static bool check_field(void *item, void *arg)
{
	struct audit *a = arg;
	const struct hash_field *f = item;
	if (!a->c->claim(a->c, f, sizeof(*f)) || !fits_block(a, f))
		return false;
	a->expiring += hash_field_expire(f) != 0;
	a->compressed += f->is_compressed;
	return !f->is_compressed || a->c->claim_compressed == NULL ||
	       a->c->claim_compressed(a->c, stored_as_compressed(hash_field_stored(f)));
}

/* The table was found good: what it holds can be looked at. */
static bool check_due(void *item, void *arg)
{
	const struct audit *a = arg;
	const struct hash_due *due = item;
	const struct hash_field *f = due->field;
	return arena_is_block(a->c->sh, f) && arena_usable(a->c->sh, f) >= sizeof(*f) &&
	       fits_block(a, f) && hash_field_expire(f) == due->expire_ms &&
	       dict_holds(&a->t->fields, hash_field_type.hash(f), f);
}

static bool table_check(struct value_check *c, const void *value, const char **ret_why)
{
	const struct hash_table *t = value;
	struct audit a = { .c = c, .t = t };
	const struct dict_check fields = { value_claim_block, check_field, &a };
	const struct otree_check expiring = { value_claim_block, check_due, &a };
	if (!c->claim(c, t, sizeof(*t)) ||
	    !dict_verify(&t->fields, &hash_field_type, &fields, ret_why) ||
	    !otree_verify(&t->expiring, &hash_due_type, &expiring, ret_why))
		return false;
	if (a.compressed != t->compressed) {
		*ret_why = "a hash is wrong about its compressed fields";
		return false;
	}
	if (t->is_shed == 0 && (a.expiring != t->expiring.count || t->fields.count == 0)) {
		*ret_why = "a hash whose index of expiring fields is not complete";
		return false;
	}
	return true;
}

/* ---- defragmenting a table: moving a field also updates the expiry index ---- */

enum { PHASE_ELEMENTS, PHASE_INDEX };

static void *move_field(struct defrag *d, void *old, void *arg)
{
	struct hash_field *field = defrag_block(d, old);
	if (field != old)
		hash_table_reindex(d->sh, arg, old, field);
	return field;
}

static bool hash_defrag(struct defrag *d, void *value)
{
	struct hash_table *t = value;
	struct defrag_cursor *c = &d->value;
	if (c->phase != PHASE_ELEMENTS)
		return defrag_otree(d, &t->expiring, &hash_due_type, &c->position, NULL, NULL);
	if (defrag_dict(d, &t->fields, &c->position, move_field, t))
		c->phase = PHASE_INDEX;
	return false;
}

/* ---- compressing and expanding a table: a field keeps its expiry and its dot ---- */

enum { FIELDS_MAX = 64 }; /* of one bucket; more are left to the next pass */

struct chosen {
	struct revision *revision;
	struct hash_field *fields[FIELDS_MAX];
	unsigned count;
};

static void choose(void *field, void *arg)
{
	struct chosen *c = arg;
	if (c->count < FIELDS_MAX && compress_considers(c->revision, hash_field_stored(field)))
		c->fields[c->count++] = field;
}

static uint64_t revise(struct revision *r, void *table, uint64_t cursor)
{
	struct hash_table *t = table;
	struct chosen c;
	c.revision = r;
	c.count = 0;
	cursor = dict_scan(&t->fields, cursor, choose, &c);
	for (unsigned i = 0; i < c.count; i++) {
		struct stored_value value = hash_field_stored(c.fields[i]);
		if (!compress_revise(r, &value))
			continue;
		tx_lock_partition(r->sh, r->key.partition);
		hash_table_restore(r->sh, t, c.fields[i], value);
	}
	return cursor;
}

static bool has_compressed(const void *table)
{
	return ((const struct hash_table *)table)->compressed > 0;
}

static uint64_t saved_bytes(const void *table, uint64_t samples)
{
	const struct hash_table *t = table;
	void *some[HASH_SAMPLES_MAX];
	uint64_t saved = 0;
	const size_t n = t->compressed > 0 ? hash_table_sample(t, samples, some) : 0;
	for (size_t i = 0; i < n; i++) {
		struct hash_item item;
		hash_table_item(some[i], &item);
		if (item.compressed.bytes != NULL && item.value_len > item.compressed.len)
			saved += item.value_len - item.compressed.len;
	}
	return n > 0 ? saved * t->fields.count / n : 0;
}

static const struct compress_ops hash_compression = { revise, has_compressed, saved_bytes };

static const struct value_ops value_ops_hash_table = {
	MANY_BLOCKS_METHODS(table_copy, table_digest, table_check, table_emit, table_blocks,
			    table_shed, table_bytes, hash_defrag),
	.compress = &hash_compression,
	.prefetched_dict = offsetof(struct hash_table, fields),
};

/* ---- the dots of fields ---- */

static uint64_t count(enum value_encoding encoding, const void *block)
{
	return ((const struct pack *)block)->count / hash_pack_width(encoding);
}

static uint64_t find_dot(const struct entry *e, const void *member, uint64_t len)
{
	if (entry_encoding(e) != ENCODING_HASHTABLE)
		return dots_find_in_pack(e, hash_pack_width(entry_encoding(e)), member, len);
	const struct hash_field *f = hash_table_find(entry_value(e), member, len);
	return f != NULL ? dot_load(hash_field_slot(f)) : 0;
}

static void visit_field(const struct hash_item *item, void *arg)
{
	struct element el = {
		.member = item->field,
		.member_len = item->field_len,
		.value = item->value,
		.value_len = item->value_len,
		.expire_ms = item->expire_ms,
		.compressed = item->compressed,
	};
	dots_visit(arg, &el);
}

static void each(const struct entry *e, struct element_walk *w)
{
	hash_each(e, HASH_EVERY, visit_field, w);
}

static uint64_t scan(const struct entry *e, uint64_t cursor, struct element_walk *w)
{
	return hash_scan(e, HASH_EVERY, cursor, visit_field, w);
}

static const struct element_ops hash_elements = {
	ELEMENT_METHODS(count, find_dot, each, scan, hash_table_copy),
};

const struct type_ops hash_value = {
	.encodings[ENCODING_LISTPACK] = &value_ops_hash_pack,
	.encodings[ENCODING_LISTPACK_EX] = &value_ops_hash_pack_ex,
	.encodings[ENCODING_HASHTABLE] = &value_ops_hash_table,
	.elements = &hash_elements,
	.read_count = hash_direct_count,
};
