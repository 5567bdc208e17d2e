/* Mutators of sorted sets. Worker only, in the open transaction.
 *
 * A pack becomes a tree when it has more members, or gets a longer one, than the settings allow,
 * and never turns back. Of a pack every change looks at all members before the place of the
 * change; that is what its limits are for. */
#include <math.h>
#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/refills.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/watch.h"
#include "container/pack-local.h"
#include "keyspace/mutate-local.h"
#include "types/zset/store/mutate_zset.h"
#include "types/zset/store/range.h"
#include "types/zset/store/zset-local.h"

enum {
	PACK_MEMBERS_MAX = PACK_COUNT_MAX / 2,
	PAIR_BYTES_MAX = 512,          /* of pairs that are put together before they are inserted */
	LARGE_REMOVAL_BYTES = 1 << 20, /* of effects, if each member had one */
	REINDEX_SHARE = 8, /* taking an item out of a dict costs as much as n items in a new one */
};

/* What is being changed. */
struct target {
	struct shard *sh;
	unsigned db;
	const struct key *k;
	struct entry *e;
	bool has_dots;          /* a member that is written gets one */
	struct dot_array *dots; /* of a pack */
};

static struct target target_of(struct shard *sh, unsigned db, const struct key *k, struct entry *e)
{
	tx_lock_partition(sh, k->partition);
	return (struct target){
		sh, db, k, e, dots_are_on(sh, db), e != NULL ? entry_dots(e) : NULL
	};
}

/* --- effects -------------------------------------------------------------------------------- */

static void emit(const struct target *t, enum effect_kind kind, const struct zset_element *element)
{
	if (t->sh->sink == NULL)
		return;
	struct effect effect = mut_effect(kind, t->db, t->k, t->e);
	effect.member = element->bytes;
	effect.member_len = element->len;
	effect.score = kind != EFFECT_ZSET_REMOVE ? element->score : 0;
	mut_emit(t->sh, &effect);
}

/* --- packs ---------------------------------------------------------------------------------- */

/* The first pair that is not before the element, or NULL. */
static const uint8_t *pack_lower(const struct pack *pk, const struct zset_element *element)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t rank;
	const uint8_t *at = zset_pack_seek(pk, element->score, &rank);
	for (; at != NULL; at = next_pair(pk, at)) {
		const struct zset_element here = zset_pack_element(pk, at, digits);
		if (zset_compare(&here, element) >= 0)
			return at;
	}
	return NULL;
}

static void pack_insert_pair(struct shard *sh, struct pack **pk, const uint8_t *at,
			     const struct zset_element *element)
{
	char score[ZSET_SCORE_TEXT_MAX];
	size_t score_len = zset_score_text(element->score, score);
	uint8_t pair[PAIR_BYTES_MAX];
	struct element a, b;
	element_plan(&a, element->bytes, element->len);
	element_plan(&b, score, score_len);
	if (a.size + b.size <= sizeof(pair)) {
		element_write(&a, pair);
		element_write(&b, pair + a.size);
		(void)pack_insert_elements(sh, pk, at, pair, a.size + b.size, 2, PACK_TIGHT);
		return;
	}
	at = pack_insert(sh, pk, at, element->bytes, element->len, PACK_TIGHT);
	(void)pack_insert(sh, pk, pack_next(*pk, at), score, score_len, PACK_TIGHT);
}

/* Inserts the element in order. This and the other functions that write a member return the slot
 * for its dot, which is meaningful only if t->has_dots. */
static struct dot_slot pack_add_pair(struct target *t, struct pack **pk,
				     const struct zset_element *element)
{
	const uint8_t *at = pack_lower(*pk, element);
	struct dot_slot slot = { 0 };
	if (t->has_dots) {
		slot = dot_slot_in_array(pack_index(*pk, at) / 2, (*pk)->count / 2 + 1u);
		dot_array_insert(t->sh, &t->dots, slot.count - 1, slot.index);
	}
	pack_insert_pair(t->sh, pk, at, element);
	return slot;
}

static void pack_remove_pairs(struct target *t, struct pack **pk, const uint8_t *at, uint32_t n)
{
	if (t->dots != NULL)
		dot_array_remove(t->sh, &t->dots, (*pk)->count / 2, pack_index(*pk, at) / 2, n);
	(void)pack_remove(t->sh, pk, at, n * 2);
}

static struct dot_slot pack_slot(const struct target *t, const struct pack *pk, const uint8_t *at)
{
	return dot_slot_in_array(t->has_dots ? pack_index(pk, at) / 2 : 0, pk->count / 2);
}

