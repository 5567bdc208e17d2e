/* Streams against a naive oracle: random entries of all forms, removals, trims, groups, consumers
 * and what is pending, in nodes of few and of many entries, some of it rolled back; every way of
 * looking is compared. SEED and ROUNDS come from the environment; failures print the seed. */
#include <inttypes.h>
#include <stdio.h>

#include "../unit/test_base.h"
#include "../unit/test_store.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/upkeep.h"
#include "bulkhead/store/value.h"
#include "types/stream/store/mutate_stream.h"

enum {
	ENTRIES = 600,
	GROUPS = 3,
	CONSUMERS = 3,
	PENDING = 300,
	FIELDS_MAX = 5,
	TEXT_MAX = 400,
	OPS_PER_TX = 30,
	CHECK_EVERY = 20,
};

static struct store store;
static struct rng rng;
static uint64_t seed;
static struct key key;

/* What the test knows. */
struct known_entry {
	struct stream_id id;
	uint64_t content; /* from which its names and values follow */
};
struct known_pending {
	struct stream_id id;
	uint64_t time_ms, count;
	unsigned consumer;
};
struct known_group {
	bool exists, has_consumer[CONSUMERS];
	struct stream_id last;
	int64_t entries_read, seen_ms[CONSUMERS];
	struct known_pending pending[PENDING]; /* in order of their ids */
	unsigned pending_count;
};
struct model {
	bool exists;
	struct known_entry entry[ENTRIES];
	unsigned count;
	struct stream_id last, max_deleted;
	uint64_t added;
	struct known_group group[GROUPS];
};
static struct model model, before;

static const char *const group_names[GROUPS] = { "group", "7", "" };
static const char *const consumer_names[CONSUMERS] = { "a consumer", "b", "" };

static struct stream_name name_of(const char *text)
{
	return (struct stream_name){ (const uint8_t *)text, (uint32_t)strlen(text) };
}

static struct entry *entry(void)
{
	return keyspace_find(&store.sh, 0, &key);
}

static struct stream_edit open_stream(void)
{
	struct stream_edit ed;
	mut_stream_open(&ed, &store.sh, 0, &key, entry());
	return ed;
}

/* --- what entries hold ------------------------------------------------------------------------ */

/* One of several shapes, most of them with the names of the entry before. */
static unsigned fields_of(uint64_t content)
{
	static const unsigned fields[] = { 2, 2, 2, 1, FIELDS_MAX };
	return fields[content % 5];
}

static size_t name_text(uint64_t content, unsigned field, char out[TEXT_MAX])
{
	static const char *const forms[] = { "name", "name", "name", "", "f" };
	return (size_t)snprintf(out, TEXT_MAX, "%s%u", forms[content % 5], field);
}

/* Numbers of all sizes, short and long texts, and none. */
static size_t value_text(uint64_t content, unsigned field, char out[TEXT_MAX])
{
	uint64_t mixed = (content + field) * 0x9e3779b97f4a7c15ull;
	switch ((content + field) % 7) {
	case 0:
		return 0;
	case 1:
		return (size_t)snprintf(out, TEXT_MAX, "%" PRId64, (int64_t)mixed);
	case 2:
		return (size_t)snprintf(out, TEXT_MAX, "%0*u", (int)(mixed >> 55) % 390 + 1, 7u);
	default:
		return (size_t)snprintf(out, TEXT_MAX, "%" PRIu64, mixed >> (mixed & 63));
	}
}

static void make_elements(uint64_t content, struct buf *out)
{
	char text[TEXT_MAX];
	for (unsigned i = 0; i < fields_of(content); i++) {
		size_t len = name_text(content, i, text);
		stream_put_element(out, text, len);
		len = value_text(content, i, text);
		stream_put_element(out, text, len);
	}
}

/* --- comparing -------------------------------------------------------------------------------- */

static void check_text(const uint8_t *element, const char *text, size_t len)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t n;
	const uint8_t *bytes = pack_text(element, digits, &n);
	ck_assert_msg(n == len && memcmp(bytes, text, n) == 0, "seed %" PRIu64, seed);
}

