/*
 * Directives as redis.conf, redis-server's options and the environment give them. Most are
 * settings. The others, of Redis up to 8.8 and Valkey up to 9.1, are ignored or refused.
 */
#include "settings-local.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/log.h"
#include "loadmodule.h"

/* They tune what Bulkhead does not have, or it always behaves like their stricter value. */
static const char ignored[] =
	"active-defrag-cycle-us aof-disable-auto-gc availability-zone "
	"cluster-announce-client-ipv4 cluster-announce-client-ipv6 cluster-announce-client-port "
	"cluster-announce-client-tls-port cluster-blacklist-ttl cluster-config-save-behavior "
	"cluster-databases cluster-manual-failover-timeout cluster-message-gossip-perc "
	"cluster-ping-interval cluster-slot-migration-log-max-len "
	"cluster-slot-migration-max-archived-tasks "
	"cluster-slot-migration-sync-buffer-drain-timeout commandlog-large-reply-max-len "
	"commandlog-large-request-max-len commandlog-reply-larger-than "
	"commandlog-request-larger-than debug-context dual-channel-replication-enabled "
	"enable-debug-assert extended-redis-compatibility hash-seed io-threads-always-active "
	"io-threads-do-reads key-load-delay lazyexpire-nested-arbitrary-keys "
	"list-max-ziplist-entries list-max-ziplist-value loading-process-events-interval-bytes "
	"log-timestamp-format lua-enable-deprecated-api lua-enable-insecure-api "
	"lua-replicate-commands min-io-threads-avoid-copy-reply min-string-size-avoid-copy-reply "
	"min-string-size-avoid-copy-reply-threaded mptcp prefetch-batch-max-size "
	"rdb-key-save-delay rdb-version-check rdma-bind rdma-completion-vector rdma-rx-size "
	"repl-mptcp repl-rdb-channel slot-migration-max-failover-repl-bytes use-exit-on-panic "
	"watchdog-period "
	/* Of the modules that are built in. */
	"search-_bg-index-mem-pct-thr search-_bg-index-oom-pause-time "
	"search-_fallback-to-main-thread-when-block-client-unavailable "
	"search-_free-resource-on-thread search-_info-on-zero-indexes search-_max-trim-delay-ms "
	"search-_min-trim-delay-ms search-_numeric-compress search-_numeric-ranges-parents "
	"search-_print-profile-clock search-_prioritize-intersect-union-children "
	"search-_simulate-in-flex search-_trimming-state-check-delay-ms "
	"search-bg-index-sleep-duration-us search-bg-index-sleep-gap search-bm25std-tanh-factor "
	"search-conn-per-shard search-connect-timeout search-cursor-reply-threshold "
	"search-default-scorer search-disk-buffer-percentage search-enable-unstable-features "
	"search-fork-gc-clean-threshold search-fork-gc-retry-interval search-fork-gc-run-interval "
	"search-fork-gc-sleep-before-exit search-friso-ini search-gc-scan-size "
	"search-indexer-yield-every-ops search-io-threads "
	"search-max-doctablesize search-min-operation-workers search-min-phonetic-term-len "
	"search-min-stem-len search-monitor-expiration search-multi-text-slop search-no-gc "
	"search-no-mem-pools search-on-oom search-partial-indexed-docs search-raw-docid-encoding "
	"search-tiered-hnsw-buffer-limit search-topology-validation-timeout "
	"search-union-iterator-heap search-vss-max-resize search-workers "
	"search-workers-priority-bias-threshold ";

/* Ignoring one of these would lose data or protection, unless it has its harmless value. */
static const struct guarded {
	const char *name, *harmless, *alternative;
} guarded[] = {
	{ "rdma-port", "0", "use port, tls-port or unixsocket" },
	{ "search-ext-load", "", "use the built-in scorers" },
	{ "sentinel", NULL, "give a sentinel.conf to the members of a cluster as sentinel-config" },
	{ "unixsocketgroup", "", "put the socket in a set-group-ID directory of that group" },
};

/* Ignored directives that would change where clients connect, or what they are answered. */
static const struct {
	const char *prefix, *text;
} warned[] = {
	{ "availability-zone",
	  "availability-zone is ignored: clients cannot prefer the replicas of their zone" },
	{ "cluster-announce-client-",
	  "cluster-announce-client-* is ignored: use cluster-announce-ip, -port and -tls-port" },
	{ "search-bm25std-tanh-factor",
	  "search-bm25std-tanh-factor is ignored: scores may differ" },
	{ "search-default-scorer", "search-default-scorer is ignored: give each search a SCORER" },
	{ "search-min-stem-len",
	  "search-min-stem-len is ignored: short words may match differently" },
	{ "search-multi-text-slop",
	  "search-multi-text-slop is ignored: SLOP may match differently" },
};

