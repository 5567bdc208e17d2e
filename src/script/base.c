/*
 * The basic functions. Those that Lua 5.1 has and 5.3 has not are written here, and those by which
 * a script could get around the limits or around read-only tables:
 *
 *   load, loadstring   source only, of limited length
 *   setmetatable       marks no object for finalization: a __gc method would run at any time, also
 * in the next script, and no hook can interrupt it collectgarbage     cannot stop or tune the
 * collector next, pairs, rawget, rawset   know protected tables
 */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include <lualib.h>

#include "bulkhead/script/sandbox.h"
#include "script-local.h"

static int base_next(lua_State *L)
{
	luaL_checktype(L, 1, LUA_TTABLE);
	lua_settop(L, 2);
	int table = 1;
	if (script_push_protected(L, 1)) {
		lua_insert(L, 2);
		table = 2;
	}
	if (lua_next(L, table))
		return 2;
	lua_pushnil(L);
	return 1;
}

static int base_pairs(lua_State *L)
{
	luaL_checktype(L, 1, LUA_TTABLE);
	lua_pushcfunction(L, base_next);
	lua_pushvalue(L, 1);
	lua_pushnil(L);
	return 3;
}

static int ipairs_step(lua_State *L)
{
	lua_Integer i = luaL_checkinteger(L, 2);
	luaL_checktype(L, 1, LUA_TTABLE);
	if (i == LUA_MAXINTEGER)
		return 0;
	lua_pushinteger(L, i + 1);
	return lua_rawgeti(L, 1, i + 1) == LUA_TNIL ? 0 : 2;
}

static int base_ipairs(lua_State *L)
{
	luaL_checktype(L, 1, LUA_TTABLE);
	lua_pushcfunction(L, ipairs_step);
	lua_pushvalue(L, 1);
	lua_pushinteger(L, 0);
	return 3;
}

static int base_rawget(lua_State *L)
{
	luaL_checktype(L, 1, LUA_TTABLE);
	luaL_checkany(L, 2);
	lua_settop(L, 2);
	if (script_push_protected(L, 1))
		lua_replace(L, 1);
	lua_rawget(L, 1);
	return 1;
}

static int base_rawset(lua_State *L)
{
	luaL_checktype(L, 1, LUA_TTABLE);
	luaL_checkany(L, 2);
	luaL_checkany(L, 3);
	lua_settop(L, 3);
	if (script_push_protected(L, 1))
		return script_raise_readonly(L);
	lua_rawset(L, 1);
	return 1;
}

static int base_setmetatable(lua_State *L)
{
	int kind = lua_type(L, 2);
	luaL_checktype(L, 1, LUA_TTABLE);
	luaL_argcheck(L, kind == LUA_TNIL || kind == LUA_TTABLE, 2, "nil or table expected");
	lua_settop(L, 2);
	if (script_push_protected(L, 1))
		return script_raise_readonly(L);
	if (luaL_getmetafield(L, 1, "__metatable") != LUA_TNIL)
		return luaL_error(L, "cannot change a protected metatable");
	if (kind == LUA_TNIL) {
		lua_setmetatable(L, 1);
		return 1;
	}
	/* Lua looks for __gc at this moment only: it is taken out and put back. */
	lua_pushliteral(L, "__gc");
	lua_pushvalue(L, -1);
	bool finalizes = lua_rawget(L, 2) != LUA_TNIL;
	if (finalizes) {
		lua_pushvalue(L, 3);
		lua_pushnil(L);
		lua_rawset(L, 2);
	}
	lua_pushvalue(L, 2);
	lua_setmetatable(L, 1);
	if (finalizes)
		lua_rawset(L, 2);
	lua_settop(L, 1);
	return 1;
}

