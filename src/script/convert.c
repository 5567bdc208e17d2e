/* Replies as Lua values, and Lua values as replies.
 *
 *   RESP               Lua                              RESP                 Lua
 *   +OK                {ok = "OK"}                      null (2 / 3)         false / nil
 *   -ERR x             {err = "ERR x"}                  boolean              boolean
 *   :1                 1                                double               {double = 1.5}
 *   bulk string        string                           big number           {big_number = "1"}
 *   array              table from 1 on                  verbatim string      {verbatim_string = …}
 *   map                {map = {…}}                      set                  {set = {x = true, …}}
 *
 * and back the same way; a table without one of these fields is an array up to its first nil, a
 * number loses its fraction, and what RESP has no word for is null.
 */
#include <math.h>
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "engine.h"
#include "script-local.h"

enum {
	DEPTH_MAX = RESP_DEPTH_MAX - 8, /* of a reply: EXEC may put it into another one */
	STACK_SLOTS = 8,                /* that one level takes */
	LOOK_EVERY = 1024,              /* values */
	LOOK_EVERY_BYTES = 1 << 20,
	REPLY_BYTES_MAX = 512 << 20,
};

/* ---- to Lua ---- */

static const char *push_one(lua_State *L, const char *p, const char *end, unsigned depth);

static void push_field(lua_State *L, const char *field)
{
	lua_createtable(L, 0, 1);
	lua_insert(L, -2);
	lua_setfield(L, -2, field);
}

static int broken(lua_State *L)
{
	return luaL_error(L, "the reply cannot be read");
}

static const char *push_array(lua_State *L, const char *p, const char *end, int64_t n,
			      unsigned depth)
{
	lua_createtable(L, n < INT32_MAX ? (int)n : 0, 0);
	for (int64_t i = 1; i <= n; i++) {
		p = push_one(L, p, end, depth + 1);
		lua_rawseti(L, -2, i);
	}
	return p;
}

static const char *push_map(lua_State *L, const char *p, const char *end, int64_t n, bool is_set,
			    unsigned depth)
{
	lua_newtable(L);
	for (int64_t i = 0; i < n; i++) {
		p = push_one(L, p, end, depth + 1);
		if (is_set)
			lua_pushboolean(L, true);
		else
			p = push_one(L, p, end, depth + 1);
		if (lua_isnil(L, -2))
			lua_pop(L, 2); /* no key of a table */
		else
			lua_rawset(L, -3);
	}
	push_field(L, is_set ? "set" : "map");
	return p;
}

static void push_verbatim(lua_State *L, const char *text, size_t len)
{
	lua_createtable(L, 0, 2);
	lua_pushlstring(L, text, len < 3 ? len : 3);
	lua_setfield(L, -2, "format");
	lua_pushlstring(L, len < 4 ? "" : text + 4, len < 4 ? 0 : len - 4);
	lua_setfield(L, -2, "string");
	push_field(L, "verbatim_string");
}

static void push_line(lua_State *L, char type, const char *text, size_t len)
{
	double v;
	if (type == ',') {
		lua_pushnumber(L, num_parse_double(text, len, &v) ? v : NAN);
		push_field(L, "double");
		return;
	}
	lua_pushlstring(L, text, len);
	push_field(L, type == '+' ? "ok" : type == '-' ? "err" : "big_number");
}

static void push_null(lua_State *L)
{
	if (script_run.resp == 3)
		lua_pushnil(L);
	else
		lua_pushboolean(L, false);
}

static const char *push_one(lua_State *L, const char *p, const char *end, unsigned depth)
{
	struct resp_head h;
	if (resp_read_head(p, (size_t)(end - p), &h) != RESP_READ_DONE || depth > RESP_DEPTH_MAX)
		(void)broken(L);
	luaL_checkstack(L, STACK_SLOTS, "the reply is nested too deeply");
	const char *text = p + 1;
	p += h.bytes;
	if (h.is_nil) {
		push_null(L);
		return p;
	}
	switch (h.type) {
	case ':':
		lua_pushinteger(L, h.value);
		return p;
	case '#':
		lua_pushboolean(L, h.value != 0);
		return p;
	case '$':
		lua_pushlstring(L, p, (size_t)h.value);
		return p + h.value + 2;
	case '=':
		push_verbatim(L, p, (size_t)h.value);
		return p + h.value + 2;
	case '*':
	case '>':
		return push_array(L, p, end, h.value, depth);
	case '~':
	case '%':
		return push_map(L, p, end, h.value, h.type == '~', depth);
	case '|': /* attributes are left out */
		p = push_map(L, p, end, h.value, false, depth);
		lua_pop(L, 1);
		return push_one(L, p, end, depth);
	default:
		push_line(L, h.type, text, (size_t)h.value);
		return p;
	}
}

void convert_reply(lua_State *L, const char *p, size_t n)
{
	(void)push_one(L, p, p + n, 0);
}

/* ---- to RESP ---- */

struct writing {
	struct buf *out;
	size_t look_at; /* length of the reply at which to look again */
	unsigned values;
};

static void write_one(lua_State *L, struct writing *w, unsigned depth);

/* Before `n` bytes more. A table that holds a long string many times is a long reply. A script
 * whose reply is refused is undone, so that the error is true. */
static void ask_for_room(lua_State *L, struct writing *w, size_t n)
{
	size_t len = w->out->len + n;
	if (++w->values % LOOK_EVERY == 0 || len > w->look_at) {
		engine_look(L);
		w->look_at = len + LOOK_EVERY_BYTES;
	}
	if (len > REPLY_BYTES_MAX)
		(void)engine_doom(L, DOOM_ABORTED,
				  "ERR the script's reply is too long: at most 512 MiB");
	if (!memory_allows_reply(script_run.x->sh, w->out, n))
		(void)engine_doom(L, DOOM_ABORTED, ERR_OOM_NODE);
}

