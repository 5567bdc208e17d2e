/* Lua states and the running of scripts.
 *
 * Two states: one for EVAL, one for functions, so that a library cannot reach what scripts see.
 * heap.c counts and limits their memory.
 *
 * A script is interrupted now and then to look whether it shall end, and redis.call() looks, too.
 * A script that shall end is doomed: the error that says so is raised again at each step that it
 * takes after having caught it.
 *
 * Errors of Lua are longjmp()s over the C functions between; none of those holds anything. The
 * other longjmp() of a worker, tx_try(), never crosses a frame of Lua: a command runs under a
 * tx_try() of its own (call.c).
 */
#include "engine.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/scope.h"
#include "bulkhead/script/sandbox.h"
#include "bulkhead/script/script.h"
#include "script-local.h"

enum { LOOK_EVERY_NS = 5000000 };

struct script_run script_run;
struct engine script_engine, function_engine;

void script_follow(const struct shard *sh)
{
	static uint64_t seen;
	if (script_run.x)
		return;
	if (sh->scripts_flushed != seen || heap_is_crowded(&script_engine, sh))
		engine_close(&script_engine);
	seen = sh->scripts_flushed;
	library_follow(sh);
	if (heap_is_crowded(&function_engine, sh))
		engine_close(&function_engine);
}

void script_run_reset(struct exec *x, struct engine *e, const char *name)
{
	memset(&script_run, 0, offsetof(struct script_run, error) + 1);
	script_run.x = x;
	script_run.engine = e;
	script_run.name = name;
	script_run.is_function = e == &function_engine;
}

bool script_has_only_read(void)
{
	return !script_run.is_dirty && !script_run.is_loading;
}

uint64_t script_eval_bytes(void)
{
	return script_engine.bytes;
}

uint64_t script_function_bytes(void)
{
	return function_engine.bytes;
}

/* ---- states ---- */

static int on_panic(lua_State *L)
{
	const char *text = lua_tostring(L, -1);
	panic("Lua: %s", text ? text : "an error outside of protected mode");
}

lua_State *engine_state(struct engine *e)
{
	if (e->L)
		return e->L;
	lua_State *L = lua_newstate(heap_allocate, e);
	BH_ASSERT(L != NULL); /* an empty heap is below all its limits (heap.c) */
	lua_atpanic(L, on_panic);
	script_sandbox_open(L);
	lua_getglobal(L, "redis");
	api_open(L);
	lua_pop(L, 1);
	script_sandbox_protect(L);
	lua_getglobal(L, "redis");
	script_sandbox_set_global(L, "server"); /* Valkey's name for it */
	e->L = L;
	e->number++;
	return L;
}

void engine_close(struct engine *e)
{
	if (e->L)
		lua_close(e->L);
	e->L = NULL;
	e->live_bytes = 0;
	e->allowed_bytes = 0;
}

/* ---- errors ---- */

void engine_push_error(lua_State *L, const char *text)
{
	size_t n = strcspn(text, "\r\n");
	luaL_checkstack(L, 3, NULL);
	lua_createtable(L, 0, 1);
	if (*text == '-' && memchr(text, ' ', n) != NULL)
		lua_pushlstring(L, text + 1, n - 1); /* it has a code */
	else
		lua_pushfstring(L, "ERR %s", text + (*text == '-'));
	lua_setfield(L, -2, "err");
}

int engine_raise(lua_State *L, const char *text)
{
	engine_push_error(L, text);
	return lua_error(L);
}

static const char *doom_text(const struct script_run *run)
{
	switch (run->doom) {
	case DOOM_KILLED:
		return run->is_function ? "Script killed by user with FUNCTION KILL."
					: "Script killed by user with SCRIPT KILL.";
	case DOOM_TIMEOUT:
		return "FUNCTION LOAD timeout";
	case DOOM_NEEDS_ALL:
		return "the script runs again with all shards";
	default:
		return run->error;
	}
}

static void hook(lua_State *L, lua_Debug *ar);

/* From here on every step ends in the hook. */
static int fail_doomed(lua_State *L)
{
	lua_sethook(L, hook, LUA_MASKCOUNT | LUA_MASKLINE, 1);
	return luaL_error(L, "%s", doom_text(&script_run));
}

int engine_doom(lua_State *L, enum script_doom doom, const char *text)
{
	struct script_run *run = &script_run;
	run->doom = doom;
	if (text)
		snprintf(run->error, sizeof(run->error), "%s", text);
	return fail_doomed(L);
}

