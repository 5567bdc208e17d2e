/* Lists against arrays: random pushes, insertions, replacements, removals and ranges on a few keys,
 * under small limits so that lists become chains and packs again all the time, some of it rolled
 * back; every change is sent as effects to a second shard, which has to hold the same. SEED and
 * ROUNDS come from the environment; failures print the seed. */
#include "../unit/test_keyspace.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/upkeep.h"
#include "types/list/store/mutate_list.h"

enum { VALUES = 300, LISTS = 3, ITEMS_MAX = 4000, OPS_PER_TX = 8 };

struct value {
	uint8_t *bytes;
	uint64_t len;
};

struct model {
	uint16_t item[ITEMS_MAX];
	unsigned count;
};

static struct store store, replica;
static struct rng rng;
static struct value values[VALUES];
static uint64_t seed;
static const char *const names[LISTS] = { "one", "two", "three" };
static struct model models[LISTS], models_before[LISTS];
static struct buf log_of_effects;
static struct list_mark marks[LISTS];
static unsigned marks_used;

/* --- effects ---------------------------------------------------------------------------------- */

static void keep_effect(struct effect_sink *sink, const struct effect *e)
{
	(void)sink;
	effect_encode(e, &log_of_effects);
}

static struct effect_sink sink = { keep_effect };

static void follow(const struct effect *e)
{
	for (unsigned i = 0; i < LISTS; i++) {
		if (effect_type(e->kind) != TYPE_LIST)
			marks[i].node = NULL;
		else if (e->key_len != strlen(names[i]) ||
			 memcmp(e->key, names[i], e->key_len) != 0)
			continue;
		else if (e->kind == EFFECT_LIST_REMOVE)
			list_mark_follow(&marks[i], e->offset, e->count, 0);
		else
			list_mark_follow(&marks[i], e->offset, e->kind == EFFECT_LIST_SET, 1);
	}
}

static void replay(void)
{
	size_t at = 0, used;
	struct effect e;
	tx_begin(&replica.sh);
	while (at < log_of_effects.len) {
		used = effect_decode(log_of_effects.data + at, log_of_effects.len - at, &e);
		ck_assert_msg(used > 0 && effect_apply(&replica.sh, &e), "seed %" PRIu64, seed);
		follow(&e);
		at += used;
	}
	tx_commit(&replica.sh);
	buf_clear(&log_of_effects);
}

/* --- values ----------------------------------------------------------------------------------- */

static uint64_t random_length(void)
{
	switch (rng_below(&rng, 16)) {
	case 0:
		return rng_below(&rng, 9000);
	case 1:
		return rng_below(&rng, 400);
	default:
		return rng_below(&rng, 40);
	}
}

static void make_values(void)
{
	for (unsigned i = 0; i < VALUES; i++) {
		struct value *v = &values[i];
		char digits[24];
		if (rng_below(&rng, 2) == 0) {
			int64_t number = (int64_t)rng_u64(&rng) >> rng_below(&rng, 64);
			v->len = (uint64_t)snprintf(digits, sizeof(digits), "%" PRId64, number);
			v->bytes = mem_memdup(digits, v->len);
			continue;
		}
		v->len = random_length();
		v->bytes = mem_alloc(v->len + 1);
		for (uint64_t b = 0; b < v->len; b++)
			v->bytes[b] = (uint8_t)rng_u64(&rng);
	}
}

static bool is_same(unsigned a, unsigned b)
{
	return values[a].len == values[b].len &&
	       memcmp(values[a].bytes, values[b].bytes, values[a].len) == 0;
}

/* --- comparing -------------------------------------------------------------------------------- */

static void check_place(const struct list_place *place, const struct model *m, uint64_t index)
{
	const struct value *v = &values[m->item[index]];
	ck_assert_msg(place->index == index, "seed %" PRIu64 ": index", seed);
	ck_assert_msg(pack_equal(place->at, v->bytes, v->len), "seed %" PRIu64 ": value", seed);
}