static void write_bool(lua_State *L, struct writing *w)
{
	bool v = lua_toboolean(L, -1);
	if (script_run.resp == 3)
		resp_write_bool(w->out, script_run.x->resp, v);
	else if (v)
		resp_write_int(w->out, 1);
	else
		resp_write_nil(w->out, script_run.x->resp);
}

/* Pushes the field of the table at the top; false, with nothing pushed, unless it is a `type`. */
static bool has_field(lua_State *L, const char *name, int type)
{
	lua_pushstring(L, name);
	lua_rawget(L, -2);
	if (lua_type(L, -1) == type)
		return true;
	lua_pop(L, 1);
	return false;
}

/* The pairs, or members, of the table at the top, which is taken off. */
static void write_pairs(lua_State *L, struct writing *w, bool is_set, unsigned depth)
{
	size_t begin = w->out->len, n = 0;
	int resp = script_run.x->resp;
	lua_pushnil(L);
	while (lua_next(L, -2)) {
		if (is_set)
			lua_pop(L, 1);
		lua_pushvalue(L, is_set ? -1 : -2);
		write_one(L, w, depth + 1);
		lua_pop(L, 1);
		if (!is_set) {
			write_one(L, w, depth + 1);
			lua_pop(L, 1);
		}
		n++;
	}
	resp_insert_head(w->out, begin, resp, is_set ? '~' : '%', n);
	lua_pop(L, 1);
}

static void write_line(lua_State *L, struct writing *w, bool is_error)
{
	size_t len;
	const char *text = lua_tolstring(L, -1, &len);
	ask_for_room(L, w, len);
	if (is_error) {
		script_run.x->is_error |= w->out->len == 0;
		resp_write_error_n(w->out, text, len);
	} else {
		resp_write_simple(w->out, text);
	}
	lua_pop(L, 1);
}

/* A line's end inside would end the reply. */
static void write_big_number(lua_State *L, struct writing *w)
{
	const char *digits = luaL_gsub(L, lua_tostring(L, -1), "\r", " ");
	digits = luaL_gsub(L, digits, "\n", " ");
	ask_for_room(L, w, strlen(digits));
	resp_write_big_number(w->out, script_run.x->resp, digits, strlen(digits));
	lua_pop(L, 3);
}

/* {verbatim_string = {format = "txt", string = "…"}}; the inner table is at the top. */
static bool write_verbatim(lua_State *L, struct writing *w)
{
	size_t len, format_len;
	char format[4] = { 0 };
	if (!has_field(L, "string", LUA_TSTRING))
		return false;
	lua_insert(L, -2);
	if (!has_field(L, "format", LUA_TSTRING)) {
		lua_remove(L, -2);
		return false;
	}
	const char *text = lua_tolstring(L, -3, &len), *f = lua_tolstring(L, -1, &format_len);
	memcpy(format, f, format_len < 3 ? format_len : 3);
	ask_for_room(L, w, len);
	resp_write_verbatim(w->out, script_run.x->resp, format, text, len);
	lua_pop(L, 3);
	return true;
}

static void write_array(lua_State *L, struct writing *w, unsigned depth)
{
	size_t begin = w->out->len, n = 0;
	for (;; n++) {
		lua_rawgeti(L, -1, (lua_Integer)n + 1);
		bool is_end = lua_isnil(L, -1);
		if (!is_end)
			write_one(L, w, depth + 1);
		lua_pop(L, 1);
		if (is_end)
			break;
	}
	resp_insert_head(w->out, begin, script_run.x->resp, '*', n);
}

static void write_table(lua_State *L, struct writing *w, unsigned depth)
{
	int resp = script_run.x->resp;
	if (has_field(L, "err", LUA_TSTRING)) {
		write_line(L, w, true);
	} else if (has_field(L, "ok", LUA_TSTRING)) {
		write_line(L, w, false);
	} else if (has_field(L, "double", LUA_TNUMBER)) {
		resp_write_double(w->out, resp, lua_tonumber(L, -1));
		lua_pop(L, 1);
	} else if (has_field(L, "map", LUA_TTABLE)) {
		write_pairs(L, w, false, depth);
	} else if (has_field(L, "set", LUA_TTABLE)) {
		write_pairs(L, w, true, depth);
	} else if (has_field(L, "big_number", LUA_TSTRING)) {
		write_big_number(L, w);
	} else if (!has_field(L, "verbatim_string", LUA_TTABLE)) {
		write_array(L, w, depth);
	} else if (!write_verbatim(L, w)) {
		lua_pop(L, 1);
		write_array(L, w, depth);
	}
}

static void write_one(lua_State *L, struct writing *w, unsigned depth)
{
	size_t len;
	const char *text;
	ask_for_room(L, w, 0);
	if (depth > DEPTH_MAX || !lua_checkstack(L, STACK_SLOTS)) {
		resp_write_error(w->out, "ERR reached lua stack limit");
		return;
	}
	switch (lua_type(L, -1)) {
	case LUA_TSTRING:
		text = lua_tolstring(L, -1, &len);
		ask_for_room(L, w, len);
		resp_write_bulk(w->out, text, len);
		break;
	case LUA_TBOOLEAN:
		write_bool(L, w);
		break;
	case LUA_TNUMBER:
		resp_write_int(w->out, script_truncate(lua_tonumber(L, -1)));
		break;
	case LUA_TTABLE:
		write_table(L, w, depth);
		break;
	default:
		resp_write_nil(w->out, script_run.x->resp);
		break;
	}
}

void convert_value(lua_State *L)
{
	struct writing w = { .out = script_run.x->reply };
	write_one(L, &w, 0);
}
