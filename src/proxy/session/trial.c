/* A command that follows a blocked one must not run, however long that takes, and the client's
 * rights and the node's role may change meanwhile. So from a blocking member on, a connection's
 * members are tentative: if their group aborts, they are not sent again, but parsed again.
 *
 * While the trial is open, the input buffer keeps their bytes, and only commands that join the same
 * group run. Those change nothing in the proxy that would have to be undone.
 */
#include "session/trial.h"

#include "session/move.h"
#include "session/session.h"

/* Blocking commands that go alone after a failure. An abort delays other clients too. */
enum { PENALTY_MIN = 8, PENALTY_MAX = 4096 };

bool trial_may_open(struct client *c)
{
	const uint32_t of_one_command = CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP_THIS | CLIENT_CACHING;
	if (c->trial.skips > 0) {
		c->trial.skips -= !c->is_holding;
		return false;
	}
	/* Parsing changes an inline command, and a big argument is not in the buffer. */
	return !(c->flags & of_one_command) && c->parser.big_count == 0 &&
	       c->in.data[c->in_at] == '*';
}

void trial_note_member(struct pending *p)
{
	struct client *c = p->client;
	c->trial.is_open |= c->trial.is_wanted;
	p->is_tentative = c->trial.is_open;
	p->input_at = c->in_at;
	p->command_number = c->total_commands;
}

void trial_settle(struct client *c)
{
	if (!c->trial.is_open || c->first)
		return;
	c->trial.is_open = false;
	if (c->trial.skips == 0)
		c->trial.penalty /= 2;
}

void trial_restart_parser(struct client *c)
{
	const bool is_unauthenticated = c->parser.is_unauthenticated;
	resp_parser_fini(&c->parser);
	c->parser.is_unauthenticated = is_unauthenticated;
}

/* Forgets the command that c may be waiting to run. */
static void drop_next_command(struct client *c)
{
	client_dequeue(c);
	c->flags |= CLIENT_BARRIER;
	if (c->move)
		move_end(c);
	c->is_holding = false;
	trial_restart_parser(c);
}

static void rewind_to(struct client *c, struct pending *first)
{
	for (struct pending *p = first; p; p = p->next) {
		p->is_silent = !p->is_message;
		proxy_stats()->commands_processed -= p->is_tentative;
	}
	drop_next_command(c);
	c->in_at = first->input_at;
	c->total_commands = first->command_number;
	if (c->trial.penalty < PENALTY_MAX)
		c->trial.penalty =
			c->trial.penalty < PENALTY_MIN ? PENALTY_MIN : 2 * c->trial.penalty;
	c->trial.skips = c->trial.penalty;
}

bool trial_takes_back(struct pending *p)
{
	if (!p->client || p->is_silent)
		return true;
	if (p->client->first != p)
		return false;
	rewind_to(p->client, p);
	return true;
}
