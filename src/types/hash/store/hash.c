/* Hashes whatever their encoding: reading them, and when one becomes another.
 *
 * A hash begins as a pack. It becomes a table with the first text or the first field over the
 * limits, and triples with the first field that expires; never back, as in Redis. */
#include "types/hash/store/hash-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"

/* Fields in a pack at most, whatever the settings say. */
enum { PACK_FIELDS_MAX = PACK_COUNT_MAX / 3 };
/* What heads, lengths and an expiry add to the texts of a field, at most. */
enum { FIELD_OVERHEAD_MAX = 40 };
/* The same for a usual name and value, and the element of an expiry. */
enum { SHORT_PAIR_OVERHEAD = 4, EXPIRY_BYTES = 10 };

static bool is_hidden(uint64_t expire_ms, uint64_t now_ms)
{
	return expire_ms != 0 && expire_ms <= now_ms;
}

/* ---- looking ---- */

uint64_t hash_fields(const struct hash *h)
{
	if (h->encoding == ENCODING_HASHTABLE)
		return ((const struct hash_table *)h->value)->fields.count;
	return ((const struct pack *)h->value)->count / hash_pack_width(h->encoding);
}

uint64_t hash_earliest(const struct hash *h)
{
	if (h->encoding == ENCODING_HASHTABLE) {
		const struct hash_table *t = h->value;
		struct otree_pos first = otree_first(&t->expiring);
		if (otree_is_end(first))
			return 0;
		return ((struct hash_due *)otree_item(&hash_due_type, first))->expire_ms;
	}
	const uint8_t *at = pack_first(h->value);
	return at != NULL ? hash_pack_expire(h->value, hash_pack_width(h->encoding), at) : 0;
}

void hash_earliest_item(const struct hash *h, struct hash_item *ret)
{
	if (h->encoding == ENCODING_HASHTABLE) {
		const struct hash_table *t = h->value;
		const struct hash_due *due = otree_item(&hash_due_type, otree_first(&t->expiring));
		hash_table_item(due->field, ret);
		return;
	}
	hash_pack_item(h->value, hash_pack_width(h->encoding), pack_first(h->value), ret);
}

bool hash_is_over(const struct hash *h, uint64_t now_ms)
{
	if (h->encoding == ENCODING_HASHTABLE) {
		const struct hash_table *t = h->value;
		if (t->expiring.count != t->fields.count || t->fields.count == 0)
			return false;
		const struct hash_due *due = otree_item(&hash_due_type, otree_last(&t->expiring));
		return due->expire_ms <= now_ms;
	}
	if (h->encoding != ENCODING_LISTPACK_EX)
		return false;
	const uint8_t *last = pack_last(h->value);
	return last != NULL && is_hidden((uint64_t)pack_get(last).number, now_ms);
}

/* Fields that have expired. */
static uint64_t count_hidden(const struct hash *h, uint64_t now_ms)
{
	const uint8_t *at = NULL;
	uint64_t n = 0;
	if (h->encoding == ENCODING_HASHTABLE) {
		const struct hash_due key = { .expire_ms = now_ms + 1 };
		const struct hash_table *t = h->value;
		return otree_rank(&t->expiring, &hash_due_type, &key);
	}
	while ((at = hash_pack_next(h->value, 3, at)) != NULL &&
	       is_hidden(hash_pack_expire(h->value, 3, at), now_ms))
		n++;
	return n;
}

uint64_t hash_count(const struct entry *e, uint64_t now_ms)
{
	struct hash h = hash_of(e);
	uint64_t n = hash_fields(&h);
	return is_hidden(hash_earliest(&h), now_ms) ? n - count_hidden(&h, now_ms) : n;
}

uint64_t hash_first_expiry(const struct entry *e)
{
	struct hash h = hash_of(e);
	return hash_earliest(&h);
}

