/*
 * Lua 5.1's numbers in a Lua 5.3.
 *
 * Lua 5.1 has doubles only. Lua 5.3 has integers beside them, and scripts notice: 10/2 .. "" is
 * "5.0", 2^53 + 1 depends on how it was written, 9223372036854775807 + 1 is negative,
 * ("x"):rep(2.5) fails. Nothing of this can be changed from within a state: concatenation asks no
 * metamethod of a number. But the decisions lie in few functions of the library, and all calls of
 * them cross from one of its object files to another. So the programs link Debian's liblua5.3.a,
 * unchanged, and the linker's
 * --wrap option lets these calls arrive here (LUA_LIBS in local.mk):
 *
 *   luaO_str2num      numerals and strings become doubles
 *   lua_pushinteger   libraries answer doubles
 *   lua_tointegerx    libraries take doubles with a fraction as integers, cutting it off
 *   luaO_tostring     numbers become text by "%.14g", without the ".0" of 5.3
 *   luaL_tolstring    the same for tostring()
 *   fmod              the % operator is quick for whole numbers, the C library's function is not
 *
 * What stays an integer is what Lua itself makes: the # operator, and keys that next() returns.
 * Those are small, they become doubles at the first operation with a numeral, and are written like
 * doubles.
 *
 * Two things of Lua's internals are known here: how a value and the head of a string lie in memory.
 * Lua 5.3.6 is the last of its line, so they will not change; script_numbers_check() would tell.
 */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "script-local.h"

/* A TValue of lobject.h, and the variants of its tag. */
struct lua_value {
	union {
		const unsigned char *object;
		lua_Integer integer;
		lua_Number number;
	} value;
	int tag;
};

enum {
	TAG_FLOAT = LUA_TNUMBER,
	TAG_INTEGER = LUA_TNUMBER | 1 << 4,
	TAG_IS_OBJECT = 1 << 6, /* to be added to the variant in the object's head */
};

/* Every object begins with a pointer and its variant. */
#define OBJECT_VARIANT sizeof(void *)

_Static_assert(sizeof(struct lua_value) == 16, "a TValue of Lua 5.3");
_Static_assert(sizeof(lua_Integer) == 8 && sizeof(lua_Number) == 8, "Lua's default number types");

/* The library's own, and what takes the places of those that are wrapped. */
void *luaS_newlstr(lua_State *L, const char *text, size_t len);
size_t __wrap_luaO_str2num(const char *text, struct lua_value *out);
void __wrap_luaO_tostring(lua_State *L, struct lua_value *value);
void __wrap_lua_pushinteger(lua_State *L, lua_Integer n);
lua_Integer __wrap_lua_tointegerx(lua_State *L, int index, int *is_number);
const char *__wrap_luaL_tolstring(lua_State *L, int index, size_t *len);
const char *__real_luaL_tolstring(lua_State *L, int index, size_t *len);

double __wrap_fmod(double a, double b);
double __real_fmod(double a, double b);

double script_parse_number(const char *text, char **end)
{
	enum { EXACT_DIGITS = 15 };
	const char *at = text;
	int64_t whole = 0;
	for (; *at >= '0' && *at <= '9' && at - text < EXACT_DIGITS; at++)
		whole = 10 * whole + (*at - '0');
	if (at == text || (*at != '\0' && *at != ',' && *at != ']' && *at != '}'))
		return strtod(text, end);
	*end = (char *)(uintptr_t)at;
	return (double)whole;
}

/* Answers the text's length with its terminator, or 0 if it is not a number. */
size_t __wrap_luaO_str2num(const char *text, struct lua_value *out)
{
	char *end;
	double number = script_parse_number(text, &end);
	if (end == text)
		return 0;
	if (*end != '\0')
		end += strspn(end, " \t\n\v\f\r");
	if (*end != '\0')
		return 0;
	out->value.number = number;
	out->tag = TAG_FLOAT;
	return (size_t)(end - text) + 1;
}

size_t script_format_number(char text[SCRIPT_NUMBER_MAX], double number)
{
	/* Below 10^14 "%.14g" writes a whole number in full; zero may have a sign. */
	if (fabs(number) < 1e14 && (number != 0 || !signbit(number)) &&
	    number == (double)(int64_t)number)
		return num_format_i64(text, (int64_t)number);
	return (size_t)snprintf(text, SCRIPT_NUMBER_MAX, "%.14g", number);
}

/* Makes the number at `value` a string, in place. */
void __wrap_luaO_tostring(lua_State *L, struct lua_value *value)
{
	bool is_integer = value->tag == TAG_INTEGER;
	double number = is_integer ? (double)value->value.integer : value->value.number;
	char text[SCRIPT_NUMBER_MAX];
	size_t len = script_format_number(text, number);
	value->value.object = luaS_newlstr(L, text, len);
	value->tag = value->value.object[OBJECT_VARIANT] | TAG_IS_OBJECT;
}

const char *__wrap_luaL_tolstring(lua_State *L, int index, size_t *len)
{
	if (lua_type(L, index) != LUA_TNUMBER)
		return __real_luaL_tolstring(L, index, len);
	lua_pushvalue(L, index);
	return lua_tolstring(L, -1, len);
}

void __wrap_lua_pushinteger(lua_State *L, lua_Integer n)
{
	lua_pushnumber(L, (lua_Number)n);
}

int64_t script_truncate(double number)
{
	return number >= -0x1p63 && number < 0x1p63 ? (int64_t)number : INT64_MIN;
}

lua_Integer __wrap_lua_tointegerx(lua_State *L, int index, int *is_number)
{
	int known;
	lua_Number number = lua_tonumberx(L, index, &known);
	if (is_number != NULL)
		*is_number = known;
	return known ? script_truncate(number) : 0;
}

/* The same result as the C library's for all numbers. */
double __wrap_fmod(double a, double b)
{
	if (fabs(a) < 0x1p53 && fabs(b) < 0x1p53) {
		int64_t dividend = (int64_t)a, divisor = (int64_t)b;
		if ((double)dividend == a && (double)divisor == b && divisor != 0)
			return copysign((double)(dividend % divisor), a);
	}
	return __real_fmod(a, b);
}

void script_numbers_check(lua_State *L)
{
	static const char probe[] = "local n = 10 / 2 return n .. '|' .. 3 .. '|' .. '4' + 1 "
				    ".. '|' .. 9007199254740993 "
				    ".. '|' .. 9223372036854775807 + 1 "
				    ".. '|' .. #'ab' .. '|' .. -0.0";
	static const char expected[] = "5|3|5|9.007199254741e+15|9.2233720368548e+18|2|-0";

	if (luaL_loadbufferx(L, probe, sizeof(probe) - 1, "=numbers", "t") != LUA_OK)
		lua_error(L);
	lua_call(L, 0, 1);
	const char *text = lua_tostring(L, -1);
	BH_ASSERT(text != NULL && strcmp(text, expected) == 0);
	lua_pop(L, 1);
}
