/*
 * libFuzzer target for RDB files: everything that bulkheadctl import does with a stranger's file
 * before it sends something.
 *
 * Input: the first byte says in pieces of how many bytes the rest arrives, and sets the limits.
 * Properties: the end is one of the two that there are; an error has a reason and lies in the
 * input; a value that is given as a whole lies in memory, behind its key, and is no longer than the
 * limit; memory follows what has arrived. ASan and UBSan do the rest.
 */
#include <stdint.h>
#include <string.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/rdb/indexes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
	PIECE_MASK = 63,
	SMALL_WHOLE = 32,
	SMALL_VALUE = 200,
	WINDOW_OVERHEAD = 1 << 20,
};

struct stranger {
	const uint8_t *at, *end;
	size_t piece;
};

static size_t fill(void *arg, void *dst, size_t n)
{
	struct stranger *s = arg;
	size_t there = (size_t)(s->end - s->at);
	if (n > s->piece)
		n = s->piece;
	if (n > there)
		n = there;
	memcpy(dst, s->at, n);
	s->at += n;
	return n;
}

/* Reads every byte that it is given. */
static void look(const struct rdb_element *e, void *arg)
{
	uint64_t *sum = arg;
	for (uint64_t i = 0; i < e->len; i++)
		*sum += e->bytes[i];
	for (uint64_t i = 0; i < e->value_len; i++)
		*sum += e->value[i];
}

static void look_at_word(void *sum, struct arg word)
{
	look(&(struct rdb_element){ .bytes = word.ptr, .len = word.len }, sum);
}

static void look_at_index(void *sum, const struct arg *words, uint32_t count, bool has_synonyms)
{
	(void)has_synonyms;
	BH_ASSERT(count > 0);
	for (uint32_t i = 0; i < count; i++)
		look_at_word(sum, words[i]);
}

static void take_key(struct rdb_file *f, uint64_t *sum)
{
	if (f->fit == RDB_VALUE_WHOLE) {
		const struct rdb_element e = { .bytes = f->value, .len = f->value_len };
		BH_ASSERT(f->value_len <= f->value_max + WINDOW_OVERHEAD);
		look(&e, sum);
	} else if (f->fit == RDB_VALUE_LARGE) {
		BH_ASSERT(f->collection != RDB_COLLECTION_NONE);
		if (!rdb_file_elements(f, look, sum))
			BH_ASSERT(f->error != NULL || f->fit == RDB_VALUE_TOO_LONG);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct rdb_file f;
	struct input in;
	enum rdb_item item = RDB_ITEM_BAD;
	uint64_t sum = 0;
	if (size == 0)
		return 0;
	struct stranger s = { data + 1, data + size, 1 + (data[0] & PIECE_MASK) };
	input_init(&in, fill, &s);
	rdb_file_init(&f, &in);
	if (data[0] > PIECE_MASK) {
		f.whole_max = SMALL_WHOLE;
		f.value_max = SMALL_VALUE;
	}
	if (rdb_file_open(&f)) {
		while ((item = rdb_file_next(&f)) > RDB_ITEM_END)
			if (item == RDB_ITEM_KEY)
				take_key(&f, &sum);
			else if (item == RDB_ITEM_MODULE)
				(void)rdb_file_indexes(&f,
						       &(struct rdb_index_visitor){
							       look_at_index, look_at_word, &sum });
	}
	if (item == RDB_ITEM_BAD)
		BH_ASSERT(f.error != NULL && f.error_at <= size);
	BH_ASSERT(in.bytes.cap <= 2 * size + WINDOW_OVERHEAD);
	rdb_file_fini(&f);
	input_fini(&in);
	return 0;
}
