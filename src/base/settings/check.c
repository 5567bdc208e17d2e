/*
 * What a single value does not tell: whether values fit together, and whether this version can do
 * what they ask for. An operator shall hear of it when the value is given, not when a command
 * fails.
 */
#include "settings-local.h"

#include <inttypes.h>
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/peers.h"
#include <string.h>

/* What the roles need to work at all: shards begin with 2.2 MiB of arena, and there are their
 * private memory, page tables, and room for a request. Measured with 1 to 16 shards. */
#define MIB (1ull << 20)
#define SUPERVISOR_BYTES (2 * MIB)
#define ROLE_BYTES (4 * MIB)

/* The least node-memory with which the roles of this configuration can work. */
static uint64_t settings_node_memory_min(const struct settings *s)
{
	return SUPERVISOR_BYTES + ((uint64_t)s->shards + (uint64_t)s->proxies) * ROLE_BYTES;
}

static bool node_memory_is_enough(const struct settings *s, char *reason)
{
	uint64_t min = settings_node_memory_min(s);

	if (s->node_memory == 0 || s->node_memory >= min)
		return true;
	return settings_refuse(reason,
			       "argument must be 0 or at least %" PRIu64
			       ", which %d shards and %d proxies need without any data",
			       min, s->shards, s->proxies);
}

/* The backlog fills up and never shrinks. */
static bool backlog_fits(const struct settings *s, char *reason)
{
	uint64_t min = settings_node_memory_min(s) + ROLE_BYTES + s->peer_backlog_size;

	return s->node_id == 0 || s->node_memory == 0 || s->node_memory >= min ||
	       settings_refuse(reason,
			       "replication needs at least %" PRIu64
			       " bytes; raise node-memory or lower peer-backlog-size",
			       min);
}

/* The slab gives blocks of a power of two, and one command no more than half of itself. */
static bool longest_argument_fits(const struct settings *s, char *reason)
{
	uint64_t block = 1;

	while (block < s->proto_max_bulk_len)
		block <<= 1;
	if (block <= s->slab_bytes / 2)
		return true;
	return settings_refuse(reason,
			       "an argument of proto-max-bulk-len = %" PRIu64
			       " bytes needs slab-bytes of at least %" PRIu64 ", which is %" PRIu64,
			       s->proto_max_bulk_len, 2 * block, s->slab_bytes);
}

static bool save_points_are_good(const struct settings *s, char *reason)
{
	struct settings_save_point points[SETTINGS_SAVE_POINTS_MAX];

	return settings_save_points(settings_save_schedule(s), points) >= 0 ||
	       settings_refuse(reason, "Invalid save parameters");
}

