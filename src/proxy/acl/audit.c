/* Each kind of event has a budget per second, so that a flood of failed logins hides no command.
 * Within it, an event goes to the supervisor at once. Beyond it, equal events are counted together
 * for the rest of the second, and those that find no counter are counted as omitted.
 *
 * Invariant: the counts that are sent add up to the number of events. */
#include "acl/acl.h"

#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/search_options.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/ipc/audit.h"
#include "control/outbox.h"
#include "stats/stats.h"

enum { WINDOW_MS = 1000, REFUSALS_MAX = 20, COMMANDS_MAX = 1000, SUMMARIES_MAX = 32 };
enum { BACKLOG_BYTES_MAX = OUTBOX_BYTES_MAX / 4 }; /* clients' requests need the rest */

static struct window {
	unsigned sent, summaries;
	struct audit_event summary[SUMMARIES_MAX];
	uint64_t omitted;
} windows[AUDIT_COMMAND + 1];

/* The command between audit_begin() and audit_end(). */
static struct {
	struct audit_event event; /* its count is 0 if the command is not recorded */
	const struct pending *last;
	uint64_t errors;
	bool is_shutdown; /* its success has no reply */
} running;

/* A command that waits for its reply. */
struct awaited {
	struct audit_event event;
	void (*on_done)(struct pending *p, void *arg);
	void *on_done_arg;
};

static bool is_on(void)
{
	return proxy.settings.audit_log[0] != '\0';
}

static bool send_event(const struct audit_event *e)
{
	return outbox_backlog() < BACKLOG_BYTES_MAX &&
	       outbox_send(CONTROL_AUDIT, e, sizeof(*e), NULL, 0);
}

/* A summary has no port, because each attempt may come on a new connection. */
static void summarize(struct window *w, struct audit_event e)
{
	char *port = strrchr(e.address, ':');
	if (port)
		memset(port, 0, strlen(port));
	for (struct audit_event *s = w->summary; s < w->summary + w->summaries; s++) {
		e.time_ms = s->time_ms;
		e.count = s->count;
		if (memcmp(s, &e, sizeof(e)) == 0) {
			s->count++;
			return;
		}
	}
	e.time_ms = clock_real_ms();
	e.count = 1;
	if (w->summaries < SUMMARIES_MAX)
		w->summary[w->summaries++] = e;
	else
		w->omitted++;
}

static void record(const struct audit_event *e)
{
	struct window *w = &windows[e->kind];
	if (w->sent < (e->kind == AUDIT_COMMAND ? COMMANDS_MAX : REFUSALS_MAX) && send_event(e))
		w->sent++;
	else
		summarize(w, *e);
}

void audit_cron(void)
{
	static uint64_t due_ms;
	if (!is_on() || (proxy.mono_ms < due_ms && !proxy.is_stopping))
		return;
	due_ms = proxy.mono_ms + WINDOW_MS;
	for (unsigned kind = 0; kind <= AUDIT_COMMAND; kind++) {
		struct window *w = &windows[kind];
		while (w->summaries > 0 && send_event(&w->summary[w->summaries - 1]))
			w->summaries--;
		const struct audit_event rest = { .time_ms = proxy.now_ms,
						  .count = w->omitted,
						  .kind = kind,
						  .result = AUDIT_OMITTED };
		if (w->omitted > 0 && send_event(&rest))
			w->omitted = 0;
		w->sent = 0;
	}
}

static struct audit_event event_of(enum audit_kind kind, struct arg user, const char *address)
{
	struct audit_event e = { .time_ms = clock_real_ms(), .count = 1, .kind = kind };
	AUDIT_ADD(e.user, user.ptr, user.len);
	AUDIT_ADD_STR(e.address, address);
	return e;
}

/* The name of an unknown user may be a password in the wrong place, and that of a key a token. */
void audit_refusal(const struct client *c, const struct arg *user, const struct acl_event *event)
{
	if (!is_on())
		return;
	const bool is_login = event->reason == ACL_LOG_AUTH;
	struct audit_event e = event_of(is_login ? AUDIT_LOGIN : AUDIT_DENIAL,
					is_login && !users_find(user) ? (struct arg){ 0 } : *user,
					c ? c->peer : "");
	e.result = AUDIT_DENIED;
	if (event->reason == ACL_LOG_COMMAND)
		AUDIT_ADD(e.action, event->object.ptr, event->object.len);
	else
		AUDIT_ADD_STR(e.action, is_login                       ? "auth"
					: event->reason == ACL_LOG_KEY ? "key"
								       : "channel");
	record(&e);
}

void audit_refused_option(const struct client *c, const struct arg *user, const struct command *cmd)
{
	const struct arg name = arg_of_text(cmd->name);
	audit_refusal(c, user, &(struct acl_event){ .reason = ACL_LOG_COMMAND, .object = name });
}

