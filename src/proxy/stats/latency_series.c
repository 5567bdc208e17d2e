/* Series of latency samples. */
#include <string.h>

#include "stats/latency.h"

void latency_series_add(struct latency_series *s, uint64_t second, uint64_t ms)
{
	struct latency_sample *last = s->count ? &s->sample[s->count - 1] : NULL;
	if (ms > s->max_ms)
		s->max_ms = ms;
	if (last && second <= last->second) {
		last->ms = ms > last->ms ? ms : last->ms;
		return;
	}
	if (s->count == LATENCY_SAMPLES) {
		memmove(s->sample, s->sample + 1, (LATENCY_SAMPLES - 1) * sizeof(s->sample[0]));
		s->count--;
	}
	s->sample[s->count++] = (struct latency_sample){ .second = second, .ms = ms };
}

void latency_series_merge(struct latency_series *s, const struct latency_series *from)
{
	struct latency_series both = { 0 };
	uint32_t i = 0, j = 0;
	while (i < s->count || j < from->count) {
		bool first = j == from->count ||
			     (i < s->count && s->sample[i].second <= from->sample[j].second);
		const struct latency_sample *x = first ? &s->sample[i++] : &from->sample[j++];
		latency_series_add(&both, x->second, x->ms);
	}
	both.max_ms = s->max_ms > from->max_ms ? s->max_ms : from->max_ms;
	*s = both;
}