static bool is_plain_name(const char *name)
{
	return !strchr(name, '/') && strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

static bool is_file_name(const struct settings *s, char *reason)
{
	return is_plain_name(s->dbfilename) ||
	       settings_refuse(reason, "dbfilename can't be a path, just a filename");
}

static bool check_aof_name(const char *name, char *reason)
{
	if (!is_plain_name(name))
		return settings_refuse(reason, "must be a name in dir, not a path");
	return strcmp(name, "wal") != 0 ||
	       settings_refuse(reason,
			       "Bulkhead keeps its WAL under that name; rename Redis' files");
}

static bool is_aof_name(const struct settings *s, char *reason)
{
	return check_aof_name(s->appendfilename, reason);
}

static bool is_aof_dir_name(const struct settings *s, char *reason)
{
	return check_aof_name(s->appenddirname, reason);
}

/* Frames of the log hold values of no more than that. */
static bool log_takes_longest(const struct settings *s, char *reason)
{
	return !s->appendonly || s->proto_max_bulk_len <= 512 * MIB ||
	       settings_refuse(reason, "the maximum is 512mb with appendonly = yes");
}

static bool has_log_for_archive(const struct settings *s, char *reason)
{
	return s->appendonly || !s->archive[0] ||
	       settings_refuse(reason, "archiving requires appendonly = yes");
}

static bool rule_keeps_slots(const struct settings *s, char *reason)
{
	return !cluster_mode(s).has_cluster_protocol || strcmp(s->colocate, COLOCATE_NONE) == 0 ||
	       settings_refuse(reason,
			       "not available with cluster-enabled or a replication-factor, where "
			       "clients find keys by hash slot; remove colocate, and give related "
			       "keys a {hash tag}");
}

struct settings_version settings_redis_version(const struct settings *s)
{
	const char *at = s->reported_redis_version;
	unsigned parts[3] = { 0 };

	for (size_t i = 0; i < 3; i++) {
		const size_t digits = strspn(at, "0123456789");
		if (digits < 1 || digits > 2 || at[digits] != (i < 2 ? '.' : '\0'))
			return (struct settings_version){ 0 };
		for (; *at >= '0'; at++)
			parts[i] = 10 * parts[i] + (unsigned)(*at - '0');
		at++;
	}
	return (struct settings_version){ parts[0], parts[1], parts[2] };
}

static bool is_version(const struct settings *s, char *reason)
{
	return settings_redis_version(s).major > 0 ||
	       settings_refuse(reason, "reported-redis-version must be three numbers below 100, "
				       "such as 8.4.0");
}

static bool is_error_rate(const struct settings *s, char *reason)
{
	double rate;

	return (num_parse_double(s->bf_error_rate, strlen(s->bf_error_rate), &rate) && rate > 0 &&
		rate < 1) ||
	       settings_refuse(reason, "argument must be a number between 0 and 1, such as 0.001");
}

static bool has_two_buckets(const struct settings *s, char *reason)
{
	return s->cf_initial_size >= 2 * s->cf_bucket_size ||
	       settings_refuse(reason, "cf-initial-size must be at least twice cf-bucket-size");
}

static bool check_tls_port(const struct settings *s, char *reason)
{
	return s->tls_port == 0 || s->tls_port != s->port ||
	       settings_refuse(reason, "port is %d too; for TLS only, set port to 0", s->port);
}

static bool check_unixsocketperm(const struct settings *s, char *reason)
{
	const char *digits = s->unixsocketperm + strspn(s->unixsocketperm, "0");

	return (strlen(digits) <= 3 && digits[strspn(digits, "01234567")] == '\0') ||
	       settings_refuse(reason, "argument must be an octal mode between 0 and 777");
}

static bool check_admin_port(const struct settings *s, char *reason)
{
	int port = s->admin_port;

	return port == 0 ||
	       (port != s->port && port != s->tls_port &&
		(s->node_id == 0 || port != s->peer_port)) ||
	       settings_refuse(reason, "%d is already port, tls-port or peer-port", port);
}

static bool check_statsd_address(const struct settings *s, char *reason)
{
	struct peer_address addresses[PEERS_MAX];

	return s->statsd_address[0] == '\0' ||
	       peers_parse(s->statsd_address, addresses, reason) == 1 ||
	       settings_refuse(reason, "expected one host:port or [IPv6]:port");
}

static bool check_statsd_prefix(const struct settings *s, char *reason)
{
	return s->statsd_prefix[strspn(s->statsd_prefix, SETTINGS_HOST_CHARACTERS)] == '\0' ||
	       settings_refuse(reason, "only letters, digits, '.', '-' and '_' are allowed");
}

static bool check_statsd_tags(const struct settings *s, char *reason)
{
	if (s->statsd_tags[strspn(s->statsd_tags, SETTINGS_HOST_CHARACTERS ":/, ")] != '\0')
		return settings_refuse(reason, "expected tags such as env:prod,team:cache");
	return s->statsd_tags[0] == '\0' || s->statsd_format == STATSD_FORMAT_DOGSTATSD ||
	       settings_refuse(reason, "tags need statsd-format = dogstatsd");
}

static bool check_otlp_endpoint(const struct settings *s, char *reason)
{
	const char *url = s->otlp_endpoint, *host = strstr(url, "://");

	if (url[0] == '\0')
		return true;
	if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) ||
	    strchr("/:", host[3]) || strpbrk(url, " ?#"))
		return settings_refuse(reason, "expected a URL such as http://localhost:4318");
	return !strchr(url, '@') ||
	       settings_refuse(reason, "credentials belong in otlp-headers-file, not in the URL");
}

