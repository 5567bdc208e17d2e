/* SLOWLOG, over the slow logs of all proxies. */
#include <string.h>

#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "control/relay.h"
#include "reply/reply.h"
#include "stats/stats.h"

static void write_text(void *arg, const char *text, size_t len)
{
	resp_write_bulk(arg, text, len);
}

static void write_entry(struct buf *out, const struct slow_entry *e)
{
	resp_write_array_head(out, 6);
	resp_write_int(out, (int64_t)e->id);
	resp_write_int(out, (int64_t)(e->time_us / 1000000));
	resp_write_int(out, (int64_t)e->usec);
	resp_write_array_head(out, slow_texts(e->line, e->line_len, NULL, NULL));
	(void)slow_texts(e->line, e->line_len, write_text, out);
	resp_write_bulk_str(out, e->peer);
	resp_write_bulk_str(out, e->name);
}

static void get_done(const struct relay_result *r)
{
	const struct slow_entry *entries;
	uint64_t max;
	memcpy(&max, r->question, sizeof(max));
	size_t n = slowlog_collect(r->answers, r->answer_count, max, &entries);
	resp_write_array_head(r->reply, n);
	for (size_t i = 0; i < n; i++)
		write_entry(r->reply, &entries[i]);
}

void proxy_slowlog_get(struct client *c, uint32_t argc, const struct arg *argv)
{
	uint64_t max;
	if (slowlog_parse_count(argc, argv, &max))
		relay_ask(c, RELAY_SLOWLOG_GET, &max, sizeof(max), get_done);
	else if (argc > 3)
		reply_wrong_subcommand(c, "SLOWLOG", &argv[1]);
	else
		client_error(c, "ERR count should be greater than or equal to -1");
}

static void len_done(const struct relay_result *r)
{
	resp_write_int(r->reply, (int64_t)slowlog_len(r->answers, r->answer_count));
}

void proxy_slowlog_len(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	relay_ask(c, RELAY_SLOWLOG_LEN, NULL, 0, len_done);
}

void proxy_slowlog_reset(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	relay_apply(c, RELAY_SLOWLOG_RESET, &c->exec_time_us, sizeof(c->exec_time_us));
}
