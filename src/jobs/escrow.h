/* Starts the escrow's agent (log/escrow.h, ADR 28), one at a time, and tells the workers by the
 * clock page what has become final. */
#ifndef BULKHEAD_JOBS_ESCROW_H
#define BULKHEAD_JOBS_ESCROW_H

#include "supervisor.h"

/* Once, at start: fatal(EX_OSFILE) if the program is not there. */
void escrow_open(struct supervisor *sup);

/* A shard will be without a worker for a while: the end of its log is to be saved. */
void escrow_stand_in(struct supervisor *sup);
/* With each tick: looks whether a log waits for others for too long. Its worker could not be
 * relied on to say so, for it may stand still itself. */
void escrow_turn(struct supervisor *sup);

/* A worker waits for its WAL's lock. Kills an agent that may be holding it on a stalled disk. */
void escrow_yield(struct supervisor *sup);

/* All shards are up for the first time: a start from files has done what the escrow said. */
void escrow_discharge(const struct supervisor *sup);
/* All roles have ended. True: what they have left is being saved, and node_helper_ended() is called
 * after that. */
bool escrow_finish(struct supervisor *sup);
/* After that: true if recovery from the files would restore everything that is in memory. */
bool escrow_is_all_durable(const struct supervisor *sup);

/* Returns true if no agent runs or is about to. */
bool escrow_is_idle(const struct supervisor *sup);
/* A reshard has replaced the WALs, and the new ones owe nothing. */
void escrow_reset(struct supervisor *sup);

#endif
