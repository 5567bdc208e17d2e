/* SYNC, PSYNC and REPLCONF. PSYNC makes the client a replica (feed/replicas.c). SYNC only brings it
 * an RDB file, for redis-cli --rdb, say.
 *
 *   REPLCONF capa eof     it knows files that end with a mark: without it all is counted first
 *   REPLCONF rdb-only 1   it wants nothing but the file
 *   REPLCONF rdb-format valkey   field TTLs are written as Valkey 9 does
 *   REPLCONF version 9.0.0       the same; only Valkey sends its version
 *   REPLCONF capa bulkhead       it is an import, or a Bulkhead with replicaof
 *   PSYNC id next SINCE offset   the replica's data has not changed since that earlier offset, so
 *                                +CONTINUE may name another offset, as its last word
 *   REPLCONF psync-since 1       asks whether the server knows that
 */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/export.h"
#include "commands.h"
#include "feed/feed.h"
#include "persist/persist.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

#define ONLY_PSYNC "ERR a replica must use PSYNC; for only an RDB file, send REPLCONF rdb-only 1"
#define LACKS_KEYS \
	"NOMASTERLINK this node has only some of the keys (replication-factor), so it cannot " \
	"have a replica"

enum replconf {
	REPLCONF_MARKS = 1 << 0,
	REPLCONF_RDB_ONLY = 1 << 1,
	REPLCONF_FUNCTIONS_ONLY = 1 << 2,
	REPLCONF_REPLICA = 1 << 3, /* it has a port of its own */
	REPLCONF_VALKEY = 1 << 4,
	REPLCONF_BULKHEAD = 1 << 5,
};
enum { REPLCONF_PORT_SHIFT = 16 }; /* the bits from here on hold that port */

/* ---- REPLCONF ---- */

static void set(struct client *c, uint32_t flag, bool on)
{
	c->replconf = on ? c->replconf | flag : c->replconf & ~flag;
}

static bool is_valkey_9(const struct arg *version)
{
	const uint8_t *dot = memchr(version->ptr, '.', version->len);
	int64_t major;
	return dot != NULL && arg_int(&(struct arg){ version->ptr, (uint32_t)(dot - version->ptr) },
				      9, INT64_MAX, &major);
}

/* INFO shows the host, so it must not be able to add a field or a line there. */
static bool take_host(struct client *c, const struct arg *host)
{
	bool is_valid = host->len < FEED_HOST_MAX;
	for (uint32_t i = 0; is_valid && i < host->len; i++)
		is_valid = host->ptr[i] > ' ' && host->ptr[i] <= '~' && !strchr(",=", host->ptr[i]);
	if (!is_valid) {
		client_error(c, "ERR REPLCONF ip-address is not an IP address or a host name");
		return false;
	}
	mem_free(c->announced_host);
	c->announced_host = memcpy(mem_calloc(1, host->len + 1), host->ptr, host->len);
	return true;
}

/* False: an error was answered, or the option gets no reply. */
static bool take_option(struct client *c, const struct arg *name, const struct arg *value)
{
	int64_t n;
	if (arg_is(name, "ack") || arg_is(name, "getack"))
		return false;
	if (arg_is(name, "listening-port")) {
		if (!arg_int(value, INT64_MIN, INT64_MAX, &n)) {
			client_error(c, "ERR value is not an integer or out of range");
			return false;
		}
		set(c, REPLCONF_REPLICA, true);
		c->replconf = (uint16_t)c->replconf | (uint32_t)n << REPLCONF_PORT_SHIFT;
	} else if (arg_is(name, "capa")) {
		if (arg_is(value, "eof"))
			set(c, REPLCONF_MARKS, true);
		if (arg_is(value, "bulkhead"))
			set(c, REPLCONF_BULKHEAD, true);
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
	} else if (arg_is(name, "version")) {
		set(c, REPLCONF_VALKEY, is_valkey_9(value));
	} else if (arg_is(name, "ip-address")) {
		return take_host(c, value);
	} else if (!arg_is(name, "psync-since")) {
		client_errorf(c, "ERR Unrecognized REPLCONF option: %.*s", (int)name->len,
			      (const char *)name->ptr);
		return false;
	}
	return true;
}

