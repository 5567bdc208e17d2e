/* Libraries of functions.
 *
 * A library is its text, kept in the arenas of all shards with the names and flags of its functions
 * (store/scripts.h). FUNCTION LOAD runs it once to learn what it registers, and has every shard
 * store the result. A worker that is asked for a function for the first time runs the library once
 * more, in its own state; so what a library keeps in local variables is a worker's, and lasts until
 * the library is removed or replaced, or the state is made anew.
 *
 * The globals of a library are a table of its own kind: while its body runs it holds nothing but
 * `redis` with redis.register_function(); afterwards reading falls through to the globals of
 * functions. All libraries of a state share it.
 */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/command/run.h"
#include "bulkhead/command/script_store.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/script/sandbox.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "engine.h"

enum { NAME_MAX_BYTES = 1024 };
#define LOAD_TIMEOUT_NS 500000000ull /* of CPU: a busy machine must not fail a reload */

#define CHUNK_NAME "@user_function"
#define BAD_NAME \
	"Library names can only contain letters, numbers, or underscores(_) and must be at least " \
	"one character long"

/* Their addresses are keys of the registry: the globals of libraries, what these are while a
 * library is loaded, and the functions of each library by push_key(). */
static const char globals_key, loading_key, libraries_key;

/* The library whose body runs. */
static struct {
	const uint8_t *code; /* behind the first line */
	uint32_t len;
	const struct library *stored; /* NULL: FUNCTION LOAD is about to store it */
	struct buf functions;         /* struct library_function, name and text of each */
	uint32_t count;
	uint64_t number; /* of the state that has been opened */
} loading;

/* What library_follow() has last seen. */
static struct {
	uint64_t changes;
	bool has_loaded; /* since then; the library's transaction may have been rolled back */
} followed;

/* A serial alone could come again after a rollback. */
static void push_key(lua_State *L, const struct library *lib)
{
	char key[sizeof(lib->serial) + sizeof(lib->sha)] = { 0 };
	if (lib) {
		memcpy(key, &lib->serial, sizeof(lib->serial));
		memcpy(key + sizeof(lib->serial), lib->sha, sizeof(lib->sha));
	}
	lua_pushlstring(L, key, sizeof(key));
}

/* ---- the globals of libraries ---- */

/* In a new state. */
static void open(lua_State *L)
{
	luaL_checkstack(L, 8, NULL);
	lua_newtable(L);
	lua_rawsetp(L, LUA_REGISTRYINDEX, &libraries_key);
	lua_newtable(L);
	lua_newtable(L);
	api_open_for_loading(L);
	script_sandbox_refuse_unknown(L, -1);
	script_sandbox_protect_table(L);
	lua_pushvalue(L, -1);
	lua_setfield(L, -3, "server");
	lua_setfield(L, -2, "redis");
	script_sandbox_refuse_unknown(L, -1);
	lua_rawsetp(L, LUA_REGISTRYINDEX, &loading_key);
	lua_newtable(L);
	script_sandbox_protect_table(L);
	lua_rawsetp(L, LUA_REGISTRYINDEX, &globals_key);
	loading.number = function_engine.number;
}

/* What the globals of libraries show: those of functions, or those for loading. */
static void show_globals(lua_State *L, bool is_loading)
{
	lua_rawgetp(L, LUA_REGISTRYINDEX, &globals_key);
	lua_getmetatable(L, -1);
	if (is_loading)
		lua_rawgetp(L, LUA_REGISTRYINDEX, &loading_key);
	else
		lua_pushglobaltable(L);
	lua_setfield(L, -2, "__index");
	lua_pop(L, 2);
}

/* ---- redis.register_function ---- */

struct registration {
	int callback;   /* index on the stack, 0: none */
	int name, text; /* likewise */
	uint32_t flags;
};

