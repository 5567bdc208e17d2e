/* cjson.encode(): values as JSON. It looks at tables directly and calls nothing of the script. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "script-local.h"

struct encoder {
	const struct cjson *cjson;
	struct outbuf out;
};

static void add_value(struct encoder *e, lua_State *L, int depth);

static _Noreturn void refuse(lua_State *L, int index, const char *why)
{
	luaL_error(L, "Cannot serialise %s: %s", luaL_typename(L, index), why);
	__builtin_unreachable();
}

/* What follows the backslash of this byte: 0 if it stands for itself, 'u' for a code. */
static char escape_of(unsigned char byte)
{
	static const char letters[UINT8_MAX + 1] = {
		['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['\b'] = 'b', ['\t'] = 't',
		['\n'] = 'n', ['\f'] = 'f',  ['\r'] = 'r', [0x7f] = 'u',
	};
	return letters[byte] == 0 && byte < ' ' ? 'u' : letters[byte];
}

static void add_string(struct encoder *e, lua_State *L, int index)
{
	size_t len;
	const char *text = lua_tolstring(L, index, &len);
	size_t plain = 0; /* where the bytes begin that are still to be added */
	outbuf_add_byte(&e->out, '"');
	for (size_t i = 0; i < len; i++) {
		char escape = escape_of((unsigned char)text[i]);
		if (escape == 0)
			continue;
		outbuf_add(&e->out, text + plain, i - plain);
		plain = i + 1;
		if (escape == 'u') {
			char code[8];
			int n = snprintf(code, sizeof(code), "\\u%04x", (unsigned char)text[i]);
			outbuf_add(&e->out, code, (size_t)n);
		} else {
			outbuf_add_byte(&e->out, '\\');
			outbuf_add_byte(&e->out, escape);
		}
	}
	outbuf_add(&e->out, text + plain, len - plain);
	outbuf_add_byte(&e->out, '"');
}

static void add_number(struct encoder *e, lua_State *L, int index)
{
	double number = lua_tonumber(L, index);
	if (!isfinite(number)) {
		if (e->cjson->encode_invalid == CJSON_INVALID_ERROR)
			refuse(L, index, "must not be NaN or Inf");
		if (e->cjson->encode_invalid == CJSON_INVALID_NULL) {
			outbuf_add(&e->out, "null", 4);
			return;
		}
		/* As Redis writes them, whatever the sign of a NaN is. */
		const char *text = isnan(number) ? "nan" : number > 0 ? "inf" : "-inf";
		outbuf_add(&e->out, text, strlen(text));
		return;
	}
	char text[SCRIPT_NUMBER_MAX];
	const size_t len =
		e->cjson->precision == SCRIPT_NUMBER_DIGITS
			? script_format_number(text, number)
			: (size_t)snprintf(text, sizeof(text), "%.*g", e->cjson->precision, number);
	outbuf_add(&e->out, text, len);
}

/*
 * The length of the array that the table at the top of the stack is, 0 if it is empty, or -1 if it
 * is to be an object: it has other keys than positive integers, or too few of them.
 */
static lua_Integer measure_array(const struct encoder *e, lua_State *L)
{
	double max = 0, items = 0;
	lua_pushnil(L);
	while (lua_next(L, -2)) {
		lua_pop(L, 1);
		double key = lua_type(L, -1) == LUA_TNUMBER ? lua_tonumber(L, -1) : 0;
		if (!(key >= 1 && floor(key) == key && key <= 0x1p53)) {
			lua_pop(L, 1);
			return -1;
		}
		if (key > max)
			max = key;
		items++;
	}
	if (e->cjson->sparse_ratio > 0 && max > items * e->cjson->sparse_ratio &&
	    max > e->cjson->sparse_safe) {
		if (!e->cjson->converts_sparse)
			refuse(L, -1, "excessively sparse array");
		return -1;
	}
	return (lua_Integer)max;
}

static void add_array(struct encoder *e, lua_State *L, lua_Integer len, int depth)
{
	outbuf_add_byte(&e->out, '[');
	for (lua_Integer i = 1; i <= len; i++) {
		if (i > 1)
			outbuf_add_byte(&e->out, ',');
		lua_rawgeti(L, -1, i);
		add_value(e, L, depth);
		lua_pop(L, 1);
	}
	outbuf_add_byte(&e->out, ']');
}

static void add_object(struct encoder *e, lua_State *L, int depth)
{
	bool is_first = true;
	outbuf_add_byte(&e->out, '{');
	lua_pushnil(L);
	while (lua_next(L, -2)) {
		if (!is_first)
			outbuf_add_byte(&e->out, ',');
		is_first = false;
		switch (lua_type(L, -2)) {
		case LUA_TNUMBER:
			outbuf_add_byte(&e->out, '"');
			add_number(e, L, -2);
			outbuf_add_byte(&e->out, '"');
			break;
		case LUA_TSTRING:
			add_string(e, L, -2);
			break;
		default:
			refuse(L, -2, "table key must be a number or string");
		}
		outbuf_add_byte(&e->out, ':');
		add_value(e, L, depth);
		lua_pop(L, 1);
	}
	outbuf_add_byte(&e->out, '}');
}

static bool is_marked_array(lua_State *L)
{
	if (luaL_getmetafield(L, -1, CJSON_ARRAY_FIELD) == LUA_TNIL)
		return false;
	const bool is_marked = lua_toboolean(L, -1);
	lua_pop(L, 1);
	return is_marked;
}

static void add_table(struct encoder *e, lua_State *L, int depth)
{
	/* Three for this table's traversal, two for the buffer. */
	if (depth > e->cjson->encode_depth || depth > SCRIPT_NESTING_MAX || !lua_checkstack(L, 5))
		luaL_error(L, "Cannot serialise, excessive nesting (%d)", depth);
	if (is_marked_array(L)) {
		add_array(e, L, (lua_Integer)lua_rawlen(L, -1), depth);
		return;
	}
	lua_Integer len = measure_array(e, L);
	if (len > 0)
		add_array(e, L, len, depth);
	else
		add_object(e, L, depth);
}

/* Adds the value at the top of the stack, inside of `depth` tables. */
static void add_value(struct encoder *e, lua_State *L, int depth)
{
	switch (lua_type(L, -1)) {
	case LUA_TSTRING:
		add_string(e, L, -1);
		return;
	case LUA_TNUMBER:
		add_number(e, L, -1);
		return;
	case LUA_TBOOLEAN:
		if (lua_toboolean(L, -1))
			outbuf_add(&e->out, "true", 4);
		else
			outbuf_add(&e->out, "false", 5);
		return;
	case LUA_TTABLE:
		add_table(e, L, depth + 1);
		return;
	case LUA_TNIL:
		outbuf_add(&e->out, "null", 4);
		return;
	case LUA_TLIGHTUSERDATA:
		if (lua_touserdata(L, -1) == NULL) {
			outbuf_add(&e->out, "null", 4);
			return;
		}
		break;
	default:
		break;
	}
	refuse(L, -1, "type not supported");
}

int cjson_encode(lua_State *L)
{
	struct encoder e = { .cjson = cjson_settings(L) };
	luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
	outbuf_init(&e.out, L);
	lua_pushvalue(L, 1);
	add_value(&e, L, 0);
	outbuf_push(&e.out);
	return 1;
}
