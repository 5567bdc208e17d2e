/* Schemas and parameters for the tests of queries and text. */
#ifndef BULKHEAD_TESTS_UNIT_SEARCH_SCHEMA_H
#define BULKHEAD_TESTS_UNIT_SEARCH_SCHEMA_H

#include "bulkhead/base/panic.h"
#include "bulkhead/search/schema/definition.h"

#define EXAMPLE_SCHEMA \
	"i SCHEMA title TEXT WEIGHT 5 body TEXT INDEXEMPTY tag TAG INDEXEMPTY INDEXMISSING " \
	"exact TAG CASESENSITIVE n NUMERIC g GEO " \
	"v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"

#define EXAMPLE_PARAMS "two 2 blob AAAABBBB syntax X}|* stop the"

enum { LINE_WORDS_MAX = 64 };

static inline uint32_t split_line(const char *line, struct arg words[LINE_WORDS_MAX])
{
	uint32_t count = 0;
	for (; *line; line += *line == ' ') {
		words[count] = (struct arg){ (const uint8_t *)line, (uint32_t)strcspn(line, " ") };
		line += words[count++].len;
	}
	return count;
}

/* Returns the schema for the arguments of an FT.CREATE. */
static inline struct schema *schema_of(const char *line)
{
	struct arg words[LINE_WORDS_MAX];
	struct search_error error;
	struct schema *schema = schema_create(words, split_line(line, words), &error);
	if (!schema)
		panic("%s", error.text);
	return schema;
}

#endif