/* Gives the pair at `at` another score, and with it another place if need be. */
static struct dot_slot pack_move_pair(struct target *t, struct pack **pk, const uint8_t *at,
				      const struct zset_element *element)
{
	char digits[PACK_DIGITS_MAX], text[ZSET_SCORE_TEXT_MAX];
	const uint8_t *score = pack_next(*pk, at), *next = pack_next(*pk, score);
	const uint8_t *prev = pack_prev(*pk, at);
	bool is_above = true, is_below = true;
	if (prev != NULL) {
		const struct zset_element before =
			zset_pack_element(*pk, pack_prev(*pk, prev), digits);
		is_above = zset_compare(&before, element) < 0;
	}
	if (next != NULL) {
		const struct zset_element after = zset_pack_element(*pk, next, digits);
		is_below = zset_compare(element, &after) < 0;
	}
	if (is_above && is_below) {
		const struct dot_slot slot = pack_slot(t, *pk, at);
		(void)pack_replace(t->sh, pk, score, text, zset_score_text(element->score, text),
				   PACK_TIGHT);
		return slot;
	}
	pack_remove_pairs(t, pk, at, 1);
	return pack_add_pair(t, pk, element);
}

static bool pack_fits(const struct shard *sh, uint64_t members, uint64_t bytes, uint64_t longest)
{
	return members <= sh->limits.zset_listpack_entries && members <= PACK_MEMBERS_MAX &&
	       longest <= sh->limits.zset_listpack_value && bytes <= PACK_COLLECTION_BYTES_MAX;
}

/* The entry gets the block, to which its value has moved. */
static void set_block(struct target *t, void *block)
{
	struct entry_plan plan = entry_plan_of(t->e);
	plan.block = block;
	plan.dots = t->dots;
	plan.has_moved_old = true;
	t->e = mut_place(t->sh, t->db, t->k, t->e, &plan);
}

/* The entry gets the pack, which may have moved. */
static void set_pack(struct target *t, const struct pack *before, struct pack *pk)
{
	if (pk == before && t->dots == entry_dots(t->e))
		mut_renew(t->sh, t->e);
	else
		set_block(t, pk);
}

static struct zset *tree_of_pack(struct shard *sh, const struct pack *pk,
				 const struct dot_array *dots)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t index = 0;
	struct zset *z = arena_alloc(sh, sizeof(*z));
	memset(z, 0, sizeof(*z));
	z->head.has_dots = dots != NULL;
	otree_init(&z->order);
	dict_init_new(sh, &z->members);
	for (const uint8_t *at = pack_first(pk); at != NULL; at = next_pair(pk, at)) {
		const struct zset_element element = zset_pack_element(pk, at, digits);
		struct zset_member *m =
			zset_tree_add(sh, z, &element, hash_bytes(element.bytes, element.len));
		if (dots != NULL)
			dot_init(zset_member_slot(m), dot_array_get(dots, index++));
	}
	return z;
}

static void convert(struct target *t)
{
	struct entry_plan plan = entry_plan_of(t->e);
	plan.encoding = ENCODING_SKIPLIST;
	plan.block = tree_of_pack(t->sh, plan.block, plan.dots);
	plan.dots = t->dots = NULL;
	t->e = mut_place(t->sh, t->db, t->k, t->e, &plan);
}

/* --- adding --------------------------------------------------------------------------------- */

/* A member's place and score; `is_there` false if there is none. */
struct found {
	bool is_there;
	double score;
	const uint8_t *at;          /* in a pack */
	struct zset_member *member; /* in a tree */
	uint64_t hash;              /* likewise, also if it is not there */
};

static struct found find(const struct entry *e, const void *bytes, uint64_t len)
{
	struct found f = { 0 };
	if (e == NULL)
		return f;
	if (entry_encoding(e) == ENCODING_LISTPACK) {
		const struct pack *pk = entry_value(e);
		f.at = pack_find(pk, pack_first(pk), 1, bytes, len);
		f.is_there = f.at != NULL;
		if (f.is_there)
			f.score = zset_pack_score(pack_next(pk, f.at));
	} else {
		const struct zset *z = entry_value(e);
		f.hash = hash_bytes(bytes, len);
		f.member = dict_find(&z->members, &zset_member_type, f.hash, bytes, len);
		f.is_there = f.member != NULL;
		if (f.is_there)
			f.score = f.member->score;
	}
	return f;
}

