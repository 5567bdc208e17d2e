/* Hashes against arrays: random sets, increments, expiries and removals, in waves that make the
 * hash a pack, triples, a table, and nothing again, some of them rolled back, while time passes and
 * lookups and the sweep remove what has expired. SEED and ROUNDS come from the environment;
 * failures print the seed. */
#include "../unit/test_keyspace.h"
#include "bulkhead/store/upkeep.h"
#include "types/hash/store/mutate_hash.h"

enum { FIELDS = 120, OPS_PER_TX = 12, WAVE_ROUNDS = 60, CHECK_EVERY = 64, VALUE_MAX = 3000 };

/* What the test knows of a field. */
struct model {
	bool is_in;
	uint32_t len;
	uint8_t value[VALUE_MAX];
	uint64_t expire_ms;
};

static struct store store;
static struct rng rng;
static struct model now[FIELDS], before[FIELDS];
static uint64_t seed, seen_encodings[ENCODING__COUNT];
static struct key key;
static bool is_long_wave; /* texts too long for a pack */

static bool is_alive(uint64_t i)
{
	return now[i].is_in && (now[i].expire_ms == 0 || now[i].expire_ms > store.sh.now_ms);
}

static size_t name_of(uint64_t i, char out[80])
{
	/* Numbers, short texts, and some too long for a pack. */
	if (i % 3 == 0)
		return (size_t)sprintf(out, "%" PRIu64, i * 1000);
	if (i % 40 == 1)
		return (size_t)sprintf(out, "%070" PRIu64, i);
	return (size_t)sprintf(out, "field:%" PRIu64, i);
}

static struct entry *entry(void)
{
	return keyspace_find(&store.sh, 0, &key);
}

/* --- the comparison ------------------------------------------------------------------------- */

struct walk {
	uint64_t count;
	uint64_t earliest;
};

static void visit(const struct hash_item *item, void *arg)
{
	struct walk *w = arg;
	w->count++;
	if (item->expire_ms != 0 && (w->earliest == 0 || item->expire_ms < w->earliest))
		w->earliest = item->expire_ms;
}

static void check_field(const struct entry *e, uint64_t i)
{
	char name[80];
	size_t len = name_of(i, name);
	struct hash_item item;
	bool found = e != NULL && hash_find(e, store.sh.now_ms, name, len, &item);
	ck_assert_msg(found == is_alive(i), "seed %" PRIu64 ": field %" PRIu64, seed, i);
	if (!found)
		return;
	ck_assert_msg(item.value_len == now[i].len &&
			      memcmp(item.value, now[i].value, now[i].len) == 0,
		      "seed %" PRIu64 ": value of %" PRIu64, seed, i);
	ck_assert_msg(item.expire_ms == now[i].expire_ms, "seed %" PRIu64 ": expiry of %" PRIu64,
		      seed, i);
}

static void check_all(void)
{
	const struct entry *e = entry();
	struct walk alive = { 0 }, all = { 0 };
	uint64_t count = 0;
	hash_ref refs[FIELDS];
	for (uint64_t i = 0; i < FIELDS; i++) {
		check_field(e, i);
		count += is_alive(i);
	}
	if (e == NULL)
		return;
	seen_encodings[entry_encoding(e)]++;
	hash_each(e, store.sh.now_ms, visit, &alive);
	hash_each(e, HASH_EVERY, visit, &all);
	ck_assert_uint_eq(alive.count, count);
	ck_assert_uint_eq(hash_count(e, store.sh.now_ms), count);
	ck_assert_uint_eq(hash_refs(e, store.sh.now_ms, refs), count);
	ck_assert_uint_eq(hash_count(e, HASH_EVERY), all.count);
	ck_assert_uint_eq(hash_first_expiry(e), all.earliest);
	ck_assert_int_eq((e->flags & ENTRY_FIELD_TTL) != 0, all.earliest != 0);
}

/* --- operations ----------------------------------------------------------------------------- */

static uint64_t some_expiry(void)
{
	return store.sh.now_ms + 1 + rng_below(&rng, 2000);
}

static void set_field(struct entry *e, uint64_t i, unsigned ttl_percent)
{
	char name[80];
	size_t len = name_of(i, name);
	struct model *m = &now[i];
	bool created, was_in = m->is_in;
	uint64_t expire_ms = rng_below(&rng, 100) < ttl_percent ? some_expiry() : 0;
	if (rng_below(&rng, 4) == 0)
		expire_ms = HASH_TTL_KEEP;
	m->len = (uint32_t)rng_below(&rng, 30);
	if (is_long_wave && rng_below(&rng, 60) == 0)
		m->len = (uint32_t)rng_below(&rng, VALUE_MAX);
	for (uint32_t b = 0; b < m->len; b++)
		m->value[b] = (uint8_t)('0' + rng_below(&rng, m->len < 6 ? 10 : 80));
	if (expire_ms != HASH_TTL_KEEP)
		m->expire_ms = expire_ms;
	else if (!was_in)
		m->expire_ms = 0;
	m->is_in = true;
	(void)mut_hash_set(&store.sh, 0, &key, e, name, len, m->value, m->len, expire_ms, &created);
	ck_assert_int_eq(created, !was_in);
}

