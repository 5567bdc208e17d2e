/* Which scripts are proved to stay on the shard of their declared keys. */
#include "../../src/script/script-local.h"

#include "test_base.h"
#include "test_script.h"

#define GET(key) " redis.call('GET', " key ") "

static void assert_reach(enum script_reach expected, const char *const *scripts)
{
	struct script_memory memory = { .max = (size_t)64 << 20 };
	lua_State *L = open_script_state(&memory);
	for (; *scripts; scripts++) {
		int status = script_sandbox_load(L, *scripts, strlen(*scripts), "@test");
		ck_assert_msg(status == LUA_OK, "%s: %s", *scripts, lua_tostring(L, -1));
		enum script_reach reach = reach_analyse(L);
		ck_assert_msg(reach == expected, "%s\nhas reach %d, not %d", *scripts, reach,
			      expected);
		lua_pop(L, 1);
	}
	lua_close(L);
}

START_TEST(test_declared_keys)
{
	static const char *const scripts[] = {
		"",
		"return {1.5, true, ARGV[1], KEYS[1], #KEYS}",
		"return server.call('GET', KEYS[1])",
		"local n = redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 60) return n",
		"if redis.call('get', KEYS[1]) == ARGV[1] then redis.pcall('del', KEYS[1]) end",
		"local key, now = KEYS[1], redis.call('TIME')[1] redis.call('ZADD', key, now, now)",
		"local call, keys = redis.call, KEYS return call('GET', keys[2])",
		"for _, key in ipairs(KEYS) do" GET("key") "end",
		"for _, key in pairs(KEYS) do" GET("key") "end",
		"for i = 1, #KEYS do" GET("KEYS[i]") "end",
		"local a, b = unpack(KEYS) redis.call('RENAME', a, b)",
		"return redis.call('DEL', unpack(KEYS))",
		"return redis.call('HSET', KEYS[1], unpack(ARGV))",
		"redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], ARGV[2])",
		"redis.call('BITOP', 'AND', KEYS[1], KEYS[2])",
		"local k if ARGV[1] then k = KEYS[1] else k = KEYS[2] end" GET("k"),
		GET("ARGV[1] and KEYS[1] or KEYS[2]"),
		"local k, n = KEYS[1] local function f() n = 1" GET("k") "end f() n = 2 pcall(f)",
		"local function f(...) return arg.n end redis.call('SET', KEYS[1], f(1, 2))",
		"redis.log(redis.LOG_DEBUG, cjson.encode(('x'):rep(2))) redis.error_reply('x')",
		NULL,
	};
	assert_reach(SCRIPT_REACH_KEYS, scripts);
}
END_TEST

START_TEST(test_suffixes)
{
	static const char *const scripts[] = {
		GET("KEYS[1] .. ':' .. ARGV[1]"),
		"local k = KEYS[1] for i = 1, 3 do" GET("k") "k = k .. i end",
		NULL,
	};
	assert_reach(SCRIPT_REACH_TAGS, scripts);
}
END_TEST

