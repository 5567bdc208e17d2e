#include "search/search.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/command/drop_index.h"
#include "bulkhead/redis_cluster/footprint.h"
#include "bulkhead/resp/writer.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

#define UNFINISHED "; the index may remain with a part of its keys, so repeat the command"

static bool has_passed_barrier(struct client *c)
{
	if (c->barrier.since_us == 0 || c->barrier.command != c->total_commands) {
		c->barrier.command = c->total_commands;
		c->barrier.since_us = clock_mono_ns() / 1000;
	}
	barriers_want(c->barrier.since_us);
	return barriers_have_passed(c->barrier.since_us);
}

/* Returns the redirection for an error that ends with "PARTITION of node ID", or NULL. */
static const char *redirection(const struct pending *p, const char *numbers, bool is_continued)
{
	const struct mesh_routes *routes = &redirect_topology()->routes;
	const unsigned partition = (unsigned)(strtoul(numbers, NULL, 10) % BH_PARTITIONS);
	const unsigned primary = routes->primary[partition];
	const char *id = strrchr(numbers, ' ');
	/* Another node than the worker meant would skip the primaries in between. */
	if (!id || primary == ROUTE_NONE || routes->node[primary].node_id != strtoul(id, NULL, 10))
		return NULL;
	if (primary == 0 && is_continued)
		return NULL; /* this node lacks its lease */
	const struct caller caller = redirect_caller(p->client);
	return footprint_ask(partition, redirect_topology(), &caller);
}

/* Errors about the command itself have the code ERR or NOPERM, or none, and clients match them. */
static bool is_interruption(const char *reply)
{
	return reply[0] == '-' && isupper((unsigned char)reply[2]) &&
	       strncmp(reply, "-ERR ", 5) != 0 && strncmp(reply, "-NOPERM ", 8) != 0;
}

static void end(struct pending *p, bool is_continued)
{
	static const char prefix[] = "-" ERR_KEYS_ELSEWHERE;
	const size_t len = sizeof(prefix) - 1;
	buf_append(&p->reply, "", 1);
	p->reply.len--;
	if (!p->client || !is_interruption(p->reply.data)) {
		barriers_on_definition(p, NULL);
		return;
	}
	const char *ask = strncmp(p->reply.data, prefix, len) == 0
				  ? redirection(p, p->reply.data + len, is_continued)
				  : NULL;
	p->reply.len = ask ? 0 : p->reply.len - 2;
	if (ask)
		resp_write_error(&p->reply, ask);
	else
		buf_append_str(&p->reply, UNFINISHED "\r\n");
}

static void on_first_done(struct pending *p, void *unused)
{
	(void)unused;
	end(p, false);
}

static void on_continued_done(struct pending *p, void *unused)
{
	(void)unused;
	end(p, true);
}

enum dispatch_result drop_route(struct client *c, const struct command *cmd, uint32_t argc,
				const struct arg *argv)
{
	const bool is_continued =
		c->asked_command != 0 && c->asked_command == c->total_commands && argc <= 3;
	if (proxy.has_primary && c->user != &loader_user &&
	    proxy.shards[0].page->search.index_count > 0 && !has_passed_barrier(c)) {
		if (proxy.mono_ms > c->barrier.since_us / 1000 + searches_patience_ms()) {
			client_error(c, is_continued ? ERR_BEHIND_PRIMARY UNFINISHED
						     : ERR_BEHIND_PRIMARY);
			return DISPATCH_DONE;
		}
		return dispatch_park(c, WAIT_FOR_BARRIER);
	}
	const struct arg name = { (const uint8_t *)DROP_INDEX_CONTINUED,
				  sizeof(DROP_INDEX_CONTINUED) - 1 };
	const struct arg continued[] = { name, argv[1], argv[argc - 1] };
	const enum dispatch_result result = route(c, cmd, argc, is_continued ? continued : argv);
	if (result == DISPATCH_DONE)
		barriers_watch_reply(c, cmd, is_continued ? on_continued_done : on_first_done);
	return result;
}