static int base_collectgarbage(lua_State *L)
{
	static const char *const options[] = { "collect", "count",    "step",       "stop",
					       "restart", "setpause", "setstepmul", NULL };
	enum { COLLECT, COUNT, STEP, STOP, RESTART, SET_PAUSE, SET_STEP_MULTIPLIER };
	int option = luaL_checkoption(L, 1, "collect", options);
	luaL_optinteger(L, 2, 0);
	switch (option) {
	case COLLECT:
		lua_pushinteger(L, lua_gc(L, LUA_GCCOLLECT, 0));
		return 1;
	case COUNT:
		lua_pushnumber(L, lua_gc(L, LUA_GCCOUNT, 0) +
					  (double)lua_gc(L, LUA_GCCOUNTB, 0) / 1024);
		return 1;
	case STEP:
		lua_pushboolean(L, lua_gc(L, LUA_GCSTEP, 0));
		return 1;
	case SET_PAUSE:
	case SET_STEP_MULTIPLIER:
		/* The collector is the server's; a script is told Lua's defaults. */
		lua_pushinteger(L, 200);
		return 1;
	default:
		lua_pushinteger(L, 0);
		return 1;
	}
}

static int base_gcinfo(lua_State *L)
{
	lua_pushinteger(L, lua_gc(L, LUA_GCCOUNT, 0));
	return 1;
}

/* unpack(list [, first [, last]]) */
static int base_unpack(lua_State *L)
{
	luaL_checktype(L, 1, LUA_TTABLE);
	lua_Integer first = luaL_optinteger(L, 2, 1);
	lua_Integer last =
		lua_isnoneornil(L, 3) ? (lua_Integer)lua_rawlen(L, 1) : luaL_checkinteger(L, 3);
	if (first > last)
		return 0;
	uint64_t count = (uint64_t)last - (uint64_t)first; /* one less, so that it cannot wrap */
	if (count >= INT_MAX || !lua_checkstack(L, (int)count + 1))
		return luaL_error(L, "too many results to unpack");
	for (lua_Integer i = first; i < last; i++)
		lua_rawgeti(L, 1, i);
	lua_rawgeti(L, 1, last);
	return (int)count + 1;
}

static int base_tonumber(lua_State *L)
{
	int base = lua_isnoneornil(L, 2) ? 10 : (int)luaL_checkinteger(L, 2);
	if (base == 10) {
		luaL_checkany(L, 1);
		int is_number;
		lua_Number number = lua_tonumberx(L, 1, &is_number);
		if (is_number)
			lua_pushnumber(L, number);
		else
			lua_pushnil(L);
		return 1;
	}
	const char *text = luaL_checkstring(L, 1);
	luaL_argcheck(L, 2 <= base && base <= 36, 2, "base out of range");
	char *end;
	unsigned long number = strtoul(text, &end, base);
	bool is_number = end != text && end[strspn(end, " \t\n\v\f\r")] == '\0';
	if (is_number)
		lua_pushnumber(L, (lua_Number)number);
	else
		lua_pushnil(L);
	return 1;
}

/* --- errors ----------------------------------------------------------------------------------- */

/*
 * Redis' functions raise tables whose field err has the message. To pcall()'s caller the message is
 * shown alone; of other tables, what the field is follows the table.
 */
static int finish_pcall(lua_State *L, int status, lua_KContext context)
{
	(void)context;
	if (status == LUA_OK || status == LUA_YIELD) {
		lua_pushboolean(L, true);
		lua_replace(L, 1);
		return lua_gettop(L);
	}
	lua_pushboolean(L, false);
	lua_insert(L, -2);
	if (!lua_istable(L, -1))
		return 2;
	luaL_checkstack(L, 2, "too many values");
	lua_getfield(L, -1, "err");
	if (!lua_isstring(L, -1))
		return 3;
	lua_remove(L, -2);
	return 2;
}

static int base_pcall(lua_State *L)
{
	luaL_checkany(L, 1);
	luaL_checkstack(L, 2, "too many values");
	lua_pushnil(L); /* the place of the first result */
	lua_insert(L, 1);
	int status = lua_pcallk(L, lua_gettop(L) - 2, LUA_MULTRET, 0, 0, finish_pcall);
	return finish_pcall(L, status, 0);
}

static lua_CFunction lua_xpcall;

/* Runs where the error was raised. In a hook that is without any hook, so nothing could end it. */
static int handle_error(lua_State *L)
{
	lua_Debug frame;
	if (lua_getstack(L, 0, &frame) && lua_getinfo(L, "n", &frame) &&
	    strcmp(frame.namewhat, "hook") == 0)
		return 1;
	lua_pushvalue(L, lua_upvalueindex(1));
	lua_insert(L, 1);
	lua_call(L, 1, 1);
	return 1;
}

