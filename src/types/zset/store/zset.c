/* Sorted sets: finding members by bytes, rank, score, and walking. */
#include "types/zset/store/zset-local.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/store/arena.h"

/* --- order ---------------------------------------------------------------------------------- */

int zset_compare_bytes(const void *a, uint64_t a_len, const void *b, uint64_t b_len)
{
	uint64_t n = a_len < b_len ? a_len : b_len;
	int order = n > 0 ? memcmp(a, b, n) : 0;
	return order != 0 ? order : (a_len > b_len) - (a_len < b_len);
}

int zset_compare(const struct zset_element *a, const struct zset_element *b)
{
	if (a->score != b->score)
		return a->score < b->score ? -1 : 1;
	return zset_compare_bytes(a->bytes, a->len, b->bytes, b->len);
}

static int compare_item(const void *item, const void *key)
{
	const struct zset_item *i = item;
	const struct zset_element *k = key;
	if (i->score != k->score)
		return i->score < k->score ? -1 : 1;
	return zset_compare_bytes(i->member->bytes, i->member->len, k->bytes, k->len);
}

static int compare_items(const void *a, const void *b)
{
	const struct zset_member *m = ((const struct zset_item *)b)->member;
	const struct zset_element key = { m->bytes, m->len, ((const struct zset_item *)b)->score };
	return compare_item(a, &key);
}

/* Where a member lies to a bound: never on it. */
static int compare_bound(const struct zset_element *m, const struct zset_bound *b)
{
	int order;
	if (!b->is_lex)
		order = (m->score > b->score) - (m->score < b->score);
	else if (b->infinity != 0)
		return -b->infinity;
	else
		order = zset_compare_bytes(m->bytes, m->len, b->bytes, b->len);
	return order != 0 ? order : b->is_after ? -1 : 1;
}

static int compare_item_bound(const void *item, const void *key)
{
	const struct zset_item *i = item;
	const struct zset_bound *b = key;
	struct zset_element element = { .score = i->score };
	if (b->is_lex) {
		element.bytes = i->member->bytes;
		element.len = i->member->len;
	}
	return compare_bound(&element, b);
}

const struct otree_type zset_order_type = {
	.item_bytes = sizeof(struct zset_item),
	.compare = compare_item,
	.compare_items = compare_items,
};

static const struct otree_type bound_type = {
	.item_bytes = sizeof(struct zset_item),
	.compare = compare_item_bound,
};

static uint64_t hash_member(const void *item)
{
	const struct zset_member *m = item;
	return hash_bytes(m->bytes, m->len);
}

static bool equal_member(const void *item, const void *key, size_t len)
{
	const struct zset_member *m = item;
	return m->len == len && memcmp(m->bytes, key, len) == 0;
}

const struct dict_type zset_member_type = { .hash = hash_member, .equal = equal_member };

/* --- scores and members --------------------------------------------------------------------- */

size_t zset_score_text(double score, char out[ZSET_SCORE_TEXT_MAX])
{
	return num_format_double(out, score != 0 ? score : 0); /* Redis' packs have no -0 */
}

double zset_pack_score(const uint8_t *at)
{
	double score = 0;
	struct pack_value v = pack_get(at);
	if (v.bytes == NULL)
		return (double)v.number;
	(void)num_parse_double((const char *)v.bytes, v.len, &score); /* of zset_score_text() */
	return score;
}

struct zset_element zset_pack_element(const struct pack *pk, const uint8_t *at,
				      char digits[PACK_DIGITS_MAX])
{
	struct zset_element element;
	element.bytes = pack_text(at, digits, &element.len);
	element.score = zset_pack_score(pack_next(pk, at));
	return element;
}

struct zset_element zset_member_element(const struct zset_member *m)
{
	return (struct zset_element){ m->bytes, m->len, m->score };
}

struct zset_member *zset_find_member(const struct zset *z, const void *bytes, uint64_t len)
{
	return dict_find(&z->members, &zset_member_type, hash_bytes(bytes, len), bytes, len);
}

