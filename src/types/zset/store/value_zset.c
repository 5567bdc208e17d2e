/* Sorted sets, for whoever treats values of all types alike. Worker only. */
#include <math.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/store/arena.h"
#include "keyspace/mutate-local.h"
#include "types/zset/store/zset-local.h"
#include "types/common/store/methods.h"
#include "reclaim/defrag-local.h"
#include "bulkhead/store/dots.h"

/* Buckets of a dict by its members: it splits at 9 a bucket. */
enum { MEMBERS_PER_BUCKET = 9 };

static void digest_element(const struct zset_element *element, uint8_t sum[VALUE_DIGEST_BYTES])
{
	uint8_t score[sizeof(double)];
	memcpy(score, &element->score, sizeof(score));
	value_digest_member(sum, element->bytes, element->len, score, sizeof(score));
}

static void emit_element(struct shard *sh, const struct effect *base,
			 const struct zset_element *element)
{
	struct effect effect = value_effect(base, EFFECT_ZSET_SET);
	effect.score = element->score;
	effect.member = element->bytes;
	effect.member_len = element->len;
	mut_emit(sh, &effect);
}

/* --- packs ---------------------------------------------------------------------------------- */

static void pack_digest(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	char digits[PACK_DIGITS_MAX];
	for (const uint8_t *at = pack_first(value); at != NULL; at = next_pair(value, at)) {
		const struct zset_element element = zset_pack_element(value, at, digits);
		digest_element(&element, sum);
	}
}

static bool pack_check_value(struct value_check *c, const void *value, const char **ret_why)
{
	const struct pack *pk = value;
	char digits[2][PACK_DIGITS_MAX];
	struct zset_element before = { 0 };
	unsigned n = 0;
	if (!value_check_pack(c, pk, 2, "a sorted set's pack is damaged", ret_why))
		return false;
	for (const uint8_t *at = pack_first(pk); at != NULL; at = next_pair(pk, at), n++) {
		struct zset_element element = zset_pack_element(pk, at, digits[n % 2]);
		if (isnan(element.score) || (n > 0 && zset_compare(&before, &element) >= 0)) {
			*ret_why = "a sorted set is out of order";
			return false;
		}
		before = element;
	}
	return true;
}

static void pack_emit(struct shard *sh, const struct effect *base, const void *value)
{
	char digits[PACK_DIGITS_MAX];
	for (const uint8_t *at = pack_first(value); at != NULL; at = next_pair(value, at)) {
		const struct zset_element element = zset_pack_element(value, at, digits);
		emit_element(sh, base, &element);
	}
}

static const struct value_ops value_ops_zset_pack = {
	ONE_BLOCK_METHODS(value_copy_pack, pack_digest, pack_check_value, pack_emit, image_of_pack,
			  image_to_pack),
	.read_bytes = reader_pack_bytes,
};

/* --- trees ---------------------------------------------------------------------------------- */

static const struct zset_member *member_at(struct otree_pos pos)
{
	return ((const struct zset_item *)otree_item(&zset_order_type, pos))->member;
}

static uint64_t tree_blocks(const void *value)
{
	const struct zset *z = value;
	return z->members.count + z->members.count / MEMBERS_PER_BUCKET + z->members.chained +
	       otree_blocks(&z->order);
}

static void free_member(void *item, void *arg)
{
	arena_free(arg, ((struct zset_item *)item)->member);
}

static bool tree_shed(struct shard *sh, void *value, unsigned blocks)
{
	struct zset *z = value;
	uint64_t done = 0;
	bool more = z->members.table != NULL;
	/* The dict first: it never names a member that is gone. */
	for (; done < blocks && more; done++)
		(void)dict_shed(sh, &z->members, NULL, NULL, &more);
	while (done < blocks && z->order.count > 0)
		done += 1 + otree_shed(sh, &z->order, &zset_order_type, free_member, sh);
	return !more && z->order.count == 0;
}

static uint64_t tree_bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	const struct zset *z = value;
	uint64_t n = 0, members = 0;
	struct otree_pos pos = otree_first(&z->order);
	for (; !otree_is_end(pos) && (samples == 0 || n < samples); n++) {
		members += arena_usable(sh, member_at(pos));
		pos = otree_next(pos);
	}
	if (n > 0)
		members = (uint64_t)((double)members / (double)n * (double)z->order.count);
	return arena_usable(sh, z) + members + otree_bytes(&z->order, &zset_order_type) +
	       dict_bytes(&z->members);
}

/* The dots of the copy are 0. */
static void *copy_table(struct shard *sh, const void *table, bool has_dots)
{
	const struct zset *z = table;
	uint64_t n = 0;
	struct zset_element *elements = mem_alloc(z->order.count * sizeof(*elements));
	OTREE_EACH (pos, &z->order)
		elements[n++] = zset_member_element(member_at(pos));
	struct zset *copy = zset_tree_build(sh, elements, n, z, has_dots);
	mem_free(elements);
	return copy;
}

static void *tree_copy(struct shard *sh, const void *value)
{
	const struct value_head *head = value;
	return copy_table(sh, value, head->has_dots);
}

static void tree_digest(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	const struct zset *z = value;
	OTREE_EACH (pos, &z->order) {
		const struct zset_element element = zset_member_element(member_at(pos));
		digest_element(&element, sum);
	}
}

