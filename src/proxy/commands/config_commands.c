/* CONFIG. GET answers from this proxy's copy of the settings. SET is checked here, for the error
 * texts, and decided by the supervisor, which checks it again and hands it to every role before it
 * says done.
 */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "control/relay.h"
#include "multi/transaction.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

/* ---- GET ---- */

struct getting {
	struct buf *out;
	size_t n;
};

static void write_pair(void *arg, const char *name, size_t name_len, const char *value,
		       size_t value_len)
{
	struct getting *g = arg;
	resp_write_bulk(g->out, name, name_len);
	resp_write_bulk(g->out, value, value_len);
	g->n++;
}

static struct settings_text *texts(uint32_t n, const struct arg *argv)
{
	struct settings_text *t = mem_alloc(n * sizeof(*t));
	for (uint32_t i = 0; i < n; i++)
		t[i] = (struct settings_text){ (const char *)argv[i].ptr, argv[i].len };
	return t;
}

void proxy_config_get(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct getting g = { .out = client_reply(c) };
	struct settings_text *patterns = texts(argc - 2, argv + 2);
	size_t at = g.out->len;
	settings_config_get(&proxy.settings, patterns, argc - 2, write_pair, &g);
	mem_free(patterns);
	resp_insert_head(g.out, at, c->resp, '%', g.n);
	client_reply_end(c);
}

/* ---- SET, REWRITE ---- */

void proxy_config_set(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct settings next = proxy.settings;
	char error[SETTINGS_REASON_MAX];
	struct settings_text *pairs = texts(argc - 2, argv + 2);
	bool is_good = settings_config_set(&next, pairs, argc - 2, error);
	struct buf changes;
	/* As in Redis. Otherwise an ACL rule against REPLICAOF would mean nothing. */
	if (is_good && strcmp(next.replicaof, proxy.settings.replicaof) != 0) {
		is_good = false;
		snprintf(error, sizeof(error),
			 "ERR CONFIG SET failed (possibly related to argument 'replicaof') - can't "
			 "set immutable config; use REPLICAOF");
	}
	if (!is_good) {
		mem_free(pairs);
		settings_wipe(&next);
		client_error(c, error);
		return;
	}
	buf_init(&changes);
	settings_encode_config_set(&proxy.settings, &next, pairs, argc - 2, &changes);
	mem_free(pairs);
	settings_wipe(&next);
	if (changes.len == 0)
		reply_ok(c);
	else
		relay_request(c, CONTROL_SETTINGS_SET, changes.data, changes.len);
	buf_wipe(&changes);
}

void proxy_config_rewrite(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	relay_request(c, CONTROL_SETTINGS_REWRITE, NULL, 0);
}

/* ---- RESETSTAT ---- */

/* All shards and all other proxies answer, so that what anybody asks next is counted from zero. */
void proxy_config_resetstat(struct client *c, uint32_t argc, const struct arg *argv)
{
	static const struct arg name = { (const uint8_t *)"shard_resetstat", 15 };
	const struct command *cmd = &command_table[COMMAND_shard_resetstat];
	(void)argc;
	(void)argv;
	if (!transaction_runs_placed(c)) {
		if (route(c, cmd, 1, &name) == DISPATCH_PARK) {
			client_park(c);
			return;
		}
		if (!c->last || c->last->command != cmd->id)
			return;            /* refused */
		c->last->is_silent = true; /* the reply is the one that comes behind it */
	}
	relay_apply(c, RELAY_STATS_RESET, NULL, 0);
}
