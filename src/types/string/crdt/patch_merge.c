/* Two states of a string that was changed in place (patch.h). They are merged by segments, in which
 * each side has one range or none.
 *
 * Invariant: a segment is taken from a side only if that side is known to have the latest write of
 * both. Else it becomes unordered.
 */
#include <sys/param.h>

#include "bulkhead/base/fault.h"
#include "cell/cell.h"
#include "cell/cell-local.h"
#include "object/object-local.h"
#include "replica-local.h"
#include "types/string/crdt/patch.h"
#include "types/string/crdt/ranges.h"
#include "types/string/crdt/witness.h"

enum {
	/* Of an unordered range where both sides have dropped the stamps: below any write's. */
	STAMP_UNKNOWN = 1,
	/* Further differences of a segment get one unordered range together. */
	DIFFERENCES_MAX = 4096,
};

struct side {
	struct range_list ranges;  /* from the segment on */
	const struct range *range; /* of the segment, or NULL */
	const struct vector *vector;
	uint64_t floor;
	bool has_dropped; /* all writes whose ranges the other side has dropped */
};

struct merge {
	const struct object *o;
	struct place string, ranges;
	struct side ours, theirs;
	struct patch their_bits;
	bool is_bitmap;
	uint64_t from, to; /* the segment */
};

static void dump_ranges(struct range_list list, uint64_t from, uint64_t to, struct buf *out)
{
	for (const struct range *r = list.range; r < list.range + list.count; r++) {
		if (r->is_unordered) {
			patch_put_bits(out, 0, 0);
			wire_put_u64(out, 0);
		}
		patch_put_bits(out, MAX(r->from, from), MIN((uint64_t)r->to, to));
		wire_put_u64(out, r->stamp);
	}
}

void patch_dump(const struct object *o, const struct item *value, struct buf *out)
{
	const struct place ranges = ranges_of(o, value->dot);
	dump_ranges(ranges_within(o, &ranges, 0, UINT64_MAX), 0, UINT64_MAX, out);
}

static void put_excerpt(const struct item *value, struct range_list list, uint64_t from,
			uint64_t to, struct buf *out)
{
	wire_put_u64(out, value->dot);
	patch_encode(&(struct patch){ from, to, 0, value->value.ptr + from / 8 }, out);
	const size_t begin = wire_begin_section(out);
	dump_ranges(list, from, to, out);
	wire_end_section(out, begin);
}

void patch_dump_unseen(const struct object *o, const struct item *value, const struct vector *seen,
		       struct value_window bytes, struct buf *out)
{
	const uint64_t from = bytes.from * 8, to = MIN(bytes.to, value->value.len) * 8;
	const struct place ranges = ranges_of(o, value->dot);
	const struct range_list list = ranges_within(o, &ranges, from, to);
	if (!vector_covers(seen, value->dot) || !witnesses_are_covered(value->witnesses, seen)) {
		if (from < to)
			put_excerpt(value, list, from, to, out);
		return;
	}
	for (const struct range *r = list.range; r < list.range + list.count; r++) {
		if (!vector_covers(seen, r->stamp))
			put_excerpt(value, (struct range_list){ r, 1 }, MAX(r->from, from),
				    MIN((uint64_t)r->to, to), out);
	}
}

static struct range_list decode(const struct object *o, struct wire *in, uint64_t bytes)
{
	struct buf *list = replica_buffer(o->r);
	bool is_unordered = false;
	uint64_t end = 0;
	for (struct patch p; in->left > 0 && patch_get_bits(in, bytes, &p);) {
		const struct range range = range_make(p.from, p.to, wire_u64(in), is_unordered);
		is_unordered = p.from == p.to;
		if (is_unordered || !wire_require(in, p.from >= end))
			continue;
		buf_append(list, &range, sizeof(range));
		end = p.to;
	}
	return (struct range_list){ (const void *)list->data, list->len / sizeof(struct range) };
}

/* ---- who wins ---- */

