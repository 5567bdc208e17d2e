/* The commands of bulkheadctl. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_ADMIN_COMMANDS_H
#define BULKHEAD_SUPERVISOR_ADMIN_ADMIN_COMMANDS_H

struct admin_client;

/* Runs one command line. */
void admin_run(struct admin_client *client, char *line);

#endif
