/* Increments and appends. They change an item without replacing it, so concurrent ones all count.
 * Both only grow until their item is removed.
 *
 *   counter:  the number as it was written | parts, by their first dot
 *   part:     first dot u64 | last dot u64 | integer sum as two u64 | double sum u64 | is_real u8 |
 *             fingerprint u64 | result
 *
 * A part is one node's running total within an epoch. Redis rounds after each increment, which a
 * sum of totals cannot reproduce. So a part has the result that its client was told, and that is
 * the number as long as all parts still have its fingerprint (compare cell/counter.c).
 */
#include <float.h>
#include <math.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/json/number.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "object/stamps.h"
#include "types/json/crdt/document-local.h"

struct part {
	uint64_t first, last;
	unsigned __int128 whole; /* two's complement */
	double real;
	bool is_real;
	uint64_t fingerprint;
	struct json_value result;
};

struct counter {
	struct json_value base;
	struct buf *memory;
	struct part *parts;
	size_t count;
};

static double saturate(double real)
{
	return fmax(-DBL_MAX, fmin(real, DBL_MAX));
}

static struct json_value decode_number(struct wire *in)
{
	const struct json_value text = wire_text(in);
	const bool is_number = json_is_canonical(text, 0) && json_kind(text) == JSON_KIND_NUMBER;
	return wire_require(in, is_number) ? text : JSON_LITERAL("0");
}

static struct part decode_part(struct wire *in)
{
	struct part p = { .first = wire_u64(in) };
	p.last = wire_u64(in);
	p.whole = wire_u64(in);
	p.whole |= (unsigned __int128)wire_u64(in) << 64;
	memcpy(&p.real, &(uint64_t){ wire_u64(in) }, sizeof(p.real));
	p.is_real = wire_u8(in) != 0;
	p.fingerprint = wire_u64(in);
	p.result = decode_number(in);
	return p;
}

static void encode(struct buf *out, struct json_value base, const struct part *parts, size_t count)
{
	wire_put_bytes(out, slice_of(json_text_bytes(base)));
	for (const struct part *p = parts; p < parts + count; p++) {
		wire_put_u64(out, p->first);
		wire_put_u64(out, p->last);
		buf_append(out, &p->whole, sizeof(p->whole));
		buf_append(out, &p->real, sizeof(p->real));
		wire_put_u8(out, p->is_real);
		wire_put_u64(out, p->fingerprint);
		wire_put_bytes(out, slice_of(json_text_bytes(p->result)));
	}
}

/* Returns the part with that first dot, and adds an empty one if there is none. */
static struct part *part_for(struct counter *c, uint64_t first)
{
	const struct part empty = { .first = first };
	size_t at = c->count;
	while (at > 0 && c->parts[at - 1].first >= first)
		at--;
	if (at == c->count || c->parts[at].first != first) {
		buf_append(c->memory, &empty, sizeof(empty));
		c->parts = (void *)c->memory->data;
		memmove(&c->parts[at + 1], &c->parts[at], (c->count++ - at) * sizeof(empty));
		c->parts[at] = empty;
	}
	return &c->parts[at];
}

/* Returns true if the input had a newer part. */
static bool join(const struct scope *s, struct counter *c, struct wire in)
{
	bool has_news = false;
	c->base = decode_number(&in);
	while (in.left > 0) {
		const struct part theirs = decode_part(&in);
		if (!wire_require(&in, theirs.last > 0 && isfinite(theirs.real)))
			break;
		struct part *ours = part_for(c, theirs.first);
		if (theirs.last > ours->last) {
			*ours = theirs;
			has_news = true;
		}
	}
	return require(s->d, !in.is_bad) && has_news;
}

/* Its texts lie in the record, so they are valid until store(). */
static struct counter load(const struct scope *s, struct json_value base)
{
	const struct json_record *r = json_record_get(s, json_key_of(s, TAG_COUNTER, NO_BYTES));
	struct counter c = { .base = base, .memory = scope_buffer(s) };
	if (r != NULL)
		(void)join(s, &c, wire_of(slice_of(json_record_value(r))));
	return c;
}

static void store(const struct scope *s, const struct counter *c)
{
	struct buf *value = scope_buffer(s);
	encode(value, c->base, c->parts, c->count);
	mut_json_put(&s->d->meta, json_key_of(s, TAG_COUNTER, NO_BYTES), 0, json_bytes_of(value));
}

static uint64_t fingerprint_of(const struct counter *c)
{
	uint64_t hash = 0;
	for (size_t i = 0; i < c->count; i++)
		hash = digest_mix(hash, c->parts[i].last);
	return hash;
}

