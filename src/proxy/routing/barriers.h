/* Waiting for other members: for their writes (mesh/barrier.h), and until they have an index
 * definition or a library. Members only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_BARRIERS_H
#define BULKHEAD_PROXY_ROUTING_BARRIERS_H

#include "proxy.h"

#define ERR_BEHIND_PRIMARY \
	"TRYAGAIN the latest writes of another primary have not reached this node"

/* Asks for a barrier that begins after `since_us`. Call it before barriers_have_passed(): gossip
 * then rings the doorbell for any barrier that this does not see. */
void barriers_want(uint64_t since_us);
bool barriers_have_passed(uint64_t since_us);

/* This node's writes up to now, while a request waits for the connected peers to have them. */
struct barrier_writes;
/* Returns NULL unless there are several primaries. */
struct barrier_writes *barriers_mark_writes(void);
bool barriers_peers_have(const struct barrier_writes *w);
/* `w` may be NULL. */
void barriers_forget_writes(struct barrier_writes *w);

/* Before a command is sent: returns true if it may change an index or a library, and its reply must
 * be held for that. */
bool barriers_concern(const struct command *cmd);
/* The client has just sent that command. Sets the on_done of its pending, which must be or call
 * barriers_on_definition(). */
void barriers_watch_reply(struct client *c, const struct command *cmd,
			  void (*on_done)(struct pending *, void *));
/* If the command has succeeded, its reply waits until the peers have the change, so that the next
 * command may go to any of them. */
void barriers_on_definition(struct pending *p, void *arg);
/* Once per iteration of the event loop. Releases the replies whose wait is over. */
void barriers_step(void);

#endif
