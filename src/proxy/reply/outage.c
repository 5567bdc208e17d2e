#include "reply/reply.h"

#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"

#define ABORTED "EXECABORT Transaction discarded because of: "

enum { LOG_PERIOD_MS = 10000 };

enum outage { OUTAGE_OF_MAJORITY, OUTAGE_OF_SHARD, OUTAGE_OF_WAL };

/* A held shard and a command that crashes its worker are missing: reconnecting does not help. */
static const struct {
	const char *prefix;
	enum outage outage;
} errors[] = {
	{ "NOQUORUM this node cannot reach a majority", OUTAGE_OF_MAJORITY },
	{ ABORTED "NOQUORUM", OUTAGE_OF_MAJORITY },
	{ "UNCERTAIN no majority has confirmed the command", OUTAGE_OF_MAJORITY },
	{ "TRYAGAIN shard unavailable", OUTAGE_OF_SHARD },
	{ "WORKERLOST shard unavailable", OUTAGE_OF_SHARD },
	{ "MISCONF Errors writing to the AOF file", OUTAGE_OF_WAL },
	{ ABORTED "MISCONF Errors writing to the AOF file", OUTAGE_OF_WAL },
};

bool outage_clients_rediscover(void)
{
	const struct settings *s = &proxy.settings;
	return !cluster_mode(s).has_cluster_protocol &&
	       (s->sentinel_port != 0 || s->primary_port != 0);
}

/* The other shards go on serving, so only a command that waits for jobs ends its connection, and
 * only if that loses no other reply. Cluster clients know TRYAGAIN. */
static bool ends_at_shard_outage(const struct client *c, const struct command *cmd)
{
	return cmd && (cmd->flags & CMD_BLOCKING) && !c->first &&
	       !cluster_mode(&proxy.settings).has_cluster_protocol;
}

/* Writes wait while a primary with a failed WAL hands over, which then ends all connections.
 * A write that was admitted just before the failure ends its own now. */
static bool ends_at_wal_outage(const struct client *c, const struct command *cmd)
{
	cmd = cmd ? cmd : c->last_command;
	return cmd && cmd->id != COMMAND_ping && proxy.has_primary && proxy.has_successor &&
	       !cluster_mode(&proxy.settings).has_cluster_protocol;
}

static bool ends_at(enum outage outage, const struct client *c, const struct command *cmd)
{
	if (outage == OUTAGE_OF_MAJORITY)
		return outage_clients_rediscover();
	return outage == OUTAGE_OF_SHARD ? ends_at_shard_outage(c, cmd)
					 : ends_at_wal_outage(c, cmd);
}

static void mute(struct client *c, const char *error)
{
	static uint64_t logged_ms;
	c->is_muted = true;
	client_wrote(c);
	if (logged_ms != 0 && proxy.mono_ms - logged_ms < LOG_PERIOD_MS)
		return;
	logged_ms = proxy.mono_ms;
	log_warn("client %llu closed so that it reconnects: %s", (unsigned long long)c->public_id,
		 error);
}

void outage_note_error(struct client *c, const struct command *cmd, const char *text, size_t len)
{
	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		const size_t n = strlen(errors[i].prefix);
		if (len < n || memcmp(text, errors[i].prefix, n) != 0)
			continue;
		if (ends_at(errors[i].outage, c, cmd))
			mute(c, errors[i].prefix);
	}
}
