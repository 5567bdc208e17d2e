/* Writes into part of a string; the formats are in patch.h.
 *
 * Invariant: a bit has the value of the latest write to it, unless its range is unordered.
 */
#include "types/string/crdt/patch.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "cell/cell.h"
#include "cell/cell-local.h"
#include "object/object-local.h"
#include "replica-local.h"
#include "types/string/crdt/ranges.h"
#include "types/string/crdt/witness.h"

void patch_put_bits(struct buf *out, uint64_t from, uint64_t to)
{
	wire_put_varint(out, from);
	wire_put_varint(out, to - from);
}

bool patch_get_bits(struct wire *in, uint64_t bytes_max, struct patch *ret)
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
	patch_put_bits(out, p->from, p->to);
	buf_append(out, p->bytes, bytes_between(p->from, p->to));
}

bool patch_decode(struct wire *in, uint64_t stamp, struct patch *ret)
{
	ret->stamp = stamp;
	if (patch_get_bits(in, EFFECT_BYTES_MAX, ret))
		ret->bytes = wire_take(in, bytes_between(ret->from, ret->to)).ptr;
	return wire_require(in, ret->from < ret->to || ret->from % 8 == 0);
}

bool patch_is_in(const struct patch *p, struct slice string)
{
	return p->to <= string.len * 8 &&
	       memcmp(p->bytes, string.ptr + p->from / 8, bytes_between(p->from, p->to)) == 0;
}

/* ---- the bytes ---- */

void patch_write_bytes(const struct object *o, const struct place *place, uint64_t offset,
		       struct slice bytes)
{
	struct slice old = string_read(o, place);
	if (offset + bytes.len > old.len ||
	    !slice_equals(bytes, (struct slice){ old.ptr + offset, bytes.len }))
		(void)mut_string_patch(o->sh, place->db, &place->key,
				       keyspace_find(o->sh, place->db, &place->key), offset,
				       bytes.ptr, bytes.len);
}

static void keep_bits(uint8_t *byte, unsigned mask, struct slice old, uint64_t offset)
{
	*byte = (uint8_t)((*byte & ~mask) | (offset < old.len ? old.ptr[offset] & mask : 0));
}

void patch_write_bits(const struct object *o, const struct place *string, const struct patch *p,
		      uint64_t from, uint64_t to)
{
	unsigned mark = replica_mark(o->r);
	struct slice old = string_read(o, string);
	struct buf *window = replica_buffer(o->r);
	buf_append(window, p->bytes + (from / 8 - p->from / 8), bytes_between(from, to));
	uint8_t *bytes = (uint8_t *)window->data;
	keep_bits(&bytes[0], ~(0xffu >> from % 8), old, from / 8);
	keep_bits(&bytes[window->len - 1], 0x7fu >> (to - 1) % 8, old, (to - 1) / 8);
	patch_write_bytes(o, string, from / 8, slice_of_buf(window));
	replica_release(o->r, mark);
}

/* ---- deltas ---- */

struct target {
	const struct object *o;
	struct place string, ranges;
};

/* A write of unknown order wins, so that it is not lost where nobody else has written. */
static void win_bits(const struct target *t, const struct patch *p, uint64_t from, uint64_t to,
		     bool is_unordered)
{
	if (from >= to)
		return;
	patch_write_bits(t->o, &t->string, p, from, to);
	ranges_add(t->o, &t->ranges, range_make(from, to, p->stamp, is_unordered));
}

static bool is_late(const struct item *value, const struct patch *p, const struct vector *seen)
{
	return seen != NULL && p->stamp < value->floor && p->from < p->to &&
	       p->from < value->value.len * 8 && !witnesses_are_covered(value->witnesses, seen) &&
	       !FAULT_BREAKS("patch.late");
}

