/* string.gsub() and string.gmatch() as in Lua 5.1, which unlike 5.3 accepts an empty match directly
 * after another match. Both are loops over Lua's string.find(), their first upvalue.
 *
 * find() is called as a C function, in the caller's frame, so that its errors carry the position in
 * the script. The first stack slots are therefore laid out as its arguments. */
#include <ctype.h>

#include "script-local.h"

enum { SUBJECT = 1, PATTERN, START, IS_PLAIN, REPLACEMENT };

struct match {
	size_t begin, end; /* offsets in the subject */
	int first_capture; /* stack index */
	int captures;
};

/* Searches from an offset. Leaves find()'s results on the stack. */
static bool find(lua_State *L, size_t from, struct match *ret)
{
	lua_pushnumber(L, (double)from + 1);
	lua_replace(L, START);
	int results = lua_tocfunction(L, lua_upvalueindex(1))(L);
	if (results < 2)
		return false;
	luaL_checkstack(L, 3, "too many captures");
	ret->begin = (size_t)lua_tonumber(L, -results) - 1;
	ret->end = (size_t)lua_tonumber(L, 1 - results);
	ret->captures = results - 2;
	ret->first_capture = lua_gettop(L) - ret->captures + 1;
	return true;
}

/* A pattern without captures captures the whole match. */
static void ensure_capture(lua_State *L, struct match *m)
{
	if (m->captures > 0)
		return;
	lua_pushlstring(L, lua_tostring(L, SUBJECT) + m->begin, m->end - m->begin);
	m->captures = 1;
}

static size_t next_start(const struct match *m)
{
	return m->end > m->begin ? m->end : m->end + 1;
}

/* ---- gsub ---- */

static void add_match(struct outbuf *out, const struct match *m)
{
	outbuf_add(out, lua_tostring(out->L, SUBJECT) + m->begin, m->end - m->begin);
}

static void add_value(struct outbuf *out, int index)
{
	size_t len;
	const char *text = lua_tolstring(out->L, index, &len);
	outbuf_add(out, text, len);
}

static void add_capture(struct outbuf *out, const struct match *m, int number)
{
	if (number == 0 || (number == 1 && m->captures == 0))
		add_match(out, m);
	else if (number <= m->captures)
		add_value(out, m->first_capture + number - 1);
	else
		luaL_error(out->L, "invalid capture index");
}

/* '%' before anything but a digit stands for that byte; at the end, for the terminator. */
static void add_template(struct outbuf *out, const struct match *m)
{
	size_t len;
	const char *text = lua_tolstring(out->L, REPLACEMENT, &len);
	for (size_t i = 0; i < len; i++) {
		bool is_escaped = text[i] == '%';
		i += is_escaped;
		if (is_escaped && isdigit((unsigned char)text[i]))
			add_capture(out, m, text[i] - '0');
		else
			outbuf_add_byte(out, text[i]);
	}
}

/* The replacement is a function or a table. */
static void add_computed(struct outbuf *out, struct match *m)
{
	lua_State *L = out->L;
	ensure_capture(L, m);
	if (lua_isfunction(L, REPLACEMENT)) {
		lua_pushvalue(L, REPLACEMENT);
		lua_insert(L, m->first_capture);
		lua_call(L, m->captures, 1);
	} else {
		lua_settop(L, m->first_capture);
		lua_gettable(L, REPLACEMENT);
	}
	if (!lua_toboolean(L, -1))
		add_match(out, m);
	else if (lua_isstring(L, -1))
		add_value(out, -1);
	else
		luaL_error(L, "invalid replacement value (a %s)", luaL_typename(L, -1));
}

int script_gsub(lua_State *L)
{
	size_t len, copied = 0;
	const char *subject = luaL_checklstring(L, SUBJECT, &len);
	bool is_anchored = luaL_checkstring(L, PATTERN)[0] == '^';
	lua_Integer count = 0, count_max = luaL_optinteger(L, 4, LUA_MAXINTEGER);
	bool is_template = lua_isstring(L, 3);
	luaL_argcheck(L, is_template || lua_isfunction(L, 3) || lua_istable(L, 3), 3,
		      "string/function/table expected");
	if (is_anchored && count_max > 1)
		count_max = 1;
	lua_settop(L, 3);
	lua_pushnil(L);      /* IS_PLAIN */
	lua_pushvalue(L, 3); /* REPLACEMENT */

	struct outbuf out;
	struct match m;
	outbuf_init(&out, L);
	for (size_t from = 0; count < count_max && find(L, from, &m); from = next_start(&m)) {
		outbuf_add(&out, subject + copied, m.begin - copied);
		if (is_template)
			add_template(&out, &m);
		else
			add_computed(&out, &m);
		lua_settop(L, out.slot);
		copied = m.end;
		count++;
	}
	outbuf_add(&out, subject + copied, len - copied);
	outbuf_push(&out);
	lua_pushinteger(L, count);
	return 2;
}

/* ---- gmatch ---- */

/* Upvalues: find(), the subject, the pattern, the offset to search from. */
static int next_match(lua_State *L)
{
	struct match m;
	lua_settop(L, 0);
	lua_pushvalue(L, lua_upvalueindex(2));
	lua_pushvalue(L, lua_upvalueindex(3));
	lua_settop(L, IS_PLAIN);
	if (!find(L, (size_t)lua_tonumber(L, lua_upvalueindex(4)), &m))
		return 0;
	lua_pushnumber(L, (double)next_start(&m));
	lua_replace(L, lua_upvalueindex(4));
	ensure_capture(L, &m);
	return m.captures;
}

int script_gmatch(lua_State *L)
{
	(void)luaL_checkstring(L, SUBJECT);
	bool has_caret = luaL_checkstring(L, PATTERN)[0] == '^';
	lua_pushvalue(L, lua_upvalueindex(1));
	lua_pushvalue(L, SUBJECT);
	lua_pushstring(L, has_caret ? "%" : ""); /* in gmatch() it is not an anchor */
	lua_pushvalue(L, PATTERN);
	lua_concat(L, 2);
	lua_pushnumber(L, 0);
	lua_pushcclosure(L, next_match, 4);
	return 1;
}