static void check_list(const struct store *s, unsigned which)
{
	const struct model *m = &models[which];
	const struct entry *e = find(s, 0, names[which]);
	struct list_place place;
	if (m->count == 0) {
		ck_assert_ptr_null(e);
		return;
	}
	ck_assert_ptr_nonnull(e);
	ck_assert_msg(list_count(e) == m->count, "seed %" PRIu64 ": count", seed);
	ck_assert(list_seek(e, 0, &place));
	for (unsigned i = 0; i < m->count; i++) {
		check_place(&place, m, i);
		ck_assert(list_next(&place) == (i + 1 < m->count));
	}
	ck_assert(list_seek(e, -1, &place));
	for (unsigned i = m->count; i-- > 0;) {
		check_place(&place, m, i);
		ck_assert(list_prev(&place) == (i > 0));
	}
	unsigned i = (unsigned)rng_below(&rng, m->count);
	ck_assert(list_seek(e, i, &place));
	check_place(&place, m, i);
	ck_assert(list_seek(e, (int64_t)i - (int64_t)m->count, &place));
	check_place(&place, m, i);
	ck_assert(!list_seek(e, m->count, &place) && !list_seek(e, -1 - (int64_t)m->count, &place));
}

/* A mark that is not void still stands at the beginning of a node of its list. */
static void check_mark(unsigned which)
{
	const struct entry *e = find(&store, 0, names[which]);
	struct list_mark *mark = &marks[which];
	struct list_place place, sought;
	if (e == NULL)
		return;
	if (list_seek_from(e, mark, mark->index, &place)) {
		ck_assert(list_seek(e, (int64_t)mark->index, &sought));
		ck_assert_msg(place.node == sought.node && place.at == sought.at,
			      "seed %" PRIu64 ": mark", seed);
		uint64_t last = list_count(e) - 1;
		ck_assert(list_seek_from(e, mark, last, &place));
		check_place(&place, &models[which], last);
		marks_used++;
		return;
	}
	ck_assert(list_seek(e, (int64_t)rng_below(&rng, list_count(e)), &place));
	*mark = list_mark_at(e, &place);
}

/* --- operations ------------------------------------------------------------------------------- */

static void model_insert(struct model *m, unsigned at, unsigned item)
{
	memmove(m->item + at + 1, m->item + at, (m->count - at) * sizeof(m->item[0]));
	m->item[at] = (uint16_t)item;
	m->count++;
}

static void model_remove(struct model *m, unsigned at, unsigned n)
{
	memmove(m->item + at, m->item + at + n, (m->count - at - n) * sizeof(m->item[0]));
	m->count -= n;
}

static void op_push(struct list_edit *ed, struct model *m)
{
	unsigned n = rng_below(&rng, 8) == 0 ? (unsigned)rng_below(&rng, 200) : 1;
	bool at_head = rng_below(&rng, 2) == 0;
	for (; n > 0 && m->count < ITEMS_MAX; n--) {
		unsigned item = (unsigned)rng_below(&rng, VALUES);
		mut_list_push(ed, at_head, values[item].bytes, values[item].len);
		model_insert(m, at_head ? 0 : m->count, item);
	}
}

static void op_insert(struct list_edit *ed, struct model *m, const struct list_place *place)
{
	bool is_behind = rng_below(&rng, 2) == 0;
	unsigned item = (unsigned)rng_below(&rng, VALUES);
	unsigned at = (unsigned)place->index + is_behind;
	if (m->count == ITEMS_MAX)
		return;
	mut_list_insert(ed, place, is_behind, values[item].bytes, values[item].len);
	model_insert(m, at, item);
}

static void op_set(struct list_edit *ed, struct model *m, const struct list_place *place)
{
	unsigned item = (unsigned)rng_below(&rng, VALUES);
	m->item[place->index] = (uint16_t)item;
	mut_list_set(ed, place, values[item].bytes, values[item].len);
}

