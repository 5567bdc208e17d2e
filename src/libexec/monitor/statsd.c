/* Each round sends gauges as they are, counters as their increase, and histograms as percentiles of
 * the interval. The first round only sets the baseline for the last two. */
#include "monitor-local.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/ipc/monitor.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/peers.h"
#include "bulkhead/metrics/snapshot.h"

enum { DATAGRAM_MAX = 1432 }; /* fits an Ethernet frame */

void statsd_open(struct statsd *s)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_DGRAM };
	struct peer_address parsed[PEERS_MAX];
	char reason[SETTINGS_REASON_MAX];
	struct addrinfo *found, *chosen;
	int err;

	if (peers_parse(s->address, parsed, reason) != 1)
		fatal(EX_CONFIG, "statsd-address %s is not host:port", s->address);
	err = getaddrinfo(parsed->host, parsed->port, &hints, &found);
	if (err != 0)
		fatal(EX_NOHOST, "statsd-address %s: %s", s->address, gai_strerror(err));
	/* UDP cannot try addresses in turn, and StatsD servers listen on IPv4 by default. */
	chosen = found;
	for (struct addrinfo *other = found->ai_next; other; other = other->ai_next) {
		if (chosen->ai_family != AF_INET && other->ai_family == AF_INET)
			chosen = other;
	}
	s->socket = socket(chosen->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (s->socket < 0 || connect(s->socket, chosen->ai_addr, chosen->ai_addrlen) != 0)
		fatal(EX_UNAVAILABLE, "statsd-address %s: %m", s->address);
	freeaddrinfo(found);
}

static void flush(struct statsd *s)
{
	if (s->datagram.len > 0 && write(s->socket, s->datagram.data, s->datagram.len) < 0)
		s->error = errno;
	buf_clear(&s->datagram);
}

/* Label values can come from clients, and the protocol has no quoting. */
static void append_value(struct statsd *s, const char *value, int len)
{
	const char *allowed = s->has_tags ? "-./:" : "-";

	for (const char *end = value + len; value < end; value++) {
		bool is_safe = isalnum((unsigned char)*value) || strchr(allowed, *value);

		buf_append(&s->line, is_safe ? value : "_", 1);
	}
}

static void append_labels(struct statsd *s, const struct sample *sample)
{
	const char *cursor = sample->labels, *separator = "|#";
	struct sample_label label;

	while (sample_next_label(&cursor, &label)) {
		if (s->has_tags)
			buf_printf(&s->line, "%s%.*s:", separator, label.name_len, label.name);
		else
			buf_append_str(&s->line, ".");
		append_value(s, label.value, label.value_len);
		separator = ",";
	}
	for (const char *tag = s->tags; *(tag += strspn(tag, ", ")); tag += strcspn(tag, ", ")) {
		buf_printf(&s->line, "%s%.*s", separator, (int)strcspn(tag, ", "), tag);
		separator = ",";
	}
}

/* Sends a value under the sample's name, without a counter's _total and with `ending`. */
static void put(struct statsd *s, const struct sample *sample, const char *ending, double value,
		char type)
{
	const char *name = sample->name;
	const size_t len = strlen(name) - (type == 'c' ? strlen("_total") : 0);

	buf_clear(&s->line);
	buf_printf(&s->line, "%s%s%.*s%s", s->prefix, s->prefix[0] ? "." : "", (int)len, name,
		   ending);
	if (!s->has_tags)
		append_labels(s, sample);
	buf_printf(&s->line, ":%.*f|%c", value > floor(value) ? 9 : 0, value, type);
	if (s->has_tags)
		append_labels(s, sample);
	if (s->datagram.len + 1 + s->line.len > DATAGRAM_MAX)
		flush(s);
	if (s->datagram.len > 0)
		buf_append_str(&s->datagram, "\n");
	buf_append(&s->datagram, s->line.data, s->line.len);
}

static void put_histogram(struct statsd *s, const struct sample *now, const struct snapshot *before)
{
	struct histogram h = { 0 };

	histogram_add(&h, now, before);
	if (h.calls[h.count - 1] > 0) {
		put(s, now, ".p50", histogram_quantile(&h, 0.5), 'g');
		put(s, now, ".p99", histogram_quantile(&h, 0.99), 'g');
	}
}

static void put_all(struct statsd *s, const struct snapshot *now, const struct snapshot *before)
{
	for (const struct sample *at = now->samples; at < now->samples + now->count; at++) {
		const bool is_counter = sample_has_suffix(at, "_total");

		/* StatsD keeps a gauge's last value, so a state that has ended would stay at 1. */
		if (!is_counter && at->histogram.count == 0 && !sample_has_suffix(at, "_info"))
			put(s, at, "", at->value, 'g');
		else if (is_counter && before->count > 0)
			put(s, at, "", sample_increase(at, before), 'c');
		else if (at->histogram.count > 0 && before->count > 0)
			put_histogram(s, at, before);
	}
	flush(s);
}

void statsd_run(struct statsd *s)
{
	struct snapshot before = { 0 };
	int logged = 0;

	for (;; (void)poll(NULL, 0, (int)s->interval_s * 1000)) {
		const struct buf *metrics = monitor_fetch();
		struct snapshot now = { 0 };

		if (!metrics)
			continue;
		snapshot_load(&now, metrics->data, metrics->len);
		s->error = 0;
		put_all(s, &now, &before);
		if (s->error != 0 && s->error != logged)
			log_warn("statsd-address %s: %s; metrics are dropped until it accepts them",
				 s->address, strerror(s->error));
		logged = s->error;
		snapshot_fini(&before);
		before = now;
	}
}