static void add_to_field(struct entry *e, uint64_t i)
{
	char name[80];
	size_t len = name_of(i, name);
	struct model *m = &now[i];
	int64_t result = (int64_t)rng_below(&rng, 100000) - 50000;
	if (!m->is_in)
		m->expire_ms = 0;
	m->is_in = true;
	m->len = (uint32_t)sprintf((char *)m->value, "%" PRId64, result);
	(void)mut_hash_add(&store.sh, 0, &key, e, name, len, 1, result);
}

static void operate(unsigned add_percent, unsigned ttl_percent)
{
	char name[80];
	uint64_t i = rng_below(&rng, is_long_wave ? FIELDS : FIELDS / 3) * (is_long_wave ? 1 : 3);
	size_t len = name_of(i, name);
	struct hash_item item;
	struct entry *e = entry();
	if (rng_below(&rng, 100) < add_percent) {
		if (rng_below(&rng, 5) == 0)
			add_to_field(e, i);
		else
			set_field(e, i, ttl_percent);
		return;
	}
	if (!mut_hash_lookup(&store.sh, 0, &key, &e, name, len, &item)) {
		ck_assert_int_eq(is_alive(i), false);
		now[i].is_in = false;
		return;
	}
	if (rng_below(&rng, 100) < ttl_percent) {
		now[i].expire_ms = rng_below(&rng, 3) == 0 ? 0 : some_expiry();
		(void)mut_hash_ttl_set(&store.sh, 0, &key, e, name, len, now[i].expire_ms);
		return;
	}
	now[i].is_in = false;
	(void)mut_hash_remove(&store.sh, 0, &key, e, name, len, REMOVE_DELETED);
}

/* What a lookup, or the sweep, may have removed meanwhile. */
static void forget_expired(void)
{
	char name[80];
	struct hash_item item;
	const struct entry *e = entry();
	for (uint64_t i = 0; i < FIELDS; i++) {
		size_t len = name_of(i, name);
		bool is_there = e != NULL && hash_find(e, HASH_EVERY, name, len, &item);
		ck_assert_msg(is_there || !is_alive(i), "seed %" PRIu64 ": lost %" PRIu64, seed, i);
		now[i].is_in = is_there;
	}
}

/* The value goes through a copy, or to another key and back. */
static void carry(void)
{
	struct key other = key_of("other");
	struct entry *e = entry();
	if (e == NULL)
		return;
	(void)mut_value_copy(&store.sh, e, 0, &other, NULL);
	struct entry *copy = keyspace_find(&store.sh, 0, &other);
	uint8_t a[KEYSPACE_DIGEST_BYTES], b[KEYSPACE_DIGEST_BYTES];
	keyspace_digest_entry(e, a);
	keyspace_digest_entry(copy, b);
	ck_assert(memcmp(a, b, sizeof(a)) == 0);
	(void)mut_value_move(&store.sh, 0, &other, copy, 0, &key, e);
}

static void transaction(unsigned add_percent, unsigned ttl_percent)
{
	bool rollback = rng_below(&rng, 8) == 0;
	uint64_t ops = rng_below(&rng, rollback ? 10 * OPS_PER_TX : OPS_PER_TX);
	memcpy(before, now, sizeof(now));
	tx_begin(&store.sh);
	(void)mut_lookup_write(&store.sh, 0, &key);
	forget_expired();
	while (ops-- > 0)
		operate(add_percent, ttl_percent);
	if (rng_below(&rng, 20) == 0)
		carry();
	if (rollback) {
		tx_rollback(&store.sh);
		memcpy(now, before, sizeof(now));
	} else {
		tx_commit(&store.sh);
	}
}

static void pass_time(void)
{
	store.sh.now_ms += rng_below(&rng, 40);
	if (rng_below(&rng, 10) == 0) {
		(void)expire_cycle(&store.sh, 1, 1000000);
		forget_expired();
		const struct entry *e = entry();
		uint64_t earliest = e != NULL ? hash_first_expiry(e) : 0;
		ck_assert(earliest == 0 || earliest > store.sh.now_ms);
	}
}

/* Most waves begin with nothing. */
static void new_wave(void)
{
	store.sh.limits.hash_listpack_entries = (uint32_t)rng_below(&rng, 100);
	is_long_wave = rng_below(&rng, 3) == 0;
	if (rng_below(&rng, 4) == 0 || entry() == NULL)
		return;
	drop(&store, 0, "hash");
	memset(now, 0, sizeof(now));
}