static void tree_emit(struct shard *sh, const struct effect *base, const void *value)
{
	const struct zset *z = value;
	OTREE_EACH (pos, &z->order) {
		const struct zset_element element = zset_member_element(member_at(pos));
		emit_element(sh, base, &element);
	}
}

/* --- the check ------------------------------------------------------------------------------ */

struct tree_check {
	struct value_check *c;
	const struct zset *z;
};

static bool member_fits(const struct tree_check *t, const struct zset_member *m)
{
	return m->len + dot_bytes(&t->z->head) <= arena_usable(t->c->sh, m) - ZSET_MEMBER_HEAD &&
	       !isnan(m->score);
}

static bool claim_item(void *item, void *arg)
{
	struct tree_check *t = arg;
	const struct zset_item *i = item;
	return t->c->claim(t->c, i->member, ZSET_MEMBER_HEAD) && member_fits(t, i->member) &&
	       i->score == i->member->score;
}

/* A member of the dict: the tree, which was checked before, has claimed it. That both have the
 * same members follows from their counts and all_are_in_dict(). */
static bool is_member(void *item, void *arg)
{
	struct tree_check *t = arg;
	const struct zset_member *m = item;
	return arena_block_bytes(t->c->sh, m) >= ZSET_MEMBER_HEAD && member_fits(t, m);
}

static bool all_are_in_dict(const struct zset *z)
{
	OTREE_EACH (pos, &z->order) {
		const struct zset_member *m = member_at(pos);
		if (zset_find_member(z, m->bytes, m->len) != m)
			return false;
	}
	return true;
}

static bool tree_check(struct value_check *c, const void *value, const char **ret_why)
{
	const struct zset *z = value;
	struct tree_check t = { c, z };
	const struct otree_check order = { value_claim_block, claim_item, &t };
	const struct dict_check members = { value_claim_block, is_member, &t };
	if (!c->claim(c, z, sizeof(*z)) ||
	    !otree_verify(&z->order, &zset_order_type, &order, ret_why) ||
	    !dict_verify(&z->members, &zset_member_type, &members, ret_why))
		return false;
	if (z->head.type_enc != 0) /* given up, and perhaps taken apart in part */
		return true;
	if (z->order.count == 0)
		*ret_why = "an empty sorted set";
	else if (z->order.count != z->members.count || !all_are_in_dict(z))
		*ret_why = "the tables of a sorted set differ";
	else
		return true;
	return false;
}

/* --- defragmenting a tree: moving a member also updates the dict ----------------------------- */

enum { PHASE_ELEMENTS, PHASE_INDEX };

static void move_member(struct defrag *d, void *item, void *arg)
{
	struct zset_item *it = item;
	const struct zset_member *old = defrag_move(d, &it->member);
	if (old != NULL)
		dict_replace(d->sh, arg, zset_member_type.hash(old), old, it->member);
}

static bool zset_defrag(struct defrag *d, void *value)
{
	struct zset *z = value;
	struct defrag_cursor *c = &d->value;
	if (c->phase != PHASE_ELEMENTS)
		return defrag_dict(d, &z->members, &c->position, NULL, NULL);
	if (defrag_otree(d, &z->order, &zset_order_type, &c->position, move_member, &z->members))
		c->phase = PHASE_INDEX;
	return false;
}

static const struct value_ops value_ops_zset_tree = {
	MANY_BLOCKS_METHODS(tree_copy, tree_digest, tree_check, tree_emit, tree_blocks, tree_shed,
			    tree_bytes, zset_defrag),
};

/* --- the dots of members --------------------------------------------------------------------- */

static uint64_t count(enum value_encoding encoding, const void *block)
{
	(void)encoding;
	return ((const struct pack *)block)->count / 2;
}

static uint64_t find_dot(const struct entry *e, const void *member, uint64_t len)
{
	if (entry_encoding(e) == ENCODING_LISTPACK)
		return dots_find_in_pack(e, 2, member, len);
	struct zset_member *m = zset_find_member(entry_value(e), member, len);
	return m != NULL ? dot_load(zset_member_slot(m)) : 0;
}

static void visit_scored(const struct zset_element *z, void *arg)
{
	struct element el = { .member = z->bytes, .member_len = z->len, .score = z->score };
	dots_visit(arg, &el);
}

static void each(const struct entry *e, struct element_walk *w)
{
	struct zset_iter it;
	struct zset_element z;
	zset_iter_init(&it, e, 0, false);
	while (zset_iter_next(&it, &z))
		visit_scored(&z, w);
}

static uint64_t scan(const struct entry *e, uint64_t cursor, struct element_walk *w)
{
	return zset_scan(e, cursor, visit_scored, w);
}

static const struct element_ops zset_elements = {
	ELEMENT_METHODS(count, find_dot, each, scan, copy_table),
};

const struct type_ops zset_value = {
	.encodings[ENCODING_LISTPACK] = &value_ops_zset_pack,
	.encodings[ENCODING_SKIPLIST] = &value_ops_zset_tree,
	.elements = &zset_elements,
	.supply = zset_count,
	.read_count = zset_direct_count,
	.read_range = zset_direct_range,
};
