/* Sets, for whoever treats values of all types alike. */
#include "reclaim/defrag-local.h"
#include "types/set/store/set-local.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/image.h"
#include "keyspace/mutate-local.h"
#include "types/common/store/methods.h"
#include "bulkhead/store/dots.h"

static bool digest_member(struct set_member *m, void *arg)
{
	value_digest_member(arg, m->bytes, m->len, NULL, 0);
	return true;
}

struct emission {
	struct shard *sh;
	struct effect effect;
};

static bool emit_member(struct set_member *m, void *arg)
{
	struct emission *em = arg;
	em->effect.member = m->bytes;
	em->effect.member_len = m->len;
	mut_emit(em->sh, &em->effect);
	return true;
}

static void emit(struct shard *sh, const struct effect *base, enum value_encoding encoding,
		 const void *value)
{
	struct emission em = { sh, value_effect(base, EFFECT_SET_ADD) };
	(void)set_value_each(encoding, value, emit_member, &em);
}

/* --- intsets ---------------------------------------------------------------------------------- */

static void *copy_block(struct shard *sh, const void *value, uint64_t bytes)
{
	void *to = arena_alloc(sh, bytes);
	memcpy(to, value, bytes);
	return to;
}

static void *copy_intset(struct shard *sh, const void *value)
{
	return copy_block(sh, value, intset_bytes(value));
}

static void digest_intset(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	(void)set_value_each(ENCODING_INTSET, value, digest_member, sum);
}

static bool check_intset(struct value_check *c, const void *value, const char **ret_why)
{
	if (!c->claim(c, value, sizeof(struct intset)))
		return false;
	if (intset_verify(value, value_check_usable(c, value)))
		return true;
	*ret_why = "a damaged or empty intset";
	return false;
}

static void emit_intset(struct shard *sh, const struct effect *base, const void *value)
{
	emit(sh, base, ENCODING_INTSET, value);
}

static const uint8_t *intset_image(const void *value, uint64_t *ret_len)
{
	*ret_len = intset_bytes(value);
	return value;
}

static bool decode_intset(const void *value, struct buf *out)
{
	if (intset_is_plain(value))
		return false;
	intset_append_plain(value, out);
	return true;
}

static void *encode_intset(struct shard *sh, unsigned db, void *value)
{
	(void)db;
	return intset_shorten(sh, value);
}

static void *intset_from(struct shard *sh, const struct image *image)
{
	struct intset head;
	if (image->len < sizeof(head))
		return NULL;
	memcpy(&head, image->bytes, sizeof(head));
	if (!intset_is_plain(&head) || image->len != intset_bytes(&head))
		return NULL;
	return copy_block(sh, image->bytes, image->len);
}

static const struct value_ops value_ops_set_intset = {
	ONE_BLOCK_METHODS(copy_intset, digest_intset, check_intset, emit_intset, intset_image,
			  intset_from),
	.decode = decode_intset,
	.encode = encode_intset,
	.read_bytes = intset_direct_bytes,
};

/* --- packs ------------------------------------------------------------------------------------ */

static void digest_pack(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	(void)set_value_each(ENCODING_LISTPACK, value, digest_member, sum);
}

static bool check_pack(struct value_check *c, const void *value, const char **ret_why)
{
	return value_check_pack(c, value, 1, "a damaged or empty pack of a set", ret_why);
}

static void emit_pack(struct shard *sh, const struct effect *base, const void *value)
{
	emit(sh, base, ENCODING_LISTPACK, value);
}

static const struct value_ops value_ops_set_pack = {
	ONE_BLOCK_METHODS(value_copy_pack, digest_pack, check_pack, emit_pack, image_of_pack,
			  image_to_pack),
	.read_bytes = reader_pack_bytes,
};

/* --- tables ----------------------------------------------------------------------------------- */

static uint64_t blocks(const void *value)
{
	return ((const struct set_table *)value)->dict.count;
}

static void free_item(void *item, void *arg)
{
	arena_free(arg, item);
}

static bool shed(struct shard *sh, void *value, unsigned limit)
{
	struct set_table *t = value;
	bool more = true;
	for (size_t freed = 0; more && freed < limit; freed++)
		freed += dict_shed(sh, &t->dict, free_item, sh, &more);
	return !more;
}

