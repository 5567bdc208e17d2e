#include "bulkhead/search/schema/values.h"

#include <float.h>
#include <math.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/json/number.h"
#include "bulkhead/json/print.h"

static const struct element_type {
	double min, max;
	uint16_t exponent_mask; /* within the last two bytes; 0 for an integer */
} element_types[] = {
	[SCHEMA_FLOAT32] = { -0x1.fffffefp127, 0x1.fffffefp127, 0x7f80 },
	[SCHEMA_FLOAT64] = { -DBL_MAX, DBL_MAX, 0x7ff0 },
	[SCHEMA_FLOAT16] = { -65504, 65504, 0x7c00 },
	[SCHEMA_BFLOAT16] = { -0x1.fep127, 0x1.fep127, 0x7f80 },
	[SCHEMA_INT8] = { INT8_MIN, INT8_MAX, 0 },
	[SCHEMA_UINT8] = { 0, UINT8_MAX, 0 },
};

struct decoder {
	struct schema_values *values;
	const struct schema_field *field;
	struct search_error *error;
};

void schema_values_clear(struct schema_values *v)
{
	void **blocks = (void *)v->blocks.data;
	for (size_t i = 0; i < v->blocks.len / sizeof(*blocks); i++)
		mem_free(blocks[i]);
	v->strings.len = v->numbers.len = v->blocks.len = 0;
}

void schema_values_fini(struct schema_values *v)
{
	schema_values_clear(v);
	buf_free(&v->strings);
	buf_free(&v->numbers);
	buf_free(&v->blocks);
}

static bool add_number(struct decoder *d, double number)
{
	buf_append(&d->values->numbers, &number, sizeof(number));
	return true;
}

/* Reads "longitude,latitude", where spaces may follow or replace the comma. */
static bool read_point(struct decoder *d, struct arg text)
{
	const char *s = (const char *)text.ptr;
	size_t end = 0;
	while (end < text.len && s[end] != ',' && s[end] != ' ')
		end++;
	size_t start = end + 1;
	while (start < text.len && s[start] == ' ')
		start++;
	double longitude, latitude;
	if (start >= text.len || !num_parse_double(s, end, &longitude) ||
	    !num_parse_double(s + start, text.len - start, &latitude))
		return search_fail(d->error, "Invalid geo string");
	if (fabs(longitude) > 180 || fabs(latitude) > SCHEMA_LATITUDE_MAX)
		return search_fail(d->error, "Invalid geo coordinates: %f, %f", longitude,
				   latitude);
	return add_number(d, longitude) && add_number(d, latitude);
}

static bool check_blob(struct decoder *d, struct arg blob)
{
	const struct schema_vector *v = &d->field->vector;
	if (blob.len != v->bytes)
		return search_fail(d->error,
				   "Could not add vector with blob size %u (expected size %u)",
				   blob.len, v->bytes);
	unsigned mask = element_types[v->element].exponent_mask, size = v->bytes / v->dimensions;
	for (size_t end = size; mask && end <= blob.len; end += size)
		if (((blob.ptr[end - 2] | blob.ptr[end - 1] << 8) & mask) == mask)
			return search_fail(d->error, "Invalid vector element at index %zu",
					   end / size - 1);
	return true;
}

static bool read_bytes(struct decoder *d, struct arg bytes)
{
	if (d->field->type == SCHEMA_GEO)
		return read_point(d, bytes);
	if (d->field->type == SCHEMA_NUMERIC) {
		double number;
		if (num_parse_double((const char *)bytes.ptr, bytes.len, &number))
			return add_number(d, number);
		return search_fail(d->error, "Invalid numeric value: '%.*s'", WORD_PRINT(bytes));
	}
	if (d->field->type == SCHEMA_VECTOR && !check_blob(d, bytes))
		return false;
	buf_append(&d->values->strings, &bytes, sizeof(bytes));
	return true;
}

static struct arg unescape(struct schema_values *values, struct json_value string)
{
	if (!memchr(string.text, '\\', string.len))
		return (struct arg){ (const uint8_t *)string.text + 1, (uint32_t)string.len - 2 };
	struct buf bytes = { 0 };
	json_decode_string(&bytes, string);
	buf_append(&values->blocks, &bytes.data, sizeof(bytes.data));
	return word_of_buf(&bytes);
}

