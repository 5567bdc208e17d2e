/* The query parser. A tree is compared in a notation that shows every node. */
#include "bulkhead/base/buf.h"
#include "query/query.h"
#include "search_schema.h"
#include "test_base.h"

struct example {
	const char *query, *expected;
};

static void print_pattern(struct buf *out, const struct text_pattern *pattern)
{
	static const char *const kinds[] = { "",       "prefix:",   "suffix:",
					     "infix:", "wildcard:", "fuzzy:" };
	buf_printf(out, "%s%.*s", kinds[pattern->kind], WORD_PRINT(pattern->text));
	if (pattern->distance)
		buf_printf(out, ":%u", pattern->distance);
}

static void print_node(struct buf *out, const struct query_node *n)
{
	static const char *const kinds[] = { "nothing",  "all",   "and", "or", "not",
					     "optional", "",      "#",   "",   "geo",
					     "missing",  "range", "knn" };
	const struct query_vector *v = &n->vector;
	buf_append_str(out, kinds[n->kind]);
	if (n->kind == QUERY_TEXT) {
		buf_append_str(out, n->text.is_verbatim ? "=" : "");
		print_pattern(out, &n->text.pattern);
		if (!text_fields_are_equal(n->text.fields, TEXT_FIELDS_ALL))
			buf_printf(out, "@%d", (int)n->text.fields.bits[0]);
	} else if (n->kind == QUERY_TAG) {
		print_pattern(out, &n->tag);
	} else if (n->kind == QUERY_NUMERIC) {
		buf_printf(out, "%c%g %g%c", n->range.excludes_min ? '(' : '[', n->range.min,
			   n->range.max, n->range.excludes_max ? ')' : ']');
	} else if (n->kind == QUERY_GEO) {
		buf_printf(out, " %g %g %g", n->circle.longitude, n->circle.latitude,
			   n->circle.radius_m);
	} else if (n->kind == QUERY_KNN) {
		buf_printf(out, " %d %u %.*s", (int)v->k, v->ef_runtime, WORD_PRINT(v->alias));
	} else if (n->kind == QUERY_VECTOR_RANGE) {
		buf_printf(out, " %g %g %.*s", v->radius, v->epsilon, WORD_PRINT(v->alias));
	} else if (n->kind == QUERY_AND && n->proximity.slop >= 0) {
		buf_printf(out, "%c%d", n->proximity.is_ordered ? '<' : '~', n->proximity.slop);
	}
	for (const struct query_node *child = n->first; child; child = child->next) {
		buf_append_str(out, child == n->first ? "(" : ", ");
		print_node(out, child);
	}
	buf_append_str(out, n->first ? ")" : "");
	if (n->weight != 1)
		buf_printf(out, "^%g", n->weight);
}

static void check(struct query_options options, struct example example)
{
	struct schema *schema = schema_of(EXAMPLE_SCHEMA);
	struct search_error error;
	struct query query = { 0 };
	struct buf out = { 0 };
	if (query_parse(schema, &options, word_of(example.query), &query, &error))
		print_node(&out, query.root);
	else
		buf_append_str(&out, error.text);
	buf_append(&out, "", 1);
	ck_assert_msg(strcmp(out.data, example.expected) == 0, "dialect %u: %.80s gives %.200s",
		      options.dialect, example.query, out.data);
	buf_free(&out);
	query_fini(&query);
	schema_release(schema);
}

static struct query_options example_options(unsigned dialect)
{
	static struct arg params[LINE_WORDS_MAX];
	return (struct query_options){ .dialect = dialect,
				       .params = params,
				       .param_count = split_line(EXAMPLE_PARAMS, params) / 2,
				       .proximity.slop = QUERY_SLOP_ANY };
}

static void check_all(unsigned dialect, const struct example *examples)
{
	for (; examples->query; examples++)
		check(example_options(dialect), *examples);
}

START_TEST(test_both_dialects)
{
	static const struct example examples[] = {
		{ "", "nothing" },
		{ "*", "all" },
		{ "the -of", "nothing" },
		{ "ÄB,c the d\\-e", "and(äb, c, d-e)" },
		{ "x y | z w", "or(and(x, y), and(z, w))" },
		{ "x -information ~y", "and(x, not(information), optional(y))" },
		{ "\"x y of z\"", "and<0(=x, =y, =z)" },
		{ "X* *y *z* %%w%%", "and(prefix:x, suffix:y, infix:z, =fuzzy:w:2)" },
		{ "@title|body:(x) @body:y", "and(x@3, y@2)" },
		{ "(x y)=>{$slop:1; $inorder:true; $weight:5e1;} z", "and(and<1(x, y)^50, z)" },
		{ "@tag:{A\\-b | to  be | 1.5 | c*}", "or(#a-b, #to be, #1.5, #prefix:c)" },
		{ "@exact:{Ab Cd}", "#Ab Cd" },
		{ "@n:[(1 +inf] @n:[-inf (-2e3]", "and((1 inf], [-inf -2000))" },
		{ "@n:[2 1]", "nothing" },
		{ "@g:[-1.5 2 3 KM]", "geo -1.5 2 3000" },
		{ "@g:[0 91 3 m]", "Syntax error: Invalid GeoFilter lat/lon at offset 0 near g" },
		{ "foo (bar", "Syntax error at offset 5 near bar" },
		{ "foo | )", "Syntax error at offset 6 near foo" },
		{ "@tag:{a-b}", "Syntax error at offset 7 near a" },
		{ "@n:[1 x]", "Syntax error at offset 6 near x" },
		{ "x=>{$weight:-1}", "Invalid value (-1) for `weight`" },
		{ "x=>{$phonetic:true}", "Invalid attribute phonetic" },
		{ 0 },
	};
	check_all(1, examples);
	check_all(2, examples);
}
END_TEST

