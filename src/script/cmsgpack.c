/*
 * cmsgpack: MessagePack as lua-cmsgpack 0.4.0 of Redis 7 reads and writes it: an old version of the
 * format, which knows no binary strings and no extensions.
 *
 * Debian's msgpack-c is no help: it decodes into objects of its own, from malloc() and by the
 * counts that the input claims, which would then have to be turned into Lua's.
 */
#include <math.h>
#include <string.h>

#include "script-local.h"

/* Tables in tables that pack() follows; deeper ones become nil. */
#define PACK_NESTING_MAX 16

static void add_value(struct outbuf *out, lua_State *L, int depth);

/* Adds a first byte and `size` bytes of `bits`, the most significant first. */
static void add_head(struct outbuf *out, int byte, uint64_t bits, unsigned size)
{
	outbuf_add_byte(out, byte);
	while (size-- > 0)
		outbuf_add_byte(out, (int)(bits >> (8 * size) & 0xff));
}

static void add_integer(struct outbuf *out, int64_t number)
{
	if (number >= 0) {
		if (number <= 0x7f)
			outbuf_add_byte(out, (int)number);
		else if (number <= UINT8_MAX)
			add_head(out, MSGPACK_UINT8, (uint64_t)number, 1);
		else if (number <= UINT16_MAX)
			add_head(out, MSGPACK_UINT8 + 1, (uint64_t)number, 2);
		else if (number <= UINT32_MAX)
			add_head(out, MSGPACK_UINT8 + 2, (uint64_t)number, 4);
		else
			add_head(out, MSGPACK_UINT64, (uint64_t)number, 8);
	} else if (number >= -32) {
		outbuf_add_byte(out, (int)(number & 0xff));
	} else if (number >= INT8_MIN) {
		add_head(out, MSGPACK_INT8, (uint64_t)number, 1);
	} else if (number >= INT16_MIN) {
		add_head(out, MSGPACK_INT8 + 1, (uint64_t)number, 2);
	} else if (number >= INT32_MIN) {
		add_head(out, MSGPACK_INT8 + 2, (uint64_t)number, 4);
	} else {
		add_head(out, MSGPACK_INT64, (uint64_t)number, 8);
	}
}

/* In single precision if nothing is lost by it. */
static void add_real(struct outbuf *out, double number)
{
	float narrow = (float)number;
	if ((double)narrow == number) {
		uint32_t bits;
		memcpy(&bits, &narrow, sizeof(bits));
		add_head(out, MSGPACK_FLOAT32, bits, 4);
	} else {
		uint64_t bits;
		memcpy(&bits, &number, sizeof(bits));
		add_head(out, MSGPACK_FLOAT64, bits, 8);
	}
}

static void add_number(struct outbuf *out, double number)
{
	if (number >= -0x1p63 && number < 0x1p63 && (double)(int64_t)number == number)
		add_integer(out, (int64_t)number);
	else
		add_real(out, number);
}

static void add_string(struct outbuf *out, lua_State *L)
{
	size_t len;
	const char *text = lua_tolstring(L, -1, &len);
	if (len > UINT32_MAX)
		luaL_error(L, "string too long for MessagePack");
	if (len < 32)
		outbuf_add_byte(out, MSGPACK_FIXSTR | (int)len);
	else if (len <= UINT8_MAX)
		add_head(out, MSGPACK_STR8, len, 1);
	else if (len <= UINT16_MAX)
		add_head(out, MSGPACK_STR16, len, 2);
	else
		add_head(out, MSGPACK_STR32, len, 4);
	outbuf_add(out, text, len);
}

/* Adds how many there are of what follows: `few` with the number in it, or `many` and the one after
 * it. */
static void add_count(struct outbuf *out, int few, int many, uint64_t count)
{
	if (count <= 15)
		outbuf_add_byte(out, few | (int)count);
	else if (count <= UINT16_MAX)
		add_head(out, many, count, 2);
	else
		add_head(out, many + 1, count, 4);
}