struct sizes {
	const struct shard *sh;
	uint64_t seen, bytes;
};

static void add_size(void *item, void *arg)
{
	struct sizes *s = arg;
	s->bytes += arena_usable(s->sh, item);
	s->seen++;
}

static uint64_t bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	const struct set_table *t = value;
	struct sizes s = { .sh = sh };
	uint64_t cursor = 0;
	do
		cursor = dict_scan(&t->dict, cursor, add_size, &s);
	while (cursor != 0 && (samples == 0 || s.seen < samples));
	if (s.seen > 0 && s.seen < t->dict.count)
		s.bytes = (uint64_t)((double)s.bytes / (double)s.seen * (double)t->dict.count);
	return arena_usable(sh, t) + dict_bytes(&t->dict) + s.bytes;
}

static void *copy_table(struct shard *sh, const void *value)
{
	const struct value_head *head = value;
	return set_table_copy(sh, value, head->has_dots);
}

static void digest_table(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	(void)set_value_each(ENCODING_HASHTABLE, value, digest_member, sum);
}

struct audit {
	struct value_check *c;
	uint64_t dot_bytes;
};

static bool check_item(void *item, void *arg)
{
	const struct audit *a = arg;
	return a->c->claim(a->c, item, sizeof(struct set_item) + a->dot_bytes) &&
	       set_item_verify(item, arena_usable(a->c->sh, item) - a->dot_bytes);
}

/* In the graveyard it may be empty. */
static bool check_table(struct value_check *c, const void *value, const char **ret_why)
{
	const struct set_table *t = value;
	if (!c->claim(c, t, sizeof(*t)))
		return false;
	struct audit a = { c, dot_bytes(&t->head) };
	const struct dict_check check = { value_claim_block, check_item, &a };
	return dict_verify(&t->dict, &set_dict_type, &check, ret_why);
}

static void emit_table(struct shard *sh, const struct effect *base, const void *value)
{
	emit(sh, base, ENCODING_HASHTABLE, value);
}

static void *move_set_item(struct defrag *d, void *item, void *arg)
{
	(void)arg;
	return defrag_block(d, item);
}

static bool set_defrag(struct defrag *d, void *value)
{
	struct set_table *t = value;
	return defrag_dict(d, &t->dict, &d->value.position, move_set_item, NULL);
}

static const struct value_ops value_ops_set_table = {
	MANY_BLOCKS_METHODS(copy_table, digest_table, check_table, emit_table, blocks, shed, bytes,
			    set_defrag),
	.prefetched_dict = offsetof(struct set_table, dict),
};

/* --- the dots of members ---------------------------------------------------------------------- */

static uint64_t find_dot(const struct entry *e, const void *member, uint64_t len)
{
	struct set_member m = set_member_of(member, len);
	uint32_t index;
	if (entry_encoding(e) == ENCODING_LISTPACK)
		return dots_find_in_pack(e, 1, member, len);
	if (entry_encoding(e) == ENCODING_INTSET) {
		if (!set_member_number(&m) || !intset_find(entry_value(e), m.number, &index))
			return 0;
		return dot_array_get(entry_dots(e), index);
	}
	const struct set_item *item = set_table_find(entry_value(e), &m);
	return item != NULL ? dot_load(set_item_slot(item)) : 0;
}

static bool visit_member(struct set_member *m, void *arg)
{
	struct element el = { .member = m->bytes, .member_len = m->len };
	dots_visit(arg, &el);
	return true;
}

static void each(const struct entry *e, struct element_walk *w)
{
	(void)set_each(e, visit_member, w);
}

static uint64_t scan(const struct entry *e, uint64_t cursor, struct element_walk *w)
{
	return set_scan(e, cursor, visit_member, w);
}

static const struct element_ops set_elements = {
	ELEMENT_METHODS(set_value_count, find_dot, each, scan, set_table_copy),
};

const struct type_ops set_value = {
	.encodings[ENCODING_INTSET] = &value_ops_set_intset,
	.encodings[ENCODING_LISTPACK] = &value_ops_set_pack,
	.encodings[ENCODING_HASHTABLE] = &value_ops_set_table,
	.elements = &set_elements,
	.read_count = set_direct_count,
};
