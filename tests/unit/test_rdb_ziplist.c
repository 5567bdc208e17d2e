/* Ziplists and zipmaps: what the format's documentation shows, elements of every form, and damage.
 * Every byte of a good one is changed in turn, and every prefix of it tried, in a block of exactly
 * its length, so that AddressSanitizer sees any look outside.
 */
#include <string.h>

#include "../../src/rdb/rdb-local.h"
#include "bulkhead/base/mem.h"
#include "test_base.h"

/* All elements with "," behind each, or "bad". */
static const char *ziplist(const void *bytes, size_t n)
{
	static char text[2048];
	uint8_t *copy = mem_memdup(bytes, n);
	struct rdb_packed z;
	struct rdb_string s;
	uint64_t seen = 0;
	size_t at = 0;
	strcpy(text, "bad");
	if (rdb_packed_open(&z, RDB_LIST_ZIPLIST,
			    &(struct rdb_string){ .bytes = copy, .len = n })) {
		while (rdb_packed_next(&z, &s)) {
			ck_assert_uint_lt(at + s.len + 1, sizeof(text));
			memcpy(text + at, s.bytes, s.len);
			at += s.len;
			text[at++] = ',';
			seen++;
		}
		text[at] = '\0';
		ck_assert_uint_eq(seen, z.count);
	}
	mem_free(copy);
	return text;
}

static const char *zipmap(const void *bytes, size_t n)
{
	static char text[2048];
	uint8_t *copy = mem_memdup(bytes, n);
	struct rdb_packed z;
	struct rdb_string field, value;
	uint64_t seen = 0;
	size_t at = 0;
	strcpy(text, "bad");
	if (rdb_packed_open(&z, RDB_HASH_ZIPMAP, &(struct rdb_string){ .bytes = copy, .len = n })) {
		while (rdb_packed_next(&z, &field)) {
			ck_assert(rdb_packed_next(&z, &value));
			ck_assert_uint_lt(at + field.len + value.len + 2, sizeof(text));
			memcpy(text + at, field.bytes, field.len);
			at += field.len;
			text[at++] = '=';
			memcpy(text + at, value.bytes, value.len);
			at += value.len;
			text[at++] = ',';
			seen += 2;
		}
		text[at] = '\0';
		ck_assert_uint_eq(seen, z.count);
	}
	mem_free(copy);
	return text;
}

#define ZIPLIST(s) ziplist(s, sizeof(s) - 1)
#define ZIPMAP(s) zipmap(s, sizeof(s) - 1)

/* Wraps elements given as bytes. */
static const char *wrapped(const void *elements, size_t n, unsigned count, size_t last)
{
	static uint8_t bytes[4096];
	uint32_t all = (uint32_t)(n + 11), tail = (uint32_t)(10 + last);
	uint16_t elements_told = (uint16_t)count;
	memcpy(bytes, &all, 4);
	memcpy(bytes + 4, &tail, 4);
	memcpy(bytes + 8, &elements_told, 2);
	memcpy(bytes + 10, elements, n);
	bytes[10 + n] = 0xff;
	return ziplist(bytes, all);
}

#define ONE(s) wrapped(s, sizeof(s) - 1, 1, 0)

START_TEST(test_ziplist_documented)
{
	/* The examples of the format's documentation. */
	ck_assert_str_eq(ZIPLIST("\x0f\0\0\0\x0c\0\0\0\2\0\0\xf3\2\xf6\xff"), "2,5,");
	ck_assert_str_eq(ZIPLIST("\x1c\0\0\0\x0e\0\0\0\3\0\0\xf3\2\xf6\2\x0bHello World\xff"),
			 "2,5,Hello World,");
	ck_assert_str_eq(ZIPLIST("\x0b\0\0\0\x0a\0\0\0\0\0\xff"), "");
}
END_TEST

START_TEST(test_ziplist_elements)
{
	char text[400] = { 0 };
	ck_assert_str_eq(ONE("\0\xf1"), "0,");
	ck_assert_str_eq(ONE("\0\xfd"), "12,");
	ck_assert_str_eq(ONE("\0\xfe\x80"), "-128,");
	ck_assert_str_eq(ONE("\0\xc0\x00\x80"), "-32768,");
	ck_assert_str_eq(ONE("\0\xf0\x00\x00\x80"), "-8388608,");
	ck_assert_str_eq(ONE("\0\xf0\xff\xff\x7f"), "8388607,");
	ck_assert_str_eq(ONE("\0\xd0\x00\x00\x00\x80"), "-2147483648,");
	ck_assert_str_eq(ONE("\0\xe0\x00\x00\x00\x00\x00\x00\x00\x80"), "-9223372036854775808,");
	ck_assert_str_eq(ONE("\0\x00"), ",");
	ck_assert_str_eq(ONE("\0\x03"
			     "abc"),
			 "abc,");
	ck_assert_str_eq(ONE("\0\x40\x03"
			     "abc"),
			 "abc,");
	ck_assert_str_eq(ONE("\0\x80\0\0\0\x03"
			     "abc"),
			 "abc,");
	/* 300 bytes need 14 bits, and 5 bytes for their size in the next element. */
	memset(text, 'x', sizeof(text));
	memcpy(text, "\0\x41\x2c", 3);
	memcpy(text + 303, "\xfe\x2f\x01\0\0\xf2", 6);
	const char *got = wrapped(text, 309, 2, 303);
	ck_assert_uint_eq(strlen(got), 303);
	ck_assert_str_eq(got + 300, ",1,");
	/* A size may take 5 bytes though one would do: Redis leaves them when elements shrink. */
	ck_assert_str_eq(wrapped("\0\xf1\xfe\2\0\0\0\xf2", 8, 2, 2), "0,1,");
	/* 65535 stands for any count. */
	ck_assert_str_eq(wrapped("\0\xf1\2\xf2", 4, 0xffff, 2), "0,1,");
}
END_TEST