static bool read_json_vector(struct decoder *d, struct json_value array)
{
	const struct schema_vector *v = &d->field->vector;
	const struct element_type *type = &element_types[v->element];
	uint32_t count = 0;
	struct json_iterator it;
	for (json_iterate(&it, array, 0); count <= v->dimensions && json_next(&it); count++) {
		double x = json_kind(it.child.value) == JSON_KIND_NUMBER
				   ? json_number_read(it.child.value).real
				   : NAN;
		if (!(x >= type->min && x <= type->max) || (!type->exponent_mask && x != (int)x))
			return search_fail(d->error, "Invalid vector element at index %u", count);
		add_number(d, x);
	}
	return count == v->dimensions ||
	       search_fail(d->error, "Invalid vector length. Expected %u, got %u", v->dimensions,
			   json_count(array));
}

static bool read_json_value(struct decoder *d, struct json_value v)
{
	static const char *const kinds[] = {
		[JSON_KIND_BOOLEAN] = "Boolean", [JSON_KIND_NUMBER] = "Numeric",
		[JSON_KIND_STRING] = "String",   [JSON_KIND_ARRAY] = "Array",
		[JSON_KIND_OBJECT] = "Object",
	};
	enum schema_type type = d->field->type;
	enum json_kind kind = json_kind(v);
	if (kind == JSON_KIND_NULL)
		return true;
	if (kind == JSON_KIND_STRING && type != SCHEMA_NUMERIC && type != SCHEMA_VECTOR)
		return read_bytes(d, unescape(d->values, v));
	if (kind == JSON_KIND_BOOLEAN && type == SCHEMA_TAG)
		return read_bytes(d, (struct arg){ (const uint8_t *)v.text, (uint32_t)v.len });
	if (kind == JSON_KIND_NUMBER && type == SCHEMA_NUMERIC)
		return add_number(d, json_number_read(v).real);
	if (kind == JSON_KIND_ARRAY && type == SCHEMA_VECTOR)
		return read_json_vector(d, v);
	return search_fail(d->error, "Invalid JSON type: %s type cannot represent %s field",
			   kinds[kind], schema_type_names[type]);
}

/* A match is one value, or an array of them. */
static bool read_json_match(struct decoder *d, struct arg text)
{
	struct json_value v = json_text((const char *)text.ptr, text.len);
	if (json_kind(v) != JSON_KIND_ARRAY ||
	    (d->field->type == SCHEMA_VECTOR && v.text[1] != '['))
		return read_json_value(d, v);
	struct json_iterator it;
	for (json_iterate(&it, v, 0); json_next(&it);)
		if (!read_json_value(d, it.child.value))
			return false;
	return true;
}

bool schema_values_read(struct schema_values *v, const struct schema *s,
			const struct schema_field *field, struct arg document,
			struct search_error *error)
{
	struct search_error unused;
	struct decoder d = { v, field, error ? error : &unused };
	for (struct document_item item; document_next(&document, &item);) {
		if (!word_equals(item.name, field->path))
			continue;
		if (!s->is_json)
			return read_bytes(&d, item.value);
		if (!read_json_match(&d, item.value))
			return false;
	}
	return true;
}

void schema_split(const struct schema *s, struct arg document, struct arg *parts)
{
	uint32_t count = s->selection.count, at = 0;
	memset(parts, 0, count * sizeof(*parts));
	const uint8_t *start = document.ptr;
	for (struct document_item item; document_next(&document, &item); start = document.ptr) {
		/* Items usually come in the order of the selection. */
		uint32_t tried = 0;
		for (; tried < count && !word_equals(s->selection.names[at], item.name); tried++)
			at = at + 1 < count ? at + 1 : 0;
		if (tried == count)
			continue;
		if (!parts[at].ptr)
			parts[at].ptr = start;
		if (parts[at].ptr + parts[at].len == start)
			parts[at].len += (uint32_t)(document.ptr - start);
	}
}

bool schema_accepts(const struct schema *s, struct arg key, struct arg document)
{
	bool fits = schema_admits(s, key, document);
	struct schema_values values = { 0 };
	struct arg *parts = mem_alloc(s->selection.count * sizeof(*parts));
	schema_split(s, document, parts);
	for (const struct schema_field *f = s->fields; fits && f < s->fields + s->field_count; f++)
		fits = schema_values_read(&values, s, f, parts[f->source], NULL);
	mem_free(parts);
	schema_values_fini(&values);
	return fits;
}
