#include "session/session.h"

#include "bulkhead/net/linger.h"
#include "reply/reply.h"

/* Short, because operators kill a client that does not read in order to free its buffers. */
enum { DISMISSED_STALL_MS = 2000 };

void client_end(struct client *c)
{
	if (c->flags & (CLIENT_CLOSE_AFTER_REPLY | CLIENT_CLOSING))
		return;
	c->flags |= CLIENT_CLOSE_AFTER_REPLY;
	c->ending_since_ms = proxy.mono_ms;
	if (c->wait == WAIT_PAUSED)
		pause_forget(c);
	if (c->wait == WAIT_DATA)
		proxy.client_hooks->recall(c);
	client_update_reader(c);
	client_wrote(c); /* the end of the turn closes it if it is owed nothing */
}

/* Returns true if the client would get or do more than the replies of the shards: it receives
 * messages or a file, the proxy works on its command, or CLIENT PAUSE may hold its retry. */
static bool has_open_ended_work(const struct client *c)
{
	return c->pubsub || c->sentinel_channels || c->answering || c->wait == WAIT_ANSWER ||
	       (c->flags & (CLIENT_MONITOR | CLIENT_TAKES_RDB)) ||
	       ((c->flags & CLIENT_FENCED) && pause_current()->mode != PAUSE_NONE);
}

void client_dismiss(struct client *c)
{
	client_end(c);
	c->is_dismissed = true;
	if (has_open_ended_work(c) || (!c->first && client_owed(c) == 0))
		client_close(c);
	else
		client_uncount(c);
}

bool client_is_overdue(const struct client *c)
{
	const uint64_t since_ms =
		c->written_ms > c->ending_since_ms ? c->written_ms : c->ending_since_ms;
	if (c->is_dismissed)
		return proxy.mono_ms - since_ms >= DISMISSED_STALL_MS;
	return output_bytes(&c->out) > 0 && proxy.mono_ms - since_ms >= LINGER_STALL_MS;
}

bool client_skips(const struct client *c, const struct command *cmd)
{
	if (!c->is_unreachable)
		return false;
	if (cmd->id == COMMAND_command || cmd->parent == COMMAND_command || cmd->id == COMMAND_info)
		return true;
	/* A script may publish, and a read that blocks keeps the later commands from running. */
	return (cmd->flags & (CMD_READONLY | CMD_SCRIPT | CMD_BLOCKING)) == CMD_READONLY &&
	       cmd->id != COMMAND_touch;
}
