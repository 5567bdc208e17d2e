/* Sets against arrays of booleans: members are added, removed, popped, copied and replaced in a few
 * keys, under small limits so that intsets become packs and tables all the time, some of it rolled
 * back; every change is sent as effects to a second shard, which has to hold the same. A scan goes
 * on all the time. SEED and ROUNDS come from the environment; failures print the seed. */
#include "../unit/test_keyspace.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/upkeep.h"
#include "types/set/store/mutate_set.h"

enum {
	MEMBERS = 300,
	SETS = 3,
	OPS_PER_TX = 12,
	VERIFY_EVERY = 40,
	PHASE_ROUNDS = 64,
	TEXT_MAX = 400
};

struct text {
	uint8_t bytes[TEXT_MAX];
	uint64_t len;
	bool is_number;
};

struct model {
	bool has[MEMBERS];
	unsigned count;
};

static struct store store, replica;
static struct rng rng;
static struct text texts[MEMBERS];
static const char *const names[SETS] = { "one", "two", "three" };
static struct model models[SETS], models_before[SETS];
static unsigned seen_encodings[ENCODING__COUNT];
static struct buf log_of_effects;
static uint64_t seed;

/* --- effects ---------------------------------------------------------------------------------- */

static void keep_effect(struct effect_sink *sink, const struct effect *e)
{
	(void)sink;
	effect_encode(e, &log_of_effects);
}

static struct effect_sink sink = { keep_effect };

static void replay(void)
{
	size_t at = 0;
	struct effect e;
	tx_begin(&replica.sh);
	while (at < log_of_effects.len) {
		size_t used = effect_decode(log_of_effects.data + at, log_of_effects.len - at, &e);
		ck_assert_msg(used > 0 && effect_apply(&replica.sh, &e), "seed %" PRIu64, seed);
		at += used;
	}
	tx_commit(&replica.sh);
	buf_clear(&log_of_effects);
}

/* --- members ---------------------------------------------------------------------------------- */

static bool is_taken(unsigned i)
{
	for (unsigned j = 0; j < i; j++)
		if (texts[j].len == texts[i].len &&
		    memcmp(texts[j].bytes, texts[i].bytes, texts[i].len) == 0)
			return true;
	return false;
}

/* Numbers first, so that an intset has a chance; their widths differ, and so do the lengths of the
 * other texts. */
static void make_text(unsigned i)
{
	struct text *t = &texts[i];
	t->is_number = i < MEMBERS / 2;
	if (t->is_number) {
		int64_t number = (int64_t)rng_u64(&rng) >> rng_below(&rng, 64);
		t->len = num_format_i64((char *)t->bytes, number);
		return;
	}
	t->len = rng_below(&rng, rng_below(&rng, 4) > 0 ? 16 : TEXT_MAX);
	for (uint64_t b = 0; b < t->len; b++)
		t->bytes[b] = (uint8_t)('a' + rng_below(&rng, 26));
}

static void make_texts(void)
{
	for (unsigned i = 0; i < MEMBERS; i++) {
		do
			make_text(i);
		while (is_taken(i));
	}
}

static unsigned index_of(const struct set_member *m)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		if (texts[i].len == m->len && memcmp(texts[i].bytes, m->bytes, m->len) == 0)
			return i;
	ck_abort_msg("seed %" PRIu64 ": a member that nobody added", seed);
}

static struct set_member member(unsigned i)
{
	return set_member_of(texts[i].bytes, texts[i].len);
}

/* --- comparing -------------------------------------------------------------------------------- */

static bool mark(struct set_member *m, void *arg)
{
	bool *seen = arg;
	unsigned i = index_of(m);
	ck_assert_msg(!seen[i], "seed %" PRIu64 ": seen twice", seed);
	seen[i] = true;
	return true;
}

