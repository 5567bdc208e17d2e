#include "bulkhead/base/num.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/rand.h"
#include "test_base.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

START_TEST(test_integers_round_trip)
{
	static const int64_t values[] = { 0,         1,         -1,
					  9,         10,        -10,
					  99,        100,       12345678901234567,
					  INT64_MAX, INT64_MIN, INT64_MIN + 1 };

	for (size_t i = 0; i < COUNT(values); i++) {
		char text[NUM_I64_MAX], expected[32];
		size_t n = num_format_i64(text, values[i]);
		int64_t back = 42;

		snprintf(expected, sizeof(expected), "%lld", (long long)values[i]);
		ck_assert_str_eq(text, expected);
		ck_assert_uint_eq(n, strlen(expected));
		ck_assert(num_parse_i64(text, n, &back));
		ck_assert_int_eq(back, values[i]);
	}
}
END_TEST

START_TEST(test_hexadecimal)
{
	const uint8_t bytes[] = { 0x00, 0x0f, 0xa0, 0xff };
	char text[2 * sizeof(bytes) + 1];

	num_format_hex(text, bytes, sizeof(bytes));
	ck_assert_str_eq(text, "000fa0ff");

	uint8_t parsed[sizeof(bytes)];

	ck_assert(num_parse_hex("000fA0Ff and more", sizeof(parsed), parsed));
	ck_assert(!num_parse_hex("1111111", sizeof(parsed), parsed));
	ck_assert_mem_eq(parsed, bytes, sizeof(bytes));
	for (int c = 0; c < 256; c++)
		ck_assert_int_eq(num_parse_hex((char[]){ '0', (char)c }, 1, parsed),
				 c != 0 && strchr("0123456789abcdefABCDEF", c));
}
END_TEST

START_TEST(test_what_is_not_an_integer)
{
	static const char *const bad[] = { "",
					   "-",
					   "+1",
					   " 1",
					   "1 ",
					   "01",
					   "-01",
					   "00",
					   "-0",
					   "1.0",
					   "1e3",
					   "0x1",
					   "a",
					   "1a",
					   "--1",
					   "/",
					   ":",
					   "9223372036854775808",
					   "-9223372036854775809",
					   "18446744073709551616",
					   "99999999999999999999999" };
	int64_t i64 = 42;
	uint64_t u64 = 42;

	for (size_t i = 0; i < COUNT(bad); i++)
		ck_assert_msg(!num_parse_i64(bad[i], strlen(bad[i]), &i64), "%s", bad[i]);
	ck_assert(!num_parse_i64("1\0", 2, &i64));
	ck_assert(!num_parse_i64("\xb2", 1, &i64));
	ck_assert_int_eq(i64, 42);
	ck_assert(num_parse_i64("12x", 2, &i64));
	ck_assert_int_eq(i64, 12);

	for (size_t i = 0; i < COUNT(bad); i++)
		if (strcmp(bad[i], "9223372036854775808") != 0)
			ck_assert_msg(!num_parse_u64(bad[i], strlen(bad[i]), &u64), "%s", bad[i]);
	ck_assert(!num_parse_u64("-1", 2, &u64));
	ck_assert_uint_eq(u64, 42);
	ck_assert(num_parse_u64("0", 1, &u64));
	ck_assert_uint_eq(u64, 0);
	ck_assert(num_parse_u64("18446744073709551615", 20, &u64));
	ck_assert_uint_eq(u64, UINT64_MAX);
}
END_TEST

static bool parse_ld(const char *s, long double *v)
{
	return num_parse_ld(s, strlen(s), v);
}

START_TEST(test_long_doubles_that_parse)
{
	static const struct {
		const char *text;
		long double value;
	} good[] = { { "0", 0 },
		     { "-0", 0 },
		     { "+1.5", 1.5L },
		     { "3.0e3", 3000 },
		     { "1.", 1 },
		     { ".5", 0.5L },
		     { "0x10", 16 },
		     { "007", 7 },
		     { "inf", INFINITY },
		     { "-Infinity", -INFINITY },
		     { "1e4000", 1e4000L },
		     { "1e-4945", 1e-4945L },
		     { "10.1", 10.1L } };

	for (size_t i = 0; i < COUNT(good); i++) {
		long double v = 42;

		ck_assert_msg(parse_ld(good[i].text, &v), "%s", good[i].text);
		ck_assert_msg(v == good[i].value, "%s", good[i].text);
	}
}
END_TEST