static const struct {
	const char *name, *same;
} synonyms[] = {
	{ "commandlog-execution-slower-than", "slowlog-log-slower-than" },
	{ "commandlog-slow-execution-max-len", "slowlog-max-len" },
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
	static const char *const strings[] = { "colocate",  "peers", "rename-command",
					       "replicaof", "save",  "tls-protocols" };

	for (size_t i = 0; i < sizeof(strings) / sizeof(strings[0]); i++) {
		if (strcmp(row->name, strings[i]) == 0)
			return true;
	}
	return (row->flags & SETTING_INERT) || row->kind == KIND_ADDRS ||
	       row->kind == KIND_OUTPUT_LIMITS || row->kind == KIND_PERCENTILES;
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
	*ret = (struct settings_directive){ .id = id, .is_inert = true, .takes_words = true };
	if (id >= 0) {
		ret->is_inert = (settings_rows[id].flags & SETTING_INERT) != 0;
		ret->takes_words = takes_words(&settings_rows[id]);
		return true;
	}
	if (is_named("loadmodule", name, len)) {
		ret->loads_module = true;
		ret->is_inert = false;
		return true;
	}
	for (size_t i = 0; i < sizeof(guarded) / sizeof(guarded[0]); i++) {
		if (is_named(guarded[i].name, name, len)) {
			ret->harmless = guarded[i].harmless;
			ret->alternative = guarded[i].alternative;
			return true;
		}
	}
	for (size_t i = 0; i < sizeof(warned) / sizeof(warned[0]); i++) {
		if (len >= strlen(warned[i].prefix) &&
		    is_named(warned[i].prefix, name, strlen(warned[i].prefix)))
			ret->warning = warned[i].text;
	}
	return is_ignored(name, len);
}

static bool is_harmless(const struct settings_directive *d, const char *value, char *reason)
{
	if (!d->alternative || (d->harmless && strcasecmp(value, d->harmless) == 0))
		return true;
	if (d->harmless)
		return settings_refuse(reason, "only '%s' is supported; %s", d->harmless,
				       d->alternative);
	return settings_refuse(reason, "not supported; %s", d->alternative);
}

/* Each line of rename-command and save adds to the earlier ones. Returns the whole value. */
static const char *accumulate(const struct settings *s, int id, const char *value, bool is_repeated,
			      char joined[2 * SETTINGS_VALUE_MAX])
{
	const size_t len = strlen(value);

	if (id == SETTING_ID_rename_command) {
		/* An empty last argument has left only the space before it. */
		snprintf(joined, 2 * SETTINGS_VALUE_MAX, "%s%s%s%s", s->rename_command,
			 s->rename_command[0] ? " " : "", value,
			 len > 0 && value[len - 1] == ' ' ? SETTINGS_NO_NAME : "");
		return joined;
	}
	if (id != SETTING_ID_save)
		return value;
	if (strcmp(value, "\"\"") == 0) /* from a command line that no shell has read */
		return "";
	if (!is_repeated || !s->save[0] || len == 0)
		return value;
	snprintf(joined, 2 * SETTINGS_VALUE_MAX, "%s %s", s->save, value);
	return joined;
}

bool settings_directive_apply(struct settings *s, const struct settings_directive *d,
			      const char *value, bool is_repeated, char reason[SETTINGS_REASON_MAX])
{
	char joined[2 * SETTINGS_VALUE_MAX], number[SETTINGS_NUMBER_MAX];
	const struct settings_row *row;

	if (d->warning && value[0] && strcmp(value, "0") != 0)
		log_warn("%s", d->warning);
	if (d->loads_module)
		return settings_load_module(s, value, reason);
	if (d->id < 0)
		return is_harmless(d, value, reason);
	row = &settings_rows[d->id];
	if (settings_value_clamp(row, value, number) != value) {
		log_warn("%s %s is beyond Bulkhead's limit; using %s", row->name, value, number);
		value = number;
	}
	value = accumulate(s, d->id, value, is_repeated, joined);
	s->is_given[d->id] = true;
	/* Valkey and other versions of Redis have values that Redis 8.8 does not. */
	return settings_set_row(s, (enum settings_id)d->id, value, reason) ||
	       (d->is_inert && !(row->flags & SETTING_FIXED));
}
