/* bit: operations on 32-bit integers, with the results of Lua BitOp, which Redis brings. */
#include <string.h>

#include "script-local.h"

/*
 * A number's lowest 32 bits, rounded to the nearest integer: adding 1.5 * 2^52 moves them to the
 * end of the mantissa. Beyond +-2^51 they are not exact, and the same as with Redis.
 */
static uint32_t check_bits(lua_State *L, int argument)
{
	double shifted = luaL_checknumber(L, argument) + 0x1.8p52;
	uint64_t bits;
	memcpy(&bits, &shifted, sizeof(bits));
	return (uint32_t)bits;
}

static int push_bits(lua_State *L, uint32_t bits)
{
	lua_pushnumber(L, (int32_t)bits);
	return 1;
}

static int bit_tobit(lua_State *L)
{
	return push_bits(L, check_bits(L, 1));
}

static int bit_bnot(lua_State *L)
{
	return push_bits(L, ~check_bits(L, 1));
}

static int bit_band(lua_State *L)
{
	uint32_t bits = check_bits(L, 1);
	for (int i = lua_gettop(L); i > 1; i--)
		bits &= check_bits(L, i);
	return push_bits(L, bits);
}

static int bit_bor(lua_State *L)
{
	uint32_t bits = check_bits(L, 1);
	for (int i = lua_gettop(L); i > 1; i--)
		bits |= check_bits(L, i);
	return push_bits(L, bits);
}

static int bit_bxor(lua_State *L)
{
	uint32_t bits = check_bits(L, 1);
	for (int i = lua_gettop(L); i > 1; i--)
		bits ^= check_bits(L, i);
	return push_bits(L, bits);
}

static uint32_t rotate_left(uint32_t bits, unsigned n)
{
	return bits << n | bits >> (-n & 31);
}

static int bit_lshift(lua_State *L)
{
	uint32_t bits = check_bits(L, 1);
	return push_bits(L, bits << (check_bits(L, 2) & 31));
}

static int bit_rshift(lua_State *L)
{
	uint32_t bits = check_bits(L, 1);
	return push_bits(L, bits >> (check_bits(L, 2) & 31));
}

static int bit_arshift(lua_State *L)
{
	int32_t bits = (int32_t)check_bits(L, 1);
	return push_bits(L, (uint32_t)(bits >> (check_bits(L, 2) & 31)));
}

static int bit_rol(lua_State *L)
{
	uint32_t bits = check_bits(L, 1);
	return push_bits(L, rotate_left(bits, check_bits(L, 2) & 31));
}

static int bit_ror(lua_State *L)
{
	uint32_t bits = check_bits(L, 1);
	return push_bits(L, rotate_left(bits, -check_bits(L, 2) & 31));
}

static int bit_bswap(lua_State *L)
{
	return push_bits(L, __builtin_bswap32(check_bits(L, 1)));
}

/* tohex(bits [, digits]): the lowest digits, in capitals if the number of digits is negative. */
static int bit_tohex(lua_State *L)
{
	uint32_t bits = check_bits(L, 1);
	int32_t wanted = lua_isnone(L, 2) ? 8 : (int32_t)check_bits(L, 2);
	const char *digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
	/* The smallest integer has no negative: compared before it is turned. */
	int n = wanted > 8 || wanted < -8 ? 8 : wanted < 0 ? -wanted : wanted;
	char text[8];
	for (int i = n - 1; i >= 0; i--, bits >>= 4)
		text[i] = digits[bits & 15];
	lua_pushlstring(L, text, (size_t)n);
	return 1;
}

void script_open_bit(lua_State *L)
{
	static const luaL_Reg functions[] = {
		{ "arshift", bit_arshift },
		{ "band", bit_band },
		{ "bnot", bit_bnot },
		{ "bor", bit_bor },
		{ "bswap", bit_bswap },
		{ "bxor", bit_bxor },
		{ "lshift", bit_lshift },
		{ "rol", bit_rol },
		{ "ror", bit_ror },
		{ "rshift", bit_rshift },
		{ "tobit", bit_tobit },
		{ "tohex", bit_tohex },
		{ NULL, NULL },
	};
	luaL_newlib(L, functions);
}