static void create(struct target *t, const struct zset_element *element)
{
	struct entry_plan plan = { .type = TYPE_ZSET };
	if (pack_fits(t->sh, 1, 0, element->len)) {
		struct pack *pk = pack_create(t->sh, 0, true);
		pack_insert_pair(t->sh, &pk, NULL, element);
		plan.encoding = ENCODING_LISTPACK;
		plan.block = pk;
	} else {
		plan.encoding = ENCODING_SKIPLIST;
		plan.block = zset_tree_build(t->sh, element, 1, NULL, t->has_dots);
	}
	t->e = dots_place_whole(t->sh, t->db, t->k, NULL, &plan, true);
}

static struct dot_slot add(struct target *t, const struct found *f,
			   const struct zset_element *element)
{
	uint64_t hash = f->hash;
	if (entry_encoding(t->e) == ENCODING_LISTPACK) {
		struct pack *pk = entry_value(t->e), *before = pk;
		if (pack_fits(t->sh, pk->count / 2 + 1u, pack_bytes(pk) + element->len,
			      element->len)) {
			const struct dot_slot slot = pack_add_pair(t, &pk, element);
			set_pack(t, before, pk);
			return slot;
		}
		convert(t);
		hash = hash_bytes(element->bytes, element->len);
	} else {
		mut_renew(t->sh, t->e);
	}
	return dot_slot_at(
		zset_member_slot(zset_tree_add(t->sh, entry_value(t->e), element, hash)));
}

static void tree_move(struct shard *sh, struct zset *z, struct zset_member *m, double score)
{
	struct zset_element element = zset_member_element(m);
	if (!otree_remove(sh, &z->order, &zset_order_type, &element))
		panic("zset: a member is not in the tree");
	tx_touch(sh, &m->score, sizeof(m->score));
	m->score = element.score = score;
	const struct zset_item item = { score, m };
	otree_insert(sh, &z->order, &zset_order_type, &element, &item);
}

static struct dot_slot update(struct target *t, const struct found *f,
			      const struct zset_element *element)
{
	if (entry_encoding(t->e) == ENCODING_LISTPACK) {
		struct pack *pk = entry_value(t->e), *before = pk;
		const struct dot_slot slot = pack_move_pair(t, &pk, f->at, element);
		set_pack(t, before, pk);
		return slot;
	}
	tree_move(t->sh, entry_value(t->e), f->member, element->score);
	mut_renew(t->sh, t->e);
	return dot_slot_at(zset_member_slot(f->member));
}

static void refresh(struct target *t, const struct found *f, const struct zset_element *element)
{
	const struct dot_slot slot = f->member != NULL ? dot_slot_at(zset_member_slot(f->member))
						       : pack_slot(t, entry_value(t->e), f->at);
	mut_renew(t->sh, t->e);
	dots_stamp(t->sh, t->e, slot);
	emit(t, EFFECT_ZSET_REFRESH, element);
}

/* The set may be from before membership began. */
static void adapt_dots(struct target *t, struct found *f, const struct zset_element *element)
{
	const void *before = entry_value(t->e);
	t->e = dots_adapt_entry(t->sh, t->db, t->k, t->e);
	t->dots = entry_dots(t->e);
	if (entry_value(t->e) != before)
		*f = find(t->e, element->bytes, element->len);
}

static enum zset_added judge(const struct found *f, unsigned flags, double *score)
{
	if (!f->is_there)
		return flags & ZSET_ADD_XX ? ZSET_SKIPPED : ZSET_ADDED;
	if (flags & ZSET_ADD_NX)
		return ZSET_SKIPPED;
	double sum = flags & ZSET_ADD_INCR ? f->score + *score : *score;
	if (isnan(sum))
		return ZSET_NAN;
	if (((flags & ZSET_ADD_GT) && sum <= f->score) ||
	    ((flags & ZSET_ADD_LT) && sum >= f->score))
		return ZSET_SKIPPED;
	*score = sum;
	return sum == f->score ? ZSET_KEPT : ZSET_UPDATED;
}

