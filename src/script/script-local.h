/* What the files of this folder share. All of it may raise Lua errors; none of it blocks. */
#ifndef BULKHEAD_SCRIPT_SCRIPT_LOCAL_H
#define BULKHEAD_SCRIPT_SCRIPT_LOCAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <lauxlib.h>
#include <lua.h>

/* Numbers, numbers.c. */
#define SCRIPT_NUMBER_MAX 32
#define SCRIPT_NUMBER_DIGITS 14
/* Like strtod(3), but faster for whole numbers. */
double script_parse_number(const char *text, char **end);
/* Writes `number` as Lua 5.1 does, terminated; returns the length. Raises nothing. */
size_t script_format_number(char text[SCRIPT_NUMBER_MAX], double number);
/* `number` without its fraction; what does not fit becomes INT64_MIN, as x86-64's conversion does
 * it, on which Lua 5.1 relies. */
int64_t script_truncate(double number);
/* Panics if Lua was linked without the functions of numbers.c. */
void script_numbers_check(lua_State *L);

/* Call frames, frame.c. */
/* In a C function: returns true if it was called as a statement. Raises nothing. */
bool script_is_result_unused(lua_State *L);
/* Returns true if the script ends by returning the running C function's result. L is the engine's
 * main thread. */
bool script_is_tail_call(lua_State *L);
/* Panics if the function above does not work with the linked Lua. */
void script_frame_check(lua_State *L);

/* The coroutine that runs, or the main thread; NULL: no script runs. Read by a signal handler.
 * coroutine.c */
extern lua_State *volatile script_thread;

/* Protected tables, protect.c. */
/*
 * If the value at `index` is a protected table, pushes the table that it stands for and returns
 * true; else pushes nothing.
 */
bool script_push_protected(lua_State *L, int index);
/* Raises "Attempt to modify a readonly table", without a position, as Redis does from C functions.
 */
int script_raise_readonly(lua_State *L);

/*
 * How deep data may be nested that a C function follows by recursion, whatever a script asks for:
 * it keeps the C stack below a megabyte. Redis' limits come from its Lua's stack, and are lower.
 */
#define SCRIPT_NESTING_MAX 4000

/* Bytes in the making, in a userdata of the state: an error leaves nothing behind. */
struct outbuf {
	lua_State *L;
	char *data;
	size_t len;
	size_t cap;
	int slot; /* the stack index of the userdata */
};

/* Pushes the userdata, which has to stay at its place in the stack as long as the buffer is used.
 */
void outbuf_init(struct outbuf *b, lua_State *L);
/* Makes room for `n` bytes more; returns where to write them. The caller adds to `len`. */
char *outbuf_reserve(struct outbuf *b, size_t n);
void outbuf_add(struct outbuf *b, const void *bytes, size_t n);
static inline void outbuf_add_byte(struct outbuf *b, int byte)
{
	if (b->len == b->cap)
		outbuf_reserve(b, 1);
	b->data[b->len++] = (char)byte;
}
/* Pushes the bytes as a string. */
void outbuf_push(const struct outbuf *b);

/* The libraries. Each pushes its table. */
void script_open_base(lua_State *L);
void script_open_coroutine(lua_State *L);
void script_open_table(lua_State *L);
void script_open_string(lua_State *L);
void script_open_math(lua_State *L);
void script_open_bit(lua_State *L);
void script_open_struct(lua_State *L);
void script_open_cjson(lua_State *L);
void script_open_cmsgpack(lua_State *L);

/*
 * Calls Lua's opener of a library and pushes a table with those of its members that `names`, which
 * a NULL ends, lists, and with the functions of `own`.
 */
void script_pick(lua_State *L, lua_CFunction opener, const char *const *names, const luaL_Reg *own);

/* string.format() as Lua 5.1 has it. */
int script_format(lua_State *L);
/* string.gsub() and string.gmatch() likewise. Their upvalue is Lua's string.find(). */
int script_gsub(lua_State *L);
int script_gmatch(lua_State *L);

#endif
