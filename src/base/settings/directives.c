/*
 * The configuration directives of Redis up to 8.8 and Valkey up to 9.1 that are no settings here,
 * for redis.conf and the command line. A setting of the same name takes precedence.
 */
#include "settings-local.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* They tune what Bulkhead does not have, or it always behaves like their stricter value. */
static const char ignored[] =
	"active-defrag-cycle-us active-defrag-max-scan-fields activerehashing always-show-logo "
	"aof-disable-auto-gc aof-load-corrupt-tail-max-size aof-rewrite-cpulist "
	"aof-rewrite-incremental-fsync aof-timestamp-enabled aof-use-rdb-preamble "
	"aof_rewrite_cpulist array-slice-size array-sparse-kmax array-sparse-kmin "
	"availability-zone bgsave-cpulist bgsave_cpulist bio-cpulist bio_cpulist "
	"cluster-allow-pubsubshard-when-down cluster-allow-reads-when-down "
	"cluster-allow-replica-migration cluster-announce-bus-port cluster-announce-client-ipv4 "
	"cluster-announce-client-ipv6 cluster-announce-client-port "
	"cluster-announce-client-tls-port "
	"cluster-announce-human-nodename cluster-blacklist-ttl cluster-compatibility-sample-ratio "
	"cluster-config-file cluster-config-save-behavior cluster-databases "
	"cluster-link-sendbuf-limit cluster-manual-failover-timeout cluster-migration-barrier "
	"cluster-node-timeout cluster-port "
	"cluster-replica-no-failover cluster-replica-validity-factor "
	"cluster-require-full-coverage cluster-slave-no-failover cluster-slave-validity-factor "
	"cluster-slot-migration-handoff-max-lag-bytes cluster-slot-migration-log-max-len "
	"cluster-slot-migration-write-pause-timeout cluster-slot-stats-enabled "
	"commandlog-large-reply-max-len commandlog-large-request-max-len "
	"commandlog-reply-larger-than commandlog-request-larger-than crash-log-enabled "
	"crash-memcheck-enabled daemonize disable-thp dual-channel-replication-enabled dynamic-hz "
	"enable-module-command enable-protected-configs extended-redis-compatibility hash-seed "
	"hide-user-data-from-log ignore-warnings io-threads io-threads-do-reads "
	"jemalloc-bg-thread key-memory-histograms lazyfree-lazy-eviction lazyfree-lazy-expire "
	"lazyfree-lazy-server-del lazyfree-lazy-user-del lazyfree-lazy-user-flush "
	"list-max-ziplist-entries list-max-ziplist-value locale-collate log-format "
	"log-timestamp-format lookahead lua-replicate-commands "
	"max-new-connections-per-cycle max-new-tls-connections-per-cycle "
	"maxmemory-eviction-tenacity mptcp "
	"no-appendfsync-on-rewrite oom-score-adj oom-score-adj-values prefetch-batch-max-size "
	"proc-title-template propagation-error-behavior rdb-del-sync-files "
	"rdb-save-incremental-fsync rdb-version-check rdbchecksum rdbcompression rdma-bind "
	"rdma-completion-vector rdma-rx-size repl-backlog-size repl-backlog-ttl "
	"repl-disable-tcp-nodelay repl-diskless-load repl-diskless-sync repl-diskless-sync-delay "
	"repl-diskless-sync-max-replicas repl-mptcp repl-ping-replica-period "
	"repl-ping-slave-period repl-timeout replica-announce-ip replica-announce-port "
	"replica-announced replica-full-sync-buffer-limit replica-ignore-disk-write-errors "
	"replica-ignore-maxmemory replica-lazy-flush replica-priority "
	"sanitize-dump-payload server-cpulist server_cpulist set-proc-title "
	"slave-announce-ip slave-announce-port slave-ignore-maxmemory slave-lazy-flush "
	"slave-priority slot-migration-max-failover-repl-bytes slowlog-entry-max-argc "
	"slowlog-entry-max-string-len stop-writes-on-bgsave-error stream-idmp-duration "
	"stream-idmp-maxsize supervised syslog-enabled syslog-facility syslog-ident "
	"vset-force-single-threaded-execution ";

#define IMPORT_AOF "remove it, and load the append-only file with bulkheadctl import"
#define USE_SAVE_POINTS "use appendonly yes, or set save points, which make a shutdown save"