START_TEST(test_dialect_1)
{
	static const struct example examples[] = {
		{ "-x y", "not(and(x, y))" },
		{ "-x -y", "and(not(x), not(y))" },
		{ "@title:x y|z", "or(and(x@1, y@1), z@1)" },
		{ "@title:x y*", "and(x@1, prefix:y)" },
		{ "x \"y\"|z", "and(x, or(=y, z))" },
		{ "@title:'x y'", "and(x@1, y@1)" },
		{ "@title:(@n:[1 2])", "[1 2]" },
		{ "x @unknown:{y}", "and(x, nothing)" },
		{ "\"x of y\"", "Syntax error at offset 3 near of" },
		{ "$two", "Syntax error at offset 0 near two" },
		{ "(*)", "Syntax error at offset 1 near *" },
		{ 0 },
	};
	check_all(1, examples);
}
END_TEST

START_TEST(test_dialect_2)
{
	static const struct example examples[] = {
		{ "((*))", "all" },
		{ "-x y*", "and(not(x), prefix:y)" },
		{ "@title:x y|z", "or(and(x@1, y), z)" },
		{ "@title:x y*", "and(x@1, prefix:y@1)" },
		{ "x \"y\"|z", "or(and(x, =y), z)" },
		{ "w'X?\\*' it's", "and(wildcard:x?\\*, s)" },
		{ "@tag:{\"a@b.c\" | ''} @body:\"\"", "and(or(#a@b.c, #), =@2)" },
		{ "@n>1 @n <= -$two @n!=3 @n:[4]", "and((1 inf], [-inf -2], not([3 3]), [4 4])" },
		{ "-ismissing(@tag) ismissing", "and(not(missing), ismissing)" },
		{ "*=>[KNN $two @v $blob]", "knn 2 0 __v_score" },
		{ "@tag:{x} => [KNN 3 @v $blob EF_RUNTIME 9 AS d]", "knn 3 9 d(#x)" },
		{ "@v:[VECTOR_RANGE .5 $blob]=>{$YIELD_DISTANCE_AS:d;$epsilon:$two}",
		  "range 0.5 2 d" },
		{ "*=>[KNN 1 @v $blob X 1]",
		  "Error parsing vector similarity parameters: Invalid option" },
		{ "*=>[KNN 1 @v $two]", "Error parsing vector similarity query: query vector blob "
					"size (1) does not match index's expected size (8)." },
		{ "x @unknown:{y}", "Unknown field at offset 2 near unknown" },
		{ "@n:{y}", "Expected a TAG field at offset 0 near n" },
		{ "@title:(@n:[1 2])", "Syntax error at offset 8 near n" },
		{ 0 },
	};
	check_all(2, examples);
}
END_TEST

START_TEST(test_parameters_stay_text)
{
	static const struct example examples[] = {
		{ "$syntax", "x}|*" },
		{ "@tag:{$syntax}", "#x}|*" },
		{ "$syntax*", "prefix:x}|*" },
		{ "x $stop", "and(x, the)" },
		{ "@n:[0 $syntax]", "Invalid numeric value (X}|*) for parameter `syntax`" },
		{ "$other", "No such parameter `other`" },
		{ 0 },
	};
	check_all(2, examples);
}
END_TEST

START_TEST(test_options)
{
	struct arg body = word_of("body");
	struct query_options options = { .dialect = 2,
					 .in_fields = &body,
					 .in_field_count = 1,
					 .proximity.slop = 3,
					 .is_verbatim = true,
					 .keeps_stop_words = true };
	check(options, (struct example){ "the @title:x", "and~3(=the@2, =x@0)" });
}
END_TEST

static void check_repeated(const char *start, const char *part, int count, const char *end,
			   const char *error)
{
	struct buf text = { 0 };
	buf_append_str(&text, start);
	for (int i = 0; i < count; i++)
		buf_append_str(&text, part);
	buf_append(&text, end, strlen(end) + 1);
	check(example_options(2), (struct example){ text.data, error });
	buf_free(&text);
}

START_TEST(test_limits)
{
	const char *deep =
		"Syntax error at offset 256: the query is nested more than 256 levels deep";
	check_repeated("", "(", 100000, "x", deep);
	check_repeated("", "-~", 100000, "x", deep);
	check_repeated("", "x ", 200000, "",
		       "Syntax error at offset 262144: "
		       "the query has more than 131072 terms and operators");
	check_repeated("", "0123456789abcdef", 1 << 20, "x",
		       "Syntax error at offset 0: the query has more than 16777216 bytes");
	check_repeated("%", "x", 1025, "%",
		       "Syntax error at offset 1: the pattern has more than 1024 bytes");
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_both_dialects),        TEST(test_dialect_1), TEST(test_dialect_2),
		TEST(test_parameters_stay_text), TEST(test_options),   TEST(test_limits),
	};
	return RUN_TESTS("search/query", tests);
}
