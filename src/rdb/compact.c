/*
 * Small collections have the same bytes in a payload as in the store, so they can be stored as one
 * image instead of element by element. That is done only when the mutators would have built the
 * same value. Everything else, valid or not, is left to the type's reader.
 */
#include <string.h>

#include "bulkhead/store/arena.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/replicated.h"
#include "rdb-local.h"

enum {
	MEMBERS_MAX = 128,     /* the search for duplicates is quadratic */
	LIST_BYTES_MAX = 4000, /* within the lowest list-max-listpack-size */
	INTSET_WORD = 4,
	VALUE_BYTES_MAX = 8 << 10,
};
#define SCORE_MAX (1ll << 52)

struct shape {
	enum value_type type;
	unsigned width; /* elements per member */
	uint64_t members_max, text_max;
};

static uint64_t at_most(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* Returns true if the element has the encoding that the store would give its text. */
static bool is_canonical(const uint8_t *at, uint64_t size, uint64_t text_max)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t len;
	const uint8_t *text = pack_text(at, digits, &len);
	return len <= text_max && pack_element_bytes(text, len) == size;
}

/* Only whole numbers have the same text in every version of Redis. */
static bool is_plain_score(const uint8_t *at)
{
	const struct pack_value v = pack_get(at);
	return v.bytes == NULL && v.number > -SCORE_MAX && v.number < SCORE_MAX;
}

struct members {
	unsigned count;
	const uint8_t *at[MEMBERS_MAX];
	uint64_t size[MEMBERS_MAX];
};

/* Returns false for a duplicate. */
static bool add_member(struct members *m, const uint8_t *at, uint64_t size)
{
	for (unsigned i = 0; i < m->count; i++) {
		if (m->size[i] == size && memcmp(m->at[i], at, size) == 0)
			return false;
	}
	m->at[m->count] = at;
	m->size[m->count++] = size;
	return true;
}

static bool has_shape(struct rdb_listpack lp, const struct shape *shape)
{
	struct members members;
	bool has_text = false;
	const uint8_t *at;
	members.count = 0;
	if (lp.count % shape->width != 0 || lp.count / shape->width > shape->members_max)
		return false;
	for (uint64_t i = 0; (at = rdb_listpack_next(&lp)) != NULL; i++) {
		const uint64_t size = (uint64_t)(lp.at - at);
		const bool is_member = i % shape->width == 0;
		const bool is_score = !is_member && shape->type == TYPE_ZSET;
		if (!is_canonical(at, size, is_score ? PACK_DIGITS_MAX : shape->text_max) ||
		    (is_score && !is_plain_score(at)) ||
		    (is_member && shape->type != TYPE_LIST && !add_member(&members, at, size)))
			return false;
		has_text = has_text || pack_get(at).bytes != NULL;
	}
	return has_text || shape->type != TYPE_SET; /* else it becomes an intset */
}

static bool store(struct rdb_target *t, enum value_type type, enum value_encoding encoding,
		  const uint8_t *bytes, uint64_t len)
{
	const struct image image = { .type_enc = (uint8_t)(type << 4 | encoding),
				     .bytes = bytes,
				     .len = len };
	t->entry = rdb_may_add(t, 0) ? mut_image_set(t->sh, t->db, t->key, &image) : NULL;
	return t->entry != NULL;
}

static bool store_pack(struct rdb_target *t, const struct rdb_string *s, struct shape shape)
{
	struct rdb_listpack lp;
	if (shape.type != TYPE_LIST)
		shape.members_max = at_most(shape.members_max, MEMBERS_MAX);
	return rdb_listpack_open(s, &lp) && has_shape(lp, &shape) &&
	       store(t, shape.type, ENCODING_LISTPACK, lp.at, (uint64_t)(lp.end - lp.at));
}

static bool store_list(struct rdb_target *t, const struct rdb_string *s)
{
	const int32_t limit = t->sh->limits.list_listpack_size;
	const uint64_t count_max = limit < 0 ? LIST_BYTES_MAX : (uint64_t)limit;
	return s->len <= LIST_BYTES_MAX && t->sh->list_large_bytes == 0 &&
	       store_pack(t, s, (struct shape){ TYPE_LIST, 1, count_max, LIST_BYTES_MAX });
}

/* A payload has the width before the count, the store after it. */
static bool store_intset(struct rdb_target *t, const struct rdb_string *s)
{
	uint8_t bytes[VALUE_BYTES_MAX];
	uint32_t count;
	if (s->len < 2 * INTSET_WORD || s->len > sizeof(bytes))
		return false;
	memcpy(bytes, s->bytes, s->len);
	memcpy(bytes, s->bytes + INTSET_WORD, INTSET_WORD);
	memcpy(bytes + INTSET_WORD, s->bytes, INTSET_WORD);
	memcpy(&count, bytes, sizeof(count));
	return count <= t->sh->limits.set_intset_entries &&
	       store(t, TYPE_SET, ENCODING_INTSET, bytes, s->len);
}

static bool store_string(struct rdb_target *t, uint8_t kind, const struct rdb_string *s)
{
	const struct encoding_limits *l = &t->sh->limits;
	switch (kind) {
	case RDB_HASH_LISTPACK:
		return store_pack(t, s,
				  (struct shape){ TYPE_HASH, 2, l->hash_listpack_entries,
						  l->hash_listpack_value });
	case RDB_ZSET_LISTPACK:
		return store_pack(t, s,
				  (struct shape){ TYPE_ZSET, 2, l->zset_listpack_entries,
						  l->zset_listpack_value });
	case RDB_SET_LISTPACK:
		return store_pack(t, s,
				  (struct shape){ TYPE_SET, 1, l->set_listpack_entries,
						  l->set_listpack_value });
	case RDB_SET_INTSET:
		return store_intset(t, s);
	default:
		return store_list(t, s);
	}
}

/* Moves the reader to the value's only string. Returns false if it has another form. */
static bool is_one_string(uint8_t kind, struct rdb_reader *r)
{
	enum { NODE_PACKED = 2 };
	uint64_t nodes, form;
	if (kind == RDB_LIST_QUICKLIST_2)
		return rdb_get_len(r, &nodes) && nodes == 1 && rdb_get_len(r, &form) &&
		       form == NODE_PACKED;
	return kind == RDB_HASH_LISTPACK || kind == RDB_ZSET_LISTPACK || kind == RDB_SET_LISTPACK ||
	       kind == RDB_SET_INTSET;
}

bool rdb_read_compact(struct rdb_target *t, uint8_t kind, struct rdb_reader r)
{
	struct rdb_string s;
	/* Replication needs a dot and an effect for each element. */
	if (replicated_is_recording(t->sh) || t->sh->arena->root->member.membership != 0 ||
	    rdb_rest(&r) > VALUE_BYTES_MAX || !is_one_string(kind, &r))
		return false;
	bool is_stored = rdb_get_string(&r, &s) && r.p == r.end && store_string(t, kind, &s);
	rdb_string_fini(&s);
	return is_stored;
}