/* REPLCONF ACK offset [FACK offset] */
static void take_ack(const struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t applied, durable;
	if (argc < 5 || !arg_is(&argv[3], "fack") || !arg_int(&argv[4], 0, INT64_MAX, &durable))
		durable = 0;
	if (arg_int(&argv[2], 0, INT64_MAX, &applied))
		replicas_take_ack(c, (uint64_t)applied, (uint64_t)durable);
}

void proxy_replconf(struct client *c, uint32_t argc, const struct arg *argv)
{
	if (c->user == &loader_user && parent_answer(c, argc, argv))
		return;
	if (argc % 2 == 0) {
		client_error(c, "ERR syntax error");
		return;
	}
	if (argc == 3 && c->user == &loader_user && arg_is(&argv[1], "synced")) {
		if (arg_is(&argv[2], "soon"))
			saving_sync_shards();
		replicaof_answer_synced(c, arg_is(&argv[2], "now"));
		return;
	}
	if (argc > 1 && arg_is(&argv[1], "ack"))
		take_ack(c, argc, argv);
	for (uint32_t i = 1; i < argc; i += 2) {
		if (!take_option(c, &argv[i], &argv[i + 1]))
			return;
	}
	reply_ok(c);
}

/* ---- SYNC ---- */

static uint32_t export_flags(const struct client *c)
{
	uint32_t flags = c->replconf & REPLCONF_MARKS ? EXPORT_MARKED : EXPORT_COUNTED;
	if (c->replconf & REPLCONF_FUNCTIONS_ONLY)
		flags |= EXPORT_ONLY_LIBRARIES;
	if (c->replconf & REPLCONF_VALKEY)
		flags |= EXPORT_VALKEY;
	return flags;
}

static void begin(struct client *c, const char *greeting)
{
	const uint32_t flags = export_flags(c);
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
	if (c->flags & CLIENT_TAKES_RDB)
		return; /* it is a replica already */
	if ((c->replconf & REPLCONF_REPLICA) && !(c->replconf & REPLCONF_RDB_ONLY))
		client_error(c, ONLY_PSYNC);
	else
		begin(c, "");
}

static void add_replica(struct client *c, uint32_t argc, const struct arg *argv)
{
	const struct arg *replid = &argv[1];
	struct psync request = { .port = c->replconf >> REPLCONF_PORT_SHIFT,
				 .export_flags = export_flags(c),
				 .is_bulkhead = (c->replconf & REPLCONF_BULKHEAD) != 0 };
	int64_t next; /* counts from 1 */
	int64_t since = 0;
	request.has_since = argc == 5 && arg_is(&argv[3], "since");
	if (!arg_int(&argv[2], INT64_MIN, INT64_MAX, &next) ||
	    (request.has_since && !arg_int(&argv[4], 0, INT64_MAX, &since))) {
		client_error(c, "ERR value is not an integer or out of range");
	} else if (!cluster_mode(&proxy.settings).has_all_keys) {
		client_error(c, LACKS_KEYS);
	} else if (c->replconf & REPLCONF_FUNCTIONS_ONLY) {
		client_error(c, "ERR Filtered replication requires REPLCONF rdb-only 1");
	} else {
		if (replid->len < sizeof(request.replid))
			memcpy(request.replid, replid->ptr, replid->len);
		request.offset = (uint64_t)next - 1;
		request.since = (uint64_t)since;
		replicas_add(c, &request);
	}
}

void proxy_psync(struct client *c, uint32_t argc, const struct arg *argv)
{
	static char greeting[80];
	if (c->flags & CLIENT_TAKES_RDB)
		return; /* it is a replica already */
	/* Redis' FAILOVER would otherwise make it a replica of its own replica. */
	if (argc > 3 && arg_is(&argv[3], "failover")) {
		client_error(c, "ERR PSYNC FAILOVER is not supported; use REPLICAOF NO ONE");
		return;
	}
	if (!(c->replconf & REPLCONF_RDB_ONLY)) {
		add_replica(c, argc, argv);
		return;
	}
	snprintf(greeting, sizeof(greeting), "+FULLRESYNC %.*s 0\r\n",
		 (int)sizeof(proxy.clock->run_id), (const char *)proxy.clock->run_id);
	begin(c, greeting);
}
