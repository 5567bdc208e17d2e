/* Takes ADMIN_MEMBER (ipc/admin.h) to the member that it names, and the answer back. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_MEMBER_REQUESTS_H
#define BULKHEAD_SUPERVISOR_ADMIN_MEMBER_REQUESTS_H

#include "admin/admin.h"

/* `word` has the words after ADMIN_MEMBER. */
void member_requests_run(struct admin_client *client, uint32_t words, const char *const *word);
/* Sends a request to all other members, and awaits no answer. Warns of those that are away. */
void member_requests_tell_all(struct admin_client *client, const char *line);
/* CONTROL_PEER_ADMIN. */
void member_requests_take(struct slot *gossip, const struct control_message *msg);

#endif
