#include "bulkhead/base/json.h"

#include <math.h>

#include "test_base.h"

static void expect(struct buf *out, const char *text)
{
	buf_append(out, "", 1);
	ck_assert_str_eq(out->data, text);
	buf_free(out);
}

START_TEST(test_commas_and_nesting)
{
	struct buf out = { 0 };

	json_begin_object(&out, NULL);
	json_begin_array(&out, "empty");
	json_end_array(&out);
	json_put_string(&out, "bracket", "[");
	json_begin_array(&out, "rows");
	for (int i = 0; i < 2; i++) {
		json_begin_row(&out);
		json_put_bool(&out, "odd", i == 1);
		json_end_object(&out);
	}
	json_end_rows(&out);
	json_end_document(&out);
	expect(&out, "{\"empty\":[],\"bracket\":\"[\",\"rows\":[\n"
		     "{\"odd\":false},\n{\"odd\":true}\n]}\n");
}
END_TEST

START_TEST(test_numbers)
{
	struct buf out = { 0 };

	json_begin_array(&out, NULL);
	json_put_uint(&out, NULL, UINT64_MAX);
	json_put_int(&out, NULL, -1);
	json_put_double(&out, NULL, 2.0 / 3, 3);
	json_put_double(&out, NULL, NAN, 3);
	json_put_double(&out, NULL, INFINITY, 3);
	json_end_array(&out);
	expect(&out, "[18446744073709551615,-1,0.667,null,null]");
}
END_TEST

START_TEST(test_names_and_values_are_escaped)
{
	struct buf out = { 0 };

	json_put_string(&out, "a\"", "\\\n\x7f\xff");
	expect(&out, "\"a\\\"\":\"\\\\\\u000a\\u007f\\u00ff\"");
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_commas_and_nesting),
		TEST(test_numbers),
		TEST(test_names_and_values_are_escaped),
	};

	return RUN_TESTS("base/json", tests);
}