/* Moves the side to the segment that begins at `from`, and lowers *to to its end. */
static void advance(struct side *s, uint64_t from, uint64_t *to)
{
	for (; s->ranges.count > 0 && s->ranges.range->to <= from; s->ranges.count--)
		s->ranges.range++;
	s->range = NULL;
	if (s->ranges.count == 0)
		return;
	const struct range *next = s->ranges.range;
	uint64_t end = next->from <= from ? next->to : next->from;
	if (next->from <= from && !range_is_placeholder(next))
		s->range = next;
	*to = end < *to ? end : *to;
}

static uint8_t their_byte(const struct merge *m, uint64_t byte)
{
	return m->their_bits.bytes[byte - m->their_bits.from / 8];
}

static uint64_t stamp_of(const struct side *s)
{
	return s->range != NULL ? s->range->stamp : 0;
}

static bool is_unordered(const struct side *s)
{
	return s->range != NULL && s->range->is_unordered;
}

static bool is_exact(const struct side *s)
{
	return s->range != NULL && !s->range->is_unordered;
}

static bool has_latest(const struct side *s, const struct side *other)
{
	uint64_t stamp = stamp_of(other);
	if (stamp > STAMP_UNKNOWN && stamp > stamp_of(s) && !vector_covers(s->vector, stamp))
		return false;
	return is_exact(other) || s->has_dropped || (is_exact(s) && stamp_of(s) >= other->floor);
}

/* If both have the latest write. A side may have dropped ranges without witnesses, in version 2. */
static bool prefers_theirs(const struct merge *m)
{
	if (is_unordered(&m->ours) != is_unordered(&m->theirs))
		return is_unordered(&m->ours);
	if (m->ours.range != NULL && m->theirs.range != NULL)
		return stamp_of(&m->theirs) > stamp_of(&m->ours);
	return m->theirs.floor > m->ours.floor;
}

/* ---- segments ---- */

static void clear_ranges(const struct merge *m)
{
	const struct range_list list = ranges_within(m->o, &m->ranges, m->from, m->to);
	for (size_t i = 0; i < list.count; i++)
		ranges_cut(m->o, &m->ranges, &list.range[i], m->from, m->to);
}

static void take_theirs(const struct merge *m)
{
	clear_ranges(m);
	patch_write_bits(m->o, &m->string, &m->their_bits, m->from, m->to);
	if (m->theirs.range != NULL)
		ranges_add(m->o, &m->ranges,
			   range_make(m->from, m->to, stamp_of(&m->theirs),
				      is_unordered(&m->theirs)));
}

/* As for a delta, the late write wins. */
static void guess_by_range(const struct merge *m)
{
	bool is_theirs = stamp_of(&m->theirs) > stamp_of(&m->ours);
	uint64_t stamp = stamp_of(is_theirs ? &m->theirs : &m->ours);
	clear_ranges(m);
	if (is_theirs)
		patch_write_bits(m->o, &m->string, &m->their_bits, m->from, m->to);
	ranges_add(m->o, &m->ranges, range_make(m->from, m->to, stamp, true));
	conflict_note_late(m->o, CONFLICT_ORDER_LOST, stamp > STAMP_UNKNOWN ? stamp : 0);
}

/* Both sides have written, and dropped the stamps. What is zero on one side is taken to be
 * unwritten there: a bit of a bitmap, else a byte. */
static uint8_t guess_byte(const struct merge *m, uint8_t ours, uint8_t theirs)
{
	if (m->is_bitmap || ours == 0 || theirs == 0)
		return ours | theirs;
	return m->theirs.floor > m->ours.floor ? theirs : ours;
}