static int base_xpcall(lua_State *L)
{
	luaL_checktype(L, 2, LUA_TFUNCTION);
	lua_pushvalue(L, 2);
	lua_pushcclosure(L, handle_error, 1);
	lua_replace(L, 2);
	return lua_xpcall(L);
}

/* --- compiling -------------------------------------------------------------------------------- */

/* Pushes what the function at index 1 returns, piece by piece, as one string. */
static int read_pieces(lua_State *L)
{
	struct outbuf text;
	outbuf_init(&text, L);
	for (;;) {
		size_t len = 0;
		lua_pushvalue(L, 1);
		lua_call(L, 0, 1);
		if (!lua_isnil(L, -1) && !lua_isstring(L, -1))
			luaL_error(L, "reader function must return a string");
		const char *piece = lua_tolstring(L, -1, &len);
		if (len == 0)
			break;
		if (len > SCRIPT_CHUNK_MAX - text.len)
			luaL_error(L, "chunk too long");
		outbuf_add(&text, piece, len);
		lua_pop(L, 1);
	}
	lua_pop(L, 1);
	outbuf_push(&text);
	return 1;
}

static int finish_load(lua_State *L, const char *name, int environment)
{
	size_t len;
	const char *text = lua_tolstring(L, -1, &len);
	if (len > SCRIPT_CHUNK_MAX)
		return luaL_error(L, "chunk too long");
	if (script_sandbox_load(L, text, len, name) != LUA_OK) {
		lua_pushnil(L);
		lua_insert(L, -2);
		return 2;
	}
	if (environment != 0) {
		lua_pushvalue(L, environment);
		lua_setupvalue(L, -2, 1);
	}
	return 1;
}

/* load(function or text [, name [, mode [, environment]]]); the mode is always "t". */
static int base_load(lua_State *L)
{
	int environment = lua_isnone(L, 4) ? 0 : 4;
	bool is_text = lua_type(L, 1) == LUA_TSTRING;
	if (!is_text)
		luaL_checktype(L, 1, LUA_TFUNCTION);
	const char *name = luaL_optstring(L, 2, is_text ? lua_tostring(L, 1) : "=(load)");
	lua_settop(L, 4);
	if (is_text) {
		lua_pushvalue(L, 1);
		return finish_load(L, name, environment);
	}
	/* An error of the reader is answered, not raised. */
	lua_pushcfunction(L, read_pieces);
	lua_pushvalue(L, 1);
	if (lua_pcall(L, 1, 1, 0) != LUA_OK) {
		lua_pushnil(L);
		lua_insert(L, -2);
		return 2;
	}
	return finish_load(L, name, environment);
}

static int base_loadstring(lua_State *L)
{
	const char *text = luaL_checkstring(L, 1);
	const char *name = luaL_optstring(L, 2, text);
	lua_pushvalue(L, 1);
	return finish_load(L, name, 0);
}

void script_open_base(lua_State *L)
{
	static const char *const names[] = { "_VERSION", "assert", "error",    "getmetatable",
					     "rawequal", "select", "tostring", "type",
					     "xpcall",   NULL };
	static const luaL_Reg own[] = {
		{ "collectgarbage", base_collectgarbage },
		{ "gcinfo", base_gcinfo },
		{ "ipairs", base_ipairs },
		{ "load", base_load },
		{ "loadstring", base_loadstring },
		{ "next", base_next },
		{ "pairs", base_pairs },
		{ "pcall", base_pcall },
		{ "rawget", base_rawget },
		{ "rawset", base_rawset },
		{ "setmetatable", base_setmetatable },
		{ "tonumber", base_tonumber },
		{ "unpack", base_unpack },
		{ NULL, NULL },
	};
	script_pick(L, luaopen_base, names, own);
	lua_getfield(L, -1, "xpcall");
	lua_xpcall = lua_tocfunction(L, -1);
	lua_pop(L, 1);
	lua_pushcfunction(L, base_xpcall);
	lua_setfield(L, -2, "xpcall");
}