static void check_entry(struct stream_entry *e, const struct known_entry *known)
{
	char text[TEXT_MAX];
	const uint8_t *field, *value;
	ck_assert_msg(stream_id_compare(e->id, known->id) == 0, "seed %" PRIu64, seed);
	ck_assert_uint_eq(e->fields, fields_of(known->content));
	for (unsigned i = 0; i < e->fields; i++) {
		stream_entry_pair(e, &field, &value);
		size_t len = name_text(known->content, i, text);
		check_text(field, text, len);
		len = value_text(known->content, i, text);
		check_text(value, text, len);
	}
}

/* Both ways from one entry to another, with ids that need not be any entry's. */
static void check_walks(const struct stream *s)
{
	unsigned low = (unsigned)rng_below(&rng, model.count + 1), high = low;
	high += (unsigned)rng_below(&rng, model.count - low + 1);
	struct stream_id from = STREAM_ID_MIN, to = STREAM_ID_MAX;
	if (low > 0) {
		from = model.entry[low - 1].id;
		(void)stream_id_increment(&from);
	}
	if (high < model.count) {
		to = model.entry[high].id;
		(void)stream_id_decrement(&to);
	}
	struct stream_walk up, down;
	struct stream_entry e;
	stream_walk_init(&up, s, from, to, false);
	stream_walk_init(&down, s, from, to, true);
	for (unsigned i = low; i < high; i++) {
		ck_assert(stream_walk_next(&up, &e));
		check_entry(&e, &model.entry[i]);
		ck_assert(stream_walk_next(&down, &e));
		check_entry(&e, &model.entry[high - 1 - (i - low)]);
	}
	ck_assert(!stream_walk_next(&up, &e));
	ck_assert(!stream_walk_next(&down, &e));
}

static void check_entries(const struct stream *s)
{
	struct stream_walk walk;
	struct stream_entry e;
	const struct stream_id none = STREAM_ID_MIN;
	ck_assert_uint_eq(s->length, model.count);
	ck_assert_uint_eq(s->added, model.added);
	ck_assert_int_eq(stream_id_compare(s->last, model.last), 0);
	ck_assert_int_eq(stream_id_compare(s->max_deleted, model.max_deleted), 0);
	const struct known_entry *first = model.count > 0 ? &model.entry[0] : NULL;
	ck_assert(stream_id_compare(stream_first_id(s), first ? first->id : none) == 0);
	first = model.count > 0 ? &model.entry[model.count - 1] : NULL;
	ck_assert(stream_id_compare(stream_last_id(s), first ? first->id : none) == 0);
	stream_walk_init(&walk, s, STREAM_ID_MIN, STREAM_ID_MAX, false);
	for (unsigned i = 0; i < model.count; i++) {
		ck_assert(stream_walk_next(&walk, &e));
		check_entry(&e, &model.entry[i]);
		ck_assert(stream_find(s, model.entry[i].id, &e));
		check_entry(&e, &model.entry[i]);
	}
	ck_assert(!stream_walk_next(&walk, &e));
	for (unsigned i = 0; i < 5; i++)
		check_walks(s);
}

static void check_group(const struct stream *s, unsigned number)
{
	const struct known_group *known = &model.group[number];
	const struct stream_group *g = stream_group_find(s, name_of(group_names[number]));
	unsigned of_consumer[CONSUMERS] = { 0 };
	ck_assert_msg((g != NULL) == known->exists, "seed %" PRIu64, seed);
	if (g == NULL)
		return;
	ck_assert_int_eq(stream_id_compare(g->last, known->last), 0);
	ck_assert_int_eq(g->entries_read, known->entries_read);
	ck_assert_uint_eq(g->pending.count, known->pending_count);
	for (unsigned i = 0; i < known->pending_count; i++) {
		const struct known_pending *k = &known->pending[i];
		const struct stream_pending *p = stream_pending_find(g, k->id);
		ck_assert_msg(p != NULL && p->time_ms == k->time_ms && p->count == k->count,
			      "seed %" PRIu64, seed);
		ck_assert(p->consumer ==
			  stream_consumer_find(g, name_of(consumer_names[k->consumer])));
		of_consumer[k->consumer]++;
	}
	for (unsigned i = 0; i < CONSUMERS; i++) {
		const struct stream_consumer *c =
			stream_consumer_find(g, name_of(consumer_names[i]));
		ck_assert((c != NULL) == known->has_consumer[i]);
		if (c == NULL)
			continue;
		ck_assert_int_eq(c->seen_ms, known->seen_ms[i]);
		ck_assert_uint_eq(c->pending.count, of_consumer[i]);
	}
}

