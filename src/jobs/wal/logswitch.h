/*
 * Whether the node has a log: the setting appendonly, followed while clients write (ADR 26).
 *
 *          appendonly = yes                 all shards are saved
 *   OFF ───────────────────────> BEGINS ───────────────────────> WHOLE
 *    ^    directories in wal.new    │ appendonly = no,             │ appendonly = no
 *    │                              │ or a disk refuses            │
 *    ├────────── ABANDONED <────────┘                              │
 *    │     wal.new is removed                                      │
 *    └────────────────────────── ENDS <────────────────────────────┘
 *                wal stays until the next save
 *
 * A worker gets its log with GO. So in each state those are replaced, warm and one after the other,
 * that have another one than they should; what the arrow says is done when no worker is left that
 * writes there. Each log has a number, so that a worker knows whether the words in its page are
 * about the one that it is to write.
 *
 * The state is in the node page, too. The next supervisor, and memory that was kept while somebody
 * has changed the configuration, are nothing special: it begins in that state.
 */
#ifndef BULKHEAD_JOBS_WAL_LOGSWITCH_H
#define BULKHEAD_JOBS_WAL_LOGSWITCH_H

#include "supervisor.h"
#include "wal/logswitch_state.h"

/* Once, at start, when it is known whether there is an earlier node's memory. Blocks on the disk.
 */
void logswitch_open(struct supervisor *sup);

/* Returns why appendonly cannot take this value now, or NULL. */
const char *logswitch_refusal(const struct supervisor *sup, bool appendonly);
/* Before that: returns true while the change waits a short time for a save. The caller asks again
 * with each tick for as long as the second function returns true. */
bool logswitch_delays_change(const struct supervisor *sup, bool appendonly);
bool logswitch_has_delayed_change(void);

/* Takes the next step, if one is due: after a change of settings, when a worker is ready, and with
 * each tick. */
void logswitch_turn(struct supervisor *sup);

/* What a worker is told that starts now. */
void logswitch_greet(struct slot *worker, struct control_go *go);

/* LOG_BASE: returns whether the log counts now. If not, the worker is answered later, by
 * logfiles_answer_base(). */
bool logswitch_saved(struct slot *worker);
/* LOG_GIVE_UP, or this process cannot go on. */
void logswitch_give_up(struct supervisor *sup, int error);
/* The change of settings that this asks for has come to its end; NULL: it is in force. */
void logswitch_set_back(struct supervisor *sup, const char *error);

#endif
