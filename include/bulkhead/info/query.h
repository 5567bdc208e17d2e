/* Commands that depend only on the command table and a view of the node. A proxy answers them for
 * clients, a worker for scripts. */
#ifndef BULKHEAD_INFO_QUERY_H
#define BULKHEAD_INFO_QUERY_H

#include "bulkhead/base/buf.h"
#include "bulkhead/command/queries.h"
#include "bulkhead/info/view.h"

/* COMMAND INFO and COMMAND DOCS answer each name that is repeated, with up to several KiB. */
enum { QUERY_REPLY_MAX = 32 << 20 };
#define ERR_QUERY_TOO_LONG "ERR the reply would exceed 32 MiB; name fewer commands"

struct query {
	const struct node_view *node;
	struct buf *out;
	int resp;
	uint32_t argc;
	const struct arg *argv;
	/* COMMAND describes only the commands for which this returns true. NULL: all. */
	bool (*is_offered)(const struct command *cmd);
};

/* Appends the reply to q->out and returns NULL, or returns a static error text and appends nothing.
 * `id` must satisfy command_is_query(). */
const char *query_answer(enum command_id id, const struct query *q);

#endif
