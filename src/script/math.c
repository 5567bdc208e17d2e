/*
 * The math library. math.random() is a sequence of the script state's own, the linear congruential
 * generator of drand48() that Redis uses, so that randomseed() gives the numbers that it gives
 * there.
 */
#include <math.h>
#include <stdlib.h>

#include <lualib.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/script/sandbox.h"
#include "script-local.h"

#define RANDOM_RANGE 0x7fffffff

/* Its address is the key of the generator's state in the registry. */
static const char generator;

struct sequence {
	unsigned short x[3]; /* 48 bits, the lowest first */
};

static struct sequence *find_sequence(lua_State *L)
{
	lua_rawgetp(L, LUA_REGISTRYINDEX, &generator);
	struct sequence *sequence = lua_touserdata(L, -1);
	lua_pop(L, 1); /* the registry keeps it */
	return sequence;
}

static int math_random(lua_State *L)
{
	long drawn = nrand48(find_sequence(L)->x);
	double fraction = (double)(drawn % RANDOM_RANGE) / RANDOM_RANGE;
	switch (lua_gettop(L)) {
	case 0:
		lua_pushnumber(L, fraction);
		return 1;
	case 1: {
		int upper = (int)luaL_checkinteger(L, 1);
		luaL_argcheck(L, upper >= 1, 1, "interval is empty");
		lua_pushnumber(L, floor(fraction * upper) + 1);
		return 1;
	}
	case 2: {
		int lower = (int)luaL_checkinteger(L, 1);
		int upper = (int)luaL_checkinteger(L, 2);
		luaL_argcheck(L, lower <= upper, 2, "interval is empty");
		double width = (double)upper - lower + 1;
		lua_pushnumber(L, floor(fraction * width) + lower);
		return 1;
	}
	default:
		return luaL_error(L, "wrong number of arguments");
	}
}

static int math_randomseed(lua_State *L)
{
	const uint32_t seed = (uint32_t)luaL_checkinteger(L, 1);
	*find_sequence(L) = (struct sequence){ { 0x330e, (uint16_t)seed, (uint16_t)(seed >> 16) } };
	return 0;
}

static int math_max(lua_State *L)
{
	double max = luaL_checknumber(L, 1);
	for (int i = 2; i <= lua_gettop(L); i++)
		if (luaL_checknumber(L, i) > max)
			max = lua_tonumber(L, i);
	lua_pushnumber(L, max);
	return 1;
}

static int math_min(lua_State *L)
{
	double min = luaL_checknumber(L, 1);
	for (int i = 2; i <= lua_gettop(L); i++)
		if (luaL_checknumber(L, i) < min)
			min = lua_tonumber(L, i);
	lua_pushnumber(L, min);
	return 1;
}

/* Two arguments, both needed; 5.3 has it under atan(). */
static int math_atan2(lua_State *L)
{
	lua_pushnumber(L, atan2(luaL_checknumber(L, 1), luaL_checknumber(L, 2)));
	return 1;
}

static int math_cosh(lua_State *L)
{
	lua_pushnumber(L, cosh(luaL_checknumber(L, 1)));
	return 1;
}

static int math_sinh(lua_State *L)
{
	lua_pushnumber(L, sinh(luaL_checknumber(L, 1)));
	return 1;
}

static int math_tanh(lua_State *L)
{
	lua_pushnumber(L, tanh(luaL_checknumber(L, 1)));
	return 1;
}

static int math_log10(lua_State *L)
{
	lua_pushnumber(L, log10(luaL_checknumber(L, 1)));
	return 1;
}

static int math_pow(lua_State *L)
{
	lua_pushnumber(L, pow(luaL_checknumber(L, 1), luaL_checknumber(L, 2)));
	return 1;
}

static int math_frexp(lua_State *L)
{
	int exponent;
	lua_pushnumber(L, frexp(luaL_checknumber(L, 1), &exponent));
	lua_pushinteger(L, exponent);
	return 2;
}

static int math_ldexp(lua_State *L)
{
	lua_pushnumber(L, ldexp(luaL_checknumber(L, 1), (int)luaL_checkinteger(L, 2)));
	return 1;
}

static int math_fmod(lua_State *L)
{
	lua_pushnumber(L, fmod(luaL_checknumber(L, 1), luaL_checknumber(L, 2)));
	return 1;
}

void script_open_math(lua_State *L)
{
	static const char *const names[] = { "abs", "acos", "asin",  "atan", "ceil", "cos",
					     "deg", "exp",  "floor", "huge", "log",  "modf",
					     "pi",  "rad",  "sin",   "sqrt", "tan",  NULL };
	static const luaL_Reg own[] = {
		{ "atan2", math_atan2 },
		{ "cosh", math_cosh },
		{ "fmod", math_fmod },
		{ "frexp", math_frexp },
		{ "ldexp", math_ldexp },
		{ "log10", math_log10 },
		{ "max", math_max },
		{ "min", math_min },
		{ "mod", math_fmod },
		{ "pow", math_pow },
		{ "random", math_random },
		{ "randomseed", math_randomseed },
		{ "sinh", math_sinh },
		{ "tanh", math_tanh },
		{ NULL, NULL },
	};

	script_pick(L, luaopen_math, names, own);
	struct sequence *sequence = lua_newuserdata(L, sizeof(*sequence));
	rand_bytes(sequence, sizeof(*sequence));
	lua_rawsetp(L, LUA_REGISTRYINDEX, &generator);
}
