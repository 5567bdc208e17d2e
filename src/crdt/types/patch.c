/* Writes into part of a string; the formats are in patch.h.
 *
 * Invariant: the ranges of a value are disjoint, and each bit has the latest stamp that wrote it.
 */
#include "types/patch.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/mutate_zset.h"
#include "cell/cell.h"
#include "object/key.h"
#include "object/scratch.h"
#include "replica-local.h"
#include "types/string_cell.h"

/* A member of the sorted set; its score is `from`. */
struct range {
	uint64_t from, to, stamp;
};

static void put_bits(struct buf *out, uint64_t from, uint64_t to)
{
	wire_put_varint(out, from);
	wire_put_varint(out, to - from);
}

static bool get_bits(struct wire *in, uint64_t bytes_max, struct patch *ret)
{
	ret->from = wire_varint(in);
	ret->to = ret->from + wire_varint(in);
	return wire_require(in, ret->from <= ret->to && ret->to <= bytes_max * 8);
}

static uint64_t bytes_between(uint64_t from, uint64_t to)
{
	return (to + 7) / 8 - from / 8;
}

void patch_encode(const struct patch *p, struct buf *out)
{
	put_bits(out, p->from, p->to);
	buf_append(out, p->bytes, bytes_between(p->from, p->to));
}

bool patch_decode(struct wire *in, uint64_t stamp, struct patch *ret)
{
	ret->stamp = stamp;
	if (get_bits(in, EFFECT_BYTES_MAX, ret))
		ret->bytes = wire_take(in, bytes_between(ret->from, ret->to)).ptr;
	return wire_require(in, ret->from < ret->to || ret->from % 8 == 0);
}

bool patch_is_in(const struct patch *p, struct slice string)
{
	return p->to <= string.len * 8 &&
	       memcmp(p->bytes, string.ptr + p->from / 8, bytes_between(p->from, p->to)) == 0;
}

/* ---- the ranges ---- */

static struct place ranges_of(const struct object *o, uint64_t dot)
{
	return (struct place){ hidden_db(o->db, HIDDEN_PATCHES),
			       object_derive_key(o, dot, replica_buffer(o->r)) };
}

static struct entry *entry_at(const struct object *o, const struct place *place)
{
	return keyspace_find(o->sh, place->db, &place->key);
}

static void add_range(const struct object *o, const struct place *ranges, struct range range)
{
	double score = (double)range.from;
	enum zset_added added;
	if (range.from < range.to)
		(void)mut_zset_add(o->sh, ranges->db, &ranges->key, entry_at(o, ranges), &range,
				   sizeof(range), 0, &score, &added);
}

static void remove_range(const struct object *o, const struct place *ranges,
			 const struct range *range)
{
	bool is_found;
	(void)mut_zset_remove(o->sh, ranges->db, &ranges->key, entry_at(o, ranges), range,
			      sizeof(*range), &is_found);
}

/* Copies at most `max` ranges from a rank on, as far as they begin before the bit `to`. */
static const struct range *copy_ranges(const struct object *o, const struct entry *e, uint64_t rank,
				       uint64_t max, uint64_t to, size_t *ret_count)
{
	struct buf *copies = replica_buffer(o->r);
	struct zset_iter it;
	struct zset_element el;
	if (e != NULL)
		zset_iter_init(&it, e, rank, false);
	while (e != NULL && max-- > 0 && zset_iter_next(&it, &el) && el.score < (double)to)
		buf_append(copies, el.bytes, el.len);
	*ret_count = copies->len / sizeof(struct range);
	return (const void *)copies->data;
}

/* ---- the bytes ---- */

void patch_write_bytes(const struct object *o, const struct place *place, uint64_t offset,
		       struct slice bytes)
{
	struct slice old = string_read(o, place);
	if (offset + bytes.len > old.len ||
	    !slice_equals(bytes, (struct slice){ old.ptr + offset, bytes.len }))
		(void)mut_string_patch(o->sh, place->db, &place->key, entry_at(o, place), offset,
				       bytes.ptr, bytes.len);
}

static void keep_bits(uint8_t *byte, unsigned mask, struct slice old, uint64_t offset)
{
	*byte = (uint8_t)((*byte & ~mask) | (offset < old.len ? old.ptr[offset] & mask : 0));
}