static void read_flags(lua_State *L, struct registration *r)
{
	if (!lua_istable(L, -1))
		(void)engine_raise(L, "flags argument to redis.register_function must be a table "
				      "representing function flags");
	for (lua_Integer i = 1;; i++) {
		size_t len;
		lua_rawgeti(L, -1, i);
		int type = lua_type(L, -1);
		if (type == LUA_TNIL)
			break;
		const char *word = type == LUA_TSTRING ? lua_tolstring(L, -1, &len) : NULL;
		uint32_t flag = word ? script_flag_of(word, len) : 0;
		if (flag == 0)
			(void)engine_raise(L, "unknown flag given");
		r->flags |= flag;
		lua_pop(L, 1);
	}
	lua_pop(L, 2);
}

/* Pushes an argument in the table at 1, and returns its index. Returns 0 if it is absent. */
static int push_named(lua_State *L, const char *name)
{
	lua_pushstring(L, name);
	if (lua_rawget(L, 1) != LUA_TNIL)
		return lua_gettop(L);
	lua_pop(L, 1);
	return 0;
}

static void require_named(lua_State *L, bool is_valid, const char *name, const char *type)
{
	const char *format = "%s argument given to redis.register_function must be a %s";
	if (!is_valid)
		(void)engine_raise(L, lua_pushfstring(L, format, name, type));
}

static void read_table(lua_State *L, struct registration *r)
{
	static const char *const names[] = { "function_name", "description", "callback", "flags" };
	if (!lua_istable(L, 1))
		(void)engine_raise(L,
				   "calling redis.register_function with a single argument is only "
				   "applicable to Lua table (representing named arguments).");
	lua_pushnil(L);
	while (lua_next(L, 1)) {
		bool is_known = false;
		if (lua_type(L, -2) != LUA_TSTRING)
			(void)engine_raise(
				L, "named argument key given to redis.register_function is not "
				   "a string");
		for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
			is_known |= strcmp(lua_tostring(L, -2), names[i]) == 0;
		if (!is_known)
			(void)engine_raise(L, "unknown argument given to redis.register_function");
		lua_pop(L, 1);
	}
	r->name = push_named(L, "function_name");
	require_named(L, !r->name || lua_isstring(L, -1), "function_name", "string");
	r->text = push_named(L, "description");
	require_named(L, !r->text || lua_isstring(L, -1), "description", "string");
	r->callback = push_named(L, "callback");
	require_named(L, !r->callback || lua_isfunction(L, -1), "callback", "function");
	if (push_named(L, "flags"))
		read_flags(L, r);
	if (r->name == 0)
		(void)engine_raise(L, "redis.register_function must get a function name argument");
	if (r->callback == 0)
		(void)engine_raise(L, "redis.register_function must get a callback argument");
}

static void read_two(lua_State *L, struct registration *r)
{
	if (!lua_isstring(L, 1))
		(void)engine_raise(L, "first argument to redis.register_function must be a string");
	if (!lua_isfunction(L, 2))
		(void)engine_raise(L,
				   "second argument to redis.register_function must be a function");
	r->name = 1;
	r->callback = 2;
}

static bool is_name(const char *p, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		if (!isalnum((unsigned char)p[i]) && p[i] != '_')
			return false;
	}
	return len > 0 && len <= NAME_MAX_BYTES;
}

/* Pushes the name in lower case: it is compared without regard to case. */
static void push_lower(lua_State *L, const void *name, size_t len)
{
	char lower[NAME_MAX_BYTES];
	for (size_t i = 0; i < len; i++)
		lower[i] = (char)tolower(((const unsigned char *)name)[i]);
	lua_pushlstring(L, lower, len);
}