void patch_apply(const struct object *o, const struct cell *c, const struct item *value,
		 const struct patch *p, const struct vector *seen)
{
	unsigned mark = replica_mark(o->r);
	const struct target t = { o, string_place(o, c, value), ranges_of(o, value->dot) };
	const struct range_list list = ranges_within(o, &t.ranges, p->from, p->to);
	const bool is_unordered = is_late(value, p, seen);
	uint64_t next = p->from;
	for (size_t i = 0; i < list.count; i++) {
		const struct range *old = &list.range[i];
		bool is_later = old->stamp >= p->stamp && !FAULT_BREAKS("replica.ranges");
		if (!is_later)
			ranges_cut(o, &t.ranges, old, p->from, p->to);
		if (!is_later && (!is_unordered || old->is_unordered))
			continue;
		win_bits(&t, p, next, old->from, is_unordered);
		if (!is_later)
			win_bits(&t, p, old->from > next ? old->from : next,
				 old->to < p->to ? old->to : p->to, false);
		next = old->to;
	}
	win_bits(&t, p, next, p->to, is_unordered);
	patch_write_bytes(o, &t.string, (p->to + 7) / 8, (struct slice){ 0 });
	if (is_unordered)
		conflict_note_late(o, CONFLICT_ORDER_LOST, p->stamp);
	replica_release(o->r, mark);
}

/* ---- old ranges ---- */

/* Writes the start of an unordered range again, as it is here. Returns the number of bits. */
static uint64_t rewrite(const struct object *o, uint64_t dot, const struct range *range,
			uint64_t bits_max)
{
	unsigned mark = replica_mark(o->r);
	const struct string_cell s = string_load(o);
	const struct item *value = cell_find(&s.cell, ITEM_VALUE, dot);
	uint64_t bits = range->to - range->from < bits_max ? range->to - range->from : bits_max;
	const struct patch p = { range->from, range->from + bits, o->sh->tx.fixed_stamp,
				 value->value.ptr + range->from / 8 };
	struct buf *out = object_op_begin(o);
	wire_put_u8(out, STRING_OP_REWRITE);
	wire_put_u64(out, dot);
	patch_encode(&p, out);
	object_op_end(o);
	patch_apply(o, &s.cell, value, &p, NULL);
	replica_release(o->r, mark);
	return bits;
}

void patch_sweep(const struct object *o, uint64_t dot, struct sweep *sweep)
{
	enum { SAMPLE = 256, REWRITE_BITS_MAX = 8 * (64 << 10) };
	const struct place ranges = ranges_of(o, dot);
	const struct range_list list = ranges_sample(o, &ranges, SAMPLE, sweep->random);
	const uint64_t limit = retention_range_limit(o->r);
	const bool may_rewrite = retention_may_rewrite(o->r, o->key->partition);
	struct buf *witnesses = replica_buffer(o->r);
	uint64_t floor = 0;
	sweep->seen += list.count;
	for (size_t i = 0; i < list.count; i++) {
		const struct range *range = &list.range[i];
		if (range->is_unordered && may_rewrite &&
		    sweep->rewritten_bits < REWRITE_BITS_MAX) {
			sweep->rewritten_bits += rewrite(o, dot, range, REWRITE_BITS_MAX);
			sweep->removed++;
		} else if (!range->is_unordered && range->stamp < limit) {
			ranges_cut(o, &ranges, range, range->from, range->to);
			floor = range->stamp < floor ? floor : range->stamp + 1;
			if (replicated_uses_version_3(o->sh) && !range_is_placeholder(range))
				witnesses_add(o, witnesses, range->stamp);
			sweep->removed++;
		}
	}
	if (floor != 0)
		patch_note_dropped(o, dot, floor, slice_of_buf(witnesses));
}

void patch_note_dropped(const struct object *o, uint64_t dot, uint64_t floor,
			struct slice witnesses)
{
	struct string_cell s = string_load(o);
	struct item *value = cell_find(&s.cell, ITEM_VALUE, dot);
	struct buf *all = replica_buffer(o->r);
	BH_ASSERT(value != NULL);
	buf_append(all, value->witnesses.ptr, value->witnesses.len);
	witnesses_join(o, all, witnesses);
	value->witnesses = slice_of_buf(all);
	value->floor = floor > value->floor ? floor : value->floor;
	string_store_meta(o, &s);
}
