/* The worker as a replica: owns the shard's `struct replica` and its socket to the gossip process.
 * On a standalone node all of this does nothing. The worker never waits for gossip.
 */
#ifndef BULKHEAD_WORKER_REPLICATION_H
#define BULKHEAD_WORKER_REPLICATION_H

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

struct worker;

struct replication {
	struct replica *replica; /* NULL: standalone, or not recovered yet */
	struct ev_io channel;
	bool is_connected;
	struct buf in, out;
	size_t sent; /* of `out` */
	bool needs_maintenance, has_gossip_ticked;
	uint64_t quiet_end, quiet_ms; /* the backlog's end, and how long it has been there */
	uint64_t little_history_ms;   /* see memory/room.c */
};

/* After recovery, before the first write. Converts standalone data; ends the process if the data
 * and the settings do not go together. */
void replication_start(struct worker *w);
/* Takes a socket to the gossip process in place of the last one. At any time. */
void replication_connect(struct worker *w, int fd);
/* Between transactions: shows gossip what was committed, and wakes it if it sleeps. */
void replication_flush(struct worker *w);
/* Sends what has been appended to `out`. */
void replication_send(struct worker *w);
/* One step of background work, once per timer tick or more. Returns true if there is more. */
bool replication_maintain(struct worker *w);

#endif
