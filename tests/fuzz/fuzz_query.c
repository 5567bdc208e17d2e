/* libFuzzer target for the query parser and the text index.
 *
 * The input is parsed as a query in both dialects, and also indexed as a document in which the
 * query's words are then searched. Properties: a tree is well formed; an error is one line, and a
 * syntax error has an offset; removing the document leaves nothing.
 */
#include "../unit/search_schema.h"
#include "text/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct schema *schema;

static void check_node(struct text_search *search, const struct query_node *node, unsigned depth)
{
	const struct schema_field *field = &schema->fields[node->field];
	uint32_t count = 0;
	BH_ASSERT(depth <= 3 * QUERY_DEPTH_MAX && node->weight >= 0);
	for (const struct query_node *child = node->first; child; child = child->next, count++)
		check_node(search, child, depth + 1);
	BH_ASSERT(count == node->child_count);
	BH_ASSERT((count > 1) == (node->kind == QUERY_AND || node->kind == QUERY_OR));
	BH_ASSERT(count == 1 || (node->kind != QUERY_NOT && node->kind != QUERY_OPTIONAL));
	BH_ASSERT(node->kind != QUERY_TAG || field->type == SCHEMA_TAG);
	BH_ASSERT(node->kind != QUERY_NUMERIC || field->type == SCHEMA_NUMERIC);
	BH_ASSERT(node->kind != QUERY_GEO || field->type == SCHEMA_GEO);
	BH_ASSERT(node->kind != QUERY_KNN || depth == 0);
	if (node->kind == QUERY_KNN || node->kind == QUERY_VECTOR_RANGE)
		BH_ASSERT(node->vector.blob.len == field->vector.bytes);
	if (node->kind == QUERY_TEXT) {
		struct iterator *it = text_search_open(search, node);
		BH_ASSERT(iterator_seek(it, 1) == DOC_END || iterator_score(it) >= 0);
		BH_ASSERT(iterator_seek(it, 2) == DOC_END);
		iterator_destroy(it);
	}
}

static void check_query(const struct text_index *index, unsigned dialect, struct arg text)
{
	struct arg params[LINE_WORDS_MAX];
	struct query_options options = { .dialect = dialect, .params = params };
	options.param_count = split_line(EXAMPLE_PARAMS, params) / 2;
	struct search_error error;
	struct query query;
	if (!query_parse(schema, &options, text, &query, &error)) {
		BH_ASSERT(error.text[0] && !strpbrk(error.text, "\r\n"));
		BH_ASSERT(strncmp(error.text, "Syntax", 6) != 0 ||
			  strstr(error.text, " at offset "));
		return;
	}
	struct search_budget budget = { .deadline_ms = UINT64_MAX, .bytes_max = 1 << 20 };
	struct text_search search = { .index = index, .budget = &budget, .document_count = 1 };
	text_search_init(&search);
	check_node(&search, query.root, 0);
	text_search_fini(&search);
	query_fini(&query);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (!schema)
		schema = schema_of(EXAMPLE_SCHEMA " more TEXT WITHSUFFIXTRIE");
	struct text_value value = { .text = { data, (uint32_t)size }, .field = 1 };
	struct text_document document = { .values = &value, .count = 1 };
	struct text_index *index = text_index_create(schema);
	text_index_update(index, 1, NULL, &document);
	check_query(index, 1, value.text);
	check_query(index, 2, value.text);
	text_index_update(index, 1, &document, NULL);
	BH_ASSERT(text_index_stats(index).terms == 0 && text_index_stats(index).posting_bytes == 0);
	text_index_destroy(index);
	return 0;
}