static struct json_value value_of(const struct counter *c, char text[JSON_NUMBER_BYTES])
{
	const struct json_number base = json_number_read(c->base);
	const uint64_t fingerprint = fingerprint_of(c);
	struct part sum = { .whole = (unsigned __int128)base.integer,
			    .real = base.is_integer ? 0 : base.real,
			    .is_real = !base.is_integer };
	bool is_unsigned = !json_number_is_i64(base);
	for (size_t i = 0; i < c->count; i++) {
		const struct part *p = &c->parts[i];
		if (p->fingerprint == fingerprint || FAULT_BREAKS("json.increments_add"))
			return p->result;
		sum.whole += p->whole;
		sum.real = saturate(sum.real + p->real);
		sum.is_real |= p->is_real;
		is_unsigned |= !json_number_is_i64(json_number_read(p->result));
	}
	__int128 whole = (__int128)sum.whole;
	if (sum.is_real)
		return json_number_write(text,
					 json_number_of_real(saturate(sum.real + (double)whole)));
	/* The sum stops at 2^63 - 1, as one node's increments do, unless a node was above it. */
	const __int128 most = is_unsigned ? (__int128)UINT64_MAX : INT64_MAX;
	whole = whole > most ? most : whole < INT64_MIN ? INT64_MIN : whole;
	return json_number_write(text, json_number_of_integer(whole));
}

void json_counter_record(const struct scope *s, const struct json_change *increment,
			 struct buf *out)
{
	const struct object *o = s->d->o;
	const struct span own = replica_own_span(o->r, o->key->partition);
	const struct json_value prior = json_increment_number(increment, 0),
				result = json_increment_number(increment, 1);
	const struct json_number before = json_number_read(prior), after = json_number_read(result);
	struct counter c = load(s, prior);
	uint64_t first = o->sh->tx.fixed_stamp;
	for (size_t i = 0; i < c.count; i++)
		first = span_covers(&own, c.parts[i].first) ? c.parts[i].first : first;
	struct part *p = part_for(&c, first);
	if (before.is_integer && after.is_integer) {
		p->whole += (unsigned __int128)(after.integer - before.integer);
	} else {
		p->real = saturate(p->real + (after.real - before.real));
		p->is_real = true;
	}
	p->last = o->sh->tx.fixed_stamp;
	p->fingerprint = fingerprint_of(&c);
	p->result = result;
	encode(out, c.base, p, 1);
	store(s, &c);
}

void json_counter_merge(const struct scope *s, struct wire in)
{
	char text[JSON_NUMBER_BYTES];
	struct counter c = load(s, JSON_LITERAL("0"));
	if (json_kind(json_scope_value(s)) != JSON_KIND_NUMBER || !join(s, &c, in))
		return;
	json_scope_set(s, value_of(&c, text));
	store(s, &c);
}

/* ---- appends, which end the string in the order of their dots ---- */

void json_append_record(const struct scope *s, uint64_t dot, uint32_t bytes)
{
	mut_json_put(&s->d->meta, json_numbered_key(s, TAG_APPEND, dot), bytes, NO_BYTES);
}

uint32_t json_appended_from(const struct scope *s, uint64_t dot)
{
	const struct entry *meta = s->d->meta.entry;
	const struct json_bytes key = json_numbered_key(s, TAG_APPEND, dot);
	const struct json_bytes end = json_numbered_key(s, TAG_APPEND, UINT64_MAX);
	return rope_offset(json_records(meta), json_records_from(meta, end)) -
	       rope_offset(json_records(meta), json_records_from(meta, key));
}

void json_append_merge(const struct scope *s, uint64_t dot, struct json_value text)
{
	const struct json_bytes key = json_numbered_key(s, TAG_APPEND, dot);
	const struct json_value string = json_scope_value(s);
	if (!require(s->d, json_is_canonical(text, 0)) || json_kind(string) != JSON_KIND_STRING ||
	    json_record_get(s, key) != NULL)
		return;
	json_scope_insert(s, json_count(string) - json_appended_from(s, dot), text);
	json_append_record(s, dot, json_count(text));
}

void json_append_merge_piece(const struct scope *s, uint64_t dot, uint64_t offset,
			     struct json_bytes bytes)
{
	const uint32_t count = json_count(json_scope_value(s)),
		       later = json_appended_from(s, dot + 1);
	const uint32_t present = (dot != 0 ? json_appended_from(s, dot) : count) - later;
	const uint64_t skipped = present - offset;
	struct buf *text = scope_buffer(s);
	if (offset > present || skipped >= bytes.len)
		return;
	bytes = (struct json_bytes){ bytes.ptr + skipped, bytes.len - skipped };
	json_encode_string(text, bytes);
	if (!require(s->d, json_is_canonical(json_text(text->data, text->len), 0)))
		return;
	json_scope_insert(s, count - later, json_text(text->data, text->len));
	if (dot != 0)
		json_append_record(s, dot, present + (uint32_t)bytes.len);
}
