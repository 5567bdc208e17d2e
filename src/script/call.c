/* redis.call() and redis.pcall(): a command of the script, run as one of EXEC's is.
 *
 * The command runs under a tx_try() of its own, in frames that Lua's longjmp() never crosses and
 * which the other longjmp() never leaves for Lua's. Whatever it ran out of, its changes and those
 * of the script so far go together: the script is doomed.
 */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/command/debug_protocol.h"
#include "bulkhead/command/queries.h"
#include "bulkhead/command/coordinator.h"
#include "bulkhead/command/run.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/tx.h"
#include "engine.h"
#include "script-local.h"

enum {
	REPLY_KEEP_BYTES = 1 << 20, /* of the buffer for replies */
	NUMBER_MAX = 40,            /* bytes of a number as an argument */
	ERROR_TEXT_MAX = 40,        /* of what INFO errorstats learns of an error: its code */
};

#define NO_ARGUMENTS "Please specify at least one argument for this redis lib call"
#define BAD_ARGUMENT "Lua redis lib command arguments must be strings or integers"
#define NOT_ALLOWED "This Redis command is not allowed from script"
#define DENIED "ERR ACL failure in script: "
#define NO_WRITES "Write commands are not allowed from read-only scripts."

/* The command that is being run. One at a time: commands run no scripts. */
static struct {
	struct arg *argv;
	uint32_t argc;
	char *numbers; /* NUMBER_MAX bytes for each argument */
	struct buf reply;
} call;

/* ---- arguments ---- */

static void make_room(uint32_t argc)
{
	static struct scratch arguments, numbers;
	call.argv = scratch_take(&arguments, argc * sizeof(*call.argv));
	call.numbers = scratch_take(&numbers, (size_t)argc * NUMBER_MAX);
}

/* A number as Redis writes it: never -0, and what Lua 5.1 calls a number that is none. */
static struct arg number_arg(lua_State *L, int i)
{
	char *to = call.numbers + (size_t)(i - 1) * NUMBER_MAX;
	size_t len;
	double v = lua_tonumber(L, i);
	if (lua_isinteger(L, i))
		len = num_format_i64(to, lua_tointeger(L, i));
	else if (isnan(v))
		len = (size_t)snprintf(to, NUMBER_MAX, "%g", v);
	else
		len = num_format_double(to, v != 0 ? v : 0);
	return (struct arg){ (const uint8_t *)to, (uint32_t)len };
}

const struct arg *call_read_args(lua_State *L, int n)
{
	make_room((uint32_t)n);
	call.argc = (uint32_t)n;
	for (int i = 1; i <= n; i++) {
		size_t len;
		int type = lua_type(L, i);
		if (type == LUA_TNUMBER) {
			call.argv[i - 1] = number_arg(L, i);
			continue;
		}
		if (type != LUA_TSTRING)
			return NULL;
		const char *text = lua_tolstring(L, i, &len);
		if (len > UINT32_MAX)
			return NULL;
		call.argv[i - 1] = (struct arg){ (const uint8_t *)text, (uint32_t)len };
	}
	return call.argv;
}

/* ---- commands that a proxy answers elsewhere ---- */

static void run_ping(struct exec *y)
{
	if (y->argc > 2)
		exec_error(y, "ERR wrong number of arguments for 'ping' command");
	else if (y->argc == 2)
		resp_write_bulk(y->reply, y->argv[1].ptr, y->argv[1].len);
	else
		resp_write_simple(y->reply, "PONG");
}

static void run_echo(struct exec *y)
{
	resp_write_bulk(y->reply, y->argv[1].ptr, y->argv[1].len);
}

static void run_select(struct exec *y)
{
	const struct arg *a = &y->argv[1];
	int64_t db;
	if (!num_parse_i64((const char *)a->ptr, a->len, &db)) {
		exec_error(y, ERR_NOT_INT);
	} else if (db < INT32_MIN || db > INT32_MAX) {
		exec_error(y, "ERR value is out of range, value must between -2147483648 and "
			      "2147483647");
	} else if (db < 0 || db >= shard_databases(y->sh)) {
		exec_error(y, "ERR DB index is out of range");
	} else {
		script_run.db = (unsigned)db;
		resp_write_ok(y->reply);
	}
}