static void check_set(struct store *s, unsigned which)
{
	const struct model *m = &models[which];
	bool seen[MEMBERS] = { false };
	char digits[NUM_I64_MAX];
	const struct entry *e = find(s, 0, names[which]);
	if (m->count == 0) {
		ck_assert_ptr_null(e);
		return;
	}
	ck_assert_ptr_nonnull(e);
	ck_assert_msg(set_count(e) == m->count, "seed %" PRIu64 ": count", seed);
	ck_assert(set_each(e, mark, seen));
	for (unsigned i = 0; i < MEMBERS; i++) {
		struct set_member one = member(i);
		ck_assert_msg(seen[i] == m->has[i] && set_holds(e, &one) == m->has[i],
			      "seed %" PRIu64 ": member %u of %s", seed, i, names[which]);
	}
	struct set_member any = set_random(&s->sh, e, digits);
	ck_assert(m->has[index_of(&any)]);
	seen_encodings[entry_encoding(e)]++;
}

static void check_all(void)
{
	for (unsigned i = 0; i < SETS; i++) {
		check_set(&store, i);
		check_set(&replica, i);
	}
	keys_verify(&store);
	keys_verify(&replica);
}

/* --- the scan --------------------------------------------------------------------------------- */

static bool must_be_seen[MEMBERS], was_seen[MEMBERS];
static uint64_t cursor, scans_done;

static bool scan_visit(struct set_member *m, void *arg)
{
	(void)arg;
	was_seen[index_of(m)] = true;
	return true;
}

/* One step over the first set, which may come and go meanwhile. */
static void scan_step(void)
{
	const struct entry *e = find(&store, 0, names[0]);
	if (cursor == 0) {
		memcpy(must_be_seen, models[0].has, sizeof(must_be_seen));
		memset(was_seen, 0, sizeof(was_seen));
	}
	for (unsigned i = 0; i < MEMBERS; i++)
		must_be_seen[i] &= models[0].has[i];
	cursor = e != NULL ? set_scan(e, cursor, scan_visit, NULL) : 0;
	if (cursor != 0)
		return;
	for (unsigned i = 0; i < MEMBERS; i++)
		ck_assert_msg(!must_be_seen[i] || was_seen[i], "seed %" PRIu64 ": scan", seed);
	scans_done++;
}

/* --- operations ------------------------------------------------------------------------------- */

/* Numbers only in some phases, so that intsets live long enough to grow. */
static bool only_numbers;

static unsigned any_member(void)
{
	return (unsigned)rng_below(&rng, only_numbers ? MEMBERS / 2 : MEMBERS);
}

static bool note_popped(struct set_member *m, void *arg)
{
	struct model *model = arg;
	unsigned i = index_of(m);
	ck_assert(model->has[i]);
	model->has[i] = false;
	model->count--;
	return true;
}

static void change(struct set_edit *ed, struct model *m, unsigned add_percent)
{
	unsigned i = any_member();
	struct set_member one = member(i);
	if (m->count > 0 && rng_below(&rng, 16) == 0) {
		ck_assert(mut_set_pop(ed, 1, note_popped, m));
		return;
	}
	bool adds = rng_below(&rng, 100) < add_percent;
	bool has_changed = adds ? mut_set_add(ed, &one) : mut_set_remove(ed, &one);
	ck_assert_msg(has_changed == (m->has[i] != adds), "seed %" PRIu64, seed);
	m->has[i] = adds;
	m->count += has_changed ? (adds ? 1 : UINT32_MAX) : 0;
	ck_assert_uint_eq(mut_set_count(ed), m->count);
}

static bool add_to_edit(struct set_member *m, void *arg)
{
	ck_assert(mut_set_add(arg, m));
	return true;
}

/* The target gets the members of the source, which it may be itself. */
static void replace(unsigned which)
{
	unsigned from = (unsigned)rng_below(&rng, SETS);
	struct set_edit ed;
	struct key k = key_of(names[which]);
	struct entry *source = find(&store, 0, names[from]);
	mut_set_open_new(&ed, &store.sh, 0, &k);
	if (source != NULL)
		(void)set_each(source, add_to_edit, &ed);
	(void)mut_set_replace(&ed, find(&store, 0, names[which]));
	models[which] = models[from];
}

static void copy(unsigned which)
{
	unsigned from = (unsigned)rng_below(&rng, SETS);
	struct key k = key_of(names[which]);
	struct entry *source = find(&store, 0, names[from]);
	if (source == NULL || from == which)
		return;
	(void)mut_value_copy(&store.sh, source, 0, &k, find(&store, 0, names[which]));
	models[which] = models[from];
}