static void look(lua_State *L, uint64_t now)
{
	struct script_run *run = &script_run;
	const struct exec_host *host = run->x->host;
	run->looked_ns = now;
	if (run->doom == DOOM_NONE && run->is_loading && clock_thread_cpu_ns() > run->deadline_ns)
		run->doom = DOOM_TIMEOUT;
	if (run->doom == DOOM_NONE && host && host->script_look(host->arg))
		run->doom = DOOM_KILLED;
	if (run->doom != DOOM_NONE)
		(void)fail_doomed(L);
}

static void hook(lua_State *L, lua_Debug *ar)
{
	(void)ar;
	if (script_run.doom == DOOM_NONE)
		lua_sethook(L, NULL, 0, 0);
	look(L, clock_mono_ns());
}

uint64_t engine_look(lua_State *L)
{
	uint64_t now = clock_mono_ns();
	if (script_run.doom != DOOM_NONE || now - script_run.looked_ns > LOOK_EVERY_NS) {
		look(L, now);
		now = clock_mono_ns();
	}
	return now;
}

/* ---- interrupting ---- */

/* Lua 5.3 pays for a count hook at every instruction: a loop that computes takes nearly twice as
 * long. So there is no hook while a script runs; a timer's signal sets one, which is called at the
 * next instruction and takes itself away. lua_sethook() is made for being called by a signal.
 *
 * The timer goes once and starts itself again only while a script runs, so that short scripts
 * cost no system call each. It counts CPU time, so it never wakes a sleeping worker. */
static timer_t timer;
static volatile sig_atomic_t is_ticking;

/* Calls only what a signal handler may. */
static void start_timer(void)
{
	static const struct itimerspec once = { .it_value.tv_nsec = LOOK_EVERY_NS };
	is_ticking = 1;
	(void)timer_settime(timer, 0, &once, NULL);
}

static void on_signal(int signal)
{
	int saved = errno;
	(void)signal;
	is_ticking = 0;
	if (script_thread != NULL) {
		lua_sethook(script_thread, hook, LUA_MASKCOUNT, 1);
		start_timer();
	}
	errno = saved;
}

/* Once, before the sandbox. */
static void create_timer(void)
{
	struct sigaction action = { .sa_handler = on_signal, .sa_flags = SA_RESTART };
	struct sigevent event = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGALRM };
	if (sigaction(SIGALRM, &action, NULL) != 0 ||
	    timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer) != 0)
		fatal(EX_OSERR, "cannot create the script timer: %s", strerror(errno));
}

/* ---- reporting errors ---- */

/* The error becomes a table with `err`, and with the place where it was raised. */
static int on_error(lua_State *L)
{
	lua_Debug ar;
	bool is_known = lua_getstack(L, 1, &ar) && lua_getinfo(L, "Sl", &ar);
	if (is_known && strcmp(ar.what, "C") == 0)
		is_known = lua_getstack(L, 2, &ar) && lua_getinfo(L, "Sl", &ar);
	luaL_checkstack(L, 4, NULL);
	if (!lua_istable(L, 1)) {
		const char *text = luaL_tolstring(L, 1, NULL);
		lua_createtable(L, 0, 3);
		lua_pushfstring(L, "ERR %s", text);
		lua_setfield(L, -2, "err");
		lua_replace(L, 1);
	}
	lua_settop(L, 1);
	if (is_known && ar.currentline > 0) {
		lua_pushliteral(L, "source");
		lua_pushstring(L, ar.source);
		lua_rawset(L, 1);
		lua_pushliteral(L, "line");
		lua_pushinteger(L, ar.currentline);
		lua_rawset(L, 1);
	}
	return 1;
}

/* What an error says, and where it was raised: "@user_script:1", or nothing. */
struct described {
	char text[SCRIPT_ERROR_MAX];
	char place[192];
};

static int describe(lua_State *L)
{
	struct described *d = lua_touserdata(L, 2);
	if (!lua_istable(L, 1)) {
		snprintf(d->text, sizeof(d->text), "ERR %s", luaL_tolstring(L, 1, NULL));
		return 0;
	}
	lua_pushliteral(L, "err");
	lua_rawget(L, 1);
	const char *text = lua_tostring(L, -1);
	snprintf(d->text, sizeof(d->text), "%s", text ? text : "ERR unknown error");
	lua_pushliteral(L, "source");
	lua_rawget(L, 1);
	lua_pushliteral(L, "line");
	lua_rawget(L, 1);
	const char *source = lua_tostring(L, -2), *line = lua_tostring(L, -1);
	if (source && line)
		snprintf(d->place, sizeof(d->place), "%s:%s", source, line);
	return 0;
}

