/* Commands that a restart or a reshard has taken back. Such a command is its client's next one
 * again, and keeps its deadline and its place among the blocked clients. */
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "reply/reply.h"
#include "routing/blocked-local.h"

void blocked_take_back(struct client *c, const char *command, size_t len, uint64_t deadline_ms,
		       uint64_t arrival)
{
	c->total_commands--;
	blocked_expect(c, deadline_ms, arrival);
	c->suspended = mem_realloc(c->suspended, sizeof(*c->suspended) + len);
	c->suspended->len = len;
	memcpy(c->suspended->command, command, len);
}

bool blocked_is_suspended(const struct client *c)
{
	return c->suspended && c->suspended->number == c->total_commands;
}

void blocked_expect(struct client *c, uint64_t deadline_ms, uint64_t arrival)
{
	c->suspended = mem_realloc(c->suspended, sizeof(*c->suspended));
	*c->suspended = (struct suspended){ c->total_commands, deadline_ms, arrival, false, 0 };
}

bool blocked_has_waited(const struct client *c)
{
	const struct command *cmd = c->last_command;
	return blocked_is_suspended(c) && cmd &&
	       ((cmd->flags & CMD_BLOCKING) || c->suspended->deadline_ms != 0);
}

bool blocked_time_out(struct client *c)
{
	if (!blocked_has_waited(c) || c->first || c->suspended->deadline_ms == 0 ||
	    proxy.mono_ms < c->suspended->deadline_ms)
		return false;
	if (c->suspended->ends_with_error) {
		client_error(c, UNBLOCKED);
	} else if (c->last_command->where == RUN_PROXY) {
		return false; /* WAIT has to run again for its count */
	} else {
		resp_write_nil_array(client_reply(c), c->resp);
		client_reply_end(c);
	}
	return true;
}
