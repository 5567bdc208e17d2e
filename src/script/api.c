/* The table `redis` but for redis.call() and redis.register_function(). */
#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/script/script.h"
#include "engine.h"

enum { LOG_TEXT_MAX = 1024 };

enum repl { REPL_NONE = 0, REPL_AOF = 1, REPL_REPLICA = 2, REPL_ALL = 3 };

enum script_log { SCRIPT_LOG_DEBUG, SCRIPT_LOG_VERBOSE, SCRIPT_LOG_NOTICE, SCRIPT_LOG_WARNING };

/* {err = …} or {ok = …} of one string. */
static int error_reply(lua_State *L)
{
	if (lua_gettop(L) != 1 || lua_type(L, 1) != LUA_TSTRING) {
		engine_push_error(L, "wrong number or type of arguments");
		return 1;
	}
	/* A text with a blank in it has its code in front. */
	const char *text = lua_tostring(L, 1);
	if (*text != '-')
		text = lua_pushfstring(L, "-%s", text);
	engine_push_error(L, text);
	return 1;
}

static int status_reply(lua_State *L)
{
	if (lua_gettop(L) != 1 || lua_type(L, 1) != LUA_TSTRING) {
		engine_push_error(L, "wrong number or type of arguments");
		return 1;
	}
	lua_createtable(L, 0, 1);
	lua_insert(L, 1);
	lua_setfield(L, 1, "ok");
	return 1;
}

static void write_log(enum script_log level, const char *text, size_t len)
{
	int n = len < LOG_TEXT_MAX ? (int)len : LOG_TEXT_MAX;
	switch (level) {
	case SCRIPT_LOG_DEBUG:
	case SCRIPT_LOG_VERBOSE:
		log_debug("script: %.*s", n, text);
		break;
	case SCRIPT_LOG_NOTICE:
		log_info("script: %.*s", n, text);
		break;
	case SCRIPT_LOG_WARNING:
		log_warn("script: %.*s", n, text);
		break;
	}
}

static int api_log(lua_State *L)
{
	int n = lua_gettop(L);
	size_t len;
	if (n < 2)
		return engine_raise(L, "redis.log() requires two arguments or more.");
	if (!lua_isnumber(L, 1))
		return engine_raise(L, "First argument must be a number (log level).");
	lua_Number level = lua_tonumber(L, 1);
	if (!(level >= SCRIPT_LOG_DEBUG && level <= SCRIPT_LOG_WARNING))
		return engine_raise(L, "Invalid log level.");
	luaL_Buffer b;
	luaL_buffinit(L, &b);
	for (int i = 2; i <= n; i++) {
		const char *text = lua_isstring(L, i) ? lua_tolstring(L, i, &len) : NULL;
		if (!text)
			continue;
		if (i > 2)
			luaL_addchar(&b, ' ');
		luaL_addlstring(&b, text, len);
	}
	luaL_pushresult(&b);
	const char *text = lua_tolstring(L, -1, &len);
	write_log((enum script_log)level, text, len);
	return 0;
}

static int setresp(lua_State *L)
{
	if (lua_gettop(L) != 1)
		return engine_raise(L, "redis.setresp() requires one argument.");
	lua_Number resp = lua_tonumber(L, 1);
	if (resp < 2 || resp >= 4)
		return engine_raise(L, "RESP version must be 2 or 3.");
	script_run.resp = (int)resp;
	return 0;
}

/* Effects always go where they have to. */
static int set_repl(lua_State *L)
{
	if (lua_gettop(L) != 1)
		return engine_raise(L, "redis.set_repl() requires one argument.");
	lua_Number flags = lua_tonumber(L, 1);
	if (flags < REPL_NONE || flags > REPL_ALL)
		return engine_raise(L, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, "
				       "REPL_ALL or REPL_NONE.");
	return 0;
}

static int replicate_commands(lua_State *L)
{
	lua_pushboolean(L, true);
	return 1;
}

/* May the caller's user run the command line? */
static int acl_check_cmd(lua_State *L)
{
	bool unknown_sub = false;
	uint32_t index;
	int n = lua_gettop(L);
	if (n == 0)
		return engine_raise(L, "Please specify at least one argument for this redis lib "
				       "call");
	const struct arg *argv = call_read_args(L, n);
	if (!argv)
		return engine_raise(L, "Lua redis lib command arguments must be strings or "
				       "integers");
	const struct command *cmd = command_find((uint32_t)n, argv, &unknown_sub);
	if (!cmd || unknown_sub)
		return engine_raise(L, "Invalid command passed to redis.acl_check_cmd()");
	lua_pushboolean(L, !script_run.x || permission_judge(&script_run.x->may, cmd, (uint32_t)n,
							     argv, &index) == ACL_ALLOWED);
	return 1;
}

/* There is no debugger. */
static int breakpoint(lua_State *L)
{
	lua_pushboolean(L, false);
	return 1;
}

static int debug(lua_State *L)
{
	(void)L;
	return 0;
}

static const struct {
	const char *name;
	int value;
} numbers[] = {
	{ "LOG_DEBUG", SCRIPT_LOG_DEBUG },
	{ "LOG_VERBOSE", SCRIPT_LOG_VERBOSE },
	{ "LOG_NOTICE", SCRIPT_LOG_NOTICE },
	{ "LOG_WARNING", SCRIPT_LOG_WARNING },
	{ "REPL_NONE", REPL_NONE },
	{ "REPL_AOF", REPL_AOF },
	{ "REPL_SLAVE", REPL_REPLICA },
	{ "REPL_REPLICA", REPL_REPLICA },
	{ "REPL_ALL", REPL_ALL },
};

static struct settings_version version;

void script_set_redis_version(const struct settings *s)
{
	version = settings_redis_version(s);
}

static void add_constants(lua_State *L)
{
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		lua_pushinteger(L, numbers[i].value);
		lua_setfield(L, -2, numbers[i].name);
	}
	lua_pushinteger(L, version.major << 16 | version.minor << 8 | version.patch);
	lua_setfield(L, -2, "REDIS_VERSION_NUM");
	lua_pushfstring(L, "%d.%d.%d", (int)version.major, (int)version.minor, (int)version.patch);
	lua_setfield(L, -2, "REDIS_VERSION");
	lua_pushliteral(L, "bulkhead");
	lua_setfield(L, -2, "SERVER_NAME");
}

void api_open(lua_State *L)
{
	static const luaL_Reg functions[] = {
		{ "call", api_call },
		{ "pcall", api_pcall },
		{ "error_reply", error_reply },
		{ "status_reply", status_reply },
		{ "log", api_log },
		{ "setresp", setresp },
		{ "set_repl", set_repl },
		{ "replicate_commands", replicate_commands },
		{ "acl_check_cmd", acl_check_cmd },
		{ "breakpoint", breakpoint },
		{ "debug", debug },
		{ NULL, NULL },
	};
	luaL_setfuncs(L, functions, 0);
	add_constants(L);
}

void api_open_for_loading(lua_State *L)
{
	static const luaL_Reg functions[] = {
		{ "register_function", api_register_function },
		{ "log", api_log },
		{ NULL, NULL },
	};
	luaL_setfuncs(L, functions, 0);
	add_constants(L);
}