static void check(void)
{
	const char *why = "";
	ck_assert_msg(keyspace_verify(&store.sh, NULL, NULL, NULL, &why), "seed %" PRIu64 ": %s",
		      seed, why);
	ck_assert_msg((entry() != NULL) == model.exists, "seed %" PRIu64, seed);
	if (!model.exists)
		return;
	const struct stream *s = stream_of(entry());
	check_entries(s);
	for (unsigned i = 0; i < GROUPS; i++)
		check_group(s, i);
}

/* --- entries ---------------------------------------------------------------------------------- */

static void forget_entries(unsigned from, unsigned n)
{
	memmove(&model.entry[from], &model.entry[from + n],
		(model.count - from - n) * sizeof(model.entry[0]));
	model.count -= n;
}

static void add(void)
{
	struct stream_edit ed = open_stream();
	struct known_entry *known = &model.entry[model.count];
	struct buf elements;
	if (model.count == ENTRIES)
		return;
	*known = (struct known_entry){ model.last, rng_u64(&rng) >> 8 };
	if (rng_below(&rng, 3) > 0)
		known->content -= known->content % 5; /* with the names of the others */
	if (rng_below(&rng, 20) == 0)
		known->id.ms += 1 + (rng_u64(&rng) >> (30 + rng_below(&rng, 34)));
	else if (rng_below(&rng, 2) == 0)
		known->id.ms++;
	else
		known->id.seq += 1 + rng_below(&rng, 3);
	buf_init(&elements);
	make_elements(known->content, &elements);
	const struct stream_fields f = { (const uint8_t *)elements.data, elements.len,
					 fields_of(known->content) };
	mut_stream_add(&ed, known->id, &f);
	buf_free(&elements);
	model.exists = true;
	model.last = known->id;
	model.count++;
	model.added++;
}

/* Between two entries or before the first, as a merge does. */
static void insert(void)
{
	if (model.count == 0 || model.count == ENTRIES)
		return;
	unsigned i = (unsigned)rng_below(&rng, model.count);
	struct known_entry known = { .content = rng_u64(&rng) >> 8 };
	if (i > 0)
		known.id = model.entry[i - 1].id;
	known.id.seq += 1 + (rng_u64(&rng) >> (20 + rng_below(&rng, 44)));
	if (stream_id_compare(known.id, model.entry[i].id) >= 0)
		return;
	struct stream_edit ed = open_stream();
	struct buf elements = { 0 };
	make_elements(known.content, &elements);
	const struct stream_fields f = { (const uint8_t *)elements.data, elements.len,
					 fields_of(known.content) };
	mut_stream_add(&ed, known.id, &f);
	buf_free(&elements);
	memmove(&model.entry[i + 1], &model.entry[i], (model.count - i) * sizeof(known));
	model.entry[i] = known;
	model.count++;
	model.added++;
}

static void remove_one(void)
{
	struct stream_edit ed = open_stream();
	unsigned i = (unsigned)rng_below(&rng, model.count + 1);
	struct stream_id id = i < model.count ? model.entry[i].id : model.last;
	if (i == model.count)
		id.seq++;
	ck_assert(mut_stream_remove(&ed, id) == (i < model.count));
	if (i == model.count)
		return;
	if (stream_id_compare(id, model.max_deleted) > 0)
		model.max_deleted = id;
	forget_entries(i, 1);
}

/* Down to a length or an id, exactly or by whole nodes. */
static void trim(void)
{
	if (model.count == 0)
		return;
	struct stream_edit ed = open_stream();
	unsigned kept = (unsigned)rng_below(&rng, model.count + 1), n = model.count - kept;
	struct stream_trim t = { .length = kept, .by_id = rng_below(&rng, 2) == 0 };
	if (t.by_id)
		t.min = n < model.count ? model.entry[n].id : STREAM_ID_MAX;
	if (rng_below(&rng, 3) == 0)
		t.is_whole_only = true;
	uint64_t going = stream_trim_count(ed.stream, &t);
	ck_assert_msg(t.is_whole_only ? going <= n : going == n, "seed %" PRIu64, seed);
	mut_stream_trim(&ed, going);
	forget_entries(0, (unsigned)going);
}

static void set_id(void)
{
	struct stream_edit ed = open_stream();
	model.last.seq += rng_below(&rng, 3);
	model.added += rng_below(&rng, 10);
	if (rng_below(&rng, 4) == 0)
		model.max_deleted = model.last;
	mut_stream_set_id(&ed, model.last, model.max_deleted, model.added);
	model.exists = true;
}