static void op_remove(struct list_edit *ed, struct model *m)
{
	unsigned n = rng_below(&rng, 6) == 0 ? 1 + (unsigned)rng_below(&rng, m->count) : 1;
	unsigned at = (unsigned)rng_below(&rng, m->count - n + 1);
	switch (rng_below(&rng, 3)) {
	case 0:
		at = 0;
		break;
	case 1:
		at = m->count - n;
		break;
	}
	mut_list_remove(ed, at, n);
	model_remove(m, at, n);
}

/* LREM: of one value from the place on, or of many from an end. */
static void op_sweep(struct list_edit *ed, struct model *m, struct list_place *place)
{
	const bool to_head = rng_below(&rng, 2) == 0;
	for (unsigned n = rng_below(&rng, 2) == 0 ? 1 : 1 + (unsigned)rng_below(&rng, 40);;) {
		const unsigned wanted = m->item[rng_below(&rng, m->count)];
		const uint64_t max = rng_below(&rng, 2) == 0 ? UINT64_MAX : rng_below(&rng, 4);
		uint64_t removed = 0;
		for (int64_t i = (int64_t)place->index; i >= 0 && i < m->count && removed < max;) {
			const bool goes = is_same(m->item[i], wanted);
			if (goes)
				model_remove(m, (unsigned)i, 1);
			removed += goes;
			i += to_head ? -1 : !goes;
		}
		ck_assert_uint_eq(mut_list_remove_equal(ed, *place, to_head, max,
							values[wanted].bytes, values[wanted].len),
				  removed);
		if (--n == 0 || m->count == 0)
			return;
		ck_assert(list_seek_in(ed->pack, ed->list, ed->count, to_head ? -1 : 0, place));
	}
}

static enum list_fit random_fit(void)
{
	return (enum list_fit)rng_below(&rng, 3);
}

struct sought {
	const struct model *model;
	uint64_t index;
};

static int compare_index(const struct list_place *place, const void *key)
{
	const struct sought *s = key;
	check_place(place, s->model, place->index);
	return (place->index > s->index) - (place->index < s->index);
}

/* Uses the finger that earlier changes have left, and moves it near the place of the next one. */
static void check_finger(const struct entry *e, const struct model *m, uint64_t near)
{
	const struct sought s = { m, (near + rng_below(&rng, 20)) % m->count };
	struct list_place place, plain;
	ck_assert(list_seek(e, (int64_t)s.index, &plain));
	ck_assert(list_lower_bound(&store.sh, e, compare_index, &s, &place));
	ck_assert_msg(place.at == plain.at && place.index == s.index, "seed %" PRIu64, seed);
	place = list_place_at(&store.sh, e, s.index);
	ck_assert_msg(place.at == plain.at && place.node == plain.node, "seed %" PRIu64, seed);
}

static void operate(unsigned insert_percent)
{
	unsigned which = (unsigned)rng_below(&rng, LISTS);
	struct model *m = &models[which];
	struct key k = key_of(names[which]);
	struct entry *e = mut_lookup_write(&store.sh, 0, &k);
	struct list_edit ed;
	struct list_place place = { .at = NULL };
	if (e != NULL) {
		ck_assert(list_seek(e, (int64_t)rng_below(&rng, m->count), &place));
		check_finger(e, m, place.index);
	}
	mut_list_open(&ed, &store.sh, 0, &k, e);
	unsigned kind = (unsigned)rng_below(&rng, 10);
	if (e == NULL || (kind < 6 && rng_below(&rng, 100) < insert_percent))
		op_push(&ed, m);
	else if (kind < 6)
		op_remove(&ed, m);
	else if (kind == 6)
		op_set(&ed, m, &place);
	else if (kind == 7)
		op_sweep(&ed, m, &place);
	else
		op_insert(&ed, m, &place);
	e = mut_list_close(&ed, random_fit());
	if (e != NULL)
		check_finger(e, m, place.index);
}

