/* Tells whether the caller of a C function discards its results. Lua's API does not, so this reads
 * the private call frame of Lua 5.3; script_frame_check() verifies the layout. */
#include "bulkhead/base/panic.h"
#include "script-local.h"

/* The beginning of Lua's struct CallInfo. */
struct frame {
	void *words[8];
	short results; /* that the caller wants; LUA_MULTRET: all */
};

bool script_is_result_unused(lua_State *L)
{
	lua_Debug ar;
	return lua_getstack(L, 0, &ar) && ((const struct frame *)(void *)ar.i_ci)->results == 0;
}

static int probe(lua_State *L)
{
	if (script_is_result_unused(L) != (lua_toboolean(L, 1) != 0))
		panic("the linked Lua does not have the call frames of version 5.3");
	return 0;
}

void script_frame_check(lua_State *L)
{
	for (int results = LUA_MULTRET; results <= 1; results++) {
		int top = lua_gettop(L);
		lua_pushcfunction(L, probe);
		lua_pushboolean(L, results == 0);
		lua_call(L, 1, results);
		lua_settop(L, top);
	}
}
