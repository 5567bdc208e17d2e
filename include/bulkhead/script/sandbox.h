/*
 * The world that a script sees: Lua 5.3 made to look like the Lua 5.1 of Redis 7, with its
 * libraries, and nothing that reaches outside of the interpreter. What differs is listed in
 * docs/use/SCRIPTS.md.
 *
 * Only the worker uses it. Nothing here blocks. All memory is taken from the state's allocator, so
 * all functions raise a Lua error when that refuses: call them in protected mode, or with a panic
 * handler that ends the process.
 *
 * The order: script_sandbox_open(), add the engine's own functions to the globals and to the table
 * `redis`, script_sandbox_protect(). From then on nothing that a script does changes what the next
 * script finds, except the settings of cjson.
 */
#ifndef BULKHEAD_SCRIPT_SANDBOX_H
#define BULKHEAD_SCRIPT_SANDBOX_H

#include <stddef.h>

typedef struct lua_State lua_State;

/* The longest text that load() and loadstring() compile. */
#define SCRIPT_CHUNK_MAX ((size_t)64 << 20)

/*
 * Makes the fresh state `L` the environment of scripts: the basic functions, string, table, math,
 * os (clock alone), coroutine, bit, struct, cjson, cmsgpack, and redis with sha1hex alone. Leaves
 * the stack as it was. Panics if the state's Lua does not treat numbers as Lua 5.1 does: then the
 * program was linked without the interpositions of numbers.c.
 */
void script_sandbox_open(lua_State *L);

/*
 * Makes the globals, every table among them, and the metatable of strings read-only, and lets the
 * use of an unknown global be an error. Once per state, after everything was added. Chunks that
 * were compiled before keep an environment that is not protected.
 */
void script_sandbox_protect(lua_State *L);

/*
 * Replaces the table at the top of the stack by a read-only one that stands for it. For tables that
 * the engine adds after script_sandbox_protect().
 */
void script_sandbox_protect_table(lua_State *L);

/*
 * Takes the value at the top of the stack off it and makes it the global `name` of a protected
 * state, for KEYS and ARGV. nil removes the global.
 */
void script_sandbox_set_global(lua_State *L, const char *name);
/* Pushes the table behind the protected globals, which no script may get hold of. */
void script_sandbox_push_globals(lua_State *L);

/*
 * Compiles the `len` bytes of source at `text` and pushes the function, whose environment is the
 * globals; `name` is Lua's chunk name ("@user_script"). Source only: precompiled code is refused.
 * Returns LUA_OK, or another status of lua_load() with a message pushed instead. Raises no error.
 */
int script_sandbox_load(lua_State *L, const char *text, size_t len, const char *name);

/* Makes it an error to read a name that the table at `index` lacks, as for an unknown global. */
void script_sandbox_refuse_unknown(lua_State *L, int index);

#endif