static struct zset_member *create_member(struct shard *sh, const struct zset *z,
					 const struct zset_element *element)
{
	struct zset_member *m =
		arena_alloc(sh, ZSET_MEMBER_HEAD + element->len + dot_bytes(&z->head));
	m->score = element->score;
	m->len = (uint32_t)element->len;
	memcpy(m->bytes, element->bytes, element->len);
	if (z->head.has_dots)
		dot_init(zset_member_slot(m), 0);
	return m;
}

struct zset_member *zset_tree_add(struct shard *sh, struct zset *z,
				  const struct zset_element *element, uint64_t hash)
{
	const struct zset_item item = { element->score, create_member(sh, z, element) };
	dict_insert(sh, &z->members, &zset_member_type, hash, item.member);
	otree_insert(sh, &z->order, &zset_order_type, element, &item);
	return item.member;
}

struct zset *zset_tree_build(struct shard *sh, const struct zset_element *elements, uint64_t n,
			     const struct zset *source, bool has_dots)
{
	const struct dict *from = source != NULL ? &source->members : NULL;
	struct zset *z = arena_alloc(sh, sizeof(*z));
	struct zset_item *items = mem_alloc(n * sizeof(*items));
	memset(z, 0, sizeof(*z));
	z->head.has_dots = has_dots;
	otree_init(&z->order);
	dict_init_new(sh, &z->members);
	dict_reserve(sh, &z->members, n);
	for (uint64_t i = 0; i < n; i++) {
		const struct zset_element *e = &elements[i];
		const void *original = (const void *)((uintptr_t)e->bytes - ZSET_MEMBER_HEAD);
		items[i] = (struct zset_item){ e->score, create_member(sh, z, e) };
		dict_insert_copy(sh, &z->members, &zset_member_type, items[i].member, from,
				 original, e->len);
	}
	otree_build(sh, &z->order, &zset_order_type, items, n);
	mem_free(items);
	return z;
}

/* --- looking -------------------------------------------------------------------------------- */

static const struct pack *pack_of(const struct entry *e)
{
	return entry_encoding(e) == ENCODING_LISTPACK ? entry_value(e) : NULL;
}

uint64_t zset_count(const struct entry *e)
{
	const struct pack *pk = pack_of(e);
	return pk != NULL ? pk->count / 2 : ((const struct zset *)entry_value(e))->order.count;
}

bool zset_score(const struct entry *e, const void *member, uint64_t len, double *ret_score)
{
	const struct pack *pk = pack_of(e);
	if (pk != NULL) {
		const uint8_t *at = pack_find(pk, pack_first(pk), 1, member, len);
		if (at != NULL)
			*ret_score = zset_pack_score(pack_next(pk, at));
		return at != NULL;
	}
	const struct zset_member *m = zset_find_member(entry_value(e), member, len);
	if (m != NULL)
		*ret_score = m->score;
	return m != NULL;
}

bool zset_rank(const struct entry *e, const void *member, uint64_t len, uint64_t *ret_rank,
	       double *ret_score)
{
	const struct pack *pk = pack_of(e);
	uint64_t rank = 0;
	if (pk != NULL) {
		for (const uint8_t *at = pack_first(pk); at != NULL;
		     at = next_pair(pk, at), rank++) {
			if (!pack_equal(at, member, len))
				continue;
			*ret_rank = rank;
			*ret_score = zset_pack_score(pack_next(pk, at));
			return true;
		}
		return false;
	}
	const struct zset *z = entry_value(e);
	const struct zset_member *m = zset_find_member(z, member, len);
	if (m == NULL)
		return false;
	const struct zset_element key = zset_member_element(m);
	*ret_rank = otree_rank(&z->order, &zset_order_type, &key);
	*ret_score = m->score;
	return true;
}

/* Parsing a score costs more than stepping over it, so this bisects. New scores are often the
 * highest, so the last one comes first. */
