/* Figures: what this proxy counts, in a page that the other processes can read. */
#include "stats/stats.h"

#include <string.h>

#include "bulkhead/info/error_codes.h"

static uint16_t ns_rest[COMMAND__COUNT]; /* below a microsecond, not counted yet */

void stats_count_calls(const struct command *cmd, uint64_t ns, unsigned n)
{
	struct command_counter *c = &proxy.page->commands[cmd->id];
	const uint64_t with_rest = ns * n + ns_rest[cmd->id];
	c->calls += n;
	c->usec += with_rest / 1000;
	ns_rest[cmd->id] = (uint16_t)(with_rest % 1000);
	if (proxy.settings.latency_tracking)
		proxy.page->latency[cmd->id][latency_bucket(ns / 1000)] += n;
	proxy_stats()->commands_processed += n;
}

uint64_t stats_count_command(const struct command *cmd, uint64_t ns)
{
	stats_count_calls(cmd, ns, 1);
	return ns / 1000;
}

void stats_count_latency(const struct command *cmd, uint64_t usec)
{
	if (proxy.settings.latency_tracking)
		proxy.page->latency[cmd->id][latency_bucket(usec)]++;
}

void stats_end_request(struct client *c)
{
	const uint64_t usec = (proxy.mono_ns - c->timed_ns) / 1000;
	proxy.page->waits.requests[latency_bucket(usec)]++;
	proxy.page->waits.request_us += usec;
	c->timed = NULL;
	c->timed_ns = 0;
}

/* Returns true if the client may have asked to wait, as with BLPOP. */
static bool may_await_data(const struct client *c)
{
	if (c->wait != WAIT_DATA)
		return c->speculation.is_active ||
		       (c->suspended && c->suspended->number == c->total_commands);
	return c->last_command != &command_table[COMMAND_wait] &&
	       c->last_command != &command_table[COMMAND_waitaof];
}

void stats_time_request(struct client *c)
{
	const bool is_waiting = c->last || c->is_holding;
	if (!is_waiting && c->timed_ns == 0)
		return;
	if (may_await_data(c)) {
		c->timed_ns = 0;
	} else if (!is_waiting) { /* the proxy has held the command, and now answered it */
		stats_end_request(c);
	} else {
		c->timed = c->last;
		c->timed_ns = c->timed_ns != 0 ? c->timed_ns : proxy.mono_ns;
	}
}

size_t stats_error_code(const char *text, size_t len, const char **ret)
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
	size_t n = stats_error_code(text, len, &code);
	struct error_counter *e =
		totals_error_counter(proxy.page->errors, ERROR_CODES_MAX, code, n);
	if (e)
		e->count += times;
	if (!error_code_is_builtin(code, n))
		proxy_stats()->script_code_errors += times;
	proxy_stats()->error_replies += times;
}

void stats_count_error(const char *text, size_t len)
{
	stats_count_errors(text, len, 1);
}

void stats_answer_reset(const struct relay_question *q)
{
	struct proxy_stats *st = proxy_stats(), old = *st;
	(void)q;
	*st = (struct proxy_stats){ .connected_clients = old.connected_clients,
				    .sentinel_clients = old.sentinel_clients,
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
	memset(proxy.page->direct_reads, 0, sizeof(proxy.page->direct_reads));
	memset(proxy.page->commands, 0, sizeof(proxy.page->commands));
	memset(proxy.page->latency, 0, COMMAND__COUNT * sizeof(proxy.page->latency[0]));
	memset(proxy.page->extra_parts, 0, sizeof(proxy.page->extra_parts));
	memset(proxy.page->errors, 0, sizeof(proxy.page->errors));
	memset(&proxy.page->tls, 0, sizeof(proxy.page->tls));
	memset(&proxy.page->waits, 0, sizeof(proxy.page->waits));
	memset(ns_rest, 0, sizeof(ns_rest));
}