static void operate(unsigned add_percent)
{
	unsigned which = (unsigned)rng_below(&rng, SETS);
	struct key k = key_of(names[which]);
	struct set_edit ed;
	switch (rng_below(&rng, 32)) {
	case 0:
		replace(which);
		return;
	case 1:
		copy(which);
		return;
	default:
		break;
	}
	mut_set_open(&ed, &store.sh, 0, &k, find(&store, 0, names[which]));
	if (rng_below(&rng, 8) == 0)
		mut_set_expect(&ed, rng_below(&rng, 40));
	for (uint64_t n = 1 + rng_below(&rng, OPS_PER_TX); n > 0; n--)
		change(&ed, &models[which], add_percent);
	struct entry *e = mut_set_close(&ed);
	ck_assert((e != NULL) == (models[which].count > 0));
}

static void transaction(unsigned add_percent)
{
	bool is_undone = rng_below(&rng, 8) == 0;
	memcpy(models_before, models, sizeof(models));
	tx_begin(&store.sh);
	for (uint64_t n = 1 + rng_below(&rng, 4); n > 0; n--)
		operate(add_percent);
	if (is_undone) {
		tx_rollback(&store.sh);
		memcpy(models, models_before, sizeof(models));
		buf_clear(&log_of_effects);
	} else {
		tx_commit(&store.sh);
		replay();
	}
}

/* Digests do not depend on the encoding, which depends on the history. */
static void compare_digests(void)
{
	uint8_t a[KEYSPACE_DIGEST_BYTES], b[KEYSPACE_DIGEST_BYTES];
	keyspace_digest(&store.sh, KEYSPACE_ALL_DBS, a);
	keyspace_digest(&replica.sh, KEYSPACE_ALL_DBS, b);
	ck_assert_msg(memcmp(a, b, sizeof(a)) == 0, "seed %" PRIu64 ": digests", seed);
}

/* Sets do not go back to a smaller encoding, so now and then all begin anew. */
static void remove_all(void)
{
	tx_begin(&store.sh);
	for (unsigned i = 0; i < SETS; i++) {
		struct key k = key_of(names[i]);
		struct entry *e = find(&store, 0, names[i]);
		if (e != NULL)
			mut_key_remove(&store.sh, 0, &k, e, REMOVE_DELETED);
	}
	tx_commit(&store.sh);
	memset(models, 0, sizeof(models));
	replay();
}

static void begin_phase(void)
{
	struct encoding_limits *l = &store.sh.limits;
	only_numbers = rng_below(&rng, 2) == 0;
	if (rng_below(&rng, 3) == 0)
		remove_all();
	l->set_intset_entries = (uint32_t)rng_below(&rng, 100);
	l->set_listpack_entries = (uint32_t)rng_below(&rng, 50);
	l->set_listpack_value = (uint32_t)rng_below(&rng, 64);
}

START_TEST(test_random_changes)
{
	uint64_t rounds = test_rounds(12000);
	unsigned add_percent = 50;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	buf_init(&log_of_effects);
	keys_open_at(&store, 0);
	keys_open_at(&replica, 1);
	store.sh.sink = &sink;
	make_texts();
	for (uint64_t round = 0; round < rounds; round++) {
		if (round % PHASE_ROUNDS == 0) {
			add_percent = (unsigned)rng_below(&rng, 101);
			begin_phase();
		}
		transaction(add_percent);
		scan_step();
		if (rng_below(&rng, 4) == 0)
			(void)lazyfree_step(&store.sh, 1);
		if (round % VERIFY_EVERY == 0) {
			check_all();
			compare_digests();
		}
	}
	check_all();
	ck_assert_uint_gt(scans_done, 1);
	ck_assert_uint_gt(seen_encodings[ENCODING_INTSET], 5);
	ck_assert_uint_gt(seen_encodings[ENCODING_LISTPACK], 0);
	ck_assert_uint_gt(seen_encodings[ENCODING_HASHTABLE], 5);
	keys_close(&store);
	keys_close(&replica);
	buf_free(&log_of_effects);
}
END_TEST