bool hash_find(const struct entry *e, uint64_t now_ms, const void *field, uint64_t len,
	       struct hash_item *ret)
{
	struct hash h = hash_of(e);
	if (h.encoding == ENCODING_HASHTABLE) {
		const struct hash_field *f = hash_table_find(h.value, field, len);
		if (f == NULL)
			return false;
		hash_table_item(f, ret);
	} else {
		unsigned width = hash_pack_width(h.encoding);
		const uint8_t *at = hash_pack_find(h.value, width, field, len);
		if (at == NULL)
			return false;
		hash_pack_item(h.value, width, at, ret);
	}
	return !is_hidden(ret->expire_ms, now_ms);
}

struct visit {
	uint64_t now_ms;
	hash_visit_fn visit;
	void *arg;
};

static void visit_field(void *field, void *arg)
{
	const struct visit *v = arg;
	struct hash_item item;
	hash_table_item(field, &item);
	if (!is_hidden(item.expire_ms, v->now_ms))
		v->visit(&item, v->arg);
}

static void visit_pack(const struct hash *h, const struct visit *v)
{
	unsigned width = hash_pack_width(h->encoding);
	const uint8_t *at = NULL;
	while ((at = hash_pack_next(h->value, width, at)) != NULL) {
		struct hash_item item;
		hash_pack_item(h->value, width, at, &item);
		if (!is_hidden(item.expire_ms, v->now_ms))
			v->visit(&item, v->arg);
	}
}

static uint64_t scan(const struct hash *h, uint64_t cursor, struct visit *v)
{
	if (h->encoding == ENCODING_HASHTABLE)
		return dict_scan(&((struct hash_table *)h->value)->fields, cursor, visit_field, v);
	visit_pack(h, v);
	return 0;
}

uint64_t hash_scan(const struct entry *e, uint64_t now_ms, uint64_t cursor, hash_visit_fn visit,
		   void *arg)
{
	struct hash h = hash_of(e);
	return scan(&h, cursor, &(struct visit){ now_ms, visit, arg });
}

void hash_value_each(enum value_encoding encoding, const void *value, uint64_t now_ms,
		     hash_visit_fn visit, void *arg)
{
	const struct hash h = { .encoding = (uint8_t)encoding, .value = (void *)value };
	struct visit v = { now_ms, visit, arg };
	uint64_t cursor = 0;
	do {
		cursor = scan(&h, cursor, &v);
	} while (cursor != 0);
}

void hash_each(const struct entry *e, uint64_t now_ms, hash_visit_fn visit, void *arg)
{
	hash_value_each(entry_encoding(e), entry_value(e), now_ms, visit, arg);
}

/* ---- places ---- */

void hash_item_at(const struct entry *e, hash_ref ref, struct hash_item *ret)
{
	struct hash h = hash_of(e);
	if (h.encoding == ENCODING_HASHTABLE)
		hash_table_item(ref, ret);
	else
		hash_pack_item(h.value, hash_pack_width(h.encoding), ref, ret);
}

struct collect {
	uint64_t now_ms;
	hash_ref *out;
	uint64_t n;
};

static void collect_field(void *field, void *arg)
{
	struct collect *c = arg;
	if (!is_hidden(hash_field_expire(field), c->now_ms))
		c->out[c->n++] = field;
}

uint64_t hash_refs(const struct entry *e, uint64_t now_ms, hash_ref *out)
{
	struct hash h = hash_of(e);
	struct collect c = { .now_ms = now_ms, .out = out };
	if (h.encoding == ENCODING_HASHTABLE) {
		const struct hash_table *t = h.value;
		uint64_t cursor = 0;
		do {
			cursor = dict_scan(&t->fields, cursor, collect_field, &c);
		} while (cursor != 0);
		return c.n;
	}
	unsigned width = hash_pack_width(h.encoding);
	const uint8_t *at = NULL;
	while ((at = hash_pack_next(h.value, width, at)) != NULL)
		if (!is_hidden(hash_pack_expire(h.value, width, at), now_ms))
			out[c.n++] = at;
	return c.n;
}

