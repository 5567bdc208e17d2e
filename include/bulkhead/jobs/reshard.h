/* `bulkheadctl reshard`: changes the shard count or the placement rule online (ADR 126). */
#ifndef BULKHEAD_JOBS_RESHARD_H
#define BULKHEAD_JOBS_RESHARD_H

#include "bulkhead/supervisor/task.h"

struct admin_client;

/* Runs the command with the words after its name. A reshard goes on if the client leaves. */
void reshard_run(struct node *node, struct admin_client *client, uint32_t count,
		 const char *const *words);

/* CONTROL_RESHARD from a proxy. */
void reshard_on_echo(const struct node *node, const struct role_status *from,
		     const struct control_message *msg);

/* Both append nothing unless a reshard is running. */
void reshard_status_text(const struct node *node, struct buf *out);
void reshard_status_json(const struct node *node, struct buf *out);

#endif
