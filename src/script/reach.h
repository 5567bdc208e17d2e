/* Proves that a script can access only the shards of its declared keys (ADR 48). */
#ifndef BULKHEAD_SCRIPT_REACH_H
#define BULKHEAD_SCRIPT_REACH_H

#include <lua.h>

#include "bulkhead/command/exec.h"

/* Analyses the compiled script at the top of the stack, and leaves it there. Raises no Lua errors.
 * SCRIPT_REACH_ANY means that there is no proof. */
enum script_reach reach_analyse(lua_State *L);

#endif
