/*
 * The string library. Patterns are Lua's; what is written here differs between Lua 5.1 and 5.3, or
 * could keep a worker busy for nothing. dump() is not there, as nothing loads what it makes.
 */
#include <string.h>

#include <lualib.h>

#include "script-local.h"

/* The longest string that Lua itself would make, far above what any allocator of a script gives. */
#define STRING_MAX ((size_t)1 << 40)

static int string_rep(lua_State *L)
{
	size_t len;
	const char *text = luaL_checklstring(L, 1, &len);
	lua_Integer count = luaL_checkinteger(L, 2);
	if (count <= 0 || len == 0) {
		lua_pushliteral(L, "");
		return 1;
	}
	if ((uint64_t)count > STRING_MAX / len)
		return luaL_error(L, "resulting string too large");
	luaL_Buffer result;
	size_t total = len * (size_t)count;
	char *to = luaL_buffinitsize(L, &result, total);
	for (size_t at = 0; at < total; at += len)
		memcpy(to + at, text, len);
	luaL_pushresultsize(&result, total);
	return 1;
}

/* find() and match(), the upvalue: a start behind the end is the end, where 5.3 finds nothing. */
static int string_search(lua_State *L)
{
	size_t len;
	luaL_checklstring(L, 1, &len);
	if (lua_isnumber(L, 3) && lua_tonumber(L, 3) > (double)len + 1) {
		lua_pushnumber(L, (double)len + 1);
		lua_replace(L, 3);
	}
	return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

/* Makes `function`, which calls the library's own, the member `name` of the table on top. */
static void wrap_member(lua_State *L, const char *name, lua_CFunction function)
{
	lua_getfield(L, -1, name);
	lua_pushcclosure(L, function, 1);
	lua_setfield(L, -2, name);
}

void script_open_string(lua_State *L)
{
	static const char *const names[] = { "byte",  "char",    "find", "len",   "lower",
					     "match", "reverse", "sub",  "upper", NULL };
	static const luaL_Reg own[] = {
		{ "format", script_format },
		{ "rep", string_rep },
		{ NULL, NULL },
	};
	static const luaL_Reg over_find[] = {
		{ "gmatch", script_gmatch },
		{ "gsub", script_gsub },
		{ NULL, NULL },
	};

	script_pick(L, luaopen_string, names, own);
	lua_getfield(L, -1, "find");
	luaL_setfuncs(L, over_find, 1);
	lua_getfield(L, -1, "gmatch");
	lua_setfield(L, -2, "gfind");
	wrap_member(L, "find", string_search);
	wrap_member(L, "match", string_search);
}