static void note_function(lua_State *L, const struct registration *r)
{
	size_t name_len, text_len = 0;
	const char *name = lua_tolstring(L, r->name, &name_len);
	const char *text = r->text ? lua_tolstring(L, r->text, &text_len) : NULL;
	struct library_function f = { .flags = r->flags,
				      .name_len = (uint32_t)name_len,
				      .text_len = (uint32_t)text_len,
				      .has_text = text != NULL };
	if (loading.functions.len + sizeof(f) + name_len + text_len > SCRIPT_BYTES_MAX ||
	    loading.count == FUNCTIONS_MAX)
		(void)engine_raise(L, "too many functions in the library");
	buf_append(&loading.functions, &f, sizeof(f));
	buf_append(&loading.functions, name, name_len);
	buf_append(&loading.functions, text, text_len);
	loading.count++;
}

int api_register_function(lua_State *L)
{
	struct registration r = { .flags = 0 };
	size_t len;
	int n = lua_gettop(L);
	luaL_checkstack(L, 12, NULL);
	if (!script_run.x || !script_run.is_loading)
		return engine_raise(L,
				    "redis.register_function can only be called on FUNCTION LOAD "
				    "command");
	if (n < 1 || n > 2)
		return engine_raise(L, "wrong number of arguments to redis.register_function");
	if (n == 1)
		read_table(L, &r);
	else
		read_two(L, &r);
	const char *name = lua_tolstring(L, r.name, &len);
	if (!is_name(name, len))
		return engine_raise(L, BAD_NAME);
	/* The table of the library's functions. */
	lua_rawgetp(L, LUA_REGISTRYINDEX, &libraries_key);
	push_key(L, loading.stored);
	lua_rawget(L, -2);
	push_lower(L, name, len);
	lua_pushvalue(L, -1);
	lua_rawget(L, -3);
	if (!lua_isnil(L, -1))
		return engine_raise(L, "Function already exists in the library");
	lua_pop(L, 1);
	lua_pushvalue(L, r.callback);
	lua_rawset(L, -3);
	note_function(L, &r);
	return 0;
}

/* ---- running the body ---- */

static void forget(lua_State *L, const struct library *lib)
{
	lua_rawgetp(L, LUA_REGISTRYINDEX, &libraries_key);
	push_key(L, lib);
	lua_pushnil(L);
	lua_rawset(L, -3);
	lua_pop(L, 1);
}

/* Pushes the library's functions by name, in a table; nil if this state does not know it. */
static void push_known(lua_State *L, const struct library *lib)
{
	luaL_checkstack(L, 8, NULL);
	if (loading.number != function_engine.number)
		open(L);
	lua_rawgetp(L, LUA_REGISTRYINDEX, &libraries_key);
	push_key(L, lib);
	lua_rawget(L, -2);
	lua_remove(L, -2);
}

/* Runs the body of the library in `loading`, which then is known. Raises errors. */
static void run_body(lua_State *L)
{
	struct script_run *run = &script_run;
	bool was_loading = run->is_loading;
	push_known(L, loading.stored);
	lua_pop(L, 1);
	buf_clear(&loading.functions);
	loading.count = 0;
	int status = script_sandbox_load(L, (const char *)loading.code, loading.len, CHUNK_NAME);
	if (status != LUA_OK)
		(void)luaL_error(L, "Error compiling function: %s", lua_tostring(L, -1));
	lua_rawgetp(L, LUA_REGISTRYINDEX, &libraries_key);
	push_key(L, loading.stored);
	lua_newtable(L);
	lua_rawset(L, -3);
	lua_pop(L, 1);
	followed.has_loaded = true;
	lua_rawgetp(L, LUA_REGISTRYINDEX, &globals_key);
	if (lua_setupvalue(L, -2, 1) == NULL)
		lua_pop(L, 1); /* the body names no global */
	run->is_loading = true;
	run->deadline_ns = clock_thread_cpu_ns() + LOAD_TIMEOUT_NS;
	show_globals(L, true);
	status = lua_pcall(L, 0, 0, 0);
	show_globals(L, false);
	run->is_loading = was_loading;
	if (status != LUA_OK) {
		forget(L, loading.stored);
		(void)lua_error(L);
	}
}