/* What Redis 7.2 does at the thresholds. */
START_TEST(test_encodings)
{
	static const struct {
		const char *what;
		unsigned numbers, texts;
		uint64_t expect;
		enum value_encoding encoding;
	} cases[] = {
		{ "integers up to the limit", 512, 0, 0, ENCODING_INTSET },
		{ "one integer more", 513, 0, 0, ENCODING_HASHTABLE },
		{ "texts up to the limit", 0, 128, 0, ENCODING_LISTPACK },
		{ "one text more", 0, 129, 0, ENCODING_HASHTABLE },
		{ "few integers and a text", 127, 1, 0, ENCODING_LISTPACK },
		{ "many integers and a text", 128, 1, 0, ENCODING_HASHTABLE },
		{ "many are coming", 0, 1, 129, ENCODING_HASHTABLE },
		{ "many integers are coming", 1, 0, 512, ENCODING_INTSET },
		{ "too many integers are coming", 1, 0, 513, ENCODING_HASHTABLE },
	};
	keys_open(&store);
	for (size_t c = 0; c < sizeof(cases) / sizeof(cases[0]); c++) {
		struct set_edit ed;
		struct key k = key_of("k");
		char text[32];
		tx_begin(&store.sh);
		mut_set_open(&ed, &store.sh, 0, &k, NULL);
		if (cases[c].expect > 0)
			mut_set_expect(&ed, cases[c].expect);
		for (unsigned i = 0; i < cases[c].numbers + cases[c].texts; i++) {
			bool is_number = i < cases[c].numbers;
			int len = snprintf(text, sizeof(text), "%s%u", is_number ? "" : "m", i * 3);
			struct set_member m = set_member_of(text, (uint64_t)len);
			ck_assert(mut_set_add(&ed, &m));
		}
		struct entry *e = mut_set_close(&ed);
		ck_assert_msg(entry_encoding(e) == cases[c].encoding, "%s: %s", cases[c].what,
			      value_encoding_name(entry_encoding(e)));
		mut_key_remove(&store.sh, 0, &k, e, REMOVE_DELETED);
		tx_commit(&store.sh);
	}
	keys_close(&store);
}
END_TEST

/* Each of n members is drawn about equally often, whatever the encoding. */
START_TEST(test_random_is_uniform)
{
	enum { DRAWS_PER_MEMBER = 400 };
	static const unsigned sizes[] = { 10, 100, 900 };
	keys_open(&store);
	for (size_t s = 0; s < sizeof(sizes) / sizeof(sizes[0]); s++) {
		static unsigned drawn[1000];
		struct set_edit ed;
		struct key k = key_of("k");
		char text[32];
		memset(drawn, 0, sizeof(drawn));
		tx_begin(&store.sh);
		mut_set_open(&ed, &store.sh, 0, &k, NULL);
		for (unsigned i = 0; i < sizes[s]; i++) {
			struct set_member m =
				set_member_of(text,
					      (uint64_t)snprintf(text, sizeof(text), "m%u", i));
			(void)mut_set_add(&ed, &m);
		}
		struct entry *e = mut_set_close(&ed);
		for (unsigned i = 0; i < sizes[s] * DRAWS_PER_MEMBER; i++) {
			struct set_member m = set_random(&store.sh, e, text);
			memcpy(text, m.bytes, m.len);
			text[m.len] = '\0';
			drawn[strtoul(text + 1, NULL, 10)]++;
		}
		for (unsigned i = 0; i < sizes[s]; i++)
			ck_assert_msg(drawn[i] > DRAWS_PER_MEMBER / 2 &&
					      drawn[i] < DRAWS_PER_MEMBER * 2,
				      "member %u of %u: %u draws", i, sizes[s], drawn[i]);
		mut_key_remove(&store.sh, 0, &k, e, REMOVE_DELETED);
		tx_commit(&store.sh);
	}
	keys_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_random_changes),
		TEST(test_encodings),
		TEST(test_random_is_uniform),
	};
	return RUN_TESTS("store/set model", tests);
}