/* The error at the top of the stack, which is taken off. */
static void read_error(lua_State *L, struct described *d)
{
	*d = (struct described){ .text = "ERR not enough memory" };
	lua_pushcfunction(L, describe);
	lua_insert(L, -2);
	lua_pushlightuserdata(L, d);
	if (lua_pcall(L, 2, 0, 0) != LUA_OK)
		lua_pop(L, 1);
}

/* ---- running ---- */

static engine_push_fn pushing;

/* Calls the script, and then writes what it returns: both may fail. */
static int call_and_reply(lua_State *L)
{
	lua_pushcfunction(L, on_error);
	int args = pushing(L);
	bool has_failed = lua_pcall(L, args, 1, 1) != LUA_OK;
	call_settle_error(lua_topointer(L, -1));
	if (has_failed)
		return lua_error(L);
	if (!script_run.has_reply)
		convert_value(L);
	return 0;
}

/* With room for what stands outside of protected mode; what calls it has never more there. */
static bool call_protected(lua_State *L, lua_CFunction fn, struct described *d)
{
	lua_settop(L, 0);
	lua_pushcfunction(L, fn);
	bool is_done = lua_pcall(L, 0, 0, 0) == LUA_OK;
	if (!is_done)
		read_error(L, d);
	lua_settop(L, 0);
	return is_done;
}

static void begin(struct script_run *run)
{
	const struct exec_host *host = run->x->host;
	run->doom = DOOM_NONE;
	run->has_reply = false;
	run->error[0] = 0;
	run->looked_ns = clock_mono_ns();
	run->engine->cycles = 0;
	script_thread = engine_state(run->engine);
	if (!is_ticking)
		start_timer();
	if (host)
		host->script_begin(host->arg, run->x, run->is_function, run->name, run->looked_ns);
}

static void end(struct script_run *run)
{
	const struct exec_host *host = run->x->host;
	script_thread = NULL;
	lua_sethook(run->engine->L, NULL, 0, 0);
	const char *refusal = host ? host->script_end(host->arg, run->is_dirty) : NULL;
	if (refusal != NULL && (run->doom == DOOM_NONE || run->doom == DOOM_KILLED)) {
		run->doom = DOOM_ABORTED;
		snprintf(run->error, sizeof(run->error), "%s", refusal);
	}
	call_free_reply();
	heap_rest(run->engine, run->x->sh);
}

static void reply_error(const struct script_run *run, const struct described *d)
{
	buf_clear(run->x->reply);
	if (d->place[0])
		exec_errorf(run->x, "%s script: %s, on %s.", d->text, run->name, d->place);
	else
		exec_errorf(run->x, "%s script: %s", d->text, run->name);
}

void engine_run(engine_push_fn push)
{
	struct script_run *run = &script_run;
	struct exec *x = run->x;
	struct described d;
	struct tx_scope scope;
	d.place[0] = 0;
	tx_scope_begin(x->sh, &scope);
	run->scope = &scope;
	begin(run);
	pushing = push;
	bool is_done = call_protected(run->engine->L, call_and_reply, &d);
	if (!is_done && run->lacks_memory && run->doom == DOOM_NONE) {
		run->doom = DOOM_ABORTED;
		snprintf(run->error, sizeof(run->error), "%s", ERR_OOM_NODE);
	}
	end(run);
	switch (run->doom) {
	case DOOM_NEEDS_ALL:
		x->needs_all = true;
		buf_clear(x->reply);
		buf_append_str(x->reply, run->error);
		break;
	case DOOM_ABORTED:
		exec_abort(x, run->error);
		break;
	case DOOM_KILLED:
	case DOOM_TIMEOUT:
		/* Whatever the script, or a coroutine of it, has made of the error. */
		snprintf(d.text, sizeof(d.text), "ERR %.200s", doom_text(run));
		reply_error(run, &d);
		x->is_aborted = true;
		break;
	case DOOM_NONE:
		tx_scope_end(x->sh, &scope);
		if (!is_done)
			reply_error(run, &d);
		break;
	}
	run->scope = NULL;
	run->x = NULL;
}

