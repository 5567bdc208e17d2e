/*
 * cjson: the functions, settings and messages of lua-cjson 2.1.0 as Redis 7 brings it.
 *
 * Debian's lua-cjson has the same origin and could be linked, but a script could harm the worker by
 * it: its buffers come from malloc(), beyond the script's memory limit, and are lost by an error;
 * their lengths are ints (CVE-2022-24834); and its recursion is bounded by the Lua stack, which in
 * Lua 5.3 is a hundred times as deep as in 5.1, deeper than the stack of C.
 */
#include <limits.h>

#include "script-local.h"

static const char *const switch_names[] = { "off", "on", NULL };
static const char *const invalid_names[] = { "off", "on", "null", NULL };

/* Refuses more than `n` arguments, and makes it `n`. */
static void take_arguments(lua_State *L, int n)
{
	luaL_argcheck(L, lua_gettop(L) <= n, n + 1, "found too many arguments");
	lua_settop(L, n);
}

/* A setting that is not given stays as it is; the answer is what it is afterwards. */
static void set_number(lua_State *L, int argument, int *setting, int min, int max)
{
	if (!lua_isnil(L, argument)) {
		lua_Integer value = luaL_checkinteger(L, argument);
		if (value < min || value > max)
			luaL_argerror(L, 1,
				      lua_pushfstring(L, "expected integer between %d and %d", min,
						      max));
		*setting = (int)value;
	}
	lua_pushinteger(L, *setting);
}

static int check_choice(lua_State *L, int argument, const char *const *names)
{
	if (lua_isboolean(L, argument))
		return lua_toboolean(L, argument);
	return luaL_checkoption(L, argument, NULL, names);
}

static void set_switch(lua_State *L, int argument, bool *setting)
{
	if (!lua_isnil(L, argument))
		*setting = check_choice(L, argument, switch_names) != 0;
	lua_pushboolean(L, *setting);
}

static int encode_sparse_array(lua_State *L)
{
	struct cjson *cjson = cjson_settings(L);
	take_arguments(L, 3);
	set_switch(L, 1, &cjson->converts_sparse);
	set_number(L, 2, &cjson->sparse_ratio, 0, INT_MAX);
	set_number(L, 3, &cjson->sparse_safe, 0, INT_MAX);
	return 3;
}

static int encode_max_depth(lua_State *L)
{
	take_arguments(L, 1);
	set_number(L, 1, &cjson_settings(L)->encode_depth, 1, INT_MAX);
	return 1;
}

static int decode_max_depth(lua_State *L)
{
	take_arguments(L, 1);
	set_number(L, 1, &cjson_settings(L)->decode_depth, 1, INT_MAX);
	return 1;
}

static int encode_number_precision(lua_State *L)
{
	take_arguments(L, 1);
	set_number(L, 1, &cjson_settings(L)->precision, 1, 14);
	return 1;
}

static int encode_keep_buffer(lua_State *L)
{
	take_arguments(L, 1);
	set_switch(L, 1, &cjson_settings(L)->keeps_buffer);
	return 1;
}

static int encode_invalid_numbers(lua_State *L)
{
	struct cjson *cjson = cjson_settings(L);
	take_arguments(L, 1);
	if (!lua_isnil(L, 1))
		cjson->encode_invalid = (enum cjson_invalid)check_choice(L, 1, invalid_names);
	if (cjson->encode_invalid == CJSON_INVALID_NULL)
		lua_pushliteral(L, "null");
	else
		lua_pushboolean(L, cjson->encode_invalid == CJSON_INVALID_ALLOWED);
	return 1;
}

static int decode_invalid_numbers(lua_State *L)
{
	take_arguments(L, 1);
	set_switch(L, 1, &cjson_settings(L)->decodes_invalid);
	return 1;
}

static int decode_array_with_array_mt(lua_State *L)
{
	take_arguments(L, 1);
	set_switch(L, 1, &cjson_settings(L)->marks_arrays);
	return 1;
}

static int cjson_new(lua_State *L)
{
	script_open_cjson(L);
	return 1;
}

void script_open_cjson(lua_State *L)
{
	static const luaL_Reg functions[] = {
		{ "decode", cjson_decode },
		{ "decode_array_with_array_mt", decode_array_with_array_mt },
		{ "decode_invalid_numbers", decode_invalid_numbers },
		{ "decode_max_depth", decode_max_depth },
		{ "encode", cjson_encode },
		{ "encode_invalid_numbers", encode_invalid_numbers },
		{ "encode_keep_buffer", encode_keep_buffer },
		{ "encode_max_depth", encode_max_depth },
		{ "encode_number_precision", encode_number_precision },
		{ "encode_sparse_array", encode_sparse_array },
		{ "new", cjson_new },
		{ NULL, NULL },
	};

	luaL_checkstack(L, 4, "opening cjson");
	luaL_newlibtable(L, functions);
	struct cjson *cjson = lua_newuserdata(L, sizeof(*cjson));
	*cjson = (struct cjson){
		.sparse_ratio = 2,
		.sparse_safe = 10,
		.encode_depth = 1000,
		.decode_depth = 1000,
		.precision = 14,
		.keeps_buffer = true,
		.encode_invalid = CJSON_INVALID_ERROR,
		.decodes_invalid = true,
	};
	luaL_setfuncs(L, functions, 1);
	lua_pushlightuserdata(L, NULL);
	lua_setfield(L, -2, "null");
	lua_pushliteral(L, "cjson");
	lua_setfield(L, -2, "_NAME");
	lua_pushliteral(L, "2.1.0");
	lua_setfield(L, -2, "_VERSION");
}