/* Counts the pairs of the table at the top of the stack; whether its keys are 1, 2, ... up to that.
 */
static bool is_array(lua_State *L, uint64_t *count)
{
	bool are_indices = true;
	double max = 0;
	*count = 0;
	lua_pushnil(L);
	while (lua_next(L, -2)) {
		lua_pop(L, 1);
		(*count)++;
		double key = lua_type(L, -1) == LUA_TNUMBER ? lua_tonumber(L, -1) : 0;
		if (!(key >= 1 && floor(key) == key))
			are_indices = false;
		if (key > max)
			max = key;
	}
	if (*count > UINT32_MAX)
		luaL_error(L, "table too large for MessagePack");
	return are_indices && max == (double)*count;
}

static void add_table(struct outbuf *out, lua_State *L, int depth)
{
	uint64_t count;
	/* Two for the traversal, a copy of a key, and two for the buffer. */
	luaL_checkstack(L, 5, "in function mp_encode_lua_table");
	if (is_array(L, &count)) {
		add_count(out, MSGPACK_FIXARRAY, MSGPACK_ARRAY16, count);
		for (uint64_t i = 1; i <= count; i++) {
			lua_rawgeti(L, -1, (lua_Integer)i);
			add_value(out, L, depth + 1);
			lua_pop(L, 1);
		}
		return;
	}
	add_count(out, MSGPACK_FIXMAP, MSGPACK_MAP16, count);
	lua_pushnil(L);
	while (lua_next(L, -2)) {
		lua_pushvalue(L, -2); /* a key must not be changed during a traversal */
		add_value(out, L, depth + 1);
		lua_pop(L, 1);
		add_value(out, L, depth + 1);
		lua_pop(L, 1);
	}
}

/* Adds the value at the top of the stack. */
static void add_value(struct outbuf *out, lua_State *L, int depth)
{
	switch (lua_type(L, -1)) {
	case LUA_TSTRING:
		add_string(out, L);
		return;
	case LUA_TBOOLEAN:
		outbuf_add_byte(out, lua_toboolean(L, -1) ? MSGPACK_TRUE : MSGPACK_FALSE);
		return;
	case LUA_TNUMBER:
		add_number(out, lua_tonumber(L, -1));
		return;
	case LUA_TTABLE:
		if (depth < PACK_NESTING_MAX) {
			add_table(out, L, depth);
			return;
		}
		break;
	default:
		break;
	}
	outbuf_add_byte(out, MSGPACK_NIL);
}

static int cmsgpack_pack(lua_State *L)
{
	struct outbuf out;
	int arguments = lua_gettop(L);
	if (arguments == 0)
		return luaL_argerror(L, 0, "MessagePack pack needs input.");
	outbuf_init(&out, L);
	luaL_checkstack(L, 2, "too many arguments");
	for (int i = 1; i <= arguments; i++) {
		lua_pushvalue(L, i);
		add_value(&out, L, 0);
		lua_pop(L, 1);
	}
	outbuf_push(&out);
	return 1;
}

void script_open_cmsgpack(lua_State *L)
{
	static const luaL_Reg functions[] = {
		{ "pack", cmsgpack_pack },
		{ "unpack", cmsgpack_unpack },
		{ "unpack_limit", cmsgpack_unpack_limit },
		{ "unpack_one", cmsgpack_unpack_one },
		{ NULL, NULL },
	};
	luaL_newlib(L, functions);
	lua_pushliteral(L, "cmsgpack");
	lua_setfield(L, -2, "_NAME");
	lua_pushliteral(L, "lua-cmsgpack 0.4.0");
	lua_setfield(L, -2, "_VERSION");
	lua_pushliteral(L, "MessagePack C implementation for Lua");
	lua_setfield(L, -2, "_DESCRIPTION");
	lua_pushliteral(L, "Copyright (C) 2012, Salvatore Sanfilippo");
	lua_setfield(L, -2, "_COPYRIGHT");
}