const uint8_t *zset_pack_seek(const struct pack *pk, double score, uint64_t *ret_rank)
{
	enum { STRIDE_MAX = 16 }; /* steps that go too far are made again */
	const uint8_t *at = pack_first(pk);
	uint32_t low = 0, high = pk->count / 2;
	if (high == 0 || zset_pack_score(pack_last(pk)) < score) {
		*ret_rank = high;
		return NULL;
	}
	if (zset_pack_score(pack_next(pk, at)) >= score)
		high = 0;
	while (low < high) {
		const uint32_t half = (high - low) / 2;
		const uint32_t middle = low + (half < STRIDE_MAX ? half : STRIDE_MAX);
		const uint8_t *probe = at;
		for (uint32_t i = low; i < middle; i++)
			probe = next_pair(pk, probe);
		if (zset_pack_score(pack_next(pk, probe)) < score) {
			at = next_pair(pk, probe);
			low = middle + 1;
		} else {
			high = middle;
		}
	}
	*ret_rank = low;
	return at;
}

uint64_t zset_before(const struct entry *e, const struct zset_bound *bound)
{
	const struct pack *pk = pack_of(e);
	char digits[PACK_DIGITS_MAX];
	uint64_t n = 0;
	if (pk == NULL)
		return otree_rank(&((const struct zset *)entry_value(e))->order, &bound_type,
				  bound);
	const uint8_t *at = bound->is_lex ? pack_first(pk) : zset_pack_seek(pk, bound->score, &n);
	for (; at != NULL; at = next_pair(pk, at), n++) {
		const struct zset_element element = zset_pack_element(pk, at, digits);
		if (compare_bound(&element, bound) > 0)
			break;
	}
	return n;
}

/* --- walking -------------------------------------------------------------------------------- */

void zset_iter_init(struct zset_iter *it, const struct entry *e, uint64_t rank, bool is_reverse)
{
	const struct pack *pk = pack_of(e);
	*it = (struct zset_iter){ .pack = pk, .is_reverse = is_reverse };
	if (pk == NULL)
		it->pos = otree_at(&((const struct zset *)entry_value(e))->order, rank);
	else if (rank < pk->count / 2)
		it->at = pack_at(pk, (int64_t)rank * 2);
}

static void pack_step(struct zset_iter *it)
{
	if (!it->is_reverse) {
		it->at = next_pair(it->pack, it->at);
		return;
	}
	const uint8_t *score = pack_prev(it->pack, it->at);
	it->at = score != NULL ? pack_prev(it->pack, score) : NULL;
}

bool zset_iter_next(struct zset_iter *it, struct zset_element *ret)
{
	if (it->pack != NULL) {
		if (it->at == NULL)
			return false;
		*ret = zset_pack_element(it->pack, it->at, it->digits);
		pack_step(it);
		return true;
	}
	if (otree_is_end(it->pos))
		return false;
	const struct zset_item *item = otree_item(&zset_order_type, it->pos);
	*ret = zset_member_element(item->member);
	it->pos = it->is_reverse ? otree_prev(it->pos) : otree_next(it->pos);
	return true;
}

struct scan {
	void (*visit)(const struct zset_element *element, void *arg);
	void *arg;
};

static void scan_visit(void *item, void *arg)
{
	const struct scan *s = arg;
	const struct zset_element element = zset_member_element(item);
	s->visit(&element, s->arg);
}

uint64_t zset_scan(const struct entry *e, uint64_t cursor,
		   void (*visit)(const struct zset_element *element, void *arg), void *arg)
{
	struct scan s = { visit, arg };
	struct zset_iter it;
	struct zset_element element;
	if (pack_of(e) == NULL)
		return dict_scan(&((const struct zset *)entry_value(e))->members, cursor,
				 scan_visit, &s);
	zset_iter_init(&it, e, 0, false);
	while (zset_iter_next(&it, &element))
		visit(&element, arg);
	return 0;
}
