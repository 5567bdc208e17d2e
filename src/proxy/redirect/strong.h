/* What `consistency = strong` asks of a proxy. The workers hold replies for the majority
 * (worker/request/hold.c); the proxy turns those that they gave up into errors. */
#ifndef BULKHEAD_PROXY_REDIRECT_STRONG_H
#define BULKHEAD_PROXY_REDIRECT_STRONG_H

#include "proxy.h"

#define ERR_REPLICA_READ \
	"READONLY this node is a replica: use the primary, or send READONLY to accept stale reads"

/* The error for a command that has not run, because there is no majority. */
const char *strong_no_quorum(void);

/* Returns true if the command's reply depends on replicated data, or it changes some. */
bool strong_covers(const struct command *cmd);

/* Returns the error that replaces a reply with these flags (enum reply_flag), or NULL. */
const char *strong_reply_error(const struct pending *p, uint16_t flags);

/* A record of the shard had REPLY_IS_UNCOMMITTED. Until more is committed there, the node counts as
 * stalled: it refuses commands even under a lease, since their outcome would be uncertain. */
void strong_note_uncommitted(const struct shard_link *l);
bool strong_is_stalled(void);

/* Returns true if the shards were far ahead of the majority at the last strong_look(). A client
 * with requests in flight then waits for them. Otherwise a bulk load would overrun the backlog, and
 * all replicas would need a state sync at once. */
bool strong_is_congested(void);
void strong_look(void);

/* After a direct read of `shards`: returns true if the client may have the reply. `leadership` is
 * gossippage_leadership() from before the read. */
bool strong_confirms_read(const struct client *c, uint64_t shards, uint64_t leadership);

#endif
