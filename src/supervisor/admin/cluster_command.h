/* The subcommands of `bulkheadctl cluster` that the gossip process runs (mesh_command()). The
 * supervisor knows none of them: it repeats the words until the answer is final, and prints each
 * answer that differs from the last. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_CLUSTER_COMMAND_H
#define BULKHEAD_SUPERVISOR_ADMIN_CLUSTER_COMMAND_H

#include "admin/admin.h"

/* `word` starts with the subcommand. */
void cluster_command_start(struct admin_client *client, uint32_t words, const char *const *word);

/* Asks again for all clients that wait. */
void cluster_command_tick(const struct node *node);

/* CONTROL_CLUSTER. */
void cluster_command_take(struct slot *gossip, const struct control_message *msg);

#endif
