#include "search/drop.h"

#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/command/drop_index.h"
#include "bulkhead/redis_cluster/footprint.h"
#include "bulkhead/resp/writer.h"
#include "redirect/redirect.h"
#include "reply/pending.h"
#include "reply/reply.h"
#include "routing/barriers.h"
#include "routing/route.h"
#include "search/requests.h"
#include "session/loader.h"

static bool has_passed_barrier(struct client *c)
{
	if (c->barrier.since_us == 0 || c->barrier.command != c->total_commands) {
		c->barrier.command = c->total_commands;
		c->barrier.since_us = clock_mono_ns() / 1000;
	}
	barriers_want(c->barrier.since_us);
	return barriers_have_passed(c->barrier.since_us);
}

static void on_done(struct pending *p, void *arg)
{
	static const char prefix[] = "-" ERR_KEYS_ELSEWHERE;
	const size_t len = sizeof(prefix) - 1;
	if (!p->client || p->reply.len <= len || memcmp(p->reply.data, prefix, len) != 0) {
		barriers_on_definition(p, arg);
		return;
	}
	buf_append(&p->reply, "", 1);
	p->reply.len--;
	const unsigned partition =
		(unsigned)(strtoul(p->reply.data + len, NULL, 10) % BH_PARTITIONS);
	if (redirect_topology()->routes.primary[partition] == 0)
		return; /* this node lacked its lease, so TRYAGAIN is right */
	const struct caller caller = redirect_caller(p->client);
	buf_clear(&p->reply);
	resp_write_error(&p->reply, footprint_ask(partition, redirect_topology(), &caller));
}

enum dispatch_result drop_route(struct client *c, const struct command *cmd, uint32_t argc,
				const struct arg *argv)
{
	if (proxy.has_primary && c->user != &loader_user &&
	    proxy.shards[0].page->search.index_count > 0 && !has_passed_barrier(c)) {
		if (proxy.mono_ms > c->barrier.since_us / 1000 + searches_patience_ms()) {
			client_error(c, ERR_BEHIND_PRIMARY);
			return DISPATCH_DONE;
		}
		c->waits_for = WAIT_FOR_BARRIER;
		return DISPATCH_PARK;
	}
	const bool is_continued =
		c->asked_command != 0 && c->asked_command == c->total_commands && argc <= 3;
	const struct arg name = { (const uint8_t *)DROP_INDEX_CONTINUED,
				  sizeof(DROP_INDEX_CONTINUED) - 1 };
	const struct arg continued[] = { name, argv[1], argv[argc - 1] };
	const enum dispatch_result result = route(c, cmd, argc, is_continued ? continued : argv);
	if (result == DISPATCH_DONE)
		barriers_watch_reply(c, cmd, on_done);
	return result;
}