/* Ignoring one of these would lose data or protection, unless it has its harmless value. */
static const struct guarded {
	const char *name, *harmless, *alternative;
} guarded[] = {
	{ "aof-load-truncated", "yes", "an incomplete last command is always dropped and logged" },
	{ "appenddirname", "appendonlydir", IMPORT_AOF },
	{ "appendfilename", "appendonly.aof", IMPORT_AOF },
	{ "bind-source-addr", "", "select the source address with a routing rule" },
	{ "loadmodule", NULL,
	  "there are no modules; use Lua functions, or keep that data in Redis" },
	{ "rdma-port", "0", "use port, tls-port or unixsocket" },
	{ "rename-command", NULL,
	  "deny the command with an ACL rule, such as: user default on >PASSWORD ~* &* +@all "
	  "-flushall" },
	{ "replica-serve-stale-data", "yes", "have clients check master_link_status in INFO" },
	{ "sentinel", NULL, "for failover, replicate between nodes with peers" },
	{ "shutdown-on-sigint", "default", USE_SAVE_POINTS },
	{ "shutdown-on-sigterm", "default", USE_SAVE_POINTS },
	{ "socket-mark-id", "0", "match the server's user or control group in the firewall" },
	{ "tls-auto-reload-interval", "0", "run bulkheadctl reload after renewing certificates" },
	{ "tls-replication", "no", "follow a Redis with bulkheadctl import --from rediss://" },
	{ "unixsocketgroup", "", "put the socket in a set-group-ID directory of that group" },
};

static const struct {
	const char *name, *same;
} synonyms[] = {
	{ "commandlog-execution-slower-than", "slowlog-log-slower-than" },
	{ "commandlog-slow-execution-max-len", "slowlog-max-len" },
	{ "slave-serve-stale-data", "replica-serve-stale-data" },
};

static bool is_named(const char *known, const char *name, size_t len)
{
	return strlen(known) == len && strncasecmp(known, name, len) == 0;
}

static bool is_ignored(const char *name, size_t len)
{
	for (const char *word = ignored; *word; word = strchr(word, ' ') + 1) {
		if (strncasecmp(word, name, len) == 0 && strcspn(word, " ") == len)
			return true;
	}
	return false;
}

static bool takes_words(const struct settings_row *row)
{
	static const char *const strings[] = { "peers", "replicaof", "save", "tls-protocols" };

	for (size_t i = 0; i < sizeof(strings) / sizeof(strings[0]); i++) {
		if (strcmp(row->name, strings[i]) == 0)
			return true;
	}
	return row->kind == KIND_ADDRS || row->kind == KIND_OUTPUT_LIMITS ||
	       row->kind == KIND_PERCENTILES;
}

bool settings_directive_find(const char *name, size_t len, struct settings_directive *ret)
{
	int id;

	for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
		if (is_named(synonyms[i].name, name, len)) {
			name = synonyms[i].same;
			len = strlen(name);
		}
	}
	id = settings_find(name, len);
	if (id >= 0 && id != SETTING_ID_list_compress_depth) { /* that one can only be 0 */
		*ret = (struct settings_directive){ id, takes_words(&settings_rows[id]), NULL,
						    NULL };
		return true;
	}
	for (size_t i = 0; i < sizeof(guarded) / sizeof(guarded[0]); i++) {
		if (is_named(guarded[i].name, name, len)) {
			*ret = (struct settings_directive){ -1, true, guarded[i].harmless,
							    guarded[i].alternative };
			return true;
		}
	}
	if (id < 0 && !is_ignored(name, len))
		return false;
	*ret = (struct settings_directive){ .id = -1, .takes_words = true };
	return true;
}

bool settings_directive_apply(struct settings *s, const struct settings_directive *d,
			      const char *value, bool is_repeated, char reason[SETTINGS_REASON_MAX])
{
	char joined[2 * SETTINGS_VALUE_MAX];

	if (d->id < 0 && d->alternative && d->harmless && strcasecmp(value, d->harmless) != 0)
		return settings_refuse(reason, "only '%s' is supported; %s", d->harmless,
				       d->alternative);
	if (d->id < 0 && d->alternative && !d->harmless)
		return settings_refuse(reason, "not supported; %s", d->alternative);
	if (d->id == SETTING_ID_save && is_repeated && s->save[0] && value[0]) {
		snprintf(joined, sizeof(joined), "%s %s", s->save, value);
		value = joined;
	}
	if (d->id >= 0)
		s->is_given[d->id] = true;
	return d->id < 0 || settings_set_row(s, (enum settings_id)d->id, value, reason);
}
