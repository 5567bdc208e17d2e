/*
 * Lines of MONITOR, compared with redis-server 7.0.15, and what is hidden in them.
 */
#include <check.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "../../src/proxy/pubsub/pubsub.h"
#include "../../src/proxy/util/util.h"
#include "bulkhead/base/buf.h"

static struct buf out;

static void setup(void)
{
	buf_init(&out);
}

static void teardown(void)
{
	buf_free(&out);
}

static struct arg word(const char *text)
{
	return (struct arg){ (const uint8_t *)text, (uint32_t)strlen(text) };
}

static void check_out(const char *want)
{
	ck_assert_uint_eq(out.len, strlen(want));
	ck_assert_mem_eq(out.data, want, out.len);
	buf_clear(&out);
}

START_TEST(quoting)
{
	static const char bytes[] = "x y\"z\\ \n\r\t\a\b\x01\xc3\xbf";

	quote_append(&out, bytes, sizeof(bytes) - 1);
	check_out("\"x y\\\"z\\\\ \\n\\r\\t\\a\\b\\x01\\xc3\\xbf\"");
	quote_append(&out, "", 0);
	check_out("\"\"");
	quote_append(&out, "\0~\x7f ", 4);
	check_out("\"\\x00~\\x7f \"");
}
END_TEST

START_TEST(a_line)
{
	struct arg argv[] = { word("SET"), word("k"), word("a b") };

	monitor_line(&out, 1795343317000042ull, 3, "127.0.0.1:36306", 3, argv);
	check_out("+1795343317.000042 [3 127.0.0.1:36306] \"SET\" \"k\" \"a b\"\r\n");
}
END_TEST

/* Nothing a client sends may end the line. */
START_TEST(no_argument_ends_the_line)
{
	struct arg argv[] = { word("ECHO"), word("a\r\n+OK\r\nb") };

	monitor_line(&out, 0, 0, "[::1]:1", 2, argv);
	ck_assert_ptr_eq(memchr(out.data, '\r', out.len), out.data + out.len - 2);
	ck_assert_ptr_eq(memchr(out.data, '\n', out.len), out.data + out.len - 1);
}
END_TEST

START_TEST(a_huge_argument_is_cut)
{
	uint32_t n = 40 << 20;
	uint8_t *big = calloc(1, n);
	struct arg argv[] = { word("SET"), word("k"), { big, n }, { big, n } };

	monitor_line(&out, 0, 0, "a:1", 4, argv);
	ck_assert_uint_le(out.len, MONITOR_LINE_BYTES + 64);
	static const char end[] = "\" \"... (37748743 more bytes, 1 more arguments)\"\r\n";
	ck_assert_mem_eq(out.data + out.len - strlen(end), end, strlen(end));
	free(big);
}
END_TEST

static const char *hidden(const char *name, uint32_t argc, const struct arg *argv)
{
	struct redacted r;
	const struct arg *shown = redact(&r, command_by_name(name, strlen(name)), argc, argv);

	buf_clear(&out);
	for (uint32_t i = 0; i < argc; i++) {
		buf_append(&out, shown[i].ptr, shown[i].len);
		buf_append(&out, " ", 1);
	}
	redact_end(&r);
	buf_append(&out, "", 1);
	return out.data;
}

START_TEST(passwords_are_hidden)
{
	struct arg auth[] = { word("AUTH"), word("default"), word("pw") };
	struct arg hello[] = { word("HELLO"), word("3"),       word("AUTH"), word("default"),
			       word("pw"),    word("SETNAME"), word("n") };
	struct arg set[] = { word("CONFIG"), word("SET"),     word("RequirePass"),
			     word("pw"),     word("timeout"), word("5") };
	struct arg many[64];

	ck_assert_str_eq(hidden("auth", 3, auth), "AUTH (redacted) (redacted) ");
	ck_assert_str_eq(hidden("hello", 7, hello),
			 "HELLO 3 AUTH (redacted) (redacted) SETNAME n ");
	ck_assert_str_eq(hidden("config|set", 6, set),
			 "CONFIG SET RequirePass (redacted) timeout 5 ");
	for (int i = 0; i < 64; i++)
		many[i] = word("pw");
	ck_assert_ptr_null(strstr(hidden("auth", 64, many) + 3, "pw pw pw"));
	ck_assert_str_eq(hidden("ping", 3, auth), "AUTH default pw ");
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("proxy_monitor");
	TCase *tc = tcase_create("lines");
	SRunner *runner;
	int failed;

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, quoting);
	tcase_add_test(tc, a_line);
	tcase_add_test(tc, no_argument_ends_the_line);
	tcase_add_test(tc, a_huge_argument_is_cut);
	tcase_add_test(tc, passwords_are_hidden);
	suite_add_tcase(suite, tc);
	runner = srunner_create(suite);
	srunner_run_all(runner, CK_NORMAL);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? 0 : 1;
}
