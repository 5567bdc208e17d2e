/*
 * Scripts of which is known what Redis answers: script_cases.inc has the answers of a redis-server,
 * made by script_cases.py of script_cases.lua. script_different.inc has ours where Lua 5.3 does not
 * say the same; docs/use/SCRIPTS.md tells of them.
 */
#include <stdbool.h>
#include <stdio.h>

#include "test_base.h"
#include "test_script.h"

struct script_case {
	const char *body;
	size_t body_len;
	const char *answer;
	size_t answer_len;
};

static const char *before, *behind;

/* The macro arguments may have zero bytes. */
#define CASE(body, answer) { body, sizeof(body) - 1, answer, sizeof(answer) - 1 },
#define WRAPPER(a, b)
static const struct script_case cases[] = {
#include "script_cases.inc"
};
static const struct script_case different[] = {
#include "script_different.inc"
};
#undef CASE
#undef WRAPPER

static void find_wrapper(void)
{
#define CASE(body, answer)
#define WRAPPER(a, b) before = a, behind = b;
#include "script_cases.inc"
#undef CASE
#undef WRAPPER
}

static bool is_expected(const struct script_case *expected, const char *answer, size_t len)
{
	return len == expected->answer_len && memcmp(answer, expected->answer, len) == 0;
}

static const struct script_case *find_different(const struct script_case *of)
{
	for (size_t i = 0; i < sizeof(different) / sizeof(different[0]); i++)
		if (different[i].body_len == of->body_len &&
		    memcmp(different[i].body, of->body, of->body_len) == 0)
			return &different[i];
	return NULL;
}

/* Prints and returns 1 if our answer is another. */
static int run_case(const struct script_case *reference)
{
	struct script_memory memory = { .max = (size_t)64 << 20 };
	lua_State *L = open_script_state(&memory);
	luaL_Buffer text;
	luaL_buffinit(L, &text);
	luaL_addstring(&text, before);
	luaL_addlstring(&text, reference->body, reference->body_len);
	luaL_addstring(&text, behind);
	luaL_pushresult(&text);

	size_t len;
	const char *script = lua_tolstring(L, -1, &len);
	char *copy = malloc(len);
	ck_assert_ptr_nonnull(copy);
	memcpy(copy, script, len);
	run_script(L, copy, len);
	free(copy);

	const char *answer = lua_tolstring(L, -1, &len);
	const struct script_case *expected = find_different(reference);
	if (expected == NULL)
		expected = reference;
	int is_wrong = answer == NULL || !is_expected(expected, answer, len);
	if (is_wrong)
		fprintf(stderr, "%s\n   ours:  %s\n   Redis: %s\n", reference->body,
			answer != NULL ? answer : "(no text)", expected->answer);
	else if (expected != reference && is_expected(reference, answer, len))
		ck_abort_msg("not different any more: %s", reference->body);
	lua_close(L);
	ck_assert_uint_eq(memory.used, 0);
	return is_wrong;
}

START_TEST(test_scripts_answer_as_with_redis)
{
	int wrong = 0;
	find_wrapper();
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		wrong += run_case(&cases[i]);
	ck_assert_int_eq(wrong, 0);
}
END_TEST

static void assert_answer(const char *script, const char *expected)
{
	struct script_memory memory = { .max = (size_t)64 << 20 };
	lua_State *L = open_script_state(&memory);
	ck_assert_str_eq(run_script(L, script, strlen(script)), expected);
	lua_close(L);
}

/* Applications store encoded records, so the order must not change between versions either. */
START_TEST(test_table_order_is_fixed)
{
	assert_answer(
		"local s = '' for k in pairs({id = 1, queue = 1, tries = 1, owner = 1, "
		"kind = 1, due = 1, [('x'):rep(50)] = 1}) do s = s .. k:sub(1, 1) end return s",
		"xdkitoq");
}
END_TEST

/* Scripts build the names of keys from such strings, so they must be those of Redis. */
START_TEST(test_escapes_are_those_of_lua_51)
{
	assert_answer("return '\\x41\\u{42}\\z C\\068'", "x41u{42}z CD");
}
END_TEST

START_TEST(test_syntax_of_lua_53_still_works)
{
	assert_answer("loadstring('local goto') "
		      "return loadstring('goto x do return 1 end ::x:: return 2')()",
		      "2");
	assert_answer("local function f(arg, ...) return arg .. ... end return f(1, 2)", "12");
	assert_answer("local arg = 1 return (function(...) return arg + ... end)(2)", "3");
}
END_TEST

START_TEST(test_malformed_source_is_rejected)
{
	assert_answer(
		"for _, s in ipairs({'x = \"\\\\', '... [=[', '... --[[', 'end end ...', "
		"'function(... end', ('return function(...) '):rep(300) .. ('end '):rep(300)}) "
		"do if loadstring(s) then return s end end return 'none'",
		"none");
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_scripts_answer_as_with_redis), TEST(test_table_order_is_fixed),
		TEST(test_syntax_of_lua_53_still_works), TEST(test_escapes_are_those_of_lua_51),
		TEST(test_malformed_source_is_rejected),
	};

	return RUN_TESTS("script/cases", tests);
}
