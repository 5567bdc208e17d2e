/* Figures: what this proxy counts, in a page that the other processes can read. */
#include "stats/stats.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/info/info.h"
#include "bulkhead/tls/context.h"
#include "proxy.h"
#include "routing/shards.h"
#include "session/loader.h"
#include "session/session.h"
#include "stats/latency.h"

enum { RATE_SAMPLES = 16, RECENT_SECONDS = 8 };

struct rate_sample {
	uint64_t at_ns, commands, input, output;
};

static struct rate_sample samples[RATE_SAMPLES];
static unsigned next_sample;
static uint16_t ns_rest[COMMAND__COUNT]; /* below a microsecond, not counted yet */
static int statm_fd = -1;
static long page_bytes;

/* ---- sums ---- */

const struct node_view *stats_view(void)
{
	static struct node_view node;
	/* others' are as old as their last look */
	proxy_stats()->used_memory = mem_used() + tls_memory_used();
	node = (struct node_view){
		.settings = &proxy.settings,
		.clock = proxy.clock,
		.proxies = proxy.pages,
		.shard_count = proxy.shard_count,
		.proxy_count = proxy.page_count,
		.rates = &proxy.page->rates,
		.is_loading = shards_loading() || loader_is_active(),
		.uses_epoll = ev_backend(proxy.loop) == EVBACKEND_EPOLL,
	};
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		node.shards[s] = proxy.shards[s].page;
		node.held_shards |= (uint64_t)(proxy.shards[s].state == SHARD_HELD) << s;
		node.is_loading |= proxy.shards[s].state == SHARD_LOADING;
	}
	return &node;
}

uint64_t stats_keys(unsigned db)
{
	uint64_t n = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		n += proxy.shards[s].page->keys[db];
	return n;
}

/* ---- counting ---- */

uint64_t stats_count_command(const struct command *cmd, uint64_t ns)
{
	struct command_counter *c = &proxy.page->commands[cmd->id];
	uint64_t with_rest = ns + ns_rest[cmd->id], usec = ns / 1000;
	c->calls++;
	c->usec += with_rest / 1000;
	ns_rest[cmd->id] = (uint16_t)(with_rest % 1000);
	stats_count_latency(cmd, usec);
	proxy_stats()->commands_processed++;
	latency_command(cmd, usec);
	return usec;
}

void stats_count_latency(const struct command *cmd, uint64_t usec)
{
	if (proxy.settings.latency_tracking)
		proxy.page->latency[cmd->id][latency_bucket(usec)]++;
}

/* "WRONGTYPE Operation against" gives WRONGTYPE; a text without a code counts as ERR. */
static size_t error_code(const char *text, size_t len, const char **ret)
{
	const char *end = len ? memchr(text, ' ', len) : NULL;
	size_t n = end ? (size_t)(end - text) : 0;
	if (n == 0 || n >= sizeof(((struct error_counter *)0)->code)) {
		*ret = "ERR";
		return 3;
	}
	*ret = text;
	return n;
}

void stats_count_errors(const char *text, size_t len, uint64_t times)
{
	const char *code;
	size_t n = error_code(text, len, &code);
	struct error_counter *e =
		totals_error_counter(proxy.page->errors, ERROR_CODES_MAX, code, n);
	if (e)
		e->count += times;
	proxy_stats()->error_replies += times;
}

void stats_count_error(const char *text, size_t len)
{
	stats_count_errors(text, len, 1);
}

/* ---- own figures and samples ---- */

static uint64_t micros(const struct timeval *t)
{
	return (uint64_t)t->tv_sec * 1000000 + (uint64_t)t->tv_usec;
}

/* Private memory in RAM. What is shared is counted by the shard it belongs to. */
static uint64_t resident_bytes(void)
{
	char text[128];
	unsigned long size, resident, shared;
	ssize_t n = statm_fd < 0 ? -1 : pread(statm_fd, text, sizeof(text) - 1, 0);
	if (n <= 0)
		return 0;
	text[n] = 0;
	if (sscanf(text, "%lu %lu %lu", &size, &resident, &shared) != 3 || resident < shared)
		return 0;
	return (uint64_t)(resident - shared) * (uint64_t)page_bytes;
}

static void sample(void)
{
	struct rate_sample *s = &samples[next_sample++ % RATE_SAMPLES];
	*s = (struct rate_sample){ .at_ns = clock_mono_ns() };
	for (unsigned i = 0; i < proxy.page_count; i++) {
		const struct proxy_stats *st = &proxy.pages[i]->stats;
		s->commands += st->commands_processed;
		s->input += st->net_input_bytes;
		s->output += st->net_output_bytes;
	}
}

