/* What the next start must know about REPLICAOF, in a file of the data directory: that the data is
 * half of a full sync, and which former masters lack the writes of this server. */
#ifndef BULKHEAD_JOBS_FOLLOWER_FILE_H
#define BULKHEAD_JOBS_FOLLOWER_FILE_H

#include "supervisor.h"

/* At the start. Decides whether the configured replicaof applies, and says in the clock page
 * whether the data is partial. Returns false if the server must not connect to its master. */
bool follower_file_restore(struct supervisor *sup);

/* Before the data is replaced. Calls `done` once, from the event loop, unless another note is made
 * first. A failure is logged. */
void follower_file_note_partial(const struct supervisor *sup,
				void (*done)(struct supervisor *sup, bool is_recorded));
/* When the data is whole. */
void follower_file_note_master(const struct supervisor *sup);
/* Whenever replicaof has changed. */
void follower_file_note_role(const struct supervisor *sup);

/* With each tick, and when a stop begins: notes the replicas of a promoted server, and repeats a
 * failed update. */
void follower_file_tick(const struct supervisor *sup);

#endif
