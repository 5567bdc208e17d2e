/* `bulkheadctl reshard`: changes the shard count or the placement rule online (ADR 126). */
#ifndef BULKHEAD_JOBS_RESHARD_RESHARD_H
#define BULKHEAD_JOBS_RESHARD_RESHARD_H

#include "supervisor.h"

struct admin_client;

/* Runs the command with the words after its name. A reshard goes on if the client leaves. */
void reshard_run(struct admin_client *client, uint32_t count, const char *const *words);

/* CONTROL_RESHARD from a proxy. */
void reshard_on_echo(struct slot *slot, const struct control_message *msg);

/* Both append nothing unless a reshard is running. */
void reshard_status_text(const struct supervisor *sup, struct buf *out);
void reshard_status_json(const struct supervisor *sup, struct buf *out);

#endif
