#ifndef BULKHEAD_SEARCH_SCHEMA_SCHEMA_LOCAL_H
#define BULKHEAD_SEARCH_SCHEMA_SCHEMA_LOCAL_H

#include "bulkhead/search/schema/definition.h"

/* Reads FT.CREATE's arguments into a zeroed schema, which then points into them. The caller frees
 * s->fields, also after an error. */
bool schema_parse(struct schema *s, struct arguments *args);
/* Appends the fields that the remaining arguments describe. */
bool schema_parse_fields(struct schema *s, struct arguments *args);

/* Appends the stored form. */
void schema_print(const struct schema *s, struct buf *out);

/* The name of the key in a FILTER. */
#define KEY_PROPERTY "__key"

#endif