/* Copies and renames of whole lists. */
static void operate_on_values(void)
{
	unsigned from = (unsigned)rng_below(&rng, LISTS), to = (from + 1) % LISTS;
	struct key a = key_of(names[from]), b = key_of(names[to]);
	struct entry *e = mut_lookup_write(&store.sh, 0, &a);
	struct entry *old = mut_lookup_write(&store.sh, 0, &b);
	if (e == NULL)
		return;
	if (rng_below(&rng, 2) == 0) {
		mut_value_copy(&store.sh, e, 0, &b, old);
		models[to] = models[from];
	} else {
		mut_value_move(&store.sh, 0, &a, e, 0, &b, old);
		models[to] = models[from];
		models[from].count = 0;
	}
}

static void transaction(unsigned insert_percent)
{
	memcpy(models_before, models, sizeof(models));
	tx_begin(&store.sh);
	for (uint64_t ops = rng_below(&rng, OPS_PER_TX); ops > 0; ops--) {
		if (rng_below(&rng, 40) == 0)
			operate_on_values();
		else
			operate(insert_percent);
	}
	if (rng_below(&rng, 3) == 0) {
		tx_rollback(&store.sh);
		memcpy(models, models_before, sizeof(models));
		buf_clear(&log_of_effects);
		for (unsigned i = 0; i < LISTS; i++) {
			if (models[i].count > 0)
				check_finger(find(&store, 0, names[i]), &models[i],
					     rng_below(&rng, models[i].count));
		}
	} else {
		tx_commit(&store.sh);
		replay();
	}
}

static void open_both(int fill)
{
	keys_open_at(&store, 0);
	keys_open_at(&replica, 1);
	store.sh.limits.list_listpack_size = fill;
	replica.sh.limits.list_listpack_size = -3;
	store.sh.sink = &sink;
	memset(models, 0, sizeof(models));
	memset(marks, 0, sizeof(marks));
	marks_used = 0;
	buf_init(&log_of_effects);
}

static void close_both(void)
{
	uint8_t a[KEYSPACE_DIGEST_BYTES], b[KEYSPACE_DIGEST_BYTES];
	keyspace_digest(&store.sh, 0, a);
	keyspace_digest(&replica.sh, 0, b);
	ck_assert_mem_eq(a, b, sizeof(a));
	keys_verify(&store);
	while (lazyfree_step(&store.sh, 1000))
		keys_verify(&store);
	keys_close(&store);
	keys_close(&replica);
	buf_free(&log_of_effects);
}

static void run(int fill)
{
	uint64_t rounds = test_rounds(1200);
	unsigned insert_percent = 50;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	make_values();
	open_both(fill);
	for (uint64_t round = 0; round < rounds; round++) {
		if (round % 30 == 0)
			insert_percent = 20 + (unsigned)rng_below(&rng, 61);
		transaction(insert_percent);
		for (unsigned i = 0; i < LISTS; i++) {
			check_list(&store, i);
			check_list(&replica, i);
			check_mark(i);
		}
		if (round % 64 == 0) {
			keys_verify(&store);
			keys_verify(&replica);
		}
		if (round % 8 == 0)
			(void)lazyfree_step(&store.sh, 10);
	}
	close_both();
	ck_assert_uint_gt(marks_used, rounds / 10);
	for (unsigned i = 0; i < VALUES; i++)
		mem_free(values[i].bytes);
}

START_TEST(test_by_bytes)
{
	run(-1);
}
END_TEST

START_TEST(test_by_count)
{
	run(7);
}
END_TEST

/* Every element in a node of its own. */
START_TEST(test_single)
{
	run(1);
}
END_TEST

/* --- encodings -------------------------------------------------------------------------------- */

static const char *encoding(void)
{
	return value_encoding_name(entry_encoding(find(&store, 0, "one")));
}

