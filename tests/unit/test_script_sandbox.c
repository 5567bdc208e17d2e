/* What a hostile script tries: to leave the sandbox, to leave something in it, to exhaust it. */
#include <stdbool.h>
#include <stdio.h>

#include "test_base.h"
#include "test_script.h"

#define MEMORY_MAX ((size_t)64 << 20)

static struct script_memory memory;
static lua_State *L;

static void setup(void)
{
	memory.max = MEMORY_MAX;
	L = open_script_state(&memory);
}

static void teardown(void)
{
	lua_close(L);
	ck_assert_uint_eq(memory.used, 0);
}

static void assert_answer(const char *script, const char *expected)
{
	const char *answer = run_script(L, script, strlen(script));
	ck_assert_msg(strcmp(answer, expected) == 0, "%s\nanswers %s\ninstead of %s", script,
		      answer, expected);
}

/* `part` is somewhere in the answer. */
static void assert_says(const char *script, const char *part)
{
	const char *answer = run_script(L, script, strlen(script));
	ck_assert_msg(strstr(answer, part) != NULL, "%s\nanswers %s\nwithout %s", script, answer,
		      part);
}

START_TEST(test_only_what_is_allowed_is_there)
{
	setup();
	assert_answer(
		"local t = {} for k in pairs(_G) do t[#t + 1] = k end table.sort(t) "
		"return table.concat(t, ' ')",
		"_G _VERSION assert bit cjson cmsgpack collectgarbage coroutine error gcinfo "
		"getmetatable ipairs load loadstring math next os pairs pcall rawequal rawget "
		"rawset redis select setmetatable string struct table tonumber tostring type "
		"unpack xpcall");
	assert_answer(
		"local t = {} for _, lib in pairs({os, coroutine, table, string}) do "
		"for k in pairs(lib) do t[#t + 1] = k end end table.sort(t) "
		"return table.concat(t, ' ')",
		"byte char clock concat create find foreach foreachi format getn gfind gmatch "
		"gsub insert len lower match maxn pack remove rep resume reverse running setn "
		"sort status sub unpack upper wrap yield");
	assert_answer("return tostring(os.time)", "nil");
	assert_answer("return type(os.clock())", "number");
	assert_answer("return ('').dump == nil and string.pack == nil and 'gone'", "gone");
	teardown();
}
END_TEST

START_TEST(test_precompiled_code_is_refused)
{
	setup();
	assert_says("return select(2, loadstring('\\27Lua'))", "attempt to load a binary chunk");
	assert_says("return select(2, load('\\27Lua', 'x', 'b'))",
		    "attempt to load a binary chunk");
	assert_says("local n = 0 return select(2, load(function() n = n + 1 "
		    "return ({'\\27', 'Lua'})[n] end))",
		    "attempt to load a binary chunk");
	ck_assert_int_ne(script_sandbox_load(L, "\33Lua", 4, "@x"), LUA_OK);
	teardown();
}
END_TEST

START_TEST(test_nothing_is_left_behind)
{
	static const char *const attempts[] = {
		"x = 1",
		"_G.x = 1",
		"rawset(_G, 'x', 1)",
		"string.x = 1",
		"string.upper = nil",
		"rawset(string, 'upper', nil)",
		"getmetatable('').__index = nil",
		"getmetatable('').__index.upper = nil",
		"rawset(getmetatable(''), '__index', nil)",
		"setmetatable(_G, {})",
		"setmetatable(_G, nil)",
		"setmetatable(string, {})",
		"setmetatable(getmetatable(''), {})",
		"getmetatable(_G).__newindex = nil",
		"getmetatable(string).__index = {}",
		"table.insert(_G, 1)",
		"table.insert(table, 1, 2)",
		"table.remove(_G, 0)",
		"redis.sha1hex = nil",
		"cjson.encode = nil",
		"math.huge = 1",
		"_G._G = {}",
		"local env = load('return _G')() env.x = 1",
		"loadstring('x = 1')()",
		"coroutine.wrap(function() x = 1 end)()",
		"for _, lib in pairs(_G) do if type(lib) == 'table' then lib.x = 1 end end",
	};

	setup();
	for (size_t i = 0; i < sizeof(attempts) / sizeof(attempts[0]); i++)
		assert_says(attempts[i], "Attempt to modify a readonly table");
	assert_answer(
		"return ('a'):upper() .. string.upper('b') .. type(cjson.encode) .. "
		"type(redis.sha1hex) .. tostring(rawget(_G, 'x')) .. tostring(rawget(string, 'x'))",
		"ABfunctionfunctionnilnil");
	/* What sorts or removes in place does not find the protected table's members. */
	assert_answer("table.sort(string) pcall(table.sort, _G) table.concat(string) "
		      "return type(string.upper)",
		      "function");
	assert_answer("return tostring(getmetatable(getmetatable('')))", "false");
	assert_answer("return tostring(next(getmetatable(_G)))", "nil");
	teardown();
}
END_TEST

