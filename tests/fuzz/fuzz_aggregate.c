/*
 * libFuzzer target for expressions and FT.AGGREGATE.
 *
 * Input: a first byte that chooses the memory limit and the protocol, then the arguments from the
 * query on, one a line. Each line is also tried as an expression, on values of every type.
 * Properties: a refusal has a message, and a reply is exactly one RESP value. ASan and UBSan do the
 * rest.
 */
#include <math.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/search/schema/expr.h"
#include "bulkhead/search/engine/cursors.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { WORDS_MAX = 128, DOCUMENTS = 8 };

static struct buf documents[DOCUMENTS];

static uint32_t split(struct arg text, struct arg words[WORDS_MAX])
{
	uint32_t count = 0;
	for (uint32_t at = 0; at < text.len && count < WORDS_MAX; at += words[count++].len + 1) {
		const uint8_t *from = text.ptr + at, *end = memchr(from, '\n', text.len - at);
		words[count] =
			(struct arg){ from, end != NULL ? (uint32_t)(end - from) : text.len - at };
	}
	return count;
}

static struct arg document(uint64_t i)
{
	return (struct arg){ (const uint8_t *)documents[i].data, (uint32_t)documents[i].len };
}

static void add_field(struct buf *to, const char *name, const char *value)
{
	document_append(to, &(struct document_item){ word_of(name), .value = word_of(value) });
}

static struct search_index *make_index(void)
{
	static const char *const texts[] = { "Red, red roses", "", "1.5,2", "%s" };
	static const char *const numbers[] = { "1700000000", "-0.5", "1e300" };
	struct arg words[WORDS_MAX];
	struct search_error error;
	const uint32_t count = split(word_of("i\nSCHEMA\nt\nTEXT\nSORTABLE\nn\nNUMERIC"), words);
	struct schema *schema = schema_create(words, count, &error);
	struct search_index *index = search_index_create(schema);
	schema_release(schema);
	for (unsigned i = 0; i < DOCUMENTS; i++) {
		const uint8_t key = (uint8_t)i;
		add_field(&documents[i], "t", texts[i % 4]);
		add_field(&documents[i], "n", numbers[i % 3]);
		search_index_put(index, &(struct search_key){ .name = { &key, 1 } }, document(i));
		if (i % 2)
			add_field(&documents[i], "x", texts[i / 2]);
	}
	return index;
}

static void try_expression(struct arg text)
{
	static const struct expr_value samples[] = {
		{ .type = EXPR_NUMBER, .number = -7.25 },
		{ EXPR_STRING, 4, .ptr = (const uint8_t *)"a,%s" },
		{ .type = EXPR_STRING },
		{ .type = EXPR_NULL },
		{ .type = EXPR_NUMBER, .number = NAN },
		{ EXPR_ARRAY, 4, .items = samples },
		{ .type = EXPR_MISSING },
	};
	const size_t count = sizeof(samples) / sizeof(samples[0]);
	struct expr_value values[EXPR_PROPERTIES_MAX];
	struct search_error error = { "" };
	struct expr *e = expr_parse(text, &error);
	BH_ASSERT((e == NULL) == (error.text[0] != '\0'));
	for (size_t first = 0; e != NULL && first < count; first++) {
		for (uint32_t i = 0; i < expr_property_count(e); i++)
			values[i] = samples[(first + i) % count];
		expr_test(e, values);
	}
	expr_destroy(e);
}

static void run(struct search_request *r, const struct search_index *index)
{
	struct buf reply = { 0 };
	size_t len;
	for (int attempt = 0; attempt < 2; attempt++) { /* as when a hit has changed */
		search_request_match(r, index);
		while (search_request_pending(r) > 0)
			search_request_supply(r, document(search_request_key(r, 0)->name.ptr[0]));
	}
	const bool is_good = search_request_finish(r, &reply) == SEARCH_SUCCEEDED;
	BH_ASSERT(resp_skip(reply.data, reply.len, &len) == RESP_READ_DONE && len == reply.len);
	BH_ASSERT(is_good == (reply.data[0] != '-'));
	search_request_destroy(r);
	buf_free(&reply);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct search_index *index;
	struct arg words[WORDS_MAX];
	struct search_error error = { "" };
	if (size == 0)
		return 0;
	index = index != NULL ? index : make_index();
	const struct search_call call = {
		.command = SEARCH_AGGREGATE,
		.args = words,
		.count = split((struct arg){ data + 1, (uint32_t)size - 1 }, words),
		.resp = 2 + data[0] % 2,
		.limits = { .dialect = 2,
			    .timeout_ms = 1000,
			    .aggregate_results_max = 100,
			    .bytes_max = 4u * data[0] * data[0],
			    .cursors_max = 1,
			    .cursor_idle_ms = UINT32_MAX },
		.started_ms = clock_mono_ms(),
		.cursors = search_cursors_create(1 << 10, 0),
	};
	for (uint32_t i = 0; i < call.count; i++)
		try_expression(words[i]);
	struct search_request *r = search_request_create(search_index_schema(index), &call, &error);
	BH_ASSERT((r == NULL) == (error.text[0] != '\0'));
	if (r != NULL)
		run(r, index);
	search_cursors_destroy(call.cursors);
	return 0;
}
