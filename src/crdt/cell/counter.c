/* Counters in a cell; counter.c has the arithmetic.
 *
 * Invariant: nodes with the same items read the same number, bit for bit.
 */
#include "cell/cell-local.h"

#include <float.h>
#include <math.h>

#include "bulkhead/base/num.h"
#include "object/object-local.h"
#include "replica-local.h"

static uint64_t mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull;
	return hash ^ hash >> 29;
}

static uint64_t fingerprint(const struct cell *c)
{
	const struct item *winner = cell_winner(c);
	uint64_t hash = mix(0, winner != NULL ? winner->dot : 0);
	CELL_EACH (item, c) {
		if (item_is_live_part(item))
			hash = mix(mix(hash, item->added.stamp), item->reset.stamp);
	}
	return hash;
}

static struct slice keep(const struct object *o, const void *bytes, size_t len)
{
	struct buf *b = replica_buffer(o->r);
	buf_append(b, bytes, len);
	return slice_of_buf(b);
}

static struct slice add_to_score(const struct object *o, struct slice base, double sum)
{
	double score = 0;
	if (base.len == sizeof(score))
		memcpy(&score, base.ptr, sizeof(score));
	score = base.len == sizeof(score) ? score + sum : sum;
	score = isnan(score) ? 0 : score;
	return keep(o, &score, sizeof(score));
}

static struct slice add_to_text(const struct object *o, struct slice base, const struct tally *sum)
{
	char text[NUM_DOUBLE_MAX];
	int64_t integer;
	double real;
	if (sum->real == 0 && num_parse_i64((const char *)base.ptr, base.len, &integer)) {
		__int128 total = (__int128)(sum->whole + (unsigned __int128)integer);
		total = total > INT64_MAX ? INT64_MAX : total < INT64_MIN ? INT64_MIN : total;
		return keep(o, text, num_format_i64(text, (int64_t)total));
	}
	if (!num_parse_double((const char *)base.ptr, base.len, &real))
		return base;
	real += (double)(__int128)sum->whole + sum->real;
	if (!isfinite(real))
		real = real > 0 ? DBL_MAX : real < 0 ? -DBL_MAX : 0;
	return keep(o, text, num_format_double(text, real));
}

static const struct slice zero = { (const uint8_t *)"0", 1 };

struct slice counter_value(const struct object *o, const struct cell *c)
{
	const struct item *winner = cell_winner(c);
	struct slice base = winner != NULL ? winner->value : zero;
	struct tally sum = { 0 };
	if (!cell_is_counter(c))
		return base;
	CELL_EACH (item, c) {
		if (!item_is_live_part(item))
			continue;
		if (item->value.len > 0 && item->fingerprint == fingerprint(c))
			return item->value;
		sum.whole += item->added.whole - item->reset.whole;
		sum.real += item->added.real - item->reset.real;
	}
	return object_methods(o)->content == CELL_SCORE ? add_to_score(o, base, sum.real)
							: add_to_text(o, base, &sum);
}

/* Returns the result that the client was told. */
static struct slice read_effect(const struct object *o, const struct effect *e, struct slice prior,
				struct tally *ret_step)
{
	long double step = 0;
	switch (e->kind) {
	case EFFECT_ZSET_ADD:
		ret_step->real = e->score;
		return add_to_score(o, prior, e->score);
	case EFFECT_COUNTER_ADD:
	case EFFECT_HASH_ADD:
		ret_step->whole = (unsigned __int128)e->delta;
		return add_to_text(o, prior.len > 0 ? prior : zero, ret_step);
	default:
		(void)num_parse_ld((const char *)e->delta_text, e->delta_text_len, &step);
		ret_step->real = (double)step;
		return (struct slice){ e->value, e->value_len };
	}
}

void counter_stamp_part(const struct object *o, const struct cell *c, struct item *part,
			uint64_t stamp)
{
	if (replicated_uses_version_3(o->sh))
		part->seen_expire_ms = cell_expiry(c);
	part->added.stamp = stamp;
}

/* Returns this node's part that the next increment adds to, or NULL if it begins a new one. */
static struct item *part_to_continue(const struct object *o, const struct cell *c,
				     const struct span *own)
{
	enum { OWN_PARTS_MAX = 4 };
	struct item *part = NULL;
	unsigned count = 0;
	CELL_EACH (item, c) {
		if (item_is_live_part(item) && span_covers(own, item->dot)) {
			part = item;
			count++;
		}
	}
	return part != NULL && count < OWN_PARTS_MAX && retention_doubts_part(o->r, part->dot)
		       ? NULL
		       : part;
}

void counter_increment(const struct object *o, struct cell *c, const struct effect *e,
		       struct slice prior, struct change *change)
{
	struct item part = { .kind = ITEM_PART, .dot = change->dot };
	struct tally step = { 0 };
	struct slice result = read_effect(o, e, prior, &step);
	const struct item *continued = part_to_continue(o, c, &change->origin);
	if (continued != NULL)
		part = *continued;
	CELL_EACH (item, c) {
		if (item->kind == ITEM_PART && !item_is_live_part(item) &&
		    span_covers(&change->origin, item->dot))
			cell_put(&change->items,
				 &(struct item){ .kind = ITEM_DROP, .dot = item->dot });
	}
	(void)cell_apply(c, change);
	part.added.whole += step.whole;
	part.added.real += step.real;
	counter_stamp_part(o, c, &part, change->dot);
	part.value = (struct slice){ 0 };
	cell_put(c, &part);
	if (!slice_equals(counter_value(o, c), result)) {
		part.value = result;
		part.fingerprint = fingerprint(c);
		cell_put(c, &part);
	}
	cell_put(&change->items, &part);
}

struct item *counter_plain_part(const struct object *o, const struct cell *c,
				const struct span *own, struct slice prior)
{
	unsigned __int128 sum = 0;
	int64_t number;
	CELL_EACH (item, c) {
		if (item->kind == ITEM_TTL)
			continue;
		if (!item_is_live_part(item) || item->value.len > 0 || item->added.real != 0 ||
		    item->reset.real != 0)
			return NULL;
		sum += item->added.whole - item->reset.whole;
	}
	bool is_exact = num_parse_i64((const char *)prior.ptr, prior.len, &number) &&
			sum == (unsigned __int128)number;
	return is_exact ? part_to_continue(o, c, own) : NULL;
}
