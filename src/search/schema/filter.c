/* Evaluates the FILTER of an index on a document. */
#include "bulkhead/base/mem.h"
#include "bulkhead/json/number.h"
#include "bulkhead/json/print.h"
#include "bulkhead/search/schema/values.h"
#include "schema-local.h"

static struct expr_value from_json(struct json_value v, struct buf *decoded)
{
	switch (json_kind(v)) {
	case JSON_KIND_NULL:
		return (struct expr_value){ .type = EXPR_NULL };
	case JSON_KIND_BOOLEAN:
		return expr_number(v.text[0] == 't');
	case JSON_KIND_NUMBER:
		return expr_number(json_number_read(v).real);
	case JSON_KIND_STRING:
		buf_reserve(decoded, v.len);
		json_decode_string(decoded, v);
		return expr_string(decoded->data, decoded->len);
	default:
		return expr_string(v.text, v.len);
	}
}

struct expr_value schema_expr_value(const struct schema *s, const struct schema_field *field,
				    struct arg bytes, struct buf *decoded)
{
	if (s->is_json)
		return from_json(json_text((const char *)bytes.ptr, bytes.len), decoded);
	struct expr_value value = expr_string(bytes.ptr, bytes.len);
	double number;
	if (field && field->type == SCHEMA_NUMERIC && expr_to_number(&value, &number))
		return expr_number(number);
	return value;
}

static struct expr_value read_property(const struct schema *s, struct arg property, struct arg key,
				       struct arg document, struct buf *decoded)
{
	if (word_equals(property, word_of(KEY_PROPERTY)))
		return expr_string(key.ptr, key.len);
	const struct schema_field *field = schema_find(s, property);
	struct arg bytes;
	if (!document_find(document, field ? field->path : property, &bytes))
		return (struct expr_value){ .type = EXPR_MISSING };
	return schema_expr_value(s, field, bytes, decoded);
}

bool schema_admits(const struct schema *s, struct arg key, struct arg document)
{
	const struct expr *filter = s->compiled_filter;
	if (!filter)
		return true;
	uint32_t count = expr_property_count(filter);
	struct expr_value *values = mem_calloc(count, sizeof(*values));
	struct buf *decoded = mem_calloc(count, sizeof(*decoded));
	for (uint32_t i = 0; i < count; i++)
		values[i] = read_property(s, expr_property(filter, i), key, document, &decoded[i]);
	bool passes = expr_test(filter, values);
	for (uint32_t i = 0; i < count; i++)
		buf_free(&decoded[i]);
	mem_free(decoded);
	mem_free(values);
	return passes;
}