static void run_time(struct exec *y)
{
	if (script_run.time_us == 0)
		script_run.time_us = clock_real_us();
	uint64_t us = script_run.time_us;
	resp_write_array_head(y->reply, 2);
	resp_write_bulk_int(y->reply, (int64_t)(us / 1000000));
	resp_write_bulk_int(y->reply, (int64_t)(us % 1000000));
}

static void run_debug_protocol(struct exec *y)
{
	const char *error = debug_protocol_write(y->reply, y->resp, &y->argv[2]);
	if (error)
		exec_error(y, error);
}

/* What is wrong with an argument of WAIT or WAITAOF, or NULL. */
static const char *refuse_to_wait(const struct exec *y, uint32_t i)
{
	bool is_timeout = i + 1 == y->argc, is_aof = y->cmd->id == COMMAND_waitaof;
	int64_t number;
	bool is_number = num_parse_i64((const char *)y->argv[i].ptr, y->argv[i].len, &number);
	if (is_aof && i == 2)
		return is_number && number >= 0 ? NULL
						: "ERR value is out of range, must be positive";
	if (!is_number)
		return is_timeout ? "ERR timeout is not an integer or out of range" : ERR_NOT_INT;
	if (is_timeout)
		return number < 0 ? "ERR timeout is negative" : NULL;
	return is_aof && (number < 0 || number > 1)
		       ? "ERR value is out of range, value must between 0 and 1"
		       : NULL;
}

/* Nobody has got yet what the script has written. */
static void run_wait(struct exec *y)
{
	for (uint32_t i = 1; i < y->argc; i++) {
		const char *error = refuse_to_wait(y, i);
		if (error) {
			exec_error(y, error);
			return;
		}
	}
	if (y->cmd->id == COMMAND_waitaof) {
		resp_write_array_head(y->reply, 2);
		resp_write_int(y->reply, 0);
	}
	resp_write_int(y->reply, 0);
}

static const command_fn own_handlers[COMMAND__COUNT] = {
	[COMMAND_debug_protocol] = run_debug_protocol,
	[COMMAND_echo] = run_echo,
	[COMMAND_ping] = run_ping,
	[COMMAND_select] = run_select,
	[COMMAND_time] = run_time,
	[COMMAND_wait] = run_wait,
	[COMMAND_waitaof] = run_wait,
};

/* Is it answered from the host's view of the node? */
static bool is_reported(const struct command *cmd)
{
	return cmd->id == COMMAND_info || cmd->id == COMMAND_lastsave || command_is_query(cmd);
}

/* Runs what shards have no handler for, or makes another command of it. */
static void run_here(struct exec *x, struct exec *y)
{
	if (own_handlers[y->cmd->id]) {
		own_handlers[y->cmd->id](y);
	} else if (y->cmd->shard_command) {
		y->cmd = &command_table[y->cmd->shard_command];
		command_run(x, y, RUN_BY_KEYS);
	} else if (is_reported(y->cmd)) {
		delegation_finish(y);
		if (!y->is_aborted)
			x->host->report(x->host->arg, y);
	}
}

/* ---- running ---- */

struct attempt {
	struct exec *x, *y;
};

static void attempt(void *arg)
{
	const struct attempt *a = arg;
	tx_scope_step(a->x->sh, script_run.scope);
	if (command_handler(a->y->cmd->id))
		command_run(a->x, a->y, RUN_BY_KEYS);
	else
		run_here(a->x, a->y);
	exec_track(a->y);
}

static bool is_runnable(const struct command *cmd)
{
	if (own_handlers[cmd->id] || cmd->shard_command)
		return true;
	if (is_reported(cmd))
		return script_run.x->host && script_run.x->host->report;
	return command_handler(cmd->id) && cmd->where != RUN_SCRIPT && cmd->where != RUN_HOME_ALL;
}

/* Why the rules of the caller's user are against the command, or NULL. */
static const char *denial(const struct command *cmd, const struct exec *y)
{
	static char text[SCRIPT_ERROR_MAX - 1];
	uint32_t index = 0;
	enum acl_verdict verdict = permission_judge(&y->may, cmd, y->argc, y->argv, &index);
	if (verdict != ACL_ALLOWED && y->host)
		y->host->denied(y->host->arg, y, verdict, index);
	switch (verdict) {
	case ACL_ALLOWED:
		return NULL;
	case ACL_DENIED_SORT_BY:
		return PERMISSION_SORT_BY;
	case ACL_DENIED_SORT_GET:
		return PERMISSION_SORT_GET;
	default:
		snprintf(text, sizeof(text), DENIED "%s",
			 permission_denial(&y->may.user_name, cmd, verdict));
		return text;
	}
}

