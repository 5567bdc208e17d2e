#include "types/string/crdt/ranges.h"

#include "object/object-local.h"
#include "types/zset/store/mutate_zset.h"

_Static_assert(sizeof(struct range) == 3 * sizeof(uint64_t), "part of files");

struct place ranges_of(const struct object *o, uint64_t dot)
{
	return (struct place){ hidden_db(o->db, HIDDEN_PATCHES),
			       object_derive_key(o, dot, replica_buffer(o->r)) };
}

static struct entry *entry_at(const struct object *o, const struct place *ranges)
{
	return keyspace_find(o->sh, ranges->db, &ranges->key);
}

static bool next_range(struct zset_iter *it, struct range *ret)
{
	struct zset_element el;
	if (!zset_iter_next(it, &el))
		return false;
	memcpy(ret, el.bytes, sizeof(*ret));
	return true;
}

/* Looks at `max` ranges from a rank on, and copies those that have bits in [from, to). */
static struct range_list copy(const struct object *o, const struct entry *e, uint64_t rank,
			      uint64_t max, uint64_t from, uint64_t to)
{
	struct buf *copies = replica_buffer(o->r);
	struct zset_iter it;
	zset_iter_init(&it, e, rank, false);
	for (struct range range; max-- > 0 && next_range(&it, &range) && range.from < to;) {
		if (range.to > from)
			buf_append(copies, &range, sizeof(range));
	}
	return (struct range_list){ (const void *)copies->data,
				    copies->len / sizeof(struct range) };
}

struct range_list ranges_within(const struct object *o, const struct place *ranges, uint64_t from,
				uint64_t to)
{
	const struct entry *e = from < to ? entry_at(o, ranges) : NULL;
	if (e == NULL)
		return (struct range_list){ 0 };
	uint64_t rank = zset_before(e, &(struct zset_bound){ .score = (double)from });
	return copy(o, e, rank - (rank > 0), UINT64_MAX, from, to);
}

struct range_list ranges_sample(const struct object *o, const struct place *ranges, uint64_t max,
				uint64_t random)
{
	const struct entry *e = entry_at(o, ranges);
	uint64_t windows = (zset_count(e) + max - 1) / max;
	return copy(o, e, random % windows * max, max, 0, UINT64_MAX);
}

bool ranges_have_unordered(const struct object *o, const struct place *ranges)
{
	const struct entry *e = entry_at(o, ranges);
	struct range range = { 0 };
	struct zset_iter it;
	if (e == NULL)
		return false;
	zset_iter_init(&it, e, 0, false);
	while (!range.is_unordered && next_range(&it, &range))
		;
	return range.is_unordered;
}

void ranges_add(const struct object *o, const struct place *ranges, struct range range)
{
	double score = (double)range.from;
	enum zset_added added;
	if (range.from < range.to)
		(void)mut_zset_add(o->sh, ranges->db, &ranges->key, entry_at(o, ranges), &range,
				   sizeof(range), 0, &score, &added);
}

void ranges_cut(const struct object *o, const struct place *ranges, const struct range *range,
		uint64_t from, uint64_t to)
{
	bool is_found;
	ranges_add(o, ranges, range_make(range->from, from, range->stamp, range->is_unordered));
	ranges_add(o, ranges, range_make(to, range->to, range->stamp, range->is_unordered));
	(void)mut_zset_remove(o->sh, ranges->db, &ranges->key, entry_at(o, ranges), range,
			      sizeof(*range), &is_found);
}
