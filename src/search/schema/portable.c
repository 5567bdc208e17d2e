#include "bulkhead/search/schema/portable.h"

#include "schema-local.h"

struct schema *schema_load_portable(struct arg stored, struct search_error *error)
{
	struct schema *s = schema_load(stored, error);
	if (s == NULL || !(s->options & SCHEMA_SKIPINITIALSCAN))
		return s;
	struct buf text = { 0 };
	s->options &= ~(uint32_t)SCHEMA_SKIPINITIALSCAN;
	schema_print(s, &text);
	schema_release(s);
	s = schema_load((struct arg){ (const uint8_t *)text.data, (uint32_t)text.len }, error);
	buf_free(&text);
	return s;
}
