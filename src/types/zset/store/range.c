#include "types/zset/store/range.h"

#include <math.h>
#include <string.h>

#include "bulkhead/store/keyspace.h"

/* The bytes of a number in a pack lie in `it`. */
static struct zset_element element_at(const struct entry *e, uint64_t rank, struct zset_iter *it)
{
	struct zset_element element = { .score = NAN };
	zset_iter_init(it, e, rank, false);
	(void)zset_iter_next(it, &element);
	return element;
}

void zset_range_describe(const struct entry *e, uint64_t rank, uint64_t n, struct effect *ret)
{
	struct zset_iter it;
	const struct zset_element first = element_at(e, rank, &it),
				  last = element_at(e, rank + n - 1, &it);
	ret->offset = rank;
	ret->count = n;
	ret->score = first.score;
	ret->member = first.bytes;
	ret->member_len = first.len;
	ret->value = last.bytes;
	ret->value_len = last.len;
	memcpy(&ret->id.ms, &last.score, sizeof(last.score));
	ret->id.seq =
		(rank == 0 || element_at(e, rank - 1, &it).score != first.score) &&
		(rank + n == zset_count(e) || element_at(e, rank + n, &it).score != last.score);
}

struct zset_ends zset_range_ends(const struct effect *range)
{
	struct zset_ends ends = { { range->member, range->member_len, range->score },
				  { range->value, range->value_len, 0 } };
	memcpy(&ends.last.score, &range->id.ms, sizeof(ends.last.score));
	return ends;
}

/* Returns how many members compare below `bound` with the element. */
static uint64_t count_below(const struct entry *e, const struct zset_element *element, int bound)
{
	uint64_t low = 0, high = zset_count(e);
	while (low < high) {
		struct zset_iter it;
		const uint64_t middle = low + (high - low) / 2;
		const struct zset_element here = element_at(e, middle, &it);
		if (zset_compare(&here, element) < bound)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint64_t zset_range_find(const struct entry *e, const struct zset_ends *ends, uint64_t *ret_rank)
{
	*ret_rank = 0;
	if (isnan(ends->first.score) || isnan(ends->last.score))
		return 0;
	const uint64_t end = count_below(e, &ends->last, 1);
	*ret_rank = count_below(e, &ends->first, 0);
	return end > *ret_rank ? end - *ret_rank : 0;
}

static const struct entry *find_set(const struct shard *sh, const struct effect *range)
{
	struct key k;
	key_init(&k, range->key, range->key_len);
	const struct entry *e = keyspace_find(sh, range->db, &k);
	return e != NULL && entry_type(e) == TYPE_ZSET ? e : NULL;
}

bool range_narrow(const struct shard *sh, struct effect *range)
{
	const struct entry *e = find_set(sh, range);
	const struct zset_ends ends = zset_range_ends(range);
	range->count = e != NULL ? zset_range_find(e, &ends, &range->offset) : 0;
	return range->count > 0;
}

void range_expand(const struct shard *sh, const struct effect *range, struct effect_sink *sink)
{
	struct effect removal = { .kind = EFFECT_ZSET_REMOVE,
				  .scope = range->scope,
				  .partition = range->partition,
				  .db = range->db,
				  .stamp = range->stamp,
				  .key = range->key,
				  .key_len = range->key_len };
	struct zset_iter it;
	struct zset_element element;
	const struct entry *e = find_set(sh, range);
	if (e == NULL)
		return;
	zset_iter_init(&it, e, range->offset, false);
	for (uint64_t n = range->count; n > 0 && zset_iter_next(&it, &element); n--) {
		removal.member = element.bytes;
		removal.member_len = element.len;
		sink->emit(sink, &removal);
	}
}

struct measure {
	struct effect_sink sink;
	uint64_t bytes;
};

static void measure_removal(struct effect_sink *sink, const struct effect *e)
{
	((struct measure *)(void *)sink)->bytes +=
		ZSET_REMOVAL_OVERHEAD + e->key_len + e->member_len;
}

uint64_t range_expanded_bytes(const struct shard *sh, const struct effect *range)
{
	struct measure m = { { measure_removal }, 0 };
	range_expand(sh, range, &m.sink);
	return m.bytes;
}
