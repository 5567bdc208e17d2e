/*
 * Small collections have the same bytes in a payload as in the store, so they can be stored as one
 * image instead of element by element. That is done only when the mutators would have built the
 * same value. Everything else, valid or not, is left to the type's reader.
 */
#include <string.h>

#include "bulkhead/store/arena.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/replicated.h"
#include "type.h"

enum { MEMBERS_MAX = 128 }; /* the search for duplicates is quadratic */
#define SCORE_MAX (1ll << 52)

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

static bool has_shape(struct rdb_listpack lp, const struct rdb_shape *shape)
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
		const bool is_score = !is_member && shape->has_scores;
		if (!is_canonical(at, size, is_score ? PACK_DIGITS_MAX : shape->text_max) ||
		    (is_score && !is_plain_score(at)) ||
		    (is_member && !shape->has_duplicates && !add_member(&members, at, size)))
			return false;
		has_text = has_text || pack_get(at).bytes != NULL;
	}
	return has_text || !shape->needs_text;
}

bool rdb_store_image(struct rdb_target *t, enum value_type type, enum value_encoding encoding,
		     const uint8_t *bytes, uint64_t len)
{
	const struct image image = { .type_enc = (uint8_t)(type << 4 | encoding),
				     .bytes = bytes,
				     .len = len };
	t->entry = rdb_may_add(t, 0) ? mut_image_set(t->sh, t->db, t->key, &image) : NULL;
	return t->entry != NULL;
}

bool rdb_store_pack(struct rdb_target *t, struct rdb_reader r, struct rdb_shape shape)
{
	struct rdb_listpack lp;
	struct rdb_string s;
	if (!shape.has_duplicates)
		shape.members_max = num_min(shape.members_max, MEMBERS_MAX);
	bool is_stored = rdb_get_string(&r, &s) && r.p == r.end &&
			 (shape.bytes_max == 0 || s.len <= shape.bytes_max) &&
			 rdb_listpack_open(&s, &lp) && has_shape(lp, &shape) &&
			 rdb_store_image(t, shape.type, ENCODING_LISTPACK, lp.at,
					 (uint64_t)(lp.end - lp.at));
	rdb_string_fini(&s);
	return is_stored;
}

bool rdb_read_compact(const struct rdb_type *type, struct rdb_target *t, uint8_t kind,
		      struct rdb_reader r)
{
	/* Replication needs a dot and an effect for each element. */
	if (replicated_is_recording(t->sh) || t->sh->arena->root->member.membership != 0)
		return false;
	return type->read_compact != NULL && rdb_rest(&r) <= RDB_COMPACT_BYTES_MAX &&
	       type->read_compact(t, kind, r);
}