hash_ref hash_random(const struct entry *e, uint64_t now_ms, uint64_t rnd)
{
	const struct hash_table *t = entry_value(e);
	const struct hash_field *f = dict_random(&t->fields, rnd);
	return is_hidden(hash_field_expire(f), now_ms) ? NULL : f;
}

/* ---- changing ---- */

static void to_table(struct shard *sh, struct hash *h)
{
	struct hash_table *t = hash_table_create(sh, h->has_dots);
	unsigned width = hash_pack_width(h->encoding);
	const uint8_t *at = NULL;
	for (uint64_t i = 0; (at = hash_pack_next(h->value, width, at)) != NULL; i++) {
		struct hash_item item;
		hash_pack_item(h->value, width, at, &item);
		const struct stored_value value = { item.value, item.value_len, false };
		const struct hash_field *f =
			hash_table_put(sh, t, item.field, item.field_len, value, item.expire_ms);
		if (h->dots != NULL)
			dot_init(hash_field_slot(f), dot_array_get(h->dots, i));
	}
	arena_free(sh, h->value);
	dot_array_free(sh, h->dots);
	*h = (struct hash){ .encoding = ENCODING_HASHTABLE,
			    .value = t,
			    .has_dots = h->has_dots,
			    .may_compress = h->may_compress };
}

static void to_triples(struct shard *sh, struct hash *h)
{
	struct pack *old = h->value;
	struct pack *pk = pack_create(sh, pack_bytes(old) + old->count, true);
	const uint8_t *at = NULL;
	while ((at = hash_pack_next(old, 2, at)) != NULL) {
		struct hash_item item;
		hash_pack_item(old, 2, at, &item);
		hash_pack_add(sh, &pk, 3, item.field, item.field_len, item.value, item.value_len,
			      0);
	}
	arena_free(sh, old);
	h->encoding = ENCODING_LISTPACK_EX;
	h->value = pk;
}

/* Would a pack be too big with this field? */
static bool needs_table(const struct shard *sh, const struct hash *h, uint64_t field_len,
			uint64_t value_len, bool is_new)
{
	const struct encoding_limits *limits = &sh->limits;
	uint64_t fields = is_new + (h->value != NULL ? hash_fields(h) : 0);
	uint64_t bytes = h->value != NULL ? pack_bytes(h->value) : 0;
	return field_len > limits->hash_listpack_value || value_len > limits->hash_listpack_value ||
	       (is_new && (fields > limits->hash_listpack_entries || fields > PACK_FIELDS_MAX)) ||
	       bytes + field_len + value_len + FIELD_OVERHEAD_MAX > PACK_COLLECTION_BYTES_MAX;
}

static void create(struct shard *sh, struct hash *h, uint64_t field_len, uint64_t value_len,
		   bool expires)
{
	if (needs_table(sh, h, field_len, value_len, true)) {
		h->encoding = ENCODING_HASHTABLE;
		h->value = hash_table_create(sh, h->has_dots);
	} else {
		h->encoding = expires ? ENCODING_LISTPACK_EX : ENCODING_LISTPACK;
		const uint64_t overhead = SHORT_PAIR_OVERHEAD + (expires ? EXPIRY_BYTES : 0);
		h->value = pack_create(sh, field_len + value_len + overhead, true);
	}
}

static bool table_put(struct shard *sh, struct hash *h, const void *field, uint64_t field_len,
		      const void *value, uint64_t value_len, uint64_t expire_ms)
{
	struct hash_table *t = h->value;
	uint64_t count = t->fields.count;
	const struct stored_value stored =
		h->may_compress ? compress_for_write(sh, value, value_len)
				: (struct stored_value){ value, value_len, false };
	h->slot = dot_slot_at(
		hash_field_slot(hash_table_put(sh, t, field, field_len, stored, expire_ms)));
	return t->fields.count > count;
}

