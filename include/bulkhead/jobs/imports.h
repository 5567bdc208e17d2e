/* Data that comes from Redis: its files at the start, and the stream of REPLICAOF. */
#ifndef BULKHEAD_JOBS_IMPORTS_H
#define BULKHEAD_JOBS_IMPORTS_H

#include "bulkhead/supervisor/task.h"

/* ---- loader.c ---- */

/* Loads the files that Redis left in the server's directory, when the server starts without data of
 * its own (ADR 30). */

/* Returns true from loader_find() until the load has succeeded. */
bool loader_is_pending(void);

/* Its task. The load begins when all roles are up, and ends with node_hooks.loaded or with a stop
 * of the node. Closing discards an incomplete one. */
void loader_open(const struct node *node);
void loader_tick(const struct node *node);
void loader_close(const struct node *node);

/* ---- follower.c ---- */

/* REPLICAOF: runs `bulkheadctl import` as a replica of the server in the setting replicaof, and
 * publishes its state in the clock page (ADR 47). */

/* Once, after the memory is open. */
void follower_open(struct node *node);

void follower_tick(const struct node *node);
void follower_check_health(const struct node *node, struct health *h);

/*
 * Before a change of settings is proposed. A follower has to end before clients may write, so a
 * change of replicaof may have to wait: this returns true, and settings_sync_resume() is called
 * within 5 s. If the change is impossible now, it sets *ret_refusal instead.
 */
bool follower_delays_change(const struct node *node, const struct settings *next,
			    const char **ret_refusal);

/* After node->settings has changed. */
void follower_settings_changed(const struct node *node, const struct settings *old);
/* After REPLICAOF, even if it changes no setting. Without a master, accepts incomplete data. */
void follower_note_master(const struct node *node);

/* Both append nothing unless the server is a replica. */
void follower_status_text(const struct node *node, struct buf *out);
void follower_status_json(const struct node *node, struct buf *out);

/* With each tick, and when a stop begins: notes the replicas of a promoted server. */
void follower_file_tick(const struct node *node);

#endif