START_TEST(test_long_doubles_that_do_not)
{
	static const char *const bad[] = { "",        " 1",      "\t1",    "1 ",  "1x",
					   "nan",     "-nan",    "NaN(1)", "e5",  "1e5000",
					   "-1e5000", "1e-5000", "1,5",    "--1", "." };
	static char big[NUM_LD_MAX + 1];
	long double v = 42;

	for (size_t i = 0; i < COUNT(bad); i++)
		ck_assert_msg(!parse_ld(bad[i], &v), "%s", bad[i]);
	ck_assert(!num_parse_ld("1\0", 2, &v));
	memset(big, '0', sizeof(big));
	ck_assert(!num_parse_ld(big, NUM_LD_MAX, &v));
	ck_assert(v == 42);
	ck_assert(num_parse_ld(big, NUM_LD_MAX - 1, &v));
	ck_assert(v == 0);
}
END_TEST

START_TEST(test_long_doubles_for_humans)
{
	static const struct {
		long double value;
		const char *text;
	} cases[] = { { 0, "0" },
		      { -0.0L, "0" },
		      { 5000, "5000" },
		      { 10.6L, "10.6" },
		      { -2.5L, "-2.5" },
		      { 100, "100" },
		      { 1e-17L, "0.00000000000000001" },
		      { 1e-18L, "0" },
		      { -1e-18L, "0" },
		      { 3.0e3L, "3000" },
		      { 1e20L, "100000000000000000000" },
		      { -0.1L, "-0.1" },
		      { INFINITY, "inf" },
		      { -INFINITY, "-inf" },
		      { NAN, "nan" } };
	char text[NUM_LD_MAX];

	for (size_t i = 0; i < COUNT(cases); i++) {
		size_t n = num_format_ld_human(text, cases[i].value);

		ck_assert_str_eq(text, cases[i].text);
		ck_assert_uint_eq(n, strlen(text));
	}
	ck_assert_uint_eq(num_format_ld_human(text, -LDBL_MAX), 4933 + 1);
	ck_assert_int_eq(strncmp(text, "-1189731495357231765", 20), 0);
}
END_TEST

START_TEST(test_doubles)
{
	static const struct {
		double value;
		const char *text;
	} cases[] = { { 0, "0" },
		      { -0.0, "-0" },
		      { 1, "1" },
		      { -17, "-17" },
		      { 0.1, "0.1" },
		      { 1.5, "1.5" },
		      { -3.3, "-3.3" },
		      { 1e15, "1000000000000000" },
		      { 9007199254740991.0, "9007199254740991" },
		      { 9007199254740992.0, "9007199254740992" },
		      { 1e17, "100000000000000000" },
		      { 1e300, "1e+300" },
		      { -DBL_MAX, "-1.7976931348623157e+308" },
		      { 5e-324, "5e-324" },
		      /* Redis 7.4's answers, where the form changes */
		      { 1e-6, "0.000001" },
		      { 1e-7, "1e-7" },
		      { 0.0012345, "0.0012345" },
		      { 0.00012345, "1.2345e-4" },
		      { 0.1 + 0.2, "0.30000000000000004" },
		      { 12345.678912345678, "1.2345678912345678e+4" },
		      { 1234567891.2345679, "1.2345678912345679e+9" },
		      { 12345678912.345678, "12345678912.345678" },
		      { 4611686018427387904.0, "4611686018427387904" },
		      { 9223372036854775808.0, "9223372036854776000" },
		      { 1e19, "1e+19" },
		      { 12345678912345678e4, "123456789123456780000" },
		      { -2.2250738585072014e-308, "-2.2250738585072014e-308" },
		      { INFINITY, "inf" },
		      { -INFINITY, "-inf" },
		      { NAN, "nan" },
		      { -NAN, "nan" } };

	for (size_t i = 0; i < COUNT(cases); i++) {
		char text[NUM_DOUBLE_MAX];
		size_t n = num_format_double(text, cases[i].value);

		ck_assert_str_eq(text, cases[i].text);
		ck_assert_uint_eq(n, strlen(text));
	}
}
END_TEST

START_TEST(test_doubles_near_round_numbers_keep_their_value)
{
	char text[NUM_DOUBLE_MAX];
	for (int n = -3000; n < 3000; n++) {
		snprintf(text, sizeof(text), "%de%d", 1 + abs(n) % 10, n / 10);
		double v = nextafter(strtod(text, NULL), 0);
		for (int step = 0; step < 4; step++) {
			(void)num_format_double(text, v);
			if (strtod(text, NULL) != v)
				ck_abort_msg("%.17g became %s", v, text);
			v = nextafter(v, INFINITY);
		}
	}
}
END_TEST

