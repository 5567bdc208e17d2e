/* Random changes to a stored document, beside the same changes to one flat text. Rollbacks,
 * defragmentation, lazy freeing and the steps of a checkpoint come in between, and the checkpoint
 * must hold the same text. BULKHEAD_TEST_SEED: first seed; ROUNDS: how many. */
#include "../unit/harness.h"
#include "../unit/test_base.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/json/print.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/store/defrag.h"
#include "bulkhead/store/upkeep.h"
#include "types/json/store/document.h"

#if defined(BH_UNDO_CHECK) || defined(__SANITIZE_ADDRESS__)
enum { SEEDS = 4 };
#else
enum { SEEDS = 60 };
#endif

static struct harness h;
static struct rng rng;
static struct key key;
static struct buf model, changed, location, value;
static unsigned names;

static uint32_t below(uint64_t n)
{
	return (uint32_t)rng_below(&rng, n);
}

static struct json_value text_of(const struct buf *b)
{
	return json_text(b->data, b->len);
}

/* Appends a value of about that size; `opener` 0 makes a number. */
static void generate(char opener, size_t bytes, unsigned depth)
{
	static const char *const characters[] = { "abcdefg", "]},", "\\\"", "\\\\",
						  "\\u0001", "é",   "€" };
	const size_t begin = value.len;
	if (opener == 0) {
		buf_printf(&value, "%u", below(100000));
		return;
	}
	buf_append(&value, &opener, 1);
	do {
		if (opener == '"') {
			buf_append_str(&value, characters[below(7)]);
			continue;
		}
		buf_append(&value, ",", value.len > begin + 1);
		if (opener == '{')
			buf_printf(&value, "\"%*u\":", below(500) == 0 ? 2500 : 1, names++);
		generate("[{\""[depth < 3 ? below(4) : 3], below(12) == 0 ? bytes / 2 : 8,
			 depth + 1);
	} while (value.len - begin < bytes);
	buf_append(&value, json_empty(opener).text + 1, 1);
}

static struct json_value random_value(char opener)
{
	buf_clear(&value);
	generate(opener, below(10) == 0 ? 1900 + below(2000) : below(60), 0);
	return text_of(&value);
}

/* Descends towards a random byte, so that large values are chosen most. */
static struct json_value random_target(void)
{
	const char *goal = model.data + below(model.len);
	struct json_value v = text_of(&model);
	struct json_iterator it;
	buf_clear(&location);
	while (json_is_container(v) && v.len > 2 && below(4) != 0) {
		json_iterate(&it, v, 0);
		while (json_next(&it) && it.child.value.text + it.child.value.len < goal)
			;
		json_location_push(&location, it.child.index, it.child.name);
		v = it.child.value;
	}
	return v;
}

static void copy_children(struct json_value v, uint32_t first, uint32_t end)
{
	const char *from = json_seek(v, first), *to = json_seek(v, end);
	buf_append(&changed, from, (size_t)(to - from));
	buf_append(&changed, ",", json_is_container(v) && to > from && to[-1] != ',');
}

static void change_children(struct json_key *k, struct json_value v)
{
	const uint32_t count = json_count(v);
	struct json_range range = { below(count + 1), 0 };
	while ((*json_seek(v, range.first) & 0xc0) == 0x80)
		range.first++;
	buf_append(&changed, v.text, 1);
	copy_children(v, 0, range.first);
	if (json_is_container(v) && range.first < count && below(2) == 0) {
		range.count = below(6) == 0 ? 1 + below(count - range.first) : 1;
		ck_assert(mut_json_remove(k, json_bytes_of(&location), range));
	} else {
		ck_assert(mut_json_insert(k, json_bytes_of(&location), range.first,
					  random_value(v.text[0])));
		copy_children(text_of(&value), 0, UINT32_MAX);
	}
	copy_children(v, range.first + range.count, count);
	changed.len -= json_is_container(v) && changed.data[changed.len - 1] == ',';
	buf_append(&changed, v.text + v.len - 1, 1);
}

static void change(void)
{
	struct json_key k = { &h.sh, 0, &key, keyspace_find(&h.sh, 0, &key) };
	const struct json_value v = random_target();
	buf_clear(&changed);
	buf_append(&changed, model.data, (size_t)(v.text - model.data));
	tx_begin(&h.sh);
	if (json_kind(v) == JSON_KIND_NUMBER || below(location.len > 0 ? 12 : 100) == 0) {
		ck_assert(
			mut_json_set(&k, json_bytes_of(&location), random_value("[{\""[below(4)])));
		json_print(&changed, text_of(&value));
	} else if (json_is_container(v) && v.len > 2 && below(60) == 0) {
		ck_assert(mut_json_remove(&k, json_bytes_of(&location),
					  (struct json_range){ 0, json_count(v) }));
		json_print(&changed, json_empty(v.text[0]));
	} else {
		change_children(&k, v);
	}
	buf_append(&changed, v.text + v.len, (size_t)(model.data + model.len - v.text) - v.len);
	if (below(8) == 0) {
		tx_rollback(&h.sh);
		return;
	}
	tx_commit(&h.sh);
	buf_clear(&model);
	json_print(&model, text_of(&changed));
}

