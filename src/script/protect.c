/*
 * Read-only tables. Lua has none, so a protected table is an empty one that stands for the real
 * one: reading falls through to it by __index, and writing, which never finds a key there, raises
 * an error by
 * __newindex. Its metatable is hidden by __metatable and knows the real table under a key that no
 * script can make. The functions that look at tables directly (next, pairs, rawget, rawset,
 * setmetatable: base.c) ask script_push_protected().
 *
 * The globals are a protected table, too, and the environment of every chunk that is compiled
 * later.
 */
#include "bulkhead/base/panic.h"
#include "bulkhead/script/sandbox.h"
#include "script-local.h"

/* Their addresses are keys. */
static const char stands_for, real_globals;

int script_raise_readonly(lua_State *L)
{
	lua_pushliteral(L, "Attempt to modify a readonly table");
	return lua_error(L);
}

static int refuse_write(lua_State *L)
{
	return luaL_error(L, "Attempt to modify a readonly table");
}

static int refuse_unknown_global(lua_State *L)
{
	/* Tables may have any key; only names are worth a message. */
	const char *name = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : "?";
	return luaL_error(L, "Script attempted to access nonexistent global variable '%s'", name);
}

void script_sandbox_refuse_unknown(lua_State *L, int index)
{
	index = lua_absindex(L, index);
	lua_createtable(L, 0, 1);
	lua_pushcfunction(L, refuse_unknown_global);
	lua_setfield(L, -2, "__index");
	lua_setmetatable(L, index);
}

bool script_push_protected(lua_State *L, int index)
{
	if (!lua_istable(L, index) || !lua_getmetatable(L, index))
		return false;
	luaL_checkstack(L, 1, "too many values");
	if (lua_rawgetp(L, -1, &stands_for) == LUA_TTABLE) {
		lua_remove(L, -2);
		return true;
	}
	lua_pop(L, 2);
	return false;
}

/* Replaces the table at the top of the stack by one that stands for it; `view` is the stack index
 * of what getmetatable() shall answer, or 0 for an empty protected table. */
static void protect_table(lua_State *L, int view)
{
	lua_newtable(L);
	lua_createtable(L, 0, 4);
	lua_pushvalue(L, -3);
	lua_setfield(L, -2, "__index");
	lua_pushcfunction(L, refuse_write);
	lua_setfield(L, -2, "__newindex");
	lua_pushvalue(L, -3);
	lua_rawsetp(L, -2, &stands_for);
	if (view != 0)
		lua_pushvalue(L, view);
	else
		lua_pushboolean(L, false);
	lua_setfield(L, -2, "__metatable");
	lua_setmetatable(L, -2);
	lua_remove(L, -2);
}

/* ("").x is looked up in the real table; what getmetatable("") answers is a picture of the
 * metatable. */
static void protect_strings(lua_State *L, int globals)
{
	lua_pushliteral(L, "");
	int has_metatable = lua_getmetatable(L, -1);
	BH_ASSERT(has_metatable);
	lua_newtable(L);
	lua_getfield(L, globals, "string");
	lua_setfield(L, -2, "__index");
	protect_table(L, 0);
	lua_setfield(L, -2, "__metatable");
	lua_pop(L, 2);
}

static void protect_members(lua_State *L, int globals, int view)
{
	lua_pushnil(L);
	while (lua_next(L, globals)) {
		if (!lua_istable(L, -1)) {
			lua_pop(L, 1);
			continue;
		}
		protect_table(L, view);
		lua_pushvalue(L, -2);
		lua_insert(L, -2);
		lua_rawset(L, globals); /* an existing key: the traversal goes on */
	}
}

void script_sandbox_protect(lua_State *L)
{
	int top = lua_gettop(L);
	luaL_checkstack(L, 12, "protecting the globals");
	int kind = lua_rawgetp(L, LUA_REGISTRYINDEX, &real_globals);
	BH_ASSERT(kind == LUA_TNIL);
	lua_pushglobaltable(L);
	int globals = lua_gettop(L);
	lua_newtable(L);
	protect_table(L, 0);
	int view = lua_gettop(L);

	lua_pushnil(L);
	lua_setfield(L, globals, "_G");
	protect_members(L, globals, view);
	protect_strings(L, globals);

	script_sandbox_refuse_unknown(L, globals);
	lua_pushvalue(L, globals);
	lua_rawsetp(L, LUA_REGISTRYINDEX, &real_globals);

	lua_pushvalue(L, globals);
	protect_table(L, view);
	lua_pushvalue(L, -1);
	lua_setfield(L, globals, "_G");
	lua_rawseti(L, LUA_REGISTRYINDEX, LUA_RIDX_GLOBALS);
	lua_settop(L, top);
}

void script_sandbox_push_globals(lua_State *L)
{
	int kind = lua_rawgetp(L, LUA_REGISTRYINDEX, &real_globals);
	BH_ASSERT(kind == LUA_TTABLE);
}

void script_sandbox_set_global(lua_State *L, const char *name)
{
	luaL_checkstack(L, 2, "setting a global");
	script_sandbox_push_globals(L);
	lua_pushstring(L, name);
	lua_rotate(L, -3, -1);
	lua_rawset(L, -3);
	lua_pop(L, 1);
}

void script_sandbox_protect_table(lua_State *L)
{
	luaL_checkstack(L, 4, "protecting a table");
	protect_table(L, 0);
}