static lua_CFunction trying;

static int call_tried(lua_State *L)
{
	lua_pushcfunction(L, on_error);
	lua_pushcfunction(L, trying);
	if (lua_pcall(L, 0, 0, 1) != LUA_OK)
		return lua_error(L);
	return 0;
}

bool engine_try(lua_CFunction fn)
{
	struct script_run *run = &script_run;
	struct described d;
	begin(run);
	trying = fn;
	bool is_done = call_protected(run->engine->L, call_tried, &d);
	end(run);
	if (!is_done)
		snprintf(run->error, sizeof(run->error), "%s", d.text);
	return is_done;
}

/* ---- arguments ---- */

static void push_some(lua_State *L, const struct exec *x, uint32_t from, uint32_t to)
{
	lua_createtable(L, (int)(to - from), 0);
	for (uint32_t i = from; i < to; i++) {
		lua_pushlstring(L, (const char *)x->argv[i].ptr, x->argv[i].len);
		lua_rawseti(L, -2, (lua_Integer)(i - from + 1));
	}
}

void engine_push_keys(lua_State *L)
{
	push_some(L, script_run.x, 3, 3 + script_run.keys);
}

void engine_push_values(lua_State *L)
{
	push_some(L, script_run.x, 3 + script_run.keys, script_run.x->argc);
}

bool script_read_numkeys(struct exec *x, const char *not_int, uint32_t *ret)
{
	const struct arg *a = &x->argv[2];
	int64_t n;
	const char *error = NULL;
	if (!num_parse_i64((const char *)a->ptr, a->len, &n))
		error = not_int;
	else if (n > (int64_t)x->argc - 3)
		error = "ERR Number of keys can't be greater than number of args";
	else if (n < 0)
		error = "ERR Number of keys can't be negative";
	if (error)
		exec_error(x, error);
	else
		*ret = (uint32_t)n;
	return error == NULL;
}

/* Why a command that takes memory would be refused, or NULL. */
static const char *memory_refusal(const struct exec *x)
{
	struct exec y = *x;
	y.cmd = &command_table[COMMAND_set];
	return x->host ? x->host->refusal(x->host->arg, &y, x->sh->index, false) : NULL;
}

bool script_prepare(struct exec *x, struct engine *e, const char *name, uint32_t flags)
{
	const bool is_read_only = (x->cmd->flags & CMD_READONLY) != 0;
	bool may_write = !(flags & SCRIPT_NO_WRITES), is_plain = (flags & SCRIPT_IS_PLAIN) != 0;
	if (!is_plain && is_read_only && may_write) {
		exec_error(x, "ERR Can not execute a script with write flag using *_ro command.");
		return false;
	}
	if ((flags & SCRIPT_NO_CLUSTER) && command_is_in_cluster_mode()) {
		exec_error(x, "ERR Can not run script on cluster, 'no-cluster' flag is set.");
		return false;
	}
	bool is_careful = !is_plain && may_write && !(flags & SCRIPT_ALLOW_OOM);
	const char *refusal = is_careful ? memory_refusal(x) : NULL;
	if (!refusal && !is_plain && may_write && x->host)
		refusal = x->host->write_refusal(x->host->arg, x);
	if (refusal) {
		exec_error(x, refusal);
		return false;
	}
	script_run_reset(x, e, name);
	script_run.is_read_only = is_read_only || !may_write;
	script_run.allows_oom = (flags & SCRIPT_ALLOW_OOM) != 0;
	script_run.db = x->db;
	script_run.resp = 2;
	return true;
}

/* ---- start ---- */

void script_start(void)
{
	create_timer();
	command_set_handler(COMMAND_eval, script_run_eval);
	command_set_handler(COMMAND_eval_ro, script_run_eval);
	command_set_handler(COMMAND_evalsha, script_run_evalsha);
	command_set_handler(COMMAND_evalsha_ro, script_run_evalsha);
	command_set_handler(COMMAND_script_load, script_run_load);
	command_set_handler(COMMAND_fcall, script_run_fcall);
	command_set_handler(COMMAND_fcall_ro, script_run_fcall);
	command_set_handler(COMMAND_shard_script_fetch, script_run_fetch);
	command_set_handler(COMMAND_function_load, script_run_function_load);
	command_set_handler(COMMAND_function_restore, script_run_function_restore);
}
