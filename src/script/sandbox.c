/*
 * Puts the environment together. Everything is allow-listed by name: what a later Lua adds to a
 * library does not appear by itself.
 */
#include <time.h>

#include <lualib.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/script/sandbox.h"
#include "script-local.h"

/* A fixed seed for Lua's string hash, so that pairs(), cjson and cmsgpack visit the keys of a table
 * in the same order in every process, as in Lua 5.1. Scripts that compare encoded records need it.
 *
 * lua_newstate() derives the seed by hashing some addresses and the time. That is the only call of
 * luaS_hash() from outside its own object file, and so the only one that the linker redirects here
 * (see numbers.c). */
unsigned __wrap_luaS_hash(const char *bytes, size_t len, unsigned seed);
unsigned __wrap_luaS_hash(const char *bytes, size_t len, unsigned seed)
{
	(void)bytes;
	(void)len;
	(void)seed;
	return 0; /* stored data depends on the order: never change this */
}

void script_pick(lua_State *L, lua_CFunction opener, const char *const *names, const luaL_Reg *own)
{
	luaL_checkstack(L, 4, "opening a library");
	lua_newtable(L);
	lua_pushcfunction(L, opener);
	lua_call(L, 0, 1);
	for (; *names != NULL; names++) {
		lua_getfield(L, -1, *names);
		lua_setfield(L, -3, *names);
	}
	lua_pop(L, 1);
	luaL_setfuncs(L, own, 0);
}

/*
 * CPU time of the process. clock() would do, but its answer wraps in programs with 32-bit clocks,
 * and this states which system call it is: one that the worker's filter allows.
 */
static int os_clock(lua_State *L)
{
	struct timespec now;
	if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now) != 0)
		return luaL_error(L, "the clock cannot be read");
	lua_pushnumber(L, (double)now.tv_sec + (double)now.tv_nsec / 1e9);
	return 1;
}

/* redis.sha1hex(); like all of Redis' own functions it raises a table. */
static int redis_sha1hex(lua_State *L)
{
	if (lua_gettop(L) != 1) {
		lua_newtable(L);
		lua_pushliteral(L, "ERR wrong number of arguments");
		lua_setfield(L, -2, "err");
		return lua_error(L);
	}
	size_t len = 0;
	const char *text = lua_tolstring(L, 1, &len);
	uint8_t digest[HASH_SHA1_SIZE];
	char hex[2 * HASH_SHA1_SIZE + 1];
	hash_sha1(text != NULL ? text : "", len, digest);
	num_format_hex(hex, digest, sizeof(digest));
	lua_pushlstring(L, hex, 2 * HASH_SHA1_SIZE);
	return 1;
}

/* Strings find their methods in the library's allow-listed table, not in that of Lua's opener. */
static void set_string_metatable(lua_State *L)
{
	lua_pushliteral(L, "");
	lua_newtable(L);
	lua_getfield(L, -3, "string");
	lua_setfield(L, -2, "__index");
	lua_setmetatable(L, -2);
	lua_pop(L, 1);
}

void script_sandbox_open(lua_State *L)
{
	static const luaL_Reg os[] = { { "clock", os_clock }, { NULL, NULL } };
	static const luaL_Reg redis[] = { { "sha1hex", redis_sha1hex }, { NULL, NULL } };
	static const struct {
		const char *name;
		void (*open)(lua_State *L);
	} libraries[] = {
		{ "coroutine", script_open_coroutine },
		{ "table", script_open_table },
		{ "string", script_open_string },
		{ "math", script_open_math },
		{ "bit", script_open_bit },
		{ "struct", script_open_struct },
		{ "cjson", script_open_cjson },
		{ "cmsgpack", script_open_cmsgpack },
	};

	luaL_checkstack(L, 8, "opening the sandbox");
	script_numbers_check(L);
	script_frame_check(L);
	script_open_base(L);
	for (size_t i = 0; i < sizeof(libraries) / sizeof(libraries[0]); i++) {
		libraries[i].open(L);
		lua_setfield(L, -2, libraries[i].name);
	}
	luaL_newlib(L, os);
	lua_setfield(L, -2, "os");
	luaL_newlib(L, redis);
	lua_setfield(L, -2, "redis");
	lua_pushvalue(L, -1);
	lua_setfield(L, -2, "_G");
	set_string_metatable(L);
	lua_rawseti(L, LUA_REGISTRYINDEX, LUA_RIDX_GLOBALS);
}