struct entry *mut_zset_add(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			   const void *member, uint64_t len, unsigned flags, double *score,
			   enum zset_added *ret)
{
	struct target t = target_of(sh, db, k, e);
	struct zset_element given = { member, len, *score };
	struct found f = find(e, member, len);
	*ret = judge(&f, flags, score);
	bool is_refresh = t.has_dots && *ret == ZSET_KEPT && !(flags & ZSET_ADD_INCR);
	/* An increment that changes nothing here may count on a peer (store/unchanged.h). */
	bool is_unchanged = *ret == ZSET_KEPT && t.has_dots && !is_refresh;
	if (*ret != ZSET_ADDED && *ret != ZSET_UPDATED && !is_refresh && !is_unchanged)
		return e;
	const struct watcher *savepoint = is_unchanged ? watch_savepoint(sh) : NULL;
	const struct zset_element element = { member, len, *score };
	if (flags & ZSET_ADD_INCR)
		replicated_before(sh, e, member, len);
	if (e != NULL && (t.has_dots || t.dots != NULL))
		adapt_dots(&t, &f, &element);
	if (is_refresh) {
		refresh(&t, &f, &element);
		return t.e;
	}
	if (e == NULL) {
		create(&t, &element);
	} else {
		const struct dot_slot slot =
			*ret == ZSET_ADDED ? add(&t, &f, &element) : update(&t, &f, &element);
		if (t.has_dots)
			dots_stamp(sh, t.e, slot);
	}
	if (*ret == ZSET_ADDED)
		refills_note_push(sh, db, k);
	emit(&t, flags & ZSET_ADD_INCR ? EFFECT_ZSET_ADD : EFFECT_ZSET_SET, &given);
	if (is_unchanged)
		watch_restore(sh, savepoint);
	return t.e;
}

struct entry *mut_zset_build(struct shard *sh, unsigned db, const struct key *k,
			     const struct zset_element *elements, uint64_t n,
			     const struct entry *source)
{
	struct target t = target_of(sh, db, k, NULL);
	struct entry_plan plan = { .type = TYPE_ZSET, .encoding = ENCODING_SKIPLIST };
	uint64_t bytes = 0, longest = 0;
	BH_ASSERT(n > 0);
	for (uint64_t i = 0; i < n; i++) {
		bytes += elements[i].len;
		longest = elements[i].len > longest ? elements[i].len : longest;
	}
	if (pack_fits(sh, n, bytes, longest)) {
		struct pack *pk = pack_create(sh, bytes + n * 4, true);
		for (uint64_t i = 0; i < n; i++)
			pack_insert_pair(sh, &pk, NULL, &elements[i]);
		plan.encoding = ENCODING_LISTPACK;
		plan.block = pk;
	} else {
		const bool is_tree = source != NULL && entry_type(source) == TYPE_ZSET &&
				     entry_encoding(source) == ENCODING_SKIPLIST;
		plan.block = zset_tree_build(sh, elements, n, is_tree ? entry_value(source) : NULL,
					     t.has_dots);
	}
	t.e = dots_place_whole(sh, db, k, NULL, &plan, true);
	for (uint64_t i = 0; sh->sink != NULL && i < n; i++)
		emit(&t, EFFECT_ZSET_SET, &elements[i]);
	return t.e;
}

/* --- removing ------------------------------------------------------------------------------- */

static void tree_remove(struct shard *sh, struct zset *z, struct zset_member *m, uint64_t hash)
{
	const struct zset_element element = zset_member_element(m);
	if (!otree_remove(sh, &z->order, &zset_order_type, &element))
		panic("zset: a member is not in the tree");
	dict_remove(sh, &z->members, hash, m);
	arena_free(sh, m);
}

/* Tells of the removal of n members from `rank` on, under a new stamp. */
static void emit_removals(const struct target *t, uint64_t rank, uint64_t n)
{
	struct zset_iter it;
	struct zset_element element;
	mut_renew(t->sh, t->e);
	zset_iter_init(&it, t->e, rank, false);
	for (; t->sh->sink != NULL && n > 0 && zset_iter_next(&it, &element); n--)
		emit(t, EFFECT_ZSET_REMOVE, &element);
}

/* The key goes with the members that it has left, n from `rank` on. */
static void discard(struct target *t, uint64_t rank, uint64_t n)
{
	emit_removals(t, rank, n);
	mut_discard(t->sh, t->db, t->k, t->e);
	notify(t->sh, t->db, t->k, NOTIFY_GENERIC, "del");
	t->e = NULL;
}

struct entry *mut_zset_remove(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			      const void *member, uint64_t len, bool *ret_found)
{
	struct target t = target_of(sh, db, k, e);
	const struct found f = find(e, member, len);
	const struct zset_element element = { member, len, f.score };
	*ret_found = f.is_there;
	if (!f.is_there)
		return e;
	if (zset_count(e) == 1) {
		discard(&t, 0, 1);
		return NULL;
	}
	if (entry_encoding(e) == ENCODING_LISTPACK) {
		struct pack *pk = entry_value(e), *before = pk;
		pack_remove_pairs(&t, &pk, f.at, 1);
		set_pack(&t, before, pk);
	} else {
		tree_remove(sh, entry_value(e), f.member, f.hash);
		mut_renew(sh, e);
	}
	emit(&t, EFFECT_ZSET_REMOVE, &element);
	return t.e;
}