/* Why the script may not run the command, or NULL. */
static const char *refusal(const struct command *cmd, const struct exec *y)
{
	struct script_run *run = &script_run;
	const struct exec_host *host = run->x->host;
	if (!cmd)
		return "Unknown Redis command called from script";
	if (!command_arity_ok(cmd, y->argc))
		return "Wrong number of args calling Redis command from script";
	bool is_denied = (cmd->flags & CMD_NOSCRIPT) && !y->sh->scripts_run_all;
	if (is_denied || !is_runnable(cmd))
		return NOT_ALLOWED;
	const char *error = permission_refusal(&y->may, cmd);
	if (!error)
		error = denial(cmd, y);
	if (error)
		return error;
	if (run->is_read_only && (cmd->flags & (CMD_WRITE | CMD_MAY_REPLICATE)))
		return NO_WRITES;
	if (y->may.is_read_only && (cmd->flags & CMD_WRITE))
		return ERR_READ_ONLY_REPLICA;
	if (!host)
		return NULL;
	if ((cmd->flags & CMD_WRITE) && !run->is_dirty)
		error = host->write_refusal(host->arg, y);
	if (error)
		return error;
	return host->refusal(host->arg, y, run->x->sh->index, run->allows_oom || run->is_dirty);
}

static const struct command *find(void)
{
	bool unknown_sub = false;
	const struct command *cmd = command_find(call.argc, call.argv, &unknown_sub);
	return unknown_sub ? NULL : cmd;
}

/* The command's first key goes to the proxy, as a hint for the script's next calls. */
static void doom_for_key(lua_State *L, const struct exec *y)
{
	char text[SCRIPT_ERROR_MAX] = "";
	struct key_ref key;
	if (command_keys(y->cmd, y->argc, y->argv, &key, 1) > 0 &&
	    y->argv[key.index].len < sizeof(text))
		memcpy(text, y->argv[key.index].ptr, y->argv[key.index].len);
	(void)engine_doom(L, DOOM_NEEDS_ALL, text);
}

/* What became of the command as a whole, which may be the script's end. */
static void settle(lua_State *L, const struct exec *y, enum tx_shortage shortage)
{
	char text[SCRIPT_ERROR_MAX];
	if (shortage != TX_SHORT_OF_NOTHING)
		(void)engine_doom(L, DOOM_ABORTED, exec_shortage(y->sh->page, shortage));
	if (y->needs_all || y->is_foreign)
		doom_for_key(L, y);
	if (!y->is_aborted)
		return;
	/* What follows the error was written by a handler that did not look. */
	size_t n = 0;
	while (n + 1 < call.reply.len && call.reply.data[n + 1] != '\r')
		n++;
	snprintf(text, sizeof(text), "%.*s", (int)n, n > 0 ? call.reply.data + 1 : "");
	(void)engine_doom(L, DOOM_ABORTED, n > 0 ? text : "ERR another shard was lost");
}

void call_free_reply(void)
{
	buf_reset(&call.reply, REPLY_KEEP_BYTES);
}

/* Redis never refuses a script for memory after its first write, so scripts do not expect it. Such
 * a script is undone instead. */
static void doom_if_written(lua_State *L, bool has_written)
{
	if (has_written)
		(void)engine_doom(L, DOOM_ABORTED, ERR_OOM_NODE);
}

/* Messages wait in memory until the script ends, on this shard or another. If memory has run out,
 * there is none for sending them either. */
static bool may_have_messages(const struct exec *x)
{
	return x->sh->post.letters.len > 0 || (x->home && x->home->shipped > 0);
}

static void run_command(lua_State *L, struct exec *y, uint64_t begin_ns)
{
	struct attempt a = { script_run.x, y };
	bool has_written = script_run.is_dirty;
	call_free_reply();
	script_run.is_dirty |= (y->cmd->flags & CMD_WRITE) != 0;
	enum tx_shortage shortage = tx_try(y->sh, attempt, &a);
	y->db = script_run.db; /* as MONITOR shows a SELECT */
	command_count(y, begin_ns);
	settle(L, y, shortage);
	if (exec_lacked_memory(y))
		doom_if_written(L, has_written || may_have_messages(script_run.x));
}