static bool has_model(const struct harness *in)
{
	buf_clear(&changed);
	json_print(&changed, json_root(keyspace_find(&in->sh, 0, &key)));
	return json_bytes_equal(json_bytes_of(&changed), json_bytes_of(&model));
}

static bool recovers_model(const struct buf *file)
{
	enum checkpoint_read state = CHECKPOINT_READ;
	struct checkpoint_reader r;
	struct harness other;
	harness_open(&other, 1, 2);
	checkpoint_reader_init(&r, &other.sh);
	for (size_t at = 0, used; state == CHECKPOINT_READ; at += used)
		state = checkpoint_read(&r, file->data + at, file->len - at, &used);
	const bool is_same = state == CHECKPOINT_COMPLETE && has_model(&other);
	harness_verify(&other);
	harness_close(&other);
	return is_same;
}

static void store_new(char opener, size_t bytes)
{
	key_init(&key, "k", 1);
	buf_clear(&value);
	generate(opener, bytes, 0);
	buf_clear(&model);
	json_print(&model, text_of(&value));
	tx_begin(&h.sh);
	(void)mut_json_set(&(struct json_key){ &h.sh, 0, &key, keyspace_find(&h.sh, 0, &key) },
			   JSON_ROOT, text_of(&model));
	tx_commit(&h.sh);
}

static void run_seed(unsigned seed)
{
	struct buf file = { 0 };
	struct defrag defrag;
	rng_seed(&rng, seed);
	names = 0;
	harness_open(&h, 0, 2);
	store_new("[{"[seed % 2], 100000); /* leaves holes, and a tree to be freed */
	store_new("[{"[seed % 2], 30000);
	defrag_init(&defrag, &h.sh);
	defrag.is_thorough = true;
	struct checkpoint *c = checkpoint_begin(&h.sh, 1);
	for (bool defragments = true;
	     checkpoint_step(c, 0, CHECKPOINT_FOLLOW_BYTES, 1, &file) != CHECKPOINT_DONE;) {
		for (unsigned left = below(5); left > 0; left--)
			change();
		for (unsigned left = 64; left > 0 && defragments; left--)
			defragments = defrag_step(&defrag);
		if (lazyfree_step(&h.sh, 0) || below(16) == 0)
			harness_verify(&h);
		ck_assert_msg(has_model(&h), "seed %u: the document differs", seed);
	}
	ck_assert_msg(recovers_model(&file), "seed %u: the checkpoint differs", seed);
	checkpoint_end(c);
	defrag_fini(&defrag);
	harness_verify(&h);
	harness_close(&h);
	buf_free(&file);
}

START_TEST(test_a_tree_and_its_checkpoint_equal_the_text)
{
	const char *given = getenv("BULKHEAD_TEST_SEED");
	const unsigned first = given != NULL ? (unsigned)strtoul(given, NULL, 0) : 1;
	for (unsigned i = 0; i < test_rounds(SEEDS); i++)
		run_seed(first + i);
}
END_TEST

/* Returns the undo bytes for a longer number in the middle of an object. */
static uint64_t undo_of_one_field(size_t bytes)
{
	store_new('{', bytes);
	struct json_key k = { &h.sh, 0, &key, keyspace_find(&h.sh, 0, &key) };
	const struct json_child field = { JSON_LITERAL("1"),
					  { "\"f\"", 3 },
					  json_count(text_of(&model)) / 2 };
	tx_begin(&h.sh);
	ck_assert(mut_json_add(&k, JSON_ROOT, &field));
	tx_commit(&h.sh);
	buf_clear(&location);
	json_location_push(&location, field.index, field.name);
	tx_begin(&h.sh);
	ck_assert(mut_json_set(&k, json_bytes_of(&location), JSON_LITERAL("12")));
	const uint64_t undo = h.sh.tx.undo_len;
	tx_commit(&h.sh);
	return undo;
}

START_TEST(test_undo_does_not_grow_with_the_document)
{
	rng_seed(&rng, 1);
	harness_open(&h, 0, 1);
	ck_assert_uint_le(undo_of_one_field(1000), 2500);
	ck_assert_uint_le(undo_of_one_field(1000000), 2500);
	harness_close(&h);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_a_tree_and_its_checkpoint_equal_the_text),
		TEST_SLOW(test_undo_does_not_grow_with_the_document),
	};
	return RUN_TESTS("store/json", tests);
}