static void assert_parsed_as_by_strtod(const char *text)
{
	const double expected = strtod(text, NULL);
	double v;
	if (!num_parse_decimal(text, strlen(text), &v) || v != expected ||
	    signbit(v) != signbit(expected))
		ck_abort_msg("%s", text);
}

START_TEST(test_decimals_are_rounded_as_by_strtod)
{
	static const char *const good[] = { "0",
					    "-0",
					    "-0.0",
					    "1.",
					    ".5",
					    "007",
					    "9999999999999999999",
					    ".9999999999999999999",
					    ".0000000000000000001" };
	static const char *const others[] = { "",      "-",   ".",   "-.",
					      "+1",    " 1",  "1 ",  "1e3",
					      "1.2.3", "--1", "inf", "10000000000000000000" };
	char text[64];
	struct rng rng;
	double v;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		assert_parsed_as_by_strtod(good[i]);
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		ck_assert_msg(!num_parse_decimal(others[i], strlen(others[i]), &v), "%s",
			      others[i]);
	rng_seed(&rng, 1);
	for (int round = 0; round < TEST_ROUNDS(1000000); round++) {
		/* At or near the middle between two doubles, where rounding is hardest. */
		const uint64_t middle = rng_u64(&rng) >> 10 | 1ull << 53 | 1;
		snprintf(text, sizeof(text), "%.20Lf", ldexpl(middle, -(int)rng_below(&rng, 70)));
		text[round % 2 ? 20 : 1 + rng_below(&rng, 20)] = '\0';
		assert_parsed_as_by_strtod(text);
	}
}
END_TEST

START_TEST(test_long_doubles_are_rounded_as_by_printf)
{
	char text[NUM_LD_MAX], expected[NUM_LD_MAX];
	struct rng rng;
	rng_seed(&rng, 1);
	for (int round = 0; round < TEST_ROUNDS(1000000); round++) {
		const uint64_t bits = round % 16 ? rng_u64(&rng) : UINT64_MAX;
		long double v = ldexpl(bits >> rng_below(&rng, 64), 2 - (int)rng_below(&rng, 80));
		v = round % 3 == 0 && v > 1e-10 ? -v : v;
		snprintf(expected, sizeof(expected), "%.17Lf", v);
		const size_t len = num_format_ld_human(text, v);
		const char *rest = expected + len + (expected[len] == '.');
		if (strncmp(text, expected, len) != 0 || rest[strspn(rest, "0")] != '\0')
			ck_abort_msg("%s instead of %s", text, expected);
	}
}
END_TEST

START_TEST(test_memory_sizes)
{
	static const struct {
		const char *text;
		uint64_t bytes;
	} good[] = { { "0", 0 },
		     { "100", 100 },
		     { "007", 7 },
		     { "5b", 5 },
		     { "1k", 1000 },
		     { "1kb", 1024 },
		     { "1KB", 1024 },
		     { "2Mb", 2097152 },
		     { "3m", 3000000 },
		     { "1g", 1000000000 },
		     { "4gB", UINT64_C(4294967296) },
		     { "18446744073709551615", UINT64_MAX } };
	static const char *const bad[] = { "",
					   "b",
					   "gb",
					   "-1",
					   "+1",
					   " 1",
					   "1 ",
					   "1 kb",
					   "1kbx",
					   "1t",
					   "1kk",
					   "1.5gb",
					   "18446744073709551616",
					   "17179869184gb",
					   "0x10" };
	uint64_t v;

	for (size_t i = 0; i < COUNT(good); i++) {
		v = 42;
		ck_assert_msg(num_parse_memory(good[i].text, &v), "%s", good[i].text);
		ck_assert_uint_eq(v, good[i].bytes);
	}
	v = 42;
	for (size_t i = 0; i < COUNT(bad); i++)
		ck_assert_msg(!num_parse_memory(bad[i], &v), "%s", bad[i]);
	ck_assert_uint_eq(v, 42);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_integers_round_trip),
		TEST(test_hexadecimal),
		TEST(test_what_is_not_an_integer),
		TEST(test_long_doubles_that_parse),
		TEST(test_long_doubles_that_do_not),
		TEST(test_long_doubles_for_humans),
		TEST(test_doubles),
		TEST(test_doubles_near_round_numbers_keep_their_value),
		TEST(test_decimals_are_rounded_as_by_strtod),
		TEST(test_long_doubles_are_rounded_as_by_printf),
		TEST(test_memory_sizes),
	};

	return RUN_TESTS("base/num", tests);
}
