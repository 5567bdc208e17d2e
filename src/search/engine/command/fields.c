/* Which fields of the index a request reads. While FT.ALTER adds some, it waits only for these. */
#include <sys/param.h>

#include "command/command.h"

const struct schema_field *request_use_field(struct search_request *r, struct arg name)
{
	const struct schema_field *field = schema_find(r->schema, name);
	if (field)
		r->field_count = MAX(r->field_count, field->number + 1);
	return field;
}

void request_use_query(struct search_request *r, const struct query_node *node)
{
	for (const struct query_node *child = node->first; child; child = child->next)
		request_use_query(r, child);
	switch (node->kind) {
	case QUERY_NOTHING:
	case QUERY_ALL:
	case QUERY_AND:
	case QUERY_OR:
	case QUERY_NOT:
	case QUERY_OPTIONAL:
		break;
	case QUERY_TEXT:
		r->word_fields = text_fields_unite(r->word_fields, node->text.fields);
		break;
	default:
		r->field_count = MAX(r->field_count, node->field + 1);
	}
}

uint32_t search_request_field_count(const struct search_request *r)
{
	for (uint32_t count = r->schema->field_count; count > r->field_count; count--) {
		const struct schema_field *f = &r->schema->fields[count - 1];
		if (schema_has_words(f) && text_fields_has(&r->word_fields, f->text_number))
			return count;
	}
	return r->field_count;
}