/* Writes the patch's bits in [from, to) and notes their stamp. */
static void write_bits(const struct object *o, const struct place *string,
		       const struct place *ranges, const struct patch *p, uint64_t from,
		       uint64_t to)
{
	if (from >= to)
		return;
	unsigned mark = replica_mark(o->r);
	struct slice old = string_read(o, string);
	struct buf *window = replica_buffer(o->r);
	buf_append(window, p->bytes + (from / 8 - p->from / 8), bytes_between(from, to));
	uint8_t *bytes = (uint8_t *)window->data;
	keep_bits(&bytes[0], ~(0xffu >> from % 8), old, from / 8);
	keep_bits(&bytes[window->len - 1], 0x7fu >> (to - 1) % 8, old, (to - 1) / 8);
	patch_write_bytes(o, string, from / 8, slice_of_buf(window));
	add_range(o, ranges, (struct range){ from, to, p->stamp });
	replica_release(o->r, mark);
}

void patch_apply(const struct object *o, const struct cell *c, const struct item *value,
		 const struct patch *p)
{
	unsigned mark = replica_mark(o->r);
	const struct place string = string_place(o, c, value), ranges = ranges_of(o, value->dot);
	const struct entry *e = p->from < p->to ? entry_at(o, &ranges) : NULL;
	uint64_t rank = e ? zset_before(e, &(struct zset_bound){ .score = (double)p->from }) : 0,
		 next = p->from;
	size_t count;
	const struct range *old = copy_ranges(o, e, rank - (rank > 0), UINT64_MAX, p->to, &count);
	for (; count > 0; count--, old++) {
		if (old->to <= p->from)
			continue;
		if (old->stamp >= p->stamp && !FAULT_BREAKS("replica.ranges")) {
			write_bits(o, &string, &ranges, p, next, old->from);
			next = old->to;
			continue;
		}
		add_range(o, &ranges, (struct range){ old->from, p->from, old->stamp });
		add_range(o, &ranges, (struct range){ p->to, old->to, old->stamp });
		remove_range(o, &ranges, old);
	}
	write_bits(o, &string, &ranges, p, next, p->to);
	patch_write_bytes(o, &string, (p->to + 7) / 8, (struct slice){ 0 });
	replica_release(o->r, mark);
}

/* ---- states ---- */

void patch_dump(const struct object *o, const struct item *value, struct buf *out)
{
	const struct place ranges = ranges_of(o, value->dot);
	size_t count;
	const struct range *range =
		copy_ranges(o, entry_at(o, &ranges), 0, UINT64_MAX, UINT64_MAX, &count);
	for (; count > 0; count--, range++) {
		put_bits(out, range->from, range->to);
		wire_put_u64(out, range->stamp);
	}
}

bool patch_merge(const struct object *o, const struct cell *c, const struct item *value,
		 const struct item *theirs, struct slice ranges)
{
	uint64_t bits = theirs->value.len * 8;
	bool has_more = theirs->floor > value->floor && theirs->floor > 1;
	struct patch p = { has_more ? 0 : bits, bits, theirs->floor - 1, theirs->value.ptr };
	struct wire in = wire_of(ranges);
	patch_apply(o, c, value, &p);
	while (in.left > 0 && get_bits(&in, theirs->value.len, &p)) {
		p.stamp = wire_u64(&in);
		p.bytes = theirs->value.ptr + p.from / 8;
		if (p.stamp >= value->floor)
			patch_apply(o, c, value, &p);
	}
	return !in.is_bad;
}

void patch_sweep(const struct object *o, uint64_t dot, struct sweep *sweep)
{
	enum { SAMPLE = 256 };
	const struct place ranges = ranges_of(o, dot);
	const struct entry *e = entry_at(o, &ranges);
	uint64_t floor = tx_stamp_at(o->r->stable_ms), removed = sweep->removed;
	uint64_t rank = zset_count(e) > SAMPLE ? sweep->random % zset_count(e) : 0;
	size_t count;
	const struct range *range = copy_ranges(o, e, rank, SAMPLE, UINT64_MAX, &count);
	for (sweep->seen += count; count > 0; count--, range++) {
		if (range->stamp < floor) {
			remove_range(o, &ranges, range);
			sweep->removed++;
		}
	}
	if (sweep->removed == removed)
		return;
	struct string_cell s = string_load(o);
	struct item *value = cell_find(&s.cell, ITEM_VALUE, dot);
	BH_ASSERT(value != NULL);
	value->floor = floor > value->floor ? floor : value->floor;
	string_store_meta(o, &s);
}