static void pack_take(struct shard *sh, struct hash *h, struct pack **pk, const uint8_t *at)
{
	unsigned width = hash_pack_width(h->encoding);
	if (h->has_dots)
		dot_array_remove(sh, &h->dots, (*pk)->count / width, pack_index(*pk, at) / width,
				 1);
	(void)pack_remove(sh, pk, at, width);
}

static bool pack_put(struct shard *sh, struct hash *h, const void *field, uint64_t field_len,
		     const void *value, uint64_t value_len, uint64_t expire_ms)
{
	unsigned width = hash_pack_width(h->encoding);
	const uint8_t *at = hash_pack_find(h->value, width, field, field_len);
	uint64_t had = at != NULL ? hash_pack_expire(h->value, width, at) : 0;
	bool is_new = at == NULL;
	if (expire_ms == HASH_TTL_KEEP)
		expire_ms = had;
	if (needs_table(sh, h, field_len, value_len, is_new)) {
		to_table(sh, h);
		return table_put(sh, h, field, field_len, value, value_len, expire_ms);
	}
	if (expire_ms != 0 && width == 2) {
		to_triples(sh, h);
		width = 3;
		at = hash_pack_find(h->value, width, field, field_len);
	}
	struct pack *pk = h->value;
	if (at != NULL && expire_ms == had) {
		if (h->has_dots)
			h->slot = dot_slot_in_array(pack_index(pk, at) / width, pk->count / width);
		(void)pack_replace(sh, &pk, pack_next(pk, at), value, value_len, PACK_TIGHT);
	} else {
		if (at != NULL)
			pack_take(sh, h, &pk, at);
		at = hash_pack_add(sh, &pk, width, field, field_len, value, value_len, expire_ms);
		if (h->has_dots) {
			h->slot = dot_slot_in_array(pack_index(pk, at) / width, pk->count / width);
			dot_array_insert(sh, &h->dots, h->slot.count - 1, h->slot.index);
		}
	}
	h->value = pk;
	return is_new;
}

bool hash_put(struct shard *sh, struct hash *h, const void *field, uint64_t field_len,
	      const void *value, uint64_t value_len, uint64_t expire_ms)
{
	if (h->value == NULL)
		create(sh, h, field_len, value_len, expire_ms != 0 && expire_ms != HASH_TTL_KEEP);
	if (h->encoding == ENCODING_HASHTABLE)
		return table_put(sh, h, field, field_len, value, value_len, expire_ms);
	return pack_put(sh, h, field, field_len, value, value_len, expire_ms);
}

void hash_take(struct shard *sh, struct hash *h, const void *field, uint64_t len)
{
	if (h->encoding == ENCODING_HASHTABLE) {
		hash_table_take(sh, h->value, field, len);
		return;
	}
	unsigned width = hash_pack_width(h->encoding);
	struct pack *pk = h->value;
	const uint8_t *at = hash_pack_find(pk, width, field, len);
	BH_ASSERT(at != NULL);
	pack_take(sh, h, &pk, at);
	h->value = pk;
}

void hash_retime(struct shard *sh, struct hash *h, const void *field, uint64_t len,
		 uint64_t expire_ms)
{
	if (h->encoding == ENCODING_HASHTABLE) {
		h->slot = dot_slot_at(
			hash_field_slot(hash_table_retime(sh, h->value, field, len, expire_ms)));
		return;
	}
	struct hash_item item;
	unsigned width = hash_pack_width(h->encoding);
	const uint8_t *at = hash_pack_find(h->value, width, field, len);
	BH_ASSERT(at != NULL);
	hash_pack_item(h->value, width, at, &item);
	/* The pack moves its bytes before it has read the value. */
	void *value = mem_memdup(item.value, item.value_len);
	(void)pack_put(sh, h, field, len, value, item.value_len, expire_ms);
	mem_free(value);
}