/* --- groups ----------------------------------------------------------------------------------- */

static void set_group(unsigned number)
{
	struct stream_edit ed = open_stream();
	struct known_group *known = &model.group[number];
	known->exists = model.exists = true;
	known->last = model.last;
	known->entries_read = (int64_t)rng_below(&rng, 100) - 1;
	(void)mut_group_set(&ed, name_of(group_names[number]), known->last, known->entries_read);
}

/* The group, or NULL, with the stream opened. */
static struct stream_group *open_group(unsigned number, struct stream_edit *ed)
{
	*ed = open_stream();
	return model.exists ? stream_group_find(ed->stream, name_of(group_names[number])) : NULL;
}

static void remove_group(unsigned number)
{
	struct stream_edit ed;
	struct stream_group *g = open_group(number, &ed);
	if (g == NULL)
		return;
	mut_group_remove(&ed, g);
	model.group[number] = (struct known_group){ 0 };
}

static void set_consumer(unsigned number)
{
	struct stream_edit ed;
	struct stream_group *g = open_group(number, &ed);
	unsigned i = (unsigned)rng_below(&rng, CONSUMERS);
	if (g == NULL)
		return;
	int64_t seen = (int64_t)rng_below(&rng, 1000000);
	(void)mut_consumer_set(&ed, g, name_of(consumer_names[i]), seen, STREAM_NEVER_ACTIVE);
	model.group[number].has_consumer[i] = true;
	model.group[number].seen_ms[i] = seen;
}

static void remove_consumer(unsigned number)
{
	struct stream_edit ed;
	struct stream_group *g = open_group(number, &ed);
	struct known_group *known = &model.group[number];
	unsigned i = (unsigned)rng_below(&rng, CONSUMERS), kept = 0;
	if (g == NULL || !known->has_consumer[i])
		return;
	mut_consumer_remove(&ed, g, stream_consumer_find(g, name_of(consumer_names[i])));
	known->has_consumer[i] = false;
	for (unsigned j = 0; j < known->pending_count; j++)
		if (known->pending[j].consumer != i)
			known->pending[kept++] = known->pending[j];
	known->pending_count = kept;
}

/* Where the id is among what is pending, or would be. */
static unsigned place_of(const struct known_group *known, struct stream_id id)
{
	unsigned at = 0;
	while (at < known->pending_count && stream_id_compare(known->pending[at].id, id) < 0)
		at++;
	return at;
}

static bool is_pending(const struct known_group *known, unsigned at, struct stream_id id)
{
	return at < known->pending_count && stream_id_compare(known->pending[at].id, id) == 0;
}

/* Of an entry or of none: what was removed may still be pending. */
static struct stream_id any_id(void)
{
	if (model.count > 0 && rng_below(&rng, 8) > 0)
		return model.entry[rng_below(&rng, model.count)].id;
	return (struct stream_id){ rng_below(&rng, 50), rng_below(&rng, 5) };
}

static void set_pending(unsigned number)
{
	struct stream_edit ed;
	struct stream_group *g = open_group(number, &ed);
	struct known_group *known = &model.group[number];
	unsigned i = (unsigned)rng_below(&rng, CONSUMERS);
	struct stream_id id = any_id();
	unsigned at = place_of(known, id);
	if (g == NULL || !known->has_consumer[i] || known->pending_count == PENDING)
		return;
	const struct known_pending one = { id, rng_below(&rng, 1000), rng_below(&rng, 9), i };
	mut_pending_set(&ed, g, stream_consumer_find(g, name_of(consumer_names[i])), id,
			one.time_ms, one.count);
	if (!is_pending(known, at, id)) {
		memmove(&known->pending[at + 1], &known->pending[at],
			(known->pending_count - at) * sizeof(one));
		known->pending_count++;
	}
	known->pending[at] = one;
}

static void remove_pending(unsigned number)
{
	struct stream_edit ed;
	struct stream_group *g = open_group(number, &ed);
	struct known_group *known = &model.group[number];
	struct stream_id id = any_id();
	if (known->pending_count > 0 && rng_below(&rng, 2) == 0)
		id = known->pending[rng_below(&rng, known->pending_count)].id;
	unsigned at = place_of(known, id);
	if (g == NULL)
		return;
	bool was_there = is_pending(known, at, id);
	ck_assert(mut_pending_remove(&ed, g, id) == was_there);
	if (!was_there)
		return;
	known->pending_count--;
	memmove(&known->pending[at], &known->pending[at + 1],
		(known->pending_count - at) * sizeof(known->pending[0]));
}

