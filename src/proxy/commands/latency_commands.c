/* LATENCY, over the events of all proxies. */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "control/relay.h"
#include "reply/reply.h"
#include "stats/stats.h"

enum { ALL_EVENTS = (1 << LATENCY_EVENT_COUNT) - 1 };

static uint64_t now_s(void)
{
	return clock_real_ms() / 1000;
}

/* ---- LATEST, HISTORY ---- */

static void latest_done(const struct relay_result *r)
{
	size_t n = 0, at = r->reply->len;
	for (unsigned e = 0; e < LATENCY_EVENT_COUNT; e++) {
		struct latency_series s;
		latency_collect((enum latency_event)e, r->answers, r->answer_count, &s);
		if (s.count == 0)
			continue;
		resp_write_array_head(r->reply, 4);
		resp_write_bulk_str(r->reply, latency_name((enum latency_event)e));
		resp_write_int(r->reply, (int64_t)s.sample[s.count - 1].second);
		resp_write_int(r->reply, (int64_t)s.sample[s.count - 1].ms);
		resp_write_int(r->reply, (int64_t)s.max_ms);
		n++;
	}
	resp_insert_head(r->reply, at, r->resp, '*', n);
}

void proxy_latency_latest(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	relay_ask(c, RELAY_LATENCY_EVENTS, NULL, 0, latest_done);
}

static void history_done(const struct relay_result *r)
{
	struct latency_series s;
	latency_collect((enum latency_event)r->question[0], r->answers, r->answer_count, &s);
	resp_write_array_head(r->reply, s.count);
	for (uint32_t i = 0; i < s.count; i++) {
		resp_write_array_head(r->reply, 2);
		resp_write_int(r->reply, (int64_t)s.sample[i].second);
		resp_write_int(r->reply, (int64_t)s.sample[i].ms);
	}
}

void proxy_latency_history(struct client *c, uint32_t argc, const struct arg *argv)
{
	int event = latency_find(&argv[2]);
	uint8_t question = (uint8_t)event;
	(void)argc;
	if (event < 0) {
		resp_write_array_head(client_reply(c), 0);
		client_reply_end(c);
		return;
	}
	relay_ask(c, RELAY_LATENCY_EVENTS, &question, sizeof(question), history_done);
}

/* ---- RESET ---- */

static void reset_done(const struct relay_result *r)
{
	uint32_t events, had;
	memcpy(&events, r->question, sizeof(events));
	had = latency_forget(events);
	for (unsigned i = 0; i < r->answer_count; i++) {
		uint32_t other;
		if (r->answers[i].len != sizeof(other))
			continue;
		memcpy(&other, r->answers[i].data, sizeof(other));
		had |= other;
	}
	resp_write_int(r->reply, __builtin_popcount(had & ALL_EVENTS));
}

void proxy_latency_reset(struct client *c, uint32_t argc, const struct arg *argv)
{
	uint32_t events = argc == 2 ? ALL_EVENTS : 0;
	for (uint32_t i = 2; i < argc; i++) {
		int event = latency_find(&argv[i]);
		if (event >= 0)
			events |= 1u << event;
	}
	relay_ask(c, RELAY_LATENCY_RESET, &events, sizeof(events), reset_done);
}

/* ---- GRAPH ---- */

static void graph_done(const struct relay_result *r)
{
	struct latency_series s;
	struct buf text;
	const char *event = latency_name((enum latency_event)r->question[0]);
	latency_collect((enum latency_event)r->question[0], r->answers, r->answer_count, &s);
	if (s.count == 0) {
		resp_write_errorf(r->reply, "ERR No samples available for event '%s'", event);
		return;
	}
	buf_init(&text);
	latency_graph(event, &s, now_s(), &text);
	resp_write_verbatim(r->reply, r->resp, "txt", text.data, text.len);
	buf_free(&text);
}

void proxy_latency_graph(struct client *c, uint32_t argc, const struct arg *argv)
{
	int event = latency_find(&argv[2]);
	uint8_t question = (uint8_t)event;
	(void)argc;
	if (event < 0) {
		client_errorf(c, "ERR No samples available for event '%.*s'", ARG_ECHO(&argv[2]));
		return;
	}
	relay_ask(c, RELAY_LATENCY_EVENTS, &question, sizeof(question), graph_done);
}

/* ---- DOCTOR ---- */

static void describe_event(struct buf *text, unsigned number, enum latency_event e,
			   const struct latency_series *s)
{
	uint64_t sum = 0, deviation = 0,
		 span = s->sample[s->count - 1].second - s->sample[0].second;
	for (uint32_t i = 0; i < s->count; i++)
		sum += s->sample[i].ms;
	uint64_t average = sum / s->count;
	for (uint32_t i = 0; i < s->count; i++) {
		uint64_t ms = s->sample[i].ms;
		deviation += ms > average ? ms - average : average - ms;
	}
	buf_printf(text,
		   "%u. %s: %u seconds with spikes, on average %llu ms (mean deviation %llu ms), "
		   "one in every %.1f s. Worst since the last reset: %llu ms.\n",
		   number, latency_name(e), s->count, (unsigned long long)average,
		   (unsigned long long)(deviation / s->count),
		   s->count > 1 ? (double)span / (s->count - 1) : 0.0,
		   (unsigned long long)s->max_ms);
}

static void advise(struct buf *text, uint32_t seen)
{
	buf_append_str(text, "\nWhat to look at:\n\n");
	buf_append_str(text, "- SLOWLOG GET shows which commands took so long, with their "
			     "arguments.\n");
	if (seen & 1u << LATENCY_COMMAND)
		buf_append_str(
			text,
			"- Commands whose time grows with the data (KEYS, FLUSHALL SYNC, long "
			"ranges) block all clients of their shard: use SCAN, UNLINK, ASYNC, and "
			"smaller values.\n");
	if (seen & 1u << LATENCY_FAST_COMMAND)
		buf_append_str(
			text,
			"- Commands that take constant time were slow: the machine did not let "
			"the shard run. Look for other processes, a limit on CPU time, swapping, "
			"or a virtual machine that was paused.\n");
	buf_append_str(text, "- INFO bulkhead tells whether a shard was restarted meanwhile.\n");
}

static void doctor_done(const struct relay_result *r)
{
	struct buf text;
	uint32_t seen = 0;
	unsigned number = 0;
	buf_init(&text);
	for (unsigned e = 0; e < LATENCY_EVENT_COUNT; e++) {
		struct latency_series s;
		latency_collect((enum latency_event)e, r->answers, r->answer_count, &s);
		if (s.count == 0)
			continue;
		seen |= 1u << e;
		describe_event(&text, ++number, (enum latency_event)e, &s);
	}
	if (seen)
		advise(&text, seen);
	else if (proxy.settings.latency_monitor_threshold == 0)
		buf_append_str(&text, "Latency monitoring is off. CONFIG SET "
				      "latency-monitor-threshold <milliseconds> turns it on.\n");
	else
		buf_append_str(&text, "No command has taken as long as latency-monitor-threshold "
				      "since the last reset.\n");
	resp_write_verbatim(r->reply, r->resp, "txt", text.data, text.len);
	buf_free(&text);
}

void proxy_latency_doctor(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	relay_ask(c, RELAY_LATENCY_EVENTS, NULL, 0, doctor_done);
}
