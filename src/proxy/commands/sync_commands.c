/* SYNC, PSYNC and REPLCONF, as far as they bring a client an RDB file: for redis-cli --rdb, say.
 * There is no stream of changes behind it, so a replica, which would wait for one, is refused.
 *
 *   REPLCONF capa eof     it knows files that end with a mark: without it all is counted first
 *   REPLCONF rdb-only 1   it wants nothing but the file
 *   REPLCONF rdb-format valkey   field TTLs are written as Valkey 9 does
 */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/export.h"
#include "commands.h"
#include "persist/export.h"
#include "proxy.h"
#include "reply/reply.h"

#define NO_REPLICAS \
	"ERR Redis replication is not supported; for an RDB file use redis-cli --rdb or " \
	"REPLCONF rdb-only 1"

enum replconf {
	REPLCONF_MARKS = 1 << 0,
	REPLCONF_RDB_ONLY = 1 << 1,
	REPLCONF_FUNCTIONS_ONLY = 1 << 2,
	REPLCONF_REPLICA = 1 << 3, /* it has a port of its own */
	REPLCONF_VALKEY = 1 << 4,
};

/* ---- REPLCONF ---- */

static void set(struct client *c, uint32_t flag, bool on)
{
	c->replconf = on ? c->replconf | flag : c->replconf & ~flag;
}

/* False: an error was answered. */
static bool take_option(struct client *c, const struct arg *name, const struct arg *value)
{
	int64_t n;
	if (arg_is(name, "listening-port")) {
		if (!arg_int(value, INT64_MIN, INT64_MAX, &n)) {
			client_error(c, "ERR value is not an integer or out of range");
			return false;
		}
		set(c, REPLCONF_REPLICA, true);
	} else if (arg_is(name, "capa")) {
		if (arg_is(value, "eof"))
			set(c, REPLCONF_MARKS, true);
	} else if (arg_is(name, "rdb-only")) {
		if (!arg_int(value, 0, 1, &n)) {
			client_error(c, arg_int(value, INT64_MIN, INT64_MAX, &n)
						? "ERR value is out of range, value must between 0 "
						  "and 1"
						: "ERR value is not an integer or out of range");
			return false;
		}
		set(c, REPLCONF_RDB_ONLY, n == 1);
	} else if (arg_is(name, "rdb-filter-only")) {
		if (!arg_is(value, "functions")) {
			client_errorf(c, "ERR Unsupported rdb-filter-only option: %.*s",
				      (int)value->len, (const char *)value->ptr);
			return false;
		}
		set(c, REPLCONF_FUNCTIONS_ONLY, true);
	} else if (arg_is(name, "rdb-format") && arg_is(value, "valkey")) {
		set(c, REPLCONF_VALKEY, true);
	} else if (!arg_is(name, "ip-address")) {
		client_errorf(c, "ERR Unrecognized REPLCONF option: %.*s", (int)name->len,
			      (const char *)name->ptr);
		return false;
	}
	return true;
}

void proxy_replconf(struct client *c, uint32_t argc, const struct arg *argv)
{
	if (argc % 2 == 0) {
		client_error(c, "ERR syntax error");
		return;
	}
	for (uint32_t i = 1; i < argc; i += 2) {
		if (!take_option(c, &argv[i], &argv[i + 1]))
			return;
	}
	reply_ok(c);
}

/* ---- SYNC ---- */

static void begin(struct client *c, const char *greeting)
{
	uint32_t flags = c->replconf & REPLCONF_MARKS ? EXPORT_MARKED : EXPORT_COUNTED;
	if (c->replconf & REPLCONF_FUNCTIONS_ONLY)
		flags |= EXPORT_ONLY_LIBRARIES;
	if (c->replconf & REPLCONF_VALKEY)
		flags |= EXPORT_VALKEY;
	if (!cluster_mode(&proxy.settings).has_all_keys && !(flags & EXPORT_ONLY_LIBRARIES))
		log_warn("the RDB file for client %llu at %s has only this node's partitions "
			 "(replication-factor); export from every node",
			 (unsigned long long)c->public_id, c->peer);
	export_begin(c, flags, greeting);
}

void proxy_sync(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	if ((c->replconf & REPLCONF_REPLICA) && !(c->replconf & REPLCONF_RDB_ONLY))
		client_error(c, NO_REPLICAS);
	else
		begin(c, "");
}

void proxy_psync(struct client *c, uint32_t argc, const struct arg *argv)
{
	static char greeting[80];
	(void)argc;
	(void)argv;
	if (!(c->replconf & REPLCONF_RDB_ONLY)) {
		client_error(c, NO_REPLICAS);
		return;
	}
	snprintf(greeting, sizeof(greeting), "+FULLRESYNC %.*s 0\r\n",
		 (int)sizeof(proxy.clock->run_id), (const char *)proxy.clock->run_id);
	begin(c, greeting);
}
