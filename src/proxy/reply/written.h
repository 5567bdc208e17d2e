/* What a connection has written, and whether a failover has lost any of it (ADR 253).
 *
 * WAIT confirms a position in this node's history. A node that has diverged gives that history up,
 * and its peers then acknowledge the position without having the writes. So gossip publishes each
 * such loss first: the partition, and a time before which all writes were kept (mesh/page.h).
 *
 *   SOUND --it wrote such a partition, and was answered after that time--> LOST
 *   LOST --a WAIT has failed--> REPORTED --it writes again--> SOUND, with no writes
 *
 * A write alone does not end LOST, because the WAIT behind it would vouch for the lost one too. An
 * error alone does not, because clients repeat a WAIT that has failed.
 *
 * Only in cluster mode. Without it a node closes its connections instead (redirect/primary.c).
 */
#ifndef BULKHEAD_PROXY_REPLY_WRITTEN_H
#define BULKHEAD_PROXY_REPLY_WRITTEN_H

#include "bulkhead/base/clock.h"
#include "proxy.h"

#define WRITTEN_UNANSWERED UINT64_MAX

/* The client is about to write these partitions. A script may write others too. */
void written_note(struct written *w, const struct partset *partitions, bool is_script);

/* All requests of the client have been answered. The turn's time may be from before they ran. */
static inline void written_note_answered(struct written *w)
{
	if (w->answered_us == WRITTEN_UNANSWERED)
		w->answered_us = clock_mono_ns() / 1000;
}

/* Adds all partitions of this node if any script has written beyond its keys since the client's. */
void written_add_undeclared(struct written *w);

/* Returns true in the states LOST and REPORTED. To judge acknowledgements, read those first. */
bool written_is_lost(struct written *w);

/* Without cluster mode: returns true until the latest loss has been taken. WAIT counts nothing new
 * meanwhile. */
bool written_has_untracked_loss(void);
/* Returns when it was found. The caller closes the connections that may have written before. */
uint64_t written_take_untracked_loss(void);

#endif