START_TEST(test_globals_of_the_engine)
{
	setup();
	lua_newtable(L);
	lua_pushliteral(L, "key");
	lua_rawseti(L, -2, 1);
	script_sandbox_set_global(L, "KEYS");
	ck_assert_int_eq(lua_gettop(L), 0);
	assert_answer("return KEYS[1] .. #KEYS .. type(_G.KEYS) .. type(rawget(_G, 'KEYS'))",
		      "key1tabletable");
	assert_says("KEYS = {}", "Attempt to modify a readonly table");
	lua_settop(L, 0);
	lua_pushnil(L);
	script_sandbox_set_global(L, "KEYS");
	assert_says("return KEYS",
		    "user_script:1: Script attempted to access nonexistent global variable 'KEYS'");
	assert_says("return _G[1]", "nonexistent global variable");
	assert_says("return _G[{}]", "nonexistent global variable");
	teardown();
}
END_TEST

START_TEST(test_random_numbers_start_where_they_are_told)
{
	setup();
	assert_answer("math.randomseed(5) return 1", "1");
	assert_answer("return math.random(1000) .. ' ' .. math.random(1000)", "525 273");
	assert_answer("math.randomseed(5) return 1", "1");
	assert_answer("return math.random(1000)", "525");
	teardown();
}
END_TEST

/* __gc methods would run in the next script, or in the engine, where no hook counts. */
START_TEST(test_no_finalizers)
{
	setup();
	assert_answer("ran = nil", "user_script:1: Attempt to modify a readonly table");
	assert_answer("local seen = {} local mt = {__gc = function() seen[1] = 'ran' end} "
		      "for i = 1, 100 do setmetatable({}, mt) end "
		      "collectgarbage() collectgarbage() return tostring(seen[1]) .. type(mt.__gc)",
		      "nilfunction");
	assert_answer("local seen = {} local mt = {} setmetatable({}, mt) "
		      "mt.__gc = function() seen[1] = 'ran' end "
		      "collectgarbage() return tostring(seen[1])",
		      "nil");
	assert_answer("local mt = {__gc = true, __index = {a = 'b'}} "
		      "return setmetatable({}, mt).a .. tostring(mt.__gc)",
		      "btrue");
	teardown();
}
END_TEST

START_TEST(test_the_collector_is_not_a_scripts)
{
	setup();
	assert_answer("collectgarbage('stop') collectgarbage('setpause', 100000) "
		      "collectgarbage('setstepmul', 1) return 'ok'",
		      "ok");
	/* 400 MB of garbage in 64 MB. */
	assert_answer("for i = 1, 4000 do local s = ('x'):rep(100000) .. i end return 'ok'", "ok");
	teardown();
}
END_TEST

START_TEST(test_memory_is_limited)
{
	static const char *const scripts[] = {
		"return ('x'):rep(1e9)",
		"local t = {} for i = 1, 1e9 do t[i] = i end",
		"local s = 'x' while true do s = s .. s end",
		"local t = {} while true do t = {t} end",
		"return cjson.encode(('\\1'):rep(20000000))",
		"local s = ('x'):rep(1000000) local t = {} for i = 1, 1000 do t[i] = s end "
		"return cjson.encode(t)",
		"local s = ('x'):rep(1000000) local t = {} for i = 1, 1000 do t[i] = s end "
		"return cmsgpack.pack(t)",
		"local s = ('x'):rep(1000000) return struct.pack(('s'):rep(200), "
		"unpack((function() local t = {} for i = 1, 200 do t[i] = s end return t end)()))",
		"return string.format(('%s'):rep(100), unpack((function() local t = {} "
		"for i = 1, 100 do t[i] = ('x'):rep(1000000) end return t end)()))",
		"local c = {} for i = 1, 1e7 do c[i] = coroutine.create(function() end) end",
		"return load(function() return ('='):rep(1000000) end)",
		"return struct.pack('!2147483648' .. ('i1i32'):rep(100), 1)",
		"return string.rep(('x'):rep(1000), 2^53)",
		"return ('x'):rep(100000):gsub('x', ('y'):rep(100000))",
	};

	setup();
	for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
		const char *answer = run_script(L, scripts[i], strlen(scripts[i]));
		ck_assert_msg(strcmp(answer, "not enough memory") == 0 ||
				      strstr(answer, "user_script:1: ") == answer ||
				      strstr(answer, "nil") == answer,
			      "%s: %.100s", scripts[i], answer);
		lua_settop(L, 0);
		lua_gc(L, LUA_GCCOLLECT, 0);
		ck_assert_uint_lt(memory.used, 1 << 20);
	}
	assert_answer("return cjson.encode({1})", "[1]");
	teardown();
}
END_TEST