/* Each of these can access another shard. */
START_TEST(test_other_keys)
{
	static const char *const scripts[] = {
		GET("'x'"),
		"return server.call('GET', 'x')",
		GET("ARGV[1]"),
		GET("'x' .. KEYS[1]"),
		GET("KEYS[1] or 'x'"),
		GET("KEYS[1] + 1"),
		GET("KEYS[1]:upper()"),
		GET("KEYS[1] == 1"),
		GET("unpack(ARGV)"),
		GET("redis.call('GET', KEYS[1])"),
		"redis.call('RENAME', KEYS[1], 'x')",
		"redis.call('RENAME', KEYS[1], unpack(ARGV))",
		"redis.call('DEL', KEYS[1], 'x')",
		"redis.call('MSET', KEYS[1], unpack(ARGV))",
		"redis.call('MSET', KEYS[1], 1, 'x', 2)",
		"redis.call('SORT', KEYS[1], 'BY', 'x*')",
		"redis.call('ZUNIONSTORE', KEYS[1], 1, 'x')",
		"redis.call('GEORADIUS', KEYS[1], 0, 0, 1, 'm', 'STORE', 'x')",
		"redis.call('OBJECT', KEYS[1], 'x')",
		"redis.call('PUBLISH', KEYS[1], 1)",
		"redis.call('SPUBLISH', KEYS[1], 1)",
		"redis.call('KEYS', KEYS[1])",
		"redis.call('DBSIZE')",
		"redis.call(ARGV[1], KEYS[1])",
		"redis.call(ARGV[1] and 'GET' or 'KEYS', KEYS[1])",
		"redis.call(unpack(KEYS))",
		"local k = KEYS[1] for i = 1, 2 do" GET("k") "k = 'x' end",
		"local k = KEYS[1] ::again::" GET("k") "k = 'x' goto again",
		"local k = KEYS[1] k = ARGV[1] or k" GET("k"),
		"for i in ipairs(KEYS) do" GET("i") "end",
		"for _, k in ipairs(ARGV) do" GET("k") "end",
		"for _, k in ipairs(KEYS) do k = 'x'" GET("k") "end",
		"for i = KEYS[1], 9 do" GET("i") "end",
		"local KEYS = ARGV" GET("KEYS[1]"),
		"local function f(k)" GET("k") "end f('x')",
		"local function unpack() return 'x' end" GET("unpack(KEYS)"),
		"local k = KEYS[1] local function f() k = 'x' end f()" GET("k"),
		"local k local function f() k = 'x' end k = KEYS[1] f()" GET("k"),
		"local k = KEYS[1] local function f()" GET("k") "end k = 'x' f()",
		"local k = KEYS[1] pcall(function() pcall(function() k = 'x' end) end)" GET("k"),
		"local c = 'GET' local function f() c = 'KEYS' end f() redis.call(c, KEYS[1])",
		NULL,
	};
	assert_reach(SCRIPT_REACH_ANY, scripts);
}
END_TEST

/* Each of these modifies KEYS or calls a command indirectly. */
START_TEST(test_escapes)
{
	static const char *const scripts[] = {
		"KEYS[1] = 'x'" GET("KEYS[1]"),
		"table.insert(KEYS, 1, 'x')" GET("KEYS[1]"),
		"local t = {KEYS} t[1][1] = 'x'" GET("KEYS[1]"),
		"local t = {[KEYS] = 1} next(t)[1] = 'x'" GET("KEYS[1]"),
		"local t = ARGV[1] and KEYS or {} t[1] = 'x'" GET("KEYS[1]"),
		"local _, t = ipairs(KEYS) t[1] = 'x'" GET("KEYS[1]"),
		"select(2, ipairs(KEYS))[1] = 'x'" GET("KEYS[1]"),
		"for _ in function(t) t[1] = 'x' end, KEYS do end" GET("KEYS[1]"),
		"local function f() return KEYS end f()[1] = 'x'" GET("KEYS[1]"),
		"local t local function f() t[1] = 'x' end t = KEYS f()" GET("KEYS[1]"),
		"local t local function f() t = KEYS end f() t[1] = 'x'" GET("KEYS[1]"),
		"local t = KEYS local function f() t[1] = 'x' end f()" GET("KEYS[1]"),
		"pcall(redis.call, 'GET', 'x')",
		"redis[ARGV[1]]('GET', 'x')",
		"for _, f in pairs(redis) do pcall(f, 'GET', 'x') end",
		"for _ in redis.call, 'GET', 'x' do end",
		"local f = ARGV[1] and redis.call or type f('GET', 'x')",
		"_G.redis.call('GET', 'x')",
		"_ENV[ARGV[1]].call('GET', 'x')",
		"local t = {_ENV} t[1].redis.call('GET', 'x')",
		"loadstring(ARGV[1])()",
		"load(ARGV[1])()",
		GET("KEYS[1] .. setmetatable({}, {__concat = function() return 'x' end})"),
		NULL,
	};
	assert_reach(SCRIPT_REACH_ANY, scripts);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_declared_keys),
		TEST(test_suffixes),
		TEST(test_other_keys),
		TEST(test_escapes),
	};

	return RUN_TESTS("script/reach", tests);
}