static void push_and_remove(unsigned pushes, uint64_t removals, enum list_fit fit)
{
	struct key k = key_of("one");
	struct list_edit ed;
	tx_begin(&store.sh);
	mut_list_open(&ed, &store.sh, 0, &k, mut_lookup_write(&store.sh, 0, &k));
	for (; pushes > 0; pushes--)
		mut_list_push(&ed, false, "ninety-bytes-or-so", 18);
	mut_list_remove(&ed, 0, removals);
	(void)mut_list_close(&ed, fit);
	tx_commit(&store.sh);
}

START_TEST(test_encodings)
{
	keys_open(&store);
	store.sh.limits.list_listpack_size = 10;
	push_and_remove(10, 0, LIST_FIT_NOT);
	ck_assert_str_eq(encoding(), "listpack");
	push_and_remove(1, 0, LIST_FIT_NOT);
	ck_assert_str_eq(encoding(), "quicklist");
	push_and_remove(0, 5, LIST_FIT_HALF); /* two nodes */
	ck_assert_str_eq(encoding(), "quicklist");
	push_and_remove(0, 4, LIST_FIT_HALF);
	ck_assert_str_eq(encoding(), "quicklist");
	push_and_remove(0, 1, LIST_FIT_HALF);
	ck_assert_str_eq(encoding(), "listpack");
	push_and_remove(10, 0, LIST_FIT_NOT);
	ck_assert_str_eq(encoding(), "quicklist");
	push_and_remove(0, 10, LIST_FIT_EXACTLY);
	ck_assert_str_eq(encoding(), "listpack");
	keys_close(&store);
}
END_TEST

/* An insertion splits a full node, whose second half then takes the elements of the marked one. */
START_TEST(test_mark_of_merged_node)
{
	struct key k = key_of("one");
	struct list_edit ed;
	struct list_place place;
	keys_open(&store);
	store.sh.limits.list_listpack_size = 10;
	push_and_remove(22, 0, LIST_FIT_NOT);
	const struct entry *e = find(&store, 0, "one");
	ck_assert(list_seek(e, 21, &place));
	struct list_mark mark = list_mark_at(e, &place);
	ck_assert(list_seek_from(e, &mark, 21, &place));
	ck_assert(list_seek(e, 15, &place));
	tx_begin(&store.sh);
	mut_list_open(&ed, &store.sh, 0, &k, mut_lookup_write(&store.sh, 0, &k));
	mut_list_insert(&ed, &place, false, "new", 3);
	e = mut_list_close(&ed, LIST_FIT_NOT);
	tx_commit(&store.sh);
	list_mark_follow(&mark, 15, 0, 1);
	ck_assert(!list_seek_from(e, &mark, 22, &place));
	keys_close(&store);
}
END_TEST

/* A long range is given up in one step, whatever its length, and freed later. */
START_TEST(test_lazy)
{
	keys_open(&store);
	push_and_remove(100000, 0, LIST_FIT_NOT);
	uint64_t undo = store.sh.page->stats.undo_bytes_peak;
	store.sh.page->stats.undo_bytes_peak = 0;
	push_and_remove(0, 99000, LIST_FIT_HALF);
	ck_assert_uint_lt(store.sh.page->stats.undo_bytes_peak, 20000);
	ck_assert_uint_gt(undo, 0);
	keys_verify(&store);
	uint64_t used = arena_used_bytes(&store.sh);
	while (lazyfree_step(&store.sh, 10))
		keys_verify(&store);
	ck_assert_uint_lt(arena_used_bytes(&store.sh), used / 10);
	push_and_remove(0, 1000, LIST_FIT_HALF);
	ck_assert_ptr_null(find(&store, 0, "one"));
	keys_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_by_bytes),  TEST(test_by_count), TEST(test_single),
		TEST(test_encodings), TEST(test_lazy),     TEST(test_mark_of_merged_node),
	};

	return RUN_TESTS("store/list model", tests);
}
