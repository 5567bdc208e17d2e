/* Tells what the caller of a C function does with its results. Lua's API does not, so this reads
 * the private call frame of Lua 5.3; script_frame_check() verifies the layout. */
#include "bulkhead/base/panic.h"
#include "script-local.h"

/* The beginning of Lua's struct CallInfo. */
struct frame {
	void *before[5];
	const uint32_t *next_instruction; /* with FRAME_IS_LUA */
	void *behind[2];
	short results; /* that the caller wants; LUA_MULTRET: all */
	unsigned char status;
};

enum { FRAME_IS_LUA = 1 << 1, OPCODE_MASK = 0x3f };

static const struct frame *frame_at(lua_State *L, int level)
{
	lua_Debug ar;
	return lua_getstack(L, level, &ar) ? (const void *)ar.i_ci : NULL;
}

bool script_is_result_unused(lua_State *L)
{
	const struct frame *own = frame_at(L, 0);
	return own && own->results == 0;
}

static bool is_returned(lua_State *L)
{
	const struct frame *caller = frame_at(L, 1);
	return caller && (caller->status & FRAME_IS_LUA) &&
	       (caller->next_instruction[-1] & OPCODE_MASK) == OP_TAILCALL;
}

/* Level 2 is the engine's function, which has called the script. */
bool script_is_tail_call(lua_State *L)
{
	return is_returned(L) && !frame_at(L, 3);
}

static int probe(lua_State *L)
{
	if (script_is_result_unused(L) != (lua_toboolean(L, 1) != 0) ||
	    is_returned(L) != (lua_toboolean(L, 2) != 0))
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
	if (luaL_loadstring(L, "local f = ... local all = { f() } return f(false, true)") != LUA_OK)
		(void)lua_error(L);
	lua_pushcfunction(L, probe);
	lua_call(L, 1, 0);
}
