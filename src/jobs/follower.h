/* REPLICAOF: runs `bulkheadctl import` as a replica of the server in the setting replicaof, and
 * publishes its state in the clock page (ADR 47). */
#ifndef BULKHEAD_JOBS_FOLLOWER_H
#define BULKHEAD_JOBS_FOLLOWER_H

#include "supervisor.h"

/* Once, after the memory is open. */
void follower_open(struct supervisor *sup);

/* From the tick, while all roles are up: starts the process if it is due, but not during a change
 * of settings. */
void follower_turn(struct supervisor *sup, bool are_settings_changing);

/*
 * Before a change of settings is proposed. A follower has to end before clients may write, so a
 * change of replicaof may have to wait: this returns true, and settings_sync_resume() is called
 * within 5 s. If the change is impossible now, it sets *ret_refusal instead.
 */
bool follower_delays_change(struct supervisor *sup, const struct settings *next,
			    const char **ret_refusal);

/* After sup->node.settings has changed. */
void follower_settings_changed(struct supervisor *sup, const struct settings *old);
/* After REPLICAOF, even if it changes no setting. Without a master, accepts incomplete data. */
void follower_note_master(struct supervisor *sup);

/* 0: none runs. */
pid_t follower_pid(const struct supervisor *sup);

/* Returns the cause of the last failure; "" if the link has been up since. */
const char *follower_failure(const struct supervisor *sup);

/* Both append nothing unless the server is a replica. */
void follower_status_text(const struct supervisor *sup, struct buf *out);
void follower_status_json(const struct supervisor *sup, struct buf *out);

#endif