/* Guesses the segment's bits within these bytes. */
static void guess_bytes(const struct merge *m, uint64_t begin, uint64_t end)
{
	unsigned mark = replica_mark(m->o->r);
	const uint8_t *ours = string_read(m->o, &m->string).ptr;
	struct buf *bytes = replica_buffer(m->o->r);
	for (uint64_t i = begin; i < end; i++)
		wire_put_u8(bytes, guess_byte(m, ours[i], their_byte(m, i)));
	const struct patch p = { begin * 8 > m->from ? begin * 8 : m->from,
				 end * 8 < m->to ? end * 8 : m->to, STAMP_UNKNOWN,
				 (const uint8_t *)bytes->data };
	patch_write_bits(m->o, &m->string, &p, p.from, p.to);
	ranges_add(m->o, &m->ranges, range_make(p.from, p.to, STAMP_UNKNOWN, true));
	conflict_note_late(m->o, CONFLICT_ORDER_LOST, 0);
	replica_release(m->o->r, mark);
}

static bool differs(const struct merge *m, const uint8_t *ours, uint64_t byte)
{
	unsigned mask = 0xff;
	if (byte == m->from / 8)
		mask &= 0xffu >> m->from % 8;
	if (byte == m->to / 8)
		mask &= ~(0xffu >> m->to % 8);
	return ((ours[byte] ^ their_byte(m, byte)) & mask) != 0;
}

static void guess_differences(const struct merge *m)
{
	const uint64_t end = (m->to + 7) / 8;
	clear_ranges(m);
	for (uint64_t at = m->from / 8, count = 1; at < end; count++) {
		unsigned mark = replica_mark(m->o->r);
		const uint8_t *ours = string_read(m->o, &m->string).ptr;
		while (at < end && !differs(m, ours, at))
			at++;
		uint64_t begin = at;
		while (at < end && (count == DIFFERENCES_MAX || differs(m, ours, at)))
			at++;
		if (begin < at)
			guess_bytes(m, begin, at);
		replica_release(m->o->r, mark);
	}
}

static void merge_segment(const struct merge *m)
{
	bool is_ours = has_latest(&m->ours, &m->theirs),
	     is_theirs = has_latest(&m->theirs, &m->ours);
	if (is_theirs && (!is_ours || prefers_theirs(m)))
		take_theirs(m);
	else if (!is_ours && (m->ours.range != NULL || m->theirs.range != NULL))
		guess_by_range(m);
	else if (!is_ours)
		guess_differences(m);
}

bool patch_merge(const struct object *o, const struct item *theirs, const struct patch *excerpt,
		 struct slice ranges, const struct sides *sides, enum excerpt_kind kind)
{
	const struct string_cell s = string_load(o);
	const struct item *own = cell_find(&s.cell, ITEM_VALUE, theirs->dot);
	const uint64_t own_bits = kind == EXCERPT_OF_NEW_VALUE ? 0 : own->value.len * 8,
		       bits = excerpt->to;
	struct wire in = wire_of(ranges);
	struct merge m = {
		.o = o,
		.string = string_place(o, &s.cell, own),
		.ranges = ranges_of(o, own->dot),
		.ours = { .vector = sides->ours,
			  .floor = own->floor,
			  .has_dropped = witnesses_are_covered(theirs->witnesses, sides->ours) },
		.theirs = { .ranges = decode(o, &in, (bits + 7) / 8),
			    .vector = sides->theirs,
			    .floor = theirs->floor,
			    .has_dropped = witnesses_are_covered(own->witnesses, sides->theirs) ||
					   FAULT_BREAKS("patch.witnesses") },
		.their_bits = *excerpt,
		.from = excerpt->from,
		.is_bitmap = own->use == STRING_BITMAP,
	};
	m.ours.ranges = ranges_within(o, &m.ranges, m.from, bits);
	if (kind == EXCERPT_WHOLE)
		patch_note_dropped(o, own->dot, theirs->floor, theirs->witnesses);
	for (; m.from < bits && !in.is_bad; m.from = m.to) {
		unsigned mark = replica_mark(o->r);
		m.to = m.from < own_bits && own_bits < bits ? own_bits : bits;
		advance(&m.ours, m.from, &m.to);
		advance(&m.theirs, m.from, &m.to);
		if (m.from < own_bits)
			merge_segment(&m);
		else
			take_theirs(&m);
		replica_release(o->r, mark);
	}
	return !in.is_bad;
}