/* Each allocation of the opening and of some calls fails once. */
START_TEST(test_every_allocation_may_fail)
{
	static const char script[] =
		"local t = cjson.decode('[1,{\"a\":\"b\\\\n\"},[]]') cjson.encode(t) "
		"cmsgpack.unpack(cmsgpack.pack(t)) struct.unpack('s', struct.pack('s', 'abc')) "
		"string.format('%s %d', 'x', 1) load(function() end) ; ('a%'):gsub('a', '%-') "
		"return coroutine.wrap(function() return 'done' end)()";
	setup();
	size_t base = memory.used;
	const char *answer = "";
	for (size_t extra = 0; strcmp(answer, "done") != 0; extra += 40) {
		ck_assert_uint_lt(extra, 1 << 20);
		memory.max = base + extra;
		answer = run_script(L, script, sizeof(script) - 1);
		ck_assert_msg(strcmp(answer, "done") == 0 ||
				      strcmp(answer, "not enough memory") == 0,
			      "%s", answer);
		memory.max = MEMORY_MAX;
	}
	teardown();
}
END_TEST

START_TEST(test_deep_recursion_is_an_error)
{
	setup();
	memory.max = (size_t)256 << 20; /* enough for the longest stack */
	assert_says("local function f() return 1 + f() end return f()", "stack overflow");
	assert_says("local function f() return pcall(f) end return tostring(select('#', f()))", "");
	assert_says("local t = {} for i = 1, 100000 do t = {t} end "
		    "return cjson.encode(t)",
		    "excessive nesting (1001)");
	assert_says("local t = {} for i = 1, 100000 do t = {t} end "
		    "local c = cjson.new() c.encode_max_depth(2147483647) return c.encode(t)",
		    "excessive nesting (4001)");
	assert_says("local c = cjson.new() c.decode_max_depth(2147483647) "
		    "return c.decode(('['):rep(100000))",
		    "too many nested data structures (4001)");
	assert_says("local c = cjson.new() c.decode_max_depth(2147483647) "
		    "return c.decode(('{\"a\":'):rep(100000))",
		    "too many nested data structures (4001)");
	assert_says("return cmsgpack.unpack(('\\145'):rep(100000))",
		    "too many nested data structures");
	assert_says("return cmsgpack.unpack(('\\129'):rep(100000))",
		    "too many nested data structures");
	assert_says("return tostring(select(2, loadstring(('('):rep(100000))))", "levels");
	assert_says("return tostring(select(2, loadstring('return ' .. ('{'):rep(100000))))",
		    "levels");
	assert_says("return ('a'):rep(100000):match(('(a'):rep(1000))", "too many captures");
	assert_says("return ('a'):rep(3000):match('.-b') or 'none'", "none");
	assert_says("local t = setmetatable({}, {}) getmetatable(t).__index = t return t.x",
		    "'__index' chain too long");
	assert_says("local function f() return coroutine.wrap(f)() end return f()",
		    "C stack overflow");
	assert_says("local s = 'a' for i = 1, 300 do s = '(' .. s .. ')' end "
		    "return tostring(select(2, loadstring('return ' .. s)))",
		    "levels");
	teardown();
}
END_TEST

