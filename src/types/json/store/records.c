#include "types/json/store/records.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/defrag.h"
#include "bulkhead/store/tx.h"
#include "types/json/store/tree-local.h"

struct records {
	struct value_head head;
	struct rope rope;
};

static struct rope *rope_of(const void *value)
{
	return &((struct records *)value)->rope;
}

const struct rope *json_records(const struct entry *e)
{
	static const struct rope empty;
	return e != NULL ? rope_of(entry_value(e)) : &empty;
}

struct json_record *json_records_from(const struct entry *e, struct json_bytes key)
{
	struct json_record *found = NULL;
	for (struct rope_link *l = json_records(e)->root; l != NULL;) {
		struct json_record *r = (struct json_record *)l;
		const bool is_before = json_bytes_compare(json_record_key(r), key) < 0;
		found = is_before ? found : r;
		l = l->child[is_before];
	}
	return found;
}

struct json_change json_record_change(const struct json_record *r)
{
	return (struct json_change){
		JSON_OP_PUT, json_record_key(r), json_record_value(r), { r->link.weight, 0 }
	};
}

/* ---- mutators ---- */

static struct records *create(struct shard *sh)
{
	return memset(arena_alloc(sh, sizeof(struct records)), 0, sizeof(struct records));
}

static void insert(struct shard *sh, struct rope *rope, struct json_change put, void *next)
{
	struct json_record *r = arena_alloc(sh, sizeof(*r) + put.member.len + put.value.len);
	r->key_len = (uint32_t)put.member.len;
	r->value_len = (uint32_t)put.value.len;
	memcpy(r->bytes, put.member.ptr, put.member.len);
	if (put.value.len > 0)
		memcpy(r->bytes + r->key_len, put.value.ptr, put.value.len);
	rope_insert(sh, rope, r, put.range.first, next);
}

static struct rope *open_records(struct json_key *k)
{
	struct entry_plan plan = { .type = TYPE_JSON,
				   .encoding = (enum value_encoding)JSON_ENCODING_RECORDS };
	tx_lock_partition(k->sh, k->key->partition);
	if (k->entry != NULL) {
		mut_renew(k->sh, k->entry);
	} else {
		plan.block = create(k->sh);
		k->entry = mut_place(k->sh, k->db, k->key, NULL, &plan);
	}
	return rope_of(entry_value(k->entry));
}

void mut_json_put(struct json_key *k, struct json_bytes key, uint32_t weight,
		  struct json_bytes value)
{
	const struct json_change put = { JSON_OP_PUT, key, value, { weight, 0 } };
	struct rope *rope = open_records(k);
	struct json_record *r = json_records_from(k->entry, key);
	const bool exists = r != NULL && json_bytes_equal(json_record_key(r), key);
	if (exists && r->value_len == value.len) {
		rope_set_weight(k->sh, r, weight);
		if (value.len > 0) {
			tx_touch(k->sh, r->bytes + r->key_len, value.len);
			memmove(r->bytes + r->key_len, value.ptr, value.len);
		}
	} else {
		insert(k->sh, rope, put, r);
		if (exists)
			rope_remove(k->sh, rope, r);
	}
	json_emit(k, put);
}

void mut_json_erase(struct json_key *k, struct json_bytes first, struct json_bytes end)
{
	struct json_record *r = json_records_from(k->entry, first), *next;
	if (r == NULL || json_bytes_compare(json_record_key(r), end) >= 0)
		return;
	struct rope *rope = open_records(k);
	for (const struct json_record *after = json_records_from(k->entry, end); r != after;
	     r = next) {
		next = rope_next(r);
		rope_remove(k->sh, rope, r);
	}
	json_emit(k, (struct json_change){ JSON_OP_ERASE, first, .value = end });
	if (rope->root == NULL) {
		mut_discard(k->sh, k->db, k->key, k->entry);
		k->entry = NULL;
	}
}

/* ---- value methods ---- */

static void *copy(struct shard *sh, const void *value)
{
	struct records *to = create(sh);
	for (const struct json_record *r = rope_at(rope_of(value), 0); r; r = rope_next(r))
		insert(sh, &to->rope, json_record_change(r), NULL);
	return to;
}

static void digest(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	for (const struct json_record *r = rope_at(rope_of(value), 0); r; r = rope_next(r))
		value_digest_next(sum, r->bytes, r->key_len + r->value_len, &r->link.weight,
				  sizeof(r->link.weight));
}

static bool is_intact(struct value_check *c, const void *value)
{
	struct json_bytes previous = { 0 };
	if (!c->claim(c, value, sizeof(struct records)) ||
	    !rope_check(c, rope_of(value), sizeof(struct json_record)))
		return false;
	for (const struct json_record *r = rope_at(rope_of(value), 0); r; r = rope_next(r)) {
		if (sizeof(*r) + r->key_len + r->value_len > arena_usable(c->sh, r) ||
		    json_bytes_compare(previous, json_record_key(r)) >= 0)
			return false;
		previous = json_record_key(r);
	}
	return true;
}

static bool check(struct value_check *c, const void *value, const char **ret_why)
{
	if (is_intact(c, value))
		return true;
	*ret_why = "corrupt metadata of a JSON document";
	return false;
}

static void emit(struct shard *sh, const struct effect *base, const void *value)
{
	for (const struct json_record *r = rope_at(rope_of(value), 0); r; r = rope_next(r)) {
		const struct effect put = json_effect(base, json_record_change(r));
		mut_emit(sh, &put);
	}
}

static uint64_t blocks(const void *value)
{
	return rope_sums(rope_of(value)).blocks;
}

static bool shed(struct shard *sh, void *value, unsigned limit)
{
	struct rope *rope = rope_of(value);
	for (; limit > 0 && rope->root != NULL; limit--)
		rope_remove(sh, rope, rope_at(rope, 0));
	return rope->root == NULL;
}

static uint64_t bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	const uint64_t count = blocks(value),
		       stride = samples > 0 && samples < count ? count / samples : 1;
	uint64_t sum = arena_usable(sh, value);
	for (uint64_t rank = 0; rank < count; rank += stride)
		sum += stride * arena_usable(sh, rope_at(rope_of(value), rank));
	return sum;
}

static bool defrag(struct defrag *d, void *value)
{
	void *record = rope_at(rope_of(value), d->value.position++);
	if (record != NULL)
		rope_defrag(d, rope_of(value), record);
	return d->value.position >= blocks(value);
}

const struct value_ops json_records_ops = {
	MANY_BLOCKS_METHODS(copy, digest, check, emit, blocks, shed, bytes, defrag),
};