void library_push_function(lua_State *L, const struct library *lib, const void *name, size_t len)
{
	push_known(L, lib);
	if (lua_isnil(L, -1)) {
		struct script_line line;
		uint32_t skip;
		script_line_read(library_code(lib), lib->code_len, &line, &skip);
		loading.code = library_code(lib) + skip;
		loading.len = lib->code_len - skip;
		loading.stored = lib;
		run_body(L);
		push_known(L, lib);
		lua_remove(L, -2);
	}
	push_lower(L, name, len);
	lua_rawget(L, -2);
	lua_remove(L, -2);
	if (!lua_isfunction(L, -1))
		(void)luaL_error(L, "the library does not register this function any more");
}

/* ---- libraries that are gone ---- */

/* Keeps only the functions of the libraries in the list at 1. Returns whether there were others. */
static int keep_stored(lua_State *L)
{
	int64_t gone = 0;
	lua_rawgetp(L, LUA_REGISTRYINDEX, &libraries_key);
	for (lua_pushnil(L); lua_next(L, 2); lua_pop(L, 1))
		gone++;
	if (gone == 0)
		return 0; /* none has been called */
	lua_newtable(L);
	for (const struct library *lib = lua_touserdata(L, 1); lib; lib = lib->next) {
		push_key(L, lib);
		lua_pushvalue(L, -1);
		lua_rawget(L, 2);
		gone -= !lua_isnil(L, -1);
		lua_rawset(L, 3);
	}
	lua_rawsetp(L, LUA_REGISTRYINDEX, &libraries_key);
	lua_pushboolean(L, gone > 0);
	return 1;
}

void library_follow(const struct shard *sh)
{
	const struct scripts *s = scripts_of(sh);
	lua_State *L = function_engine.L;
	if (s->library_changes == followed.changes && !followed.has_loaded)
		return;
	followed.changes = s->library_changes;
	followed.has_loaded = false;
	if (!L || loading.number != function_engine.number)
		return;
	lua_pushcfunction(L, keep_stored);
	lua_pushlightuserdata(L, s->libraries);
	if (s->function_count == 0 || lua_pcall(L, 1, 1, 0) != LUA_OK) {
		engine_close(&function_engine);
		return;
	}
	bool has_dropped = lua_toboolean(L, -1);
	lua_pop(L, 1);
	if (has_dropped)
		heap_collect(&function_engine);
}

/* ---- FUNCTION LOAD ---- */

/* The name and the engine in the library's first line; false with the error answered. */
static bool read_line(struct exec *x, const struct arg *code, struct script_line *line,
		      uint32_t *skip)
{
	const char *error = NULL;
	char text[256];
	if (code->len < 2 || memcmp(code->ptr, "#!", 2) != 0)
		error = "Missing library metadata";
	else if (memchr(code->ptr, '\n', code->len) == NULL)
		error = "Invalid library metadata";
	script_line_read(code->ptr, code->len, line, skip);
	/* The words of a library's line are fewer than those of a script's. */
	const char *option = strstr(line->error, "option: ");
	if (!error && option) {
		snprintf(text, sizeof(text), "Invalid metadata value given: %s", option + 8);
		error = text;
	} else if (!error && line->has_flags) {
		error = "Invalid metadata value given: flags";
	} else if (!error && line->error[0]) {
		error = line->error;
	} else if (!error && !line->name) {
		error = "Library name was not given";
	}
	if (error)
		exec_errorf(x, "ERR %s", error);
	return error == NULL;
}

/* In quotes or not. */
static void unquote(struct script_line *line)
{
	const uint8_t *p = line->name;
	uint32_t n = line->name_len;
	if (n >= 2 && (p[0] == '"' || p[0] == '\'') && p[n - 1] == p[0]) {
		line->name++;
		line->name_len -= 2;
	}
}