/* The effects come before the change, which overwrites what they name. */
static void pack_remove_range(struct target *t, uint64_t rank, uint64_t n)
{
	struct pack *pk = entry_value(t->e), *before = pk;
	emit_removals(t, rank, n);
	pack_remove_pairs(t, &pk, pack_at(pk, (int64_t)rank * 2), (uint32_t)n);
	if (pk == before && t->dots == entry_dots(t->e))
		return;
	uint64_t stamp = t->e->stamp;
	set_block(t, pk);
	t->e->stamp = stamp; /* that of the effects */
}

static bool is_large_removal(const struct target *t, uint64_t rank, uint64_t n)
{
	struct zset_iter it;
	struct zset_element element;
	uint64_t bytes = 0;
	if (n == 1 || entry_encoding(t->e) == ENCODING_LISTPACK)
		return false;
	zset_iter_init(&it, t->e, rank, false);
	for (; n > 0 && bytes < LARGE_REMOVAL_BYTES && zset_iter_next(&it, &element); n--)
		bytes += ZSET_REMOVAL_OVERHEAD + t->k->len + element.len;
	return bytes >= LARGE_REMOVAL_BYTES;
}

/* Makes the dict agree with the tree, which has lost the members of `removed`. */
static void update_dict(struct shard *sh, struct zset *z, const struct otree *removed)
{
	const bool is_rebuilt = removed->count >= z->order.count / REINDEX_SHARE;
	if (is_rebuilt) {
		dict_destroy(sh, &z->members);
		dict_init_new(sh, &z->members);
		dict_reserve(sh, &z->members, z->order.count);
	}
	OTREE_EACH (pos, is_rebuilt ? &z->order : removed) {
		struct zset_member *m =
			((const struct zset_item *)otree_item(&zset_order_type, pos))->member;
		const uint64_t hash = hash_bytes(m->bytes, m->len);
		if (is_rebuilt)
			dict_insert(sh, &z->members, &zset_member_type, hash, m);
		else
			dict_remove(sh, &z->members, hash, m);
	}
}

/* The members become a value of their own, which is freed in the background (ADR 188). It gets the
 * set's old block, because a script or EXEC frees its own blocks before it ends, with undo. */
static void detach_range(struct target *t, uint64_t rank, uint64_t n)
{
	struct shard *sh = t->sh;
	struct zset *removed = entry_value(t->e), *kept = arena_alloc(sh, sizeof(*kept));
	mut_renew(sh, t->e);
	struct effect effect = mut_effect(EFFECT_ZSET_REMOVE_RANGE, t->db, t->k, t->e);
	zset_range_describe(t->e, rank, n, &effect);
	mut_emit(sh, &effect);
	*kept = *removed;
	tx_touch(sh, removed, sizeof(*removed));
	otree_init(&removed->order);
	dict_init(&removed->members);
	otree_move_range(sh, &kept->order, &zset_order_type, rank, n, &removed->order);
	update_dict(sh, kept, &removed->order);
	set_block(t, kept);
	t->e->stamp = effect.stamp;
	value_release(sh, t->e->type_enc, removed);
}

struct entry *mut_zset_remove_range(struct shard *sh, unsigned db, const struct key *k,
				    struct entry *e, uint64_t rank, uint64_t n)
{
	struct target t = target_of(sh, db, k, e);
	if (n == 0)
		return e;
	const bool is_large = is_large_removal(&t, rank, n);
	if (n == zset_count(e)) {
		if (is_large)
			mut_key_remove(sh, db, k, e, REMOVE_DELETED);
		else
			discard(&t, rank, n);
		return NULL;
	}
	if (is_large) {
		detach_range(&t, rank, n);
		return t.e;
	}
	if (entry_encoding(e) == ENCODING_LISTPACK) {
		pack_remove_range(&t, rank, n);
		return t.e;
	}
	struct zset *z = entry_value(e);
	mut_renew(sh, e);
	for (; n > 0; n--) {
		struct otree_pos pos = otree_at(&z->order, rank);
		struct zset_member *m =
			((const struct zset_item *)otree_item(&zset_order_type, pos))->member;
		const struct zset_element element = zset_member_element(m);
		tree_remove(sh, z, m, hash_bytes(m->bytes, m->len));
		emit(&t, EFFECT_ZSET_REMOVE, &element);
	}
	return e;
}
