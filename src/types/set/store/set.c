/* Looking into sets of any encoding. Changes nothing. */
#include "types/set/store/set-local.h"

#include "bulkhead/base/hash.h"

/* ---- members ---- */

bool set_member_number(struct set_member *m)
{
	if (m->kind == SET_KIND_UNKNOWN)
		m->kind = num_parse_i64((const char *)m->bytes, m->len, &m->number)
				  ? SET_KIND_NUMBER
				  : SET_KIND_TEXT;
	return m->kind == SET_KIND_NUMBER;
}

uint64_t set_member_hash(struct set_member *m)
{
	if (!m->has_hash) {
		m->hash = hash_bytes(m->bytes, m->len);
		m->has_hash = true;
	}
	return m->hash;
}

static struct set_member set_number_member(int64_t number, char digits[NUM_I64_MAX])
{
	return (struct set_member){
		.bytes = (const uint8_t *)digits,
		.len = num_format_i64(digits, number),
		.kind = SET_KIND_NUMBER,
		.number = number,
	};
}

/* An element of a pack as a member; a number's text is written to `digits`. */
static struct set_member set_pack_member(const uint8_t *at, char digits[NUM_I64_MAX])
{
	struct pack_value v = pack_get(at);
	if (v.bytes == NULL)
		return set_number_member(v.number, digits);
	return (struct set_member){ .bytes = v.bytes, .len = v.len, .kind = SET_KIND_TEXT };
}

/* ---- values ---- */

uint64_t set_value_count(enum value_encoding encoding, const void *value)
{
	switch (encoding) {
	case ENCODING_INTSET:
		return ((const struct intset *)value)->count;
	case ENCODING_LISTPACK:
		return ((const struct pack *)value)->count;
	default:
		return ((const struct set_table *)value)->dict.count;
	}
}

const uint8_t *set_pack_find(const struct pack *pk, const struct set_member *m)
{
	return pack_find(pk, pack_first(pk), 0, m->bytes, m->len);
}

bool set_value_find(enum value_encoding encoding, const void *value, struct set_member *m,
		    struct set_place *ret)
{
	switch (encoding) {
	case ENCODING_INTSET:
		return set_member_number(m) && intset_find(value, m->number, &ret->index);
	case ENCODING_LISTPACK:
		ret->at = set_pack_find(value, m);
		return ret->at != NULL;
	default:
		ret->item = set_table_find(value, m);
		return ret->item != NULL;
	}
}

static bool each_of_intset(const struct intset *set, set_visit_fn visit, void *arg)
{
	char digits[NUM_I64_MAX];
	for (uint32_t i = 0; i < set->count; i++) {
		struct set_member m = set_number_member(intset_at(set, i), digits);
		if (!visit(&m, arg))
			return false;
	}
	return true;
}

static bool each_of_pack(const struct pack *pk, set_visit_fn visit, void *arg)
{
	char digits[NUM_I64_MAX];
	for (const uint8_t *at = pack_first(pk); at != NULL; at = pack_next(pk, at)) {
		struct set_member m = set_pack_member(at, digits);
		if (!visit(&m, arg))
			return false;
	}
	return true;
}

struct walk {
	set_visit_fn visit;
	void *arg;
	bool has_ended;
};

static void visit_item(void *item, void *arg)
{
	struct walk *w = arg;
	struct set_member m = set_item_member(item);
	if (!w->has_ended)
		w->has_ended = !w->visit(&m, w->arg);
}

static bool each_of_table(const struct set_table *t, set_visit_fn visit, void *arg)
{
	struct walk w = { .visit = visit, .arg = arg };
	uint64_t cursor = 0;
	do
		cursor = dict_scan(&t->dict, cursor, visit_item, &w);
	while (cursor != 0 && !w.has_ended);
	return !w.has_ended;
}

bool set_value_each(enum value_encoding encoding, const void *value, set_visit_fn visit, void *arg)
{
	switch (encoding) {
	case ENCODING_INTSET:
		return each_of_intset(value, visit, arg);
	case ENCODING_LISTPACK:
		return each_of_pack(value, visit, arg);
	default:
		return each_of_table(value, visit, arg);
	}
}

/* ---- entries ---- */

uint64_t set_count(const struct entry *e)
{
	return set_value_count(entry_encoding(e), entry_value(e));
}

bool set_each(const struct entry *e, set_visit_fn visit, void *arg)
{
	return set_value_each(entry_encoding(e), entry_value(e), visit, arg);
}

bool set_holds(const struct entry *e, struct set_member *m)
{
	struct set_place place;
	return set_value_find(entry_encoding(e), entry_value(e), m, &place);
}

uint64_t set_scan(const struct entry *e, uint64_t cursor, set_visit_fn visit, void *arg)
{
	struct walk w = { .visit = visit, .arg = arg };
	if (entry_encoding(e) == ENCODING_HASHTABLE) {
		const struct set_table *t = entry_value(e);
		return dict_scan(&t->dict, cursor, visit_item, &w);
	}
	(void)set_each(e, visit, arg);
	return 0;
}

struct set_place set_value_random(struct shard *sh, enum value_encoding encoding, const void *value)
{
	uint64_t rnd = shard_random(sh);
	uint64_t n = set_value_count(encoding, value);
	uint64_t index = (uint64_t)((unsigned __int128)rnd * n >> 64);
	switch (encoding) {
	case ENCODING_INTSET:
		return (struct set_place){ .index = (uint32_t)index };
	case ENCODING_LISTPACK:
		return (struct set_place){ .at = pack_at(value, (int64_t)index) };
	default:
		return (struct set_place){
			.item = dict_random(&((const struct set_table *)value)->dict, rnd)
		};
	}
}

struct set_member set_place_member(enum value_encoding encoding, const void *value,
				   const struct set_place *place, char digits[NUM_I64_MAX])
{
	switch (encoding) {
	case ENCODING_INTSET:
		return set_number_member(intset_at(value, place->index), digits);
	case ENCODING_LISTPACK:
		return set_pack_member(place->at, digits);
	default:
		return set_item_member(place->item);
	}
}

struct set_member set_random(struct shard *sh, const struct entry *e, char digits[NUM_I64_MAX])
{
	const void *value = entry_value(e);
	const struct set_place place = set_value_random(sh, entry_encoding(e), value);
	return set_place_member(entry_encoding(e), value, &place, digits);
}
