#include "bulkhead/store/vector.h"

#include <string.h>

#include "bulkhead/store/tx.h"

bool span_is_valid(const struct span *s)
{
	return stamp_node(s->last) != 0 && s->first_ms <= s->epoch_start_ms &&
	       s->epoch_start_ms <= tx_stamp_ms(s->last);
}

bool span_covers(const struct span *s, uint64_t dot)
{
	return stamp_node(dot) == stamp_node(s->last) && dot <= s->last &&
	       tx_stamp_ms(dot) >= s->first_ms;
}

static bool is_before(const struct span *a, const struct span *b)
{
	if (stamp_node(a->last) != stamp_node(b->last))
		return stamp_node(a->last) < stamp_node(b->last);
	return tx_stamp_ms(a->last) < b->first_ms;
}

bool vector_is_valid(const struct vector *v)
{
	if (v->count > VECTOR_SPANS_MAX)
		return false;
	for (uint64_t i = 0; i < v->count; i++) {
		if (!span_is_valid(&v->span[i]) ||
		    (i > 0 && !is_before(&v->span[i - 1], &v->span[i])))
			return false;
	}
	return true;
}

bool vector_covers(const struct vector *v, uint64_t dot)
{
	for (uint64_t i = 0; i < v->count; i++) {
		if (span_covers(&v->span[i], dot))
			return true;
	}
	return false;
}

bool vector_covers_span(const struct vector *v, const struct span *s)
{
	for (uint64_t i = 0; i < v->count; i++) {
		if (span_covers(&v->span[i], s->last))
			return v->span[i].first_ms <= s->first_ms;
	}
	return false;
}

bool vector_includes(const struct vector *v, const struct vector *other)
{
	for (uint64_t i = 0; i < other->count; i++) {
		const struct span *s = &other->span[i];
		/* Most spans are of nodes that do not write, and so are equal in both. */
		if (i < v->count && v->span[i].last == s->last &&
		    v->span[i].first_ms == s->first_ms)
			continue;
		if (!vector_covers_span(v, s))
			return false;
	}
	return true;
}

bool vector_conflicts(const struct vector *v, const struct span *s)
{
	for (uint64_t i = 0; i < v->count; i++) {
		const struct span *own = &v->span[i];
		if (stamp_node(own->last) == stamp_node(s->last) &&
		    own->epoch_start_ms != s->epoch_start_ms &&
		    own->epoch_start_ms <= tx_stamp_ms(s->last) &&
		    s->epoch_start_ms <= tx_stamp_ms(own->last))
			return true;
	}
	return false;
}

void vector_copy(struct vector *to, const struct vector *from)
{
	to->count = from->count;
	memcpy(to->span, from->span, from->count * sizeof(from->span[0]));
}

bool vector_add(struct vector *v, const struct span *s)
{
	struct span joined = *s;
	uint64_t begin = 0;
	while (begin < v->count && is_before(&v->span[begin], s))
		begin++;
	uint64_t end = begin;
	for (; end < v->count && !is_before(s, &v->span[end]); end++) {
		const struct span *old = &v->span[end];
		if (old->first_ms < joined.first_ms)
			joined.first_ms = old->first_ms;
		if (old->last > joined.last) {
			joined.last = old->last;
			joined.epoch_start_ms = old->epoch_start_ms;
		}
	}
	if (begin == end && v->count == VECTOR_SPANS_MAX)
		return false;
	if (end != begin + 1) {
		memmove(&v->span[begin + 1], &v->span[end], (v->count - end) * sizeof(*s));
		v->count = v->count + 1 - (end - begin);
	}
	v->span[begin] = joined;
	return true;
}

bool vector_join(struct vector *v, const struct vector *other)
{
	bool fits = true;
	for (uint64_t i = 0; i < other->count; i++)
		fits &= vector_add(v, &other->span[i]);
	return fits;
}
