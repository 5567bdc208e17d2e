/* Settings that are accepted for Redis' sake and have no effect. A value that asks for a protection
 * of data or access is refused, because the operator would rely on it. One that concerns routing,
 * availability or logging gets a warning. The others only tune something, and are listed in one
 * notice. */
#include "settings-local.h"

#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"

static bool is_member(const struct settings *s)
{
	return cluster_mode(s).is_member;
}

static bool is_cluster(const struct settings *s)
{
	return cluster_mode(s).has_cluster_protocol;
}

static bool is_strong(const struct settings *s)
{
	return cluster_mode(s).replies_need_majority;
}

static bool ignores_priority(const struct settings *s)
{
	return s->replica_priority != 0 && is_member(s) && !cluster_mode(s).has_one_role;
}

#define NOT_ANNOUNCED "it applies outside cluster mode; see cluster-announce-ip"

static const struct rule {
	enum settings_id id;
	const char *harmless;                     /* the value that needs no warning */
	bool (*applies)(const struct settings *); /* NULL: always */
	const char *advice;
} rules[] = {
	{ SETTING_ID_appendfsync, "always", is_strong,
	  "with consistency = strong, every write is synced before its reply" },
	{ SETTING_ID_inert_cluster_allow_pubsubshard_when_down, "yes", is_cluster,
	  "a slot's channels do not depend on other slots" },
	{ SETTING_ID_inert_cluster_allow_reads_when_down, "no", is_cluster,
	  "to read without a primary, clients send READONLY" },
	{ SETTING_ID_inert_cluster_announce_bus_port, "0", is_member, "use peer-announce-address" },
	{ SETTING_ID_inert_cluster_node_timeout, "15000", is_member,
	  "use down-after-milliseconds" },
	{ SETTING_ID_inert_cluster_port, "0", is_member, "use peer-port" },
	{ SETTING_ID_inert_cluster_replica_validity_factor, "10", is_member,
	  "any node that has caught up with the remaining ones can take over" },
	{ SETTING_ID_inert_cluster_require_full_coverage, "no", is_cluster,
	  "the other slots are served while some have no node" },
	{ SETTING_ID_inert_oom_score_adj, "no", NULL, "use OOMScoreAdjust= in the systemd unit" },
	{ SETTING_ID_inert_replica_ignore_maxmemory, "yes", is_member,
	  "only a primary evicts keys" },
	{ SETTING_ID_inert_syslog_enabled, "no", NULL,
	  "the log goes to logfile or standard error" },
	{ SETTING_ID_replica_announce_ip, "", is_cluster, NOT_ANNOUNCED },
	{ SETTING_ID_replica_announce_port, "0", is_cluster, NOT_ANNOUNCED },
	{ SETTING_ID_replica_announced, "yes", is_cluster,
	  "it applies to the clients of sentinel-port" },
	{ SETTING_ID_replica_priority, "100", ignores_priority,
	  "it ranks the members of a cluster that has one primary" },
	{ SETTING_ID_replica_read_only, "yes", is_member,
	  "a member's replicas never take writes; see writers" },
};

void settings_warn_ineffective(const struct settings *old, const struct settings *next)
{
	char value[SETTINGS_VALUE_MAX];

	for (const struct rule *r = rules; r < rules + sizeof(rules) / sizeof(rules[0]); r++) {
		const struct settings_row *row = &settings_rows[r->id];

		settings_get(next, r->id, value);
		const bool is_asked =
			old ? !settings_equal(old, next, r->id)
			    : next->is_given[r->id] || strcmp(value, row->default_text) != 0;

		if (is_asked && strcmp(value, r->harmless) != 0 &&
		    (!r->applies || r->applies(next)))
			log_warn("%s %s is ignored: %s", row->name, value, r->advice);
	}
}

/* ---- refusals ---- */

static bool lacks_recovery_points(const struct settings *s)
{
	return s->inert_aof_timestamp_enabled && !s->archive[0];
}

static bool may_fail_over(const struct settings *s)
{
	return s->inert_cluster_replica_no_failover && is_member(s) && s->replica_priority != 0;
}

/* 0 is no limit, and 10 is Redis' default. */
static bool limits_replica_age(const struct settings *s)
{
	const int64_t factor = s->inert_cluster_replica_validity_factor;

	return is_member(s) && factor > 0 && factor < 10;
}

static bool expects_panic(const struct settings *s)
{
	return s->inert_propagation_error_behavior != 0;
}

static bool lacks_sole_primary(const struct settings *s)
{
	const struct cluster_mode mode = cluster_mode(s);

	return !s->replica_serve_stale_data && mode.is_member &&
	       !(mode.has_one_role && mode.prefers_primary);
}

static const struct refusal {
	enum settings_id id;
	bool (*applies)(const struct settings *);
	const char *reason;
} refusals[] = {
	{ SETTING_ID_inert_aof_timestamp_enabled, lacks_recovery_points,
	  "the WAL cannot be cut at a time; for point-in-time recovery, set archive" },
	{ SETTING_ID_inert_cluster_replica_no_failover, may_fail_over,
	  "this node could become a primary all the same; use replica-priority 0" },
	{ SETTING_ID_inert_cluster_replica_validity_factor, limits_replica_age,
	  "any node that has caught up with the remaining ones can take over; remove it, and limit "
	  "the loss with min-replicas-to-write" },
	{ SETTING_ID_inert_propagation_error_behavior, expects_panic,
	  "a replica goes on after a write that it cannot apply; remove it, and watch bulkheadctl "
	  "health for replica_incomplete" },
	{ SETTING_ID_replica_serve_stale_data, lacks_sole_primary,
	  "a member obeys it only with writers = primary and outside cluster mode; remove it, or "
	  "change the mode" },
};

int settings_check_protections(const struct settings *s, char *reason)
{
	for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++) {
		if (refusals[i].applies(s)) {
			settings_refuse(reason, "%s", refusals[i].reason);
			return (int)refusals[i].id;
		}
	}
	return -1;
}