/* --- all of it -------------------------------------------------------------------------------- */

/* A copy with the same digest, which takes the key's place half of the time. */
static void copy(void)
{
	struct key other;
	uint8_t a[KEYSPACE_DIGEST_BYTES], b[KEYSPACE_DIGEST_BYTES];
	struct entry *e = entry();
	if (e == NULL)
		return;
	key_init(&other, "copy", 4);
	struct entry *c = mut_value_copy(&store.sh, e, 0, &other, NULL);
	keyspace_digest_entry(e, a);
	keyspace_digest_entry(c, b);
	ck_assert_mem_eq(a, b, sizeof(a));
	ck_assert_uint_gt(value_bytes(&store.sh, c, 0), model.count);
	if (rng_below(&rng, 2) == 0)
		(void)mut_value_move(&store.sh, 0, &other, c, 0, &key, e);
	else
		mut_key_remove(&store.sh, 0, &other, c, REMOVE_DELETED);
}

static void remove_key(void)
{
	if (entry() != NULL)
		mut_key_remove(&store.sh, 0, &key, entry(), REMOVE_DELETED);
	model = (struct model){ 0 };
}

static void change_group(unsigned number)
{
	switch (rng_below(&rng, 40)) {
	case 0:
		remove_group(number);
		break;
	case 1:
	case 2:
		set_group(number);
		break;
	case 3:
		remove_consumer(number);
		break;
	case 4:
	case 5:
		set_consumer(number);
		break;
	default:
		if (rng_below(&rng, 3) > 0)
			set_pending(number);
		else
			remove_pending(number);
	}
}

static void operate(unsigned add_percent)
{
	switch (rng_below(&rng, 200)) {
	case 0:
		trim();
		return;
	case 1:
		set_id();
		return;
	case 2:
		copy();
		return;
	case 3:
		if (rng_below(&rng, 20) == 0)
			remove_key();
		return;
	default:
		break;
	}
	if (rng_below(&rng, 2) == 0)
		change_group((unsigned)rng_below(&rng, GROUPS));
	else if (rng_below(&rng, 4) == 0)
		insert();
	else if (rng_below(&rng, 100) < add_percent)
		add();
	else
		remove_one();
}

static void transaction(unsigned add_percent)
{
	bool rollback = rng_below(&rng, 8) == 0;
	before = model;
	tx_begin(&store.sh);
	for (uint64_t ops = rng_below(&rng, OPS_PER_TX); ops > 0; ops--)
		operate(add_percent);
	if (rollback) {
		tx_rollback(&store.sh);
		model = before;
	} else {
		tx_commit(&store.sh);
	}
}

static void run(uint32_t node_entries, uint32_t node_bytes)
{
	uint64_t rounds = getenv("ROUNDS") ? strtoull(getenv("ROUNDS"), NULL, 10) : 1500;
	unsigned add_percent = 60, most = 0;
	seed = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
	rng_seed(&rng, seed);
	store_open(&store);
	keyspace_format(&store.sh);
	store.sh.limits = ENCODING_LIMITS_DEFAULT;
	store.sh.limits.stream_node_entries = node_entries;
	store.sh.limits.stream_node_bytes = node_bytes;
	key_init(&key, "x", 1);
	model = (struct model){ 0 };
	for (uint64_t round = 0; round < rounds; round++) {
		if (round % 25 == 0)
			add_percent = 30 + (unsigned)rng_below(&rng, 71);
		transaction(add_percent);
		while (lazyfree_step(&store.sh, 1000))
			;
		most = model.count > most ? model.count : most;
		if (round % CHECK_EVERY == 0)
			check();
	}
	check();
	ck_assert_uint_gt(most, ENTRIES / 4);
	store_close(&store);
}

START_TEST(test_default_nodes)
{
	run(100, 4096);
}
END_TEST

START_TEST(test_small_nodes)
{
	run(3, 4096);
}
END_TEST

START_TEST(test_large_nodes)
{
	run(0, 0);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_default_nodes),
		TEST_SLOW(test_small_nodes),
		TEST_SLOW(test_large_nodes),
	};

	return RUN_TESTS("store/stream model", tests);
}