static void name_settings(struct audit_event *e, uint32_t argc, const struct arg *argv)
{
	for (uint32_t i = 2; i < argc; i += 2) {
		const struct search_option *o =
			search_option_find((const char *)argv[i].ptr, argv[i].len);
		const bool is_known =
			o || settings_find((const char *)argv[i].ptr, argv[i].len) >= 0;
		if (is_known)
			AUDIT_ADD(e->object, argv[i].ptr, argv[i].len);
	}
}

/* The first line of a library is "#!lua name=NAME". */
static void name_library(struct audit_event *e, struct arg code)
{
	static const char head[] = "#!lua name=";
	size_t end = strlen(head);
	if (code.len < end || memcmp(code.ptr, head, end) != 0)
		return;
	while (end < code.len && code.ptr[end] > ' ')
		end++;
	AUDIT_ADD(e->object, code.ptr + strlen(head), end - strlen(head));
}

/* Names only users, settings, indexes, libraries and databases: any other argument may be a
 * secret. */
static void name_objects(struct audit_event *e, const struct command *cmd, unsigned db,
			 uint32_t argc, const struct arg *argv)
{
	AUDIT_ADD_STR(e->action, cmd->name);
	if (cmd->traits & TRAIT_EDITS_USER) {
		for (uint32_t i = 2; i < (cmd->id == COMMAND_acl_setuser ? 3 : argc); i++) {
			/* If the name was forgotten, this can be a password or its hash. */
			if (argv[i].len > 0 && !strchr("><#!", argv[i].ptr[0]))
				AUDIT_ADD(e->object, argv[i].ptr, argv[i].len);
		}
	} else if (cmd->flags & CMD_NEEDS_RULES) {
		AUDIT_ADD(e->object, argv[1].ptr, argv[1].len);
	} else if (cmd->id == COMMAND_function_delete && argc > 2) {
		AUDIT_ADD(e->object, argv[2].ptr, argv[2].len);
	} else if (cmd->id == COMMAND_function_load) {
		name_library(e, argv[argc - 1]);
	} else if (cmd->id == COMMAND_flushdb) {
		snprintf(e->object, sizeof(e->object), "%u", db);
	} else if (cmd->id == COMMAND_config_set || cmd->id == COMMAND_ft_config) {
		name_settings(e, argc, argv);
	}
}

void audit_begin(const struct client *c, const struct command *cmd, uint32_t argc,
		 const struct arg *argv)
{
	running.event.count = 0;
	if (!is_on() || (cmd->id == COMMAND_ft_config && !arg_is(&argv[1], "set")) ||
	    (cmd->id == COMMAND_ft_create && !arg_is(&argv[2], "_replace")))
		return;
	running.event = event_of(AUDIT_COMMAND, c->user->name, c->peer);
	name_objects(&running.event, cmd, c->db, argc, argv);
	running.last = c->last;
	running.is_shutdown = cmd->id == COMMAND_shutdown;
	running.errors = proxy_stats()->error_replies;
}

static void on_reply(struct pending *p, void *arg)
{
	struct awaited *a = arg;
	a->event.result = p->reply.len == 0         ? AUDIT_UNKNOWN
			  : p->reply.data[0] == '-' ? AUDIT_FAILED
						    : AUDIT_OK;
	record(&a->event);
	p->on_done_arg = a->on_done_arg;
	if (a->on_done)
		a->on_done(p, a->on_done_arg);
	mem_free(a);
}

void audit_end(const struct client *c)
{
	struct pending *p = c->last;
	if (running.event.count == 0)
		return;
	if (!p || p == running.last || p->state != PENDING_OPEN) {
		running.event.result =
			proxy_stats()->error_replies > running.errors ? AUDIT_FAILED : AUDIT_OK;
		record(&running.event);
		return;
	}
	if (running.is_shutdown) {
		running.event.result = AUDIT_STARTED;
		record(&running.event);
		return;
	}
	const struct awaited a = { running.event, p->on_done, p->on_done_arg };
	p->on_done = on_reply;
	p->on_done_arg = mem_memdup(&a, sizeof(a));
}

bool audit_delays(const struct client *c, const struct command *cmd)
{
	return is_on() && c->first && cmd->id != COMMAND_quit;
}

void audit_from_shard(const struct pending *p, const uint8_t *payload, size_t len)
{
	struct audit_call call;
	if (!is_on() || len < sizeof(call))
		return;
	memcpy(&call, payload, sizeof(call));
	if (call.command >= COMMAND__COUNT || command_table[call.command].where == RUN_PROXY)
		return;
	const struct arg argv[2] = { [1] = { payload + sizeof(call),
					     (uint32_t)(len - sizeof(call)) } };
	const struct client *c = p->client;
	struct audit_event e =
		event_of(AUDIT_COMMAND, c ? c->user->name : slow_sender_user(p->sender),
			 c ? c->peer : slow_sender_peer(p->sender));
	name_objects(&e, &command_table[call.command], call.db, 2, argv);
	e.result = call.has_failed ? AUDIT_FAILED : AUDIT_OK;
	record(&e);
}