static uint64_t grown(uint64_t now, uint64_t before)
{
	return now > before ? now - before : 0; /* less after CONFIG RESETSTAT */
}

static void publish_rates(void)
{
	struct proxy_rates *out = &proxy.page->rates;
	if (next_sample < 2)
		return;
	const struct rate_sample *last = &samples[(next_sample - 1) % RATE_SAMPLES];
	const struct rate_sample *first =
		&samples[next_sample < RATE_SAMPLES ? 0 : next_sample % RATE_SAMPLES];
	double seconds = (double)(last->at_ns - first->at_ns) / 1e9;
	if (seconds <= 0)
		return;
	out->commands = (uint64_t)((double)grown(last->commands, first->commands) / seconds);
	out->input_bytes = (uint64_t)((double)grown(last->input, first->input) / seconds);
	out->output_bytes = (uint64_t)((double)grown(last->output, first->output) / seconds);
}

static uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* Once a second, because it visits every client. */
static void sample_client_buffers(void)
{
	static uint64_t input[RECENT_SECONDS], output[RECENT_SECONDS], second;
	if (second == proxy.mono_ms / 1000)
		return;
	second = proxy.mono_ms / 1000;
	uint64_t in = 0, out = 0;
	list_each (it, &proxy.clients) {
		const struct client *c = list_container(it, struct client, all);
		in = larger(in, client_input_memory(c));
		out = larger(out, output_memory(&c->out) + c->pending_bytes);
	}
	input[second % RECENT_SECONDS] = in;
	output[second % RECENT_SECONDS] = out;
	for (unsigned i = 0; i < RECENT_SECONDS; i++) {
		in = larger(in, input[i]);
		out = larger(out, output[i]);
	}
	proxy_stats()->recent_max_input_bytes = in;
	proxy_stats()->recent_max_output_bytes = out;
}

void stats_start(void)
{
	/* The last chance to open it: a running proxy opens no file. */
	statm_fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
	page_bytes = sysconf(_SC_PAGESIZE);
	info_init();
	stats_cron();
	struct proxy_stats *st = proxy_stats();
	st->used_memory_startup = st->used_memory;
	st->watching_clients = st->clients_with_timeout = 0;
}

void stats_cron(void)
{
	struct proxy_stats *st = proxy_stats();
	struct rusage ru;
	sample();
	publish_rates();
	sample_client_buffers();
	st->used_memory = mem_used() + tls_memory_used();
	if (st->used_memory > st->used_memory_peak)
		st->used_memory_peak = st->used_memory;
	st->resident_bytes = resident_bytes();
	if (getrusage(RUSAGE_SELF, &ru) == 0) {
		st->cpu_user_us = micros(&ru.ru_utime);
		st->cpu_sys_us = micros(&ru.ru_stime);
	}
}

void stats_reset(void)
{
	struct proxy_stats *st = proxy_stats(), old = *st;
	*st = (struct proxy_stats){ .connected_clients = old.connected_clients,
				    .blocked_clients = old.blocked_clients,
				    .client_memory_bytes = old.client_memory_bytes,
				    .client_memory_largest = old.client_memory_largest,
				    .slab_bytes_used = old.slab_bytes_used,
				    .slab_bytes_peak = old.slab_bytes_used,
				    .monitor_clients = old.monitor_clients,
				    .pubsub_clients = old.pubsub_clients,
				    .tracking_clients = old.tracking_clients,
				    .monitors_all = old.monitors_all,
				    .used_memory = old.used_memory,
				    .used_memory_peak = old.used_memory_peak,
				    .resident_bytes = old.resident_bytes,
				    .cpu_user_us = old.cpu_user_us,
				    .cpu_sys_us = old.cpu_sys_us,
				    .watching_clients = old.watching_clients,
				    .clients_with_timeout = old.clients_with_timeout,
				    .used_memory_startup = old.used_memory_startup,
				    .recent_max_input_bytes = old.recent_max_input_bytes,
				    .recent_max_output_bytes = old.recent_max_output_bytes,
				    .lent_bytes = old.lent_bytes,
				    .migrations = old.migrations,
				    .migrators = old.migrators };
	memset(proxy.page->commands, 0, sizeof(proxy.page->commands));
	memset(proxy.page->latency, 0, sizeof(proxy.page->latency));
	memset(proxy.page->extra_parts, 0, sizeof(proxy.page->extra_parts));
	memset(proxy.page->errors, 0, sizeof(proxy.page->errors));
	memset(&proxy.page->tls, 0, sizeof(proxy.page->tls));
	memset(ns_rest, 0, sizeof(ns_rest));
}

void stats_answer_reset(unsigned from, const uint8_t *question, size_t len, struct buf *out)
{
	(void)from;
	(void)question;
	(void)len;
	(void)out;
	stats_reset();
}
