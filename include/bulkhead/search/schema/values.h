/* Decodes the items of a document by the types of the schema's fields. Any process and thread. */
#ifndef BULKHEAD_SEARCH_SCHEMA_VALUES_H
#define BULKHEAD_SEARCH_SCHEMA_VALUES_H

#include "bulkhead/search/schema/definition.h"
#include "bulkhead/search/schema/expr.h"

#define SCHEMA_LATITUDE_MAX 85.05112878

/* Starts zeroed. The strings can point into the document. */
struct schema_values {
	struct buf strings; /* struct arg: TEXT, TAG, and the VECTOR of a hash */
	struct buf numbers; /* double: NUMERIC; longitude and latitude; elements of JSON vectors */
	struct buf blocks;  /* void *: the memory of unescaped strings */
};

static inline const struct arg *schema_strings(const struct schema_values *v, size_t *count)
{
	*count = v->strings.len / sizeof(struct arg);
	return (const void *)v->strings.data;
}

static inline const double *schema_numbers(const struct schema_values *v, size_t *count)
{
	*count = v->numbers.len / sizeof(double);
	return (const void *)v->numbers.data;
}

void schema_values_clear(struct schema_values *v);
void schema_values_fini(struct schema_values *v);

/* Appends the values of a field in a document, or in a part of one. If they do not fit its type,
 * returns false and sets the error, which is optional. */
bool schema_values_read(struct schema_values *v, const struct schema *s,
			const struct schema_field *field, struct arg document,
			struct search_error *error);

/* Returns an item's value as expressions see it. Of a hash, a NUMERIC field is a number and any
 * other a string. Of JSON, booleans are 0 and 1, and arrays and objects stay text, as in Redis. A
 * JSON string lies in `decoded`, which must be empty. `field` may be NULL. */
struct expr_value schema_expr_value(const struct schema *s, const struct schema_field *field,
				    struct arg bytes, struct buf *decoded);

/* Sets parts[i] to the items of s->selection.names[i], which may be none. */
void schema_split(const struct schema *s, struct arg document, struct arg *parts);

#endif