static bool check_line(struct exec *x, const struct script_line *line)
{
	if (!is_name((const char *)line->name, line->name_len)) {
		exec_errorf(x, "ERR " BAD_NAME);
		return false;
	}
	if (line->engine_len != 3 || strncasecmp((const char *)line->engine, "lua", 3) != 0) {
		exec_errorf(x, "ERR Engine '%.*s' not found",
			    line->engine_len < 64 ? (int)line->engine_len : 64,
			    (const char *)line->engine);
		return false;
	}
	return true;
}

static int run_new_body(lua_State *L)
{
	run_body(L);
	forget(L, NULL); /* until it is called */
	return 0;
}

/* Learns what the library registers; false with the error answered. */
static bool learn(struct exec *x, const struct arg *code, uint32_t skip)
{
	loading.code = code->ptr + skip;
	loading.len = code->len - skip;
	loading.stored = NULL;
	script_run_reset(x, &function_engine, "load");
	(void)engine_state(&function_engine);
	bool is_done = engine_try(run_new_body);
	script_run.x = NULL;
	const char *error = script_run.error, *compiling = strstr(error, "Error compiling");
	if (!is_done && script_run.lacks_memory)
		exec_error(x, ERR_OOM_NODE);
	else if (!is_done && compiling)
		exec_errorf(x, "ERR %s", compiling);
	else if (!is_done)
		exec_errorf(x, "ERR Error registering functions: %s", error);
	else if (loading.count == 0)
		exec_error(x, "ERR No functions registered");
	return !x->is_error;
}

/* Is no function of it one of another library's? `replaced` may be NULL. */
static bool has_no_clash(struct exec *x, const struct library *replaced)
{
	const char *p = loading.functions.data;
	for (uint32_t i = 0; i < loading.count; i++) {
		struct library_function f, other;
		memcpy(&f, p, sizeof(f));
		const char *name = p + sizeof(f);
		const struct library *lib =
			libraries_find_function(x->sh, name, f.name_len, &other);
		if (lib && lib != replaced) {
			exec_errorf(x, "ERR Function %.*s already exists", (int)f.name_len, name);
			return false;
		}
		p += sizeof(f) + f.name_len + f.text_len;
	}
	return true;
}

/* For the library in `loading`. `replaced` may be NULL. */
static bool has_room(struct exec *x, const struct script_line *line, const struct arg *code,
		     const struct library *replaced)
{
	uint64_t bytes = (uint64_t)line->name_len + code->len + loading.functions.len;
	uint64_t freed = replaced ? replaced->data_len : 0;
	return bytes <= freed || heap_may_keep_code(x, bytes - freed);
}

static bool put(struct exec *x, const struct script_line *line, const struct arg *code)
{
	struct buf data = { 0 };
	struct library_head h = { line->name_len, code->len, loading.count };
	buf_append(&data, line->name, line->name_len);
	buf_append(&data, code->ptr, code->len);
	buf_append(&data, loading.functions.data, loading.functions.len);
	const struct arg argv[] = { arg_of_text("shard_function_put"),
				    { (const uint8_t *)&h, sizeof(h) },
				    { (const uint8_t *)data.data, (uint32_t)data.len } };
	bool is_done = command_run_or_abort(x, COMMAND_shard_function_put, 3, argv);
	buf_free(&data);
	return is_done;
}

