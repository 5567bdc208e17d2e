/* Where the values of a hit come from: its record, or the content that the shards supply. */
#include "command/command.h"

struct request_source request_select(struct search_request *r, struct arg name)
{
	const struct schema *s = r->schema;
	struct request_source source = { .path = name, .field = request_use_field(r, name) };
	if (source.field)
		source.path = source.field->path;
	/* After FT.ALTER with SKIPINITIALSCAN, the records of older keys lack the new fields. */
	source.is_in_content = !source.field || source.field->type == SCHEMA_VECTOR ||
			       (s->options & SCHEMA_SKIPINITIALSCAN);
	/* As in Redis, a name that is no valid path selects nothing. */
	struct search_error ignored;
	if (source.is_in_content && (!s->is_json || schema_check_path(source.path, &ignored)))
		document_selection_add(&r->selection, source.path);
	return source;
}

bool request_value(const struct request_source *source, const struct hit *hit, struct arg content,
		   struct arg *ret)
{
	if (source->is_in_content)
		return document_find(content, source->path, ret);
	return source->field->number < hit->record->field_count &&
	       document_find(hit->record->document, source->path, ret);
}
