/* cmsgpack.unpack(): every length is compared with what is left of the input before it is used, and
 * nothing is allocated by a count that the input claims. */
#include <string.h>

#include "script-local.h"

struct input {
	lua_State *L;
	const unsigned char *at;
	size_t left;
	int depth;
};

static void unpack_value(struct input *in);

/* Takes `n` bytes off the input. */
static const unsigned char *take(struct input *in, size_t n)
{
	if (n > in->left)
		luaL_error(in->L, "Missing bytes in input.");
	const unsigned char *bytes = in->at;
	in->at += n;
	in->left -= n;
	return bytes;
}

static uint64_t take_bits(struct input *in, unsigned size)
{
	const unsigned char *bytes = take(in, size);
	uint64_t bits = 0;
	for (unsigned i = 0; i < size; i++)
		bits = bits << 8 | bytes[i];
	return bits;
}

static void push_string(struct input *in, size_t len)
{
	const unsigned char *bytes = take(in, len);
	lua_pushlstring(in->L, (const char *)bytes, len);
}

static void enter(struct input *in)
{
	/* A table, a key, and a value. */
	if (++in->depth > SCRIPT_NESTING_MAX)
		luaL_error(in->L, "too many nested data structures");
	luaL_checkstack(in->L, 4, "in function mp_decode_to_lua_type");
}

static void unpack_array(struct input *in, uint64_t count)
{
	enter(in);
	lua_newtable(in->L);
	for (uint64_t i = 1; i <= count; i++) {
		unpack_value(in);
		lua_rawseti(in->L, -2, (lua_Integer)i);
	}
	in->depth--;
}

static void unpack_map(struct input *in, uint64_t count)
{
	enter(in);
	lua_newtable(in->L);
	for (; count > 0; count--) {
		unpack_value(in);
		unpack_value(in);
		lua_rawset(in->L, -3); /* raises an error if the key is nil or NaN */
	}
	in->depth--;
}

static void push_real(struct input *in, unsigned size)
{
	uint64_t bits = take_bits(in, size);
	if (size == 4) {
		uint32_t narrow_bits = (uint32_t)bits;
		float narrow;
		memcpy(&narrow, &narrow_bits, sizeof(narrow));
		lua_pushnumber(in->L, narrow);
	} else {
		double number;
		memcpy(&number, &bits, sizeof(number));
		lua_pushnumber(in->L, number);
	}
}

/* A signed integer of `size` bytes, its sign extended. */
static void push_integer(struct input *in, unsigned size)
{
	unsigned unused = 64 - 8 * size;
	int64_t number = (int64_t)(take_bits(in, size) << unused) >> unused;
	lua_pushnumber(in->L, (double)number);
}

static void unpack_value(struct input *in)
{
	luaL_checkstack(in->L, 1, "in function mp_decode_to_lua_type");
	unsigned char byte = *take(in, 1);
	switch (byte) {
	case 0 ... MSGPACK_FIXMAP - 1:
	case MSGPACK_FIXINT_NEGATIVE ... UINT8_MAX:
		lua_pushnumber(in->L, (int8_t)byte);
		break;
	case MSGPACK_FIXMAP ... MSGPACK_FIXARRAY - 1:
		unpack_map(in, byte & 0x0f);
		break;
	case MSGPACK_FIXARRAY ... MSGPACK_FIXSTR - 1:
		unpack_array(in, byte & 0x0f);
		break;
	case MSGPACK_FIXSTR ... MSGPACK_NIL - 1:
		push_string(in, byte & 0x1f);
		break;
	case MSGPACK_NIL:
		lua_pushnil(in->L);
		break;
	case MSGPACK_FALSE:
	case MSGPACK_TRUE:
		lua_pushboolean(in->L, byte == MSGPACK_TRUE);
		break;
	case MSGPACK_FLOAT32:
	case MSGPACK_FLOAT64:
		push_real(in, byte == MSGPACK_FLOAT32 ? 4 : 8);
		break;
	case MSGPACK_UINT8 ... MSGPACK_UINT64 - 1:
		lua_pushnumber(in->L, (double)take_bits(in, 1U << (byte - MSGPACK_UINT8)));
		break;
	case MSGPACK_UINT64:
		/* From 2^63 on they come out negative, as with Redis. */
		push_integer(in, 8);
		break;
	case MSGPACK_INT8 ... MSGPACK_INT64:
		push_integer(in, 1U << (byte - MSGPACK_INT8));
		break;
	case MSGPACK_STR8 ... MSGPACK_STR32:
		push_string(in, take_bits(in, 1U << (byte - MSGPACK_STR8)));
		break;
	case MSGPACK_ARRAY16:
	case MSGPACK_ARRAY32:
		unpack_array(in, take_bits(in, byte == MSGPACK_ARRAY16 ? 2 : 4));
		break;
	case MSGPACK_MAP16:
	case MSGPACK_MAP32:
		unpack_map(in, take_bits(in, byte == MSGPACK_MAP16 ? 2 : 4));
		break;
	default:
		luaL_error(in->L, "Bad data format in input.");
	}
}

/*
 * Pushes up to `limit` values of the string at index 1 from `offset` on; without both all of them.
 * With a limit or an offset, the offset of what follows comes first, or -1 at the end.
 */
static int unpack_some(lua_State *L, lua_Integer limit, lua_Integer offset)
{
	size_t len;
	const char *text = luaL_checklstring(L, 1, &len);
	bool is_all = limit == 0 && offset == 0;
	if (offset < 0 || limit < 0)
		return luaL_error(L, "Invalid request to unpack with offset of %d and limit of %d.",
				  (int)offset, (int)len);
	if ((uint64_t)offset > len)
		return luaL_error(L, "Start offset %d greater than input length %d.", (int)offset,
				  (int)len);
	lua_settop(L, 1);
	struct input in = {
		.L = L,
		.at = (const unsigned char *)text + offset,
		.left = len - (size_t)offset,
	};
	int count = 0;
	while (in.left > 0 && (is_all || count < limit)) {
		unpack_value(&in);
		count++;
	}
	if (is_all)
		return count;
	luaL_checkstack(L, 1, "in function mp_unpack_full");
	lua_pushnumber(L, in.left > 0 ? (double)(len - in.left) : -1);
	lua_insert(L, 2);
	return count + 1;
}

int cmsgpack_unpack(lua_State *L)
{
	return unpack_some(L, 0, 0);
}

int cmsgpack_unpack_one(lua_State *L)
{
	return unpack_some(L, 1, luaL_optinteger(L, 2, 0));
}

int cmsgpack_unpack_limit(lua_State *L)
{
	lua_Integer limit = luaL_checkinteger(L, 2);
	return unpack_some(L, limit, luaL_optinteger(L, 3, 0));
}