static const struct check {
	enum settings_id id; /* of the setting that is blamed */
	int other;           /* another one on which it depends, or -1 */
	bool (*is_good)(const struct settings *s, char *reason);
} checks[] = {
	{ SETTING_ID_tls_port, -1, check_tls_port },
	{ SETTING_ID_unixsocketperm, -1, check_unixsocketperm },
	{ SETTING_ID_reported_redis_version, -1, is_version },
	{ SETTING_ID_node_memory, -1, node_memory_is_enough },
	{ SETTING_ID_proto_max_bulk_len, SETTING_ID_slab_bytes, longest_argument_fits },
	{ SETTING_ID_bf_error_rate, -1, is_error_rate },
	{ SETTING_ID_cf_initial_size, SETTING_ID_cf_bucket_size, has_two_buckets },
	{ SETTING_ID_save, -1, save_points_are_good },
	{ SETTING_ID_proto_max_bulk_len, SETTING_ID_appendonly, log_takes_longest },
	{ SETTING_ID_dbfilename, -1, is_file_name },
	{ SETTING_ID_appendfilename, -1, is_aof_name },
	{ SETTING_ID_appenddirname, -1, is_aof_dir_name },
	{ SETTING_ID_appendonly, -1, has_log_for_archive },
	{ SETTING_ID_appendonly, -1, settings_check_replication_wal },
	{ SETTING_ID_replicaof, SETTING_ID_node_id, settings_check_replicaof },
	{ SETTING_ID_databases, -1, settings_check_member_databases },
	{ SETTING_ID_colocate, -1, rule_keeps_slots },
	{ SETTING_ID_peers, -1, settings_check_peers },
	{ SETTING_ID_peer_announce_address, -1, settings_check_peer_announce_address },
	{ SETTING_ID_peer_port, -1, settings_check_peer_port },
	{ SETTING_ID_cluster_name, -1, settings_check_cluster_name },
	{ SETTING_ID_consistency, -1, settings_check_consistency },
	{ SETTING_ID_writers, -1, settings_check_strong },
	{ SETTING_ID_failover_quorum, -1, settings_check_strong },
	{ SETTING_ID_serve_while_syncing, -1, settings_check_strong },
	{ SETTING_ID_replication_factor, -1, settings_check_factor },
	{ SETTING_ID_replication_factor_max, -1, settings_check_factor_max },
	{ SETTING_ID_cluster_announce_ip, -1, settings_check_announce_ip },
	{ SETTING_ID_cluster_announce_hostname, -1, settings_check_announce_hostname },
	{ SETTING_ID_sentinel_port, -1, settings_check_sentinel_port },
	{ SETTING_ID_sentinel_master_name, -1, settings_check_master_name },
	{ SETTING_ID_replica_announce_ip, -1, settings_check_replica_announce_ip },
	{ SETTING_ID_primary_port, -1, settings_check_primary_port },
	{ SETTING_ID_admin_port, -1, check_admin_port },
	{ SETTING_ID_statsd_address, -1, check_statsd_address },
	{ SETTING_ID_statsd_prefix, -1, check_statsd_prefix },
	{ SETTING_ID_otlp_endpoint, -1, check_otlp_endpoint },
	{ SETTING_ID_statsd_tags, -1, check_statsd_tags },
	{ SETTING_ID_node_memory, SETTING_ID_peer_backlog_size, backlog_fits },
};

/* What was there before, or follows the machine, is nobody's mistake now. */
static bool is_given(const struct settings *old, const struct settings *next, int id)
{
	if (old)
		return !settings_equal(old, next, (enum settings_id)id);
	return !next->is_auto[id];
}

int settings_check(const struct settings *old, const struct settings *next,
		   char reason[SETTINGS_REASON_MAX])
{
	if (!old && !settings_check_node_id(next, reason))
		return SETTING_ID_node_id;
	for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
		const struct check *c = &checks[i];

		if (!is_given(old, next, c->id) && (c->other < 0 || !is_given(old, next, c->other)))
			continue;
		if (!c->is_good(next, reason))
			return (int)c->id;
	}
	return settings_check_protections(next, reason);
}