START_TEST(test_counts_that_are_too_large)
{
	setup();
	assert_says("return unpack({}, 1, 2147483647)", "too many results to unpack");
	assert_says("return unpack({}, 0, 2147483647)", "too many results to unpack");
	assert_says("return unpack({}, -2147483648, 2147483647)", "too many results to unpack");
	assert_says("return unpack({}, -2^63, 2^62)", "too many results to unpack");
	assert_says("return table.unpack({}, -2^63, 2^62)", "too many results to unpack");
	assert_says("return struct.unpack(('b'):rep(2000000), ('x'):rep(2000000))",
		    "stack overflow");
	assert_says("return cmsgpack.unpack(('\\1'):rep(2000000))", "stack overflow");
	assert_says("return ('x'):byte(1, -1) .. string.byte(('x'):rep(2000000), 1, -1)",
		    "string slice too long");
	/* Borders of a table with holes are anywhere. */
	assert_says("local t = {1,1,1,1,1,1,1,1} for i = 1, 50 do t[9 * 2^i] = 1 end t[9] = 1 "
		    "table.insert(t, 1, 1) return #t > 2^40",
		    "too large");
	assert_says("local t = {1,1,1,1,1,1,1,1} for i = 1, 50 do t[9 * 2^i] = 1 end t[9] = 1 "
		    "return table.remove(t, 1)",
		    "too large");
	assert_says("table.insert({}, -2^62, 1)", "position out of bounds");
	assert_answer("return ('').rep('', 2^53)", "");
	assert_says("return tostring(cjson.encode({[2^53] = 1, [1] = 1}))", "sparse array");
	assert_says("local c = cjson.new() c.encode_sparse_array(false, 0, 0) "
		    "return #c.encode({[3e6] = 1})",
		    "14999998");
	assert_answer("return bit.tohex(65535, -2147483648)", "0000FFFF");
	assert_says("return struct.pack('>I2147483648', 10)", "integral size overflow");
	assert_says("return struct.unpack('i4c0', '\\255\\255\\255\\127a')",
		    "data string too short");
	assert_says("return struct.unpack('b', 'abc', 2^53)", "data string too short");
	assert_says("return struct.unpack('b', 'abc', -2^63)", "data string too short");
	assert_says("return struct.pack('!2147483648i32', 1)", "integral size overflow");
	assert_says("return struct.unpack('!1073741824i32', 'abc', 2)", "data string too short");
	teardown();
}
END_TEST

static void count_calls(lua_State *caller, lua_Debug *event)
{
	(void)event;
	luaL_error(caller, "killed");
}

/* A coroutine of an earlier script runs under the hook of the thread that resumes it. */
START_TEST(test_coroutines_do_not_escape_the_hook)
{
	setup();
	lua_newtable(L);
	script_sandbox_set_global(L, "KEPT");
	assert_answer("KEPT[1] = coroutine.create(function() while true do end end) return 'ok'",
		      "ok");
	assert_answer("KEPT[2] = coroutine.wrap(function() while true do end end) return 'ok'",
		      "ok");
	lua_sethook(L, count_calls, LUA_MASKCOUNT, 1000);
	assert_says("return tostring(select(2, coroutine.resume(KEPT[1])))", "killed");
	assert_says("return KEPT[2]()", "killed");
	assert_says("while true do end", "killed");
	assert_says("return coroutine.wrap(function() return coroutine.wrap(function() "
		    "while true do end end)() end)()",
		    "killed");
	assert_says("local function spin() while true do end end "
		    "return tostring(select(2, xpcall(spin, spin)))",
		    "killed");
	teardown();
}
END_TEST

/* The collector runs at every allocation while chunks are compiled and data is decoded. */
START_TEST(test_collection_at_every_moment)
{
	setup();
	lua_gc(L, LUA_GCSETPAUSE, 0);
	lua_gc(L, LUA_GCSETSTEPMUL, 100000);
	assert_answer("for i = 1, 200 do collectgarbage() "
		      "loadstring('local a = \"' .. ('y'):rep(i) .. '\" return function() return "
		      "a .. [==[' .. ('z'):rep(i) .. ']==] end', '@' .. ('n'):rep(i))()() end "
		      "return 'ok'",
		      "ok");
	assert_answer("local t = {} for i = 1, 300 do t[i] = {('k'):rep(i), {i}} end "
		      "local s = cjson.encode(t) local m = cmsgpack.pack(t) "
		      "return cjson.encode(cjson.decode(s)) == s and "
		      "cmsgpack.pack(cmsgpack.unpack(m)) == m and 'same'",
		      "same");
	assert_says("return tostring(select(2, loadstring('x = [' .. ('='):rep(100000))))",
		    "invalid long string delimiter");
	teardown();
}
END_TEST

START_TEST(test_settings_of_one_cjson_are_its_own)
{
	setup();
	assert_answer("local a, b = cjson.new(), cjson.new() a.encode_number_precision(3) "
		      "return a.encode(1/3) .. b.encode(1/3) .. cjson.encode(1/3)",
		      "0.3330.333333333333330.33333333333333");
	teardown();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_only_what_is_allowed_is_there),
		TEST(test_precompiled_code_is_refused),
		TEST(test_nothing_is_left_behind),
		TEST(test_globals_of_the_engine),
		TEST(test_random_numbers_start_where_they_are_told),
		TEST(test_no_finalizers),
		TEST(test_the_collector_is_not_a_scripts),
		TEST(test_memory_is_limited),
		TEST(test_every_allocation_may_fail),
		TEST(test_deep_recursion_is_an_error),
		TEST(test_counts_that_are_too_large),
		TEST(test_coroutines_do_not_escape_the_hook),
		TEST(test_collection_at_every_moment),
		TEST(test_settings_of_one_cjson_are_its_own),
	};

	return RUN_TESTS("script/sandbox", tests);
}