/* ---- errors that count ---- */

/* The last error of a command. Whether it is the script's reply, and counts as that, is known at
 * the end only. */
static struct {
	const void *object; /* NULL: none */
	char text[ERROR_TEXT_MAX];
	size_t len;
} last_error;

void call_settle_error(const void *reply)
{
	const struct exec_host *host = script_run.x->host;
	if (last_error.object && last_error.object != reply && host)
		host->failed(host->arg, last_error.text, last_error.len);
	last_error.object = NULL;
}

/* The error's object is at the top of the stack. */
static void note_error(lua_State *L, const char *text, size_t len)
{
	call_settle_error(NULL);
	last_error.object = lua_topointer(L, -1);
	last_error.len = len < ERROR_TEXT_MAX ? len : ERROR_TEXT_MAX;
	memcpy(last_error.text, text, last_error.len);
}

static int fail(lua_State *L, const char *text, bool is_raised)
{
	engine_push_error(L, text);
	return is_raised ? lua_error(L) : 1;
}

/* Is the first word in capitals? */
static bool has_code(const char *text)
{
	return strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == strcspn(text, " ");
}

/* In RESP3, the conversion to Lua and back changes more than the form of nil. */
static void note_tail_call(lua_State *L, const struct exec *y)
{
	struct coordinator *c = coordinator_of(y);
	if (c)
		c->is_tail_call = c->may_refer && c->may_guess && y->resp == 2 &&
				  L == script_run.engine->L && script_is_tail_call(L);
}

/* A string that the script only returns becomes its reply without being copied. */
static bool returns_string(lua_State *L)
{
	struct script_run *run = &script_run;
	const struct buf reply = call.reply;
	if (reply.data[0] != '$' || reply.data[1] == '-' || spill_has(reply.data) ||
	    run->x->reply->len != 0 || L != run->engine->L || !script_is_tail_call(L))
		return false;
	call.reply = *run->x->reply;
	*run->x->reply = reply;
	run->has_reply = true;
	return true;
}

static int run_call(lua_State *L, bool is_raised)
{
	struct script_run *run = &script_run;
	int n = lua_gettop(L);
	if (!run->x || run->is_loading)
		return fail(L, "redis.call/pcall can only be called inside a script invocation",
			    is_raised);
	uint64_t begin_ns = engine_look(L);
	if (n == 0)
		return fail(L, NO_ARGUMENTS, is_raised);
	if (!call_read_args(L, n))
		return fail(L, BAD_ARGUMENT, is_raised);
	struct exec y = *run->x;
	y.waiting = NULL; /* what is not there is answered nil */
	y.cmd = find();
	y.argv = call.argv;
	y.argc = call.argc;
	y.db = run->db;
	y.resp = run->resp;
	y.hashed = y.hashed_end;
	y.reply = &call.reply;
	y.is_error = false;
	y.in_script = true;
	y.is_reply_unused = script_is_result_unused(L);
	const char *error = refusal(y.cmd, &y);
	if (error) {
		if (y.cmd)
			y.sh->page->stats.commands[y.cmd->id].rejected++;
		if (strcmp(error, ERR_OOM_NODE) == 0)
			doom_if_written(L, run->is_dirty);
		char text[SCRIPT_ERROR_MAX];
		snprintf(text, sizeof(text), "%s%s", has_code(error) ? "-" : "", error);
		engine_push_error(L, text);
		error = has_code(error) ? error : "ERR ";
		note_error(L, error, strlen(error));
		return is_raised ? lua_error(L) : 1;
	}
	note_tail_call(L, &y);
	run_command(L, &y, begin_ns);
	if (y.is_reply_direct) {
		buf_append(run->x->reply, call.reply.data, call.reply.len);
		run->has_reply = true;
		return 0;
	}
	if (y.is_reply_unused ? call.reply.data[0] != '-' : returns_string(L))
		return 0;
	lua_settop(L, 0);
	convert_reply(L, call.reply.data, call.reply.len);
	if (call.reply.data[0] != '-')
		return 1;
	note_error(L, call.reply.data + 1, call.reply.len - 1);
	return is_raised ? lua_error(L) : 1;
}

int api_call(lua_State *L)
{
	return run_call(L, true);
}

int api_pcall(lua_State *L)
{
	return run_call(L, false);
}