START_TEST(test_hash_is_an_array)
{
	uint64_t rounds = test_rounds(5000);
	unsigned add_percent = 50, ttl_percent = 0;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	keys_open(&store);
	key = key_of("hash");
	for (uint64_t round = 0; round < rounds; round++) {
		if (round % WAVE_ROUNDS == 0) {
			add_percent = (unsigned)rng_below(&rng, 90);
			ttl_percent = rng_below(&rng, 2) ? (unsigned)rng_below(&rng, 90) : 0;
			new_wave();
		}
		transaction(add_percent, ttl_percent);
		pass_time();
		check_all();
		if (round % CHECK_EVERY == 0)
			keys_verify(&store);
	}
	ck_assert_uint_gt(seen_encodings[ENCODING_LISTPACK], 10);
	ck_assert_uint_gt(seen_encodings[ENCODING_LISTPACK_EX], 10);
	ck_assert_uint_gt(seen_encodings[ENCODING_HASHTABLE], 10);
	keys_close(&store);
}
END_TEST

static void fill(uint64_t fields, uint64_t expire_ms)
{
	tx_begin(&store.sh);
	for (uint64_t i = 0; i < fields; i++) {
		char name[80];
		size_t len = (size_t)sprintf(name, "f%" PRIu64, i);
		(void)mut_hash_set(&store.sh, 0, &key, entry(), name, len, "v", 1, expire_ms, NULL);
	}
	tx_commit(&store.sh);
}

/* A big hash is given up at once and freed in steps, with each state between checked. */
START_TEST(test_big_hash_is_freed_in_steps)
{
	uint64_t steps = 0;
	keys_open(&store);
	key = key_of("hash");
	fill(3000, TEST_NOW_MS + 5);
	ck_assert_uint_eq(store.sh.page->subexpires[0], 1);
	drop(&store, 0, "hash");
	ck_assert_uint_eq(store.sh.page->subexpires[0], 0);
	while (lazyfree_step(&store.sh, 0)) {
		steps++;
		if (steps % 8 == 0)
			keys_verify(&store);
	}
	ck_assert_uint_gt(steps, 20);
	keys_close(&store);
}
END_TEST

/* A hash of which all has expired is not there, whatever is still stored; of one of which much has,
 * a lookup removes a little and the rest is not seen. */
START_TEST(test_expired_fields_are_not_seen)
{
	keys_open(&store);
	key = key_of("hash");
	fill(1000, TEST_NOW_MS + 5);
	store.sh.now_ms = TEST_NOW_MS + 5;
	store.sh.keeps_expired = true;
	ck_assert_ptr_null(mut_lookup_read(&store.sh, 0, &key, true));
	store.sh.keeps_expired = false;
	ck_assert_ptr_nonnull(entry());
	fill(1, 0);
	tx_begin(&store.sh);
	struct entry *e = mut_lookup_read(&store.sh, 0, &key, true);
	tx_commit(&store.sh);
	ck_assert_uint_eq(hash_count(e, store.sh.now_ms), 1);
	ck_assert_uint_gt(hash_count(e, HASH_EVERY), 900);
	unsigned seen = 0;
	for (uint64_t rnd = 0; rnd < 100; rnd++)
		seen += hash_random(e, store.sh.now_ms, rnd) != NULL;
	ck_assert_uint_lt(seen, 10);
	drop(&store, 0, "hash");
	fill(1000, store.sh.now_ms + 5);
	store.sh.now_ms += 5;
	tx_begin(&store.sh);
	ck_assert_ptr_null(mut_lookup_read(&store.sh, 0, &key, true));
	tx_commit(&store.sh);
	ck_assert_ptr_null(entry());
	keys_close(&store);
}
END_TEST

/* The damage that keyspace_verify() has to find. */
#define DAMAGE(place, value, reason) \
	do { \
		__typeof__(place) good_ = (place); \
		const char *why_ = ""; \
		(place) = (value); \
		ck_assert(!keyspace_verify(&store.sh, NULL, NULL, NULL, &why_)); \
		ck_assert_msg(strstr(why_, reason) != NULL, "%s", why_); \
		(place) = good_; \
		keys_verify(&store); \
	} while (0)

START_TEST(test_damage_is_found)
{
	keys_open(&store);
	key = key_of("hash");
	fill(1000, TEST_NOW_MS + 5);
	struct entry *e = entry();
	DAMAGE(e->flags, e->flags & ~ENTRY_FIELD_TTL, "expiry of its fields");
	DAMAGE(e->type_enc, (uint8_t)(TYPE_HASH << 4 | ENCODING_LISTPACK), "damaged pack");
	DAMAGE(store.sh.page->subexpires[0], 2, "counters");
	drop(&store, 0, "hash");
	fill(5, TEST_NOW_MS + 5);
	struct pack *pk = entry_value(entry());
	DAMAGE(pk->count, 14, "damaged pack");
	keys_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_hash_is_an_array),
		TEST(test_big_hash_is_freed_in_steps),
		TEST(test_expired_fields_are_not_seen),
		TEST(test_damage_is_found),
	};

	return RUN_TESTS("store/hash model", tests);
}