START_TEST(test_ziplist_damaged)
{
	ck_assert_str_eq(ZIPLIST(""), "bad");
	ck_assert_str_eq(ZIPLIST("\x0a\0\0\0\x0a\0\0\0\0\0"), "bad"); /* no end */
	ck_assert_str_eq(wrapped("\0\xf1", 2, 2, 0), "bad");          /* count */
	ck_assert_str_eq(wrapped("\0\xf1\2\xf2", 4, 2, 0), "bad");    /* tail */
	ck_assert_str_eq(wrapped("\0\xf1\3\xf2", 4, 2, 2), "bad");    /* size before */
	ck_assert_str_eq(ONE("\1\xf1"), "bad");
	ck_assert_str_eq(ONE("\xff\xf1"), "bad");
	ck_assert_str_eq(ONE("\0"), "bad");
	ck_assert_str_eq(ONE("\0\xff"), "bad");
	ck_assert_str_eq(ONE("\0\xc1\0\0"), "bad");
	ck_assert_str_eq(ONE("\0\x81\0\0\0\0"), "bad");
	ck_assert_str_eq(ONE("\0\x80\xff\xff\xff\xff"), "bad");
	ck_assert_str_eq(ONE("\0\x04"
			     "abc"),
			 "bad");
	ck_assert_str_eq(ONE("\0\x7f"), "bad");
	ck_assert_str_eq(ONE("\0\xe0\0\0\0\0\0\0\0"), "bad");
	ck_assert_str_eq(ONE("\xfe\0\0\0"), "bad");
}
END_TEST

START_TEST(test_zipmap)
{
	ck_assert_str_eq(ZIPMAP("\2\3foo\3\0bar\5hello\5\0world\xff"), "foo=bar,hello=world,");
	ck_assert_str_eq(ZIPMAP("\1\1a\1\3bxxx\xff"), "a=b,"); /* spare bytes */
	ck_assert_str_eq(ZIPMAP("\xfe\1a\1\0b\xff"), "a=b,");  /* many */
	ck_assert_str_eq(ZIPMAP("\1\xfe\1\0\0\0a\1\0b\xff"), "a=b,");
	ck_assert_str_eq(ZIPMAP("\0\xff"), "");
	ck_assert_str_eq(ZIPMAP(""), "bad");
	ck_assert_str_eq(ZIPMAP("\xff"), "bad");
	ck_assert_str_eq(ZIPMAP("\1\xff"), "bad");
	ck_assert_str_eq(ZIPMAP("\1\1a\xff"), "bad");
	ck_assert_str_eq(ZIPMAP("\1\1a\1\xff"), "bad");
	ck_assert_str_eq(ZIPMAP("\1\1a\1\2bx\xff"), "bad");
	ck_assert_str_eq(ZIPMAP("\1\xfe\xff\xff\xff\xff\xff"), "bad");
	ck_assert_str_eq(ZIPMAP("\1\1a\1\0b"), "bad");
}
END_TEST

START_TEST(test_any_damage_is_survived)
{
	static const char list[] = "\x1c\0\0\0\x0e\0\0\0\3\0\0\xf3\2\xf6\2\x0bHello World\xff";
	static const char map[] = "\2\3foo\3\0bar\5hello\5\0world\xff";
	char copy[sizeof(list)];
	for (size_t n = 0; n < sizeof(list) - 1; n++)
		ck_assert_str_eq(ziplist(list, n), "bad");
	for (size_t n = 0; n < sizeof(map) - 1; n++)
		ck_assert_str_eq(zipmap(map, n), "bad");
	for (size_t at = 0; at < sizeof(list) - 1; at++) {
		for (unsigned byte = 0; byte < 256; byte++) {
			memcpy(copy, list, sizeof(list));
			copy[at] = (char)byte;
			(void)ziplist(copy, sizeof(list) - 1);
		}
	}
	for (size_t at = 0; at < sizeof(map) - 1; at++) {
		for (unsigned byte = 0; byte < 256; byte++) {
			memcpy(copy, map, sizeof(map));
			copy[at] = (char)byte;
			(void)zipmap(copy, sizeof(map) - 1);
		}
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_ziplist_documented),     TEST(test_ziplist_elements),
		TEST(test_ziplist_damaged),        TEST(test_zipmap),
		TEST(test_any_damage_is_survived),
	};
	return RUN_TESTS("rdb/ziplist", tests);
}
