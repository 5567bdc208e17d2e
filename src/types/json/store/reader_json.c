#include "types/json/store/reader_json.h"

#include "keyspace/reader-local.h"
#include "types/json/store/tree-local.h"

bool json_direct_text(const struct read_entry *e, struct read_text *ret)
{
	const struct text_block *b = e->block;
	if (e->type != TYPE_JSON || e->encoding != (enum value_encoding)JSON_ENCODING_TEXT ||
	    e->embedded != NULL || !reader_may_load(e->view, b, sizeof(*b)))
		return false;
	ret->bytes = (const uint8_t *)b->bytes;
	ret->len = LOAD(b->len);
	return reader_may_load(e->view, b, sizeof(*b) + ret->len);
}
