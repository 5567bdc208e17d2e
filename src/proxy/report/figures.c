/* Figures that are derived rather than counted: the view of the node, rates, memory and CPU. */
#include "report/report.h"

#include <string.h>
#include <sys/resource.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/resident.h"
#include "bulkhead/info/info.h"
#include "bulkhead/tls/context.h"
#include "bulkhead/mesh/page.h"
#include "proxy.h"
#include "routing/routing.h"
#include "session/session.h"

enum { RATE_SAMPLES = 16, RATE_WINDOW_NS = 1600000000, RECENT_SECONDS = 8 };

struct rate_sample {
	uint64_t at_ns, commands, input, output;
};

static struct rate_sample samples[RATE_SAMPLES];
static unsigned next_sample;

/* ---- sums ---- */

const struct node_view *stats_view(void)
{
	static struct node_view node;
	/* others' are as old as their last look */
	proxy_stats()->used_memory = mem_used() + tls_memory_used();
	node = (struct node_view){
		.settings = &proxy.settings,
		.clock = proxy.clock,
		.routes = proxy.routes,
		.gossip = proxy.gossip,
		.search = proxy.search,
		.proxies = proxy.pages,
		.shard_count = proxy.shard_count,
		.proxy_count = proxy.page_count,
		.rates = &proxy.page->rates,
		.is_loading = shards_loading() || shards_are_gated() ||
			      shards_catch_up() == MESH_SYNCING || loader_is_active(),
		.good_peers =
			gossippage_good_peers(proxy.gossip, &proxy.settings, proxy.mono_ms, NULL),
		.uses_epoll = ev_backend(proxy.loop) == EVBACKEND_EPOLL,
	};
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		node.shards[s] = proxy.shards[s].page;
		node.held_shards |= (uint64_t)(proxy.shards[s].state == SHARD_HELD) << s;
		node.is_loading |= proxy.shards[s].state == SHARD_LOADING;
	}
	return &node;
}

/* ---- own figures and samples ---- */

static uint64_t micros(const struct timeval *t)
{
	return (uint64_t)t->tv_sec * 1000000 + (uint64_t)t->tv_usec;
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

static void publish_rates(void)
{
	struct proxy_rates *out = &proxy.page->rates;
	if (next_sample < 2)
		return;
	const struct rate_sample *last = &samples[(next_sample - 1) % RATE_SAMPLES];
	unsigned oldest = next_sample < RATE_SAMPLES ? 0 : next_sample - RATE_SAMPLES;
	while (oldest < next_sample - 2 &&
	       last->at_ns - samples[oldest % RATE_SAMPLES].at_ns > RATE_WINDOW_NS)
		oldest++; /* an idle proxy takes fewer samples */
	const struct rate_sample *first = &samples[oldest % RATE_SAMPLES];
	double seconds = (double)(last->at_ns - first->at_ns) / 1e9;
	if (seconds <= 0)
		return;
	/* The counters are less after CONFIG RESETSTAT. */
	out->commands = (uint64_t)((double)num_excess(last->commands, first->commands) / seconds);
	out->input_bytes = (uint64_t)((double)num_excess(last->input, first->input) / seconds);
	out->output_bytes = (uint64_t)((double)num_excess(last->output, first->output) / seconds);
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
		in = num_max(in, client_input_memory(c));
		out = num_max(out, output_memory(&c->out) + c->pending_bytes);
	}
	input[second % RECENT_SECONDS] = in;
	output[second % RECENT_SECONDS] = out;
	for (unsigned i = 0; i < RECENT_SECONDS; i++) {
		in = num_max(in, input[i]);
		out = num_max(out, output[i]);
	}
	proxy_stats()->recent_max_input_bytes = in;
	proxy_stats()->recent_max_output_bytes = out;
}

void stats_start(void)
{
	/* The last chance to open it: a running proxy opens no file. */
	resident_init();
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
	proxy.page->tls_expiry_s = proxy.tls_expiry_s;
	memcpy(proxy.page->tls_serial, proxy.tls_serial, sizeof(proxy.tls_serial));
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
