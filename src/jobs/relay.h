/* Runs bulkhead-relay, which serves primary-port (ipc/relay.h, ADR 78). */
#ifndef BULKHEAD_JOBS_RELAY_H
#define BULKHEAD_JOBS_RELAY_H

#include "supervisor.h"

/* Starts it if the port is open, and again whenever it exits. Once, when listeners and segments
 * exist. */
void relay_open(struct supervisor *sup);

/* Reads its heartbeats, and kills it after worker-stall-ms without one. */
void relay_tick(const struct supervisor *sup);

/* Returns "down" or "stalled" if it should be serving and is not, and else NULL. */
const char *relay_problem(void);

/* Asks it to stop, and kills it if that takes too long or `is_urgent`. Returns true once it is
 * gone; call it again until then. */
bool relay_stop(bool is_urgent);

/* 0: it is not running. */
pid_t relay_pid(void);

#endif
