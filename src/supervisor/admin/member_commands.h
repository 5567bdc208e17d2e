/* The verbs of ADMIN_MEMBER (ipc/admin.h): all that one member can ask of another. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_MEMBER_COMMANDS_H
#define BULKHEAD_SUPERVISOR_ADMIN_MEMBER_COMMANDS_H

#include "admin/admin.h"

/* Ends the client's answer, now or later. `argument` has at most ADMIN_REQUEST_MAX bytes. */
void member_commands_run(struct admin_client *client, const char *verb, const char *argument);

#endif