/* Loads one library everywhere; false with the error answered. */
static bool load(struct exec *x, const struct arg *code, bool may_replace, struct script_line *line)
{
	uint8_t sha[HASH_SHA1_SIZE];
	uint32_t skip;
	if (code->len > SCRIPT_BYTES_MAX) {
		exec_error(x, ERR_SCRIPT_TOO_LONG);
		return false;
	}
	if (!read_line(x, code, line, &skip))
		return false;
	unquote(line);
	if (!check_line(x, line))
		return false;
	const struct library *old = libraries_find(x->sh, line->name, line->name_len);
	hash_sha1(code->ptr, code->len, sha);
	/* A client that loads it on every node may find that its first request has arrived. */
	may_replace |= old && replicated_merges_libraries(x->sh) &&
		       memcmp(old->sha, sha, sizeof(sha)) == 0;
	if (old && !may_replace) {
		/* Redis quotes it in one of the two commands only. */
		const char *quote = x->cmd->id == COMMAND_function_load ? "'" : "";
		exec_errorf(x, "ERR Library %s%.*s%s already exists", quote, (int)line->name_len,
			    (const char *)line->name, quote);
		return false;
	}
	return learn(x, code, skip) && has_no_clash(x, old) && has_room(x, line, code, old) &&
	       put(x, line, code);
}

/* Which names are taken is judged by this shard's copy. False: not now. */
static bool knows_names(struct exec *x)
{
	(void)script_find_again(x);
	return !x->is_error && !x->needs_all;
}

void script_run_function_load(struct exec *x)
{
	struct script_line line;
	bool may_replace = false;
	uint32_t i = 2;
	if (!knows_names(x))
		return;
	for (; i + 1 < x->argc; i++) {
		if (!arg_is(&x->argv[i], "replace")) {
			exec_errorf(x, "ERR Unknown option given: %.*s",
				    x->argv[i].len < 128 ? (int)x->argv[i].len : 128,
				    (const char *)x->argv[i].ptr);
			return;
		}
		may_replace = true;
	}
	if (load(x, &x->argv[i], may_replace, &line))
		resp_write_bulk(x->reply, line.name, line.name_len);
}

/* ---- FUNCTION RESTORE ---- */

enum policy { POLICY_APPEND, POLICY_FLUSH, POLICY_REPLACE, POLICY_UNKNOWN };

static enum policy policy_of(const struct exec *x)
{
	if (x->argc == 3 || arg_is(&x->argv[3], "append"))
		return POLICY_APPEND;
	if (arg_is(&x->argv[3], "flush"))
		return POLICY_FLUSH;
	return arg_is(&x->argv[3], "replace") ? POLICY_REPLACE : POLICY_UNKNOWN;
}

static bool flush_everywhere(struct exec *x)
{
	const struct arg argv[] = { arg_of_text("function"), arg_of_text("flush") };
	return command_run_or_abort(x, COMMAND_function_flush, 2, argv);
}

/* What went before is undone with the rest. */
static void restore(struct exec *x, const uint8_t *at, const uint8_t *end, bool may_replace)
{
	struct buf code = { 0 };
	struct script_line line;
	int r;
	while ((r = library_dump_next(&at, end, &code)) > 0) {
		const struct arg a = { (const uint8_t *)code.data, (uint32_t)code.len };
		if (!load(x, &a, may_replace, &line))
			break;
		buf_clear(&code);
	}
	buf_free(&code);
	if (r < 0)
		exec_error(x, "ERR failed loading functions from the payload");
	x->is_aborted |= x->is_error;
}

void script_run_function_restore(struct exec *x)
{
	const uint8_t *end;
	enum policy policy = policy_of(x);
	if (!knows_names(x))
		return;
	if (x->argc > 4)
		exec_error(x,
			   "ERR unknown subcommand or wrong number of arguments for 'restore'. Try "
			   "FUNCTION HELP.");
	else if (policy == POLICY_UNKNOWN)
		exec_error(
			x,
			"ERR Wrong restore policy given, value should be either FLUSH, APPEND or "
			"REPLACE.");
	else if (!library_dump_is_valid(&x->argv[2], &end))
		exec_error(x, "ERR DUMP payload version or checksum are wrong");
	else if (policy != POLICY_FLUSH || flush_everywhere(x))
		restore(x, x->argv[2].ptr, end, policy == POLICY_REPLACE);
	if (!x->is_error)
		resp_write_ok(x->reply);
}
