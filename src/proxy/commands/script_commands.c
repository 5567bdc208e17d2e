/* SCRIPT and FUNCTION as far as a proxy answers them: what must work while scripts occupy
 * shards. */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "reply/reply.h"
#include "routing/routing.h"

#define BUSY "BUSY Redis is busy running a script. You can only call "

void proxy_script_debug(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	if (arg_is(&argv[2], "yes") || arg_is(&argv[2], "sync") || arg_is(&argv[2], "no"))
		client_error(c, "ERR SCRIPT DEBUG is not supported: there is no debugger");
	else
		client_error(c, "ERR Use SCRIPT DEBUG YES/SYNC/NO");
}

/* ---- KILL ---- */

/* The workers look at it within moments; a script that ends meanwhile is not killed, nor is the
 * next one. */
static void kill_slow(struct client *c, bool is_function)
{
	const struct shardpage *page;
	unsigned at = 0, killed = 0, others = 0;
	while ((page = scripts_slow(&at)) != NULL) {
		const struct script_words *s = &page->script;
		if ((s->is_function != 0) != is_function) {
			others++;
			continue;
		}
		uint64_t number = atomic_load_explicit(&s->number, memory_order_relaxed);
		atomic_store_explicit(&proxy.page->script_kill[at - 1], number,
				      memory_order_release);
		killed++;
	}
	if (killed > 0) {
		reply_ok(c);
	} else if (others > 0) {
		client_error(c, is_function ? BUSY "SCRIPT KILL or SHUTDOWN NOSAVE."
					    : BUSY "FUNCTION KILL or SHUTDOWN NOSAVE.");
	} else {
		client_error(c, "NOTBUSY No scripts in execution right now.");
	}
}

void proxy_script_kill(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	kill_slow(c, false);
}

void proxy_function_kill(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	kill_slow(c, true);
}

/* ---- STATS ---- */

static void write_line(struct buf *b, const struct script_words *s)
{
	struct wire in = wire_of((struct slice){ (const uint8_t *)s->line, SCRIPT_LINE_MAX });
	resp_write_array_head(b, s->argc);
	for (uint32_t i = 0; i < s->argc; i++) {
		const struct slice word = wire_section(&in);
		resp_write_bulk(b, word.ptr, word.len);
	}
}

/* A worker writes it: does it hold what it says? */
static bool is_sound(const struct script_words *s)
{
	struct wire in = wire_of((struct slice){ (const uint8_t *)s->line, SCRIPT_LINE_MAX });
	for (uint32_t i = 0; i < s->argc && !in.is_bad; i++)
		(void)wire_section(&in);
	return !in.is_bad && s->name_len <= SCRIPT_NAME_MAX;
}

static void write_running(struct buf *b, int resp)
{
	const struct shardpage *page;
	struct script_words s;
	unsigned at = 0;
	while ((page = scripts_slow(&at)) != NULL) {
		uint64_t begin = atomic_load_explicit(&page->script.begin_ms, memory_order_relaxed);
		memcpy(&s, (const void *)&page->script, sizeof(s));
		if (!is_sound(&s))
			continue;
		resp_write_map_head(b, resp, 3);
		resp_write_bulk_str(b, "name");
		resp_write_bulk(b, s.name, s.name_len);
		resp_write_bulk_str(b, "command");
		write_line(b, &s);
		resp_write_bulk_str(b, "duration_ms");
		resp_write_int(b, (int64_t)(clock_mono_ms() - begin));
		return;
	}
	resp_write_nil(b, resp);
}

/* All shards have the same libraries. */
void proxy_function_stats(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf *b = client_reply(c);
	const struct shard_stats *stats = &proxy.shards[0].page->stats;
	(void)argc;
	(void)argv;
	resp_write_map_head(b, c->resp, 2);
	resp_write_bulk_str(b, "running_script");
	write_running(b, c->resp);
	resp_write_bulk_str(b, "engines");
	resp_write_map_head(b, c->resp, 1);
	resp_write_bulk_str(b, "LUA");
	resp_write_map_head(b, c->resp, 2);
	resp_write_bulk_str(b, "libraries_count");
	resp_write_int(b, (int64_t)stats->libraries);
	resp_write_bulk_str(b, "functions_count");
	resp_write_int(b, (int64_t)stats->functions);
	client_reply_end(c);
}
