/* A member's lists of ids against arrays: pushes of runs, jumps and other text, changes in the
 * middle, rollbacks and images. SEED: the first seed. */
#include "../unit/test_keyspace.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/upkeep.h"
#include "types/list/store/mutate_list.h"

enum { SEEDS = 40, TRANSACTIONS = 40, OPS_PER_TX = 5, IDS_MAX = 600, NODE_BITS = 12 };

struct text {
	char bytes[PACK_DIGITS_MAX];
	uint64_t len;
};

struct model {
	struct text item[IDS_MAX];
	unsigned count;
};

static struct store store;
static struct rng rng;
static struct model model;
static struct key key;
static unsigned long long seed;
static uint64_t coded_places, plain_places;

static uint64_t below(uint64_t n)
{
	return rng_below(&rng, n);
}

static unsigned ids_db(unsigned db)
{
	return hidden_db(db, HIDDEN_META + TYPE_LIST);
}

static struct entry *ids(void)
{
	return keyspace_find(&store.sh, ids_db(0), &key);
}

/* Most ids continue their neighbour's run, or are near it. */
static struct text random_id(const struct text *neighbour, bool is_before)
{
	struct packed_id id = { rng_u64(&rng), 0 };
	struct text text;
	if (neighbour != NULL)
		(void)packed_id_parse((const uint8_t *)neighbour->bytes, neighbour->len, &id);
	const uint64_t kind = below(16), noise = rng_u64(&rng) >> below(64);
	if (kind < 11)
		id.tag += is_before == ((id.tag & ID_TAG_DESCENDING) != 0) ? 4u : -4u;
	if (kind >= 10 && kind < 14)
		id.dot += (kind % 2 ? noise : -noise) << NODE_BITS;
	if (kind == 13 || kind == 14)
		id.tag = (uint32_t)noise & ~(uint32_t)ID_TAG_EXTENDED;
	if (kind == 15)
		id.dot ^= noise;
	text.len = packed_id_format(id, text.bytes);
	if (seed % 2 == 0 && below(200) == 0)
		text.bytes[below(text.len)] = (char)below(256);
	return text;
}

static const struct text *model_insert(unsigned at, struct text text)
{
	memmove(model.item + at + 1, model.item + at, (model.count++ - at) * sizeof(text));
	model.item[at] = text;
	return &model.item[at];
}

static void push(struct list_edit *ed, bool at_head)
{
	for (uint64_t n = 1 + below(1 + below(60)); n > 0 && model.count < IDS_MAX; n--) {
		const struct text *end =
			model.item + (at_head ? 0 : model.count) - !at_head * (model.count > 0);
		const struct text *t =
			model_insert(at_head ? 0 : model.count,
				     random_id(model.count > 0 ? end : NULL, at_head));
		mut_list_push(ed, at_head, t->bytes, t->len);
	}
}

static void cut(struct list_edit *ed, unsigned at, unsigned n)
{
	mut_list_remove(ed, at, n);
	model.count -= n;
	memmove(model.item + at, model.item + at + n, (model.count - at) * sizeof(*model.item));
}

static void change_middle(struct list_edit *ed, unsigned n)
{
	const unsigned at = (unsigned)below(model.count - n + 1);
	const struct text text = random_id(&model.item[at], true);
	const uint64_t kind = below(3);
	struct list_place place;
	ck_assert(list_seek(ed->entry, at, &place));
	if (kind == 0) {
		cut(ed, at, n);
	} else if (kind == 1 || model.count == IDS_MAX) {
		model.item[at] = text;
		mut_list_set(ed, &place, text.bytes, text.len);
	} else {
		mut_list_insert(ed, &place, false, model_insert(at, text)->bytes, text.len);
	}
}

static void change(void)
{
	struct list_edit ed;
	const uint64_t kind = below(40);
	const unsigned n = 1 + (unsigned)below(1 + below(1 + model.count / 2));
	mut_list_open(&ed, &store.sh, ids_db(0), &key, ids());
	if (kind < 20 || model.count == 0)
		push(&ed, kind % 2);
	else if (kind < 38)
		cut(&ed, kind % 2 ? 0 : model.count - n, n);
	else
		change_middle(&ed, n);
	(void)mut_list_close(&ed, (enum list_fit)below(3));
}

static void expect(bool holds, const char *what)
{
	if (!holds)
		ck_abort_msg("SEED=%llu: %s", seed, what);
}

static int compare_place(const struct list_place *place, const void *index)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t len;
	const uint8_t *text = list_text(place, digits, &len);
	const struct text *wanted = &model.item[place->index];
	expect(len == wanted->len && memcmp(text, wanted->bytes, len) == 0, "an id differs");
	coded_places += place->at == NULL;
	plain_places += place->at != NULL;
	return (int)place->index - *(const int *)index;
}

static void compare(const struct entry *e)
{
	struct list_place place;
	expect((e != NULL ? list_count(e) : 0) == model.count, "the length differs");
	if (e == NULL)
		return;
	int index = (int)below(model.count);
	expect(list_lower_bound(&store.sh, e, compare_place, &index, &place), "nothing is found");
	do
		expect(compare_place(&place, &index) == 0, "wrong index forwards");
	while (list_next(&place) && ++index > 0);
	do
		expect(compare_place(&place, &index) == 0, "wrong index backwards");
	while (list_prev(&place) && --index >= 0);
	expect(index == 0, "the walk ends early");
}

/* The image is a plain pack, which is all that a client's database accepts. */
static void compare_images(void)
{
	struct buf scratch = { 0 };
	struct image image;
	if (ids() == NULL || !image_of(ids(), &scratch, &image))
		return;
	tx_begin(&store.sh);
	compare(image_set(&store.sh, 1, &key, &image, 0));
	compare(image_set(&store.sh, ids_db(1), &key, &image, 0));
	tx_rollback(&store.sh);
	buf_free(&scratch);
}

static void run_seed(void)
{
	static const int fills[] = { -1, 1, 7, 50, 200 };
	static struct model before;
	rng_seed(&rng, seed);
	store.sh.limits.list_listpack_size = fills[seed % 5];
	for (unsigned i = 0; i < TRANSACTIONS; i++) {
		before = model;
		tx_begin(&store.sh);
		for (uint64_t n = below(OPS_PER_TX); n > 0; n--)
			change();
		compare(ids());
		if (below(4) == 0) {
			tx_rollback(&store.sh);
			model = before;
		} else {
			tx_commit(&store.sh);
		}
		compare(ids());
		compare_images();
	}
	keys_verify(&store);
	if (model.count > 0)
		drop(&store, ids_db(0), "k");
	model.count = 0;
}

START_TEST(test_random_changes)
{
	const unsigned long long first = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 0;
	keys_open(&store);
	key = key_of("k");
	for (seed = first; seed < first + SEEDS; seed++)
		run_seed();
	ck_assert_uint_gt(coded_places, plain_places / 4);
	ck_assert_uint_gt(plain_places, 0);
	keys_close(&store);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST_SLOW(test_random_changes) };
	return RUN_TESTS("store/id_pack", tests);
}
