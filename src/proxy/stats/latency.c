/* Latency events of this proxy's clients. */
#include "stats/stats.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/command/arg.h"

static struct latency_series series[LATENCY_EVENT_COUNT];

static const char *const names[LATENCY_EVENT_COUNT] = {
	[LATENCY_COMMAND] = "command",
	[LATENCY_FAST_COMMAND] = "fast-command",
};

const char *latency_name(enum latency_event event)
{
	return names[event];
}

int latency_find(const struct arg *name)
{
	for (int i = 0; i < LATENCY_EVENT_COUNT; i++) {
		if (arg_is(name, names[i]))
			return i;
	}
	return -1;
}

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

void latency_note(enum latency_event event, uint64_t usec)
{
	int64_t threshold = proxy.settings.latency_monitor_threshold;
	uint64_t ms = usec / 1000;
	if (threshold <= 0 || ms < (uint64_t)threshold)
		return;
	latency_series_add(&series[event], clock_real_ms() / 1000, ms);
}

void latency_command(const struct command *cmd, uint64_t usec)
{
	latency_note(cmd->flags & CMD_FAST ? LATENCY_FAST_COMMAND : LATENCY_COMMAND, usec);
}

/* A series out of another proxy's answer: false if its count is beyond the array. */
static bool load(const struct buf *answer, enum latency_event event, struct latency_series *out)
{
	if (answer->len != sizeof(series))
		return false;
	memcpy(out, answer->data + (size_t)event * sizeof(*out), sizeof(*out));
	return out->count <= LATENCY_SAMPLES;
}

void latency_collect(enum latency_event event, const struct buf *answers, unsigned n,
		     struct latency_series *out)
{
	*out = series[event];
	for (unsigned i = 0; i < n; i++) {
		struct latency_series other;
		if (load(&answers[i], event, &other))
			latency_series_merge(out, &other);
		else
			log_warn("a proxy sent malformed latency events");
	}
}

uint32_t latency_forget(uint32_t events)
{
	uint32_t had = 0;
	for (unsigned i = 0; i < LATENCY_EVENT_COUNT; i++) {
		if (!(events >> i & 1))
			continue;
		if (series[i].count)
			had |= 1u << i;
		memset(&series[i], 0, sizeof(series[i]));
	}
	return had;
}

void latency_answer_events(const struct relay_question *q)
{
	buf_append(q->answer, series, sizeof(series));
}

void latency_answer_reset(const struct relay_question *q)
{
	uint32_t events;
	if (q->len != sizeof(events))
		return;
	memcpy(&events, q->bytes, sizeof(events));
	events = latency_forget(events);
	buf_append(q->answer, &events, sizeof(events));
}
