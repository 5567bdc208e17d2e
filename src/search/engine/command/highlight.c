/* The HIGHLIGHT and SUMMARIZE clauses of FT.SEARCH, and the fields that each applies to. */
#include "command/search.h"

enum { CLAUSES_MAX = 32 };

static bool read_tags(struct arguments *a, struct excerpt_tags *tags)
{
	*tags = (struct excerpt_tags){ word_of("<b>"), word_of("</b>") };
	while (arguments_accept(a, "TAGS"))
		if (!arguments_word(a, "HIGHLIGHT", &tags->open) ||
		    !arguments_word(a, "HIGHLIGHT", &tags->close))
			return false;
	return true;
}

static bool read_summary(struct arguments *a, struct excerpt_summary *summary)
{
	*summary = (struct excerpt_summary){ 3, 20, word_of("... ") };
	for (bool is_good = true; is_good;) {
		if (arguments_accept(a, "FRAGS"))
			is_good = arguments_u32(a, "SUMMARIZE", 0, UINT32_MAX, &summary->passages);
		else if (arguments_accept(a, "LEN"))
			is_good = arguments_u32(a, "SUMMARIZE", 0, UINT32_MAX, &summary->words);
		else if (arguments_accept(a, "SEPARATOR"))
			is_good = arguments_word(a, "SUMMARIZE", &summary->separator);
		else
			return true;
	}
	return false;
}

bool highlight_read(struct search *s, struct arguments *a, bool is_summary)
{
	struct highlight_clause c = { .is_summary = is_summary };
	const char *keyword = is_summary ? "SUMMARIZE" : "HIGHLIGHT";
	if (s->clause_count == CLAUSES_MAX)
		return search_fail(a->error, "%s is limited to %d clauses", keyword, CLAUSES_MAX);
	if ((arguments_accept(a, "FIELDS") && !arguments_list(a, keyword, &c.fields)) ||
	    !(is_summary ? read_summary(a, &c.summary) : read_tags(a, &c.tags)))
		return false;
	if (c.fields.left > SCHEMA_FIELDS_MAX)
		return search_fail(a->error, "%s is limited to %d fields", keyword,
				   SCHEMA_FIELDS_MAX);
	s->clauses = mem_realloc(s->clauses, (s->clause_count + 1) * sizeof(c));
	s->clauses[s->clause_count++] = c;
	return true;
}

static const struct schema_field *text_field_at(const struct schema *schema, struct arg path)
{
	for (uint32_t i = 0; i < schema->field_count; i++)
		if (schema->fields[i].type == SCHEMA_TEXT &&
		    word_equals(schema->fields[i].path, path))
			return &schema->fields[i];
	return NULL;
}

/* Returns false if the name is neither a column nor in the schema. The field can be NULL. */
static bool find_field(const struct search *s, struct arg name, const struct schema_field **ret)
{
	const struct schema *schema = s->request.schema;
	for (const struct column *c = s->columns; c < s->columns + s->column_count; c++) {
		if (word_equals(c->name, name)) {
			*ret = c->source.field ? c->source.field
					       : text_field_at(schema, c->source.path);
			return true;
		}
	}
	*ret = schema_find(schema, name);
	return *ret != NULL;
}

static void apply(struct excerpt_style *style, const struct highlight_clause *c)
{
	if (c->is_summary)
		style->summary = &c->summary;
	else
		style->tags = &c->tags;
}

static bool apply_named(struct search *s, const struct highlight_clause *c,
			struct search_error *error)
{
	struct search_request *r = &s->request;
	for (const struct arg *name = c->fields.next; name < c->fields.next + c->fields.left;
	     name++) {
		const struct schema_field *field;
		if (!search_budget_spend(&r->budget, s->column_count + r->schema->field_count))
			return false;
		if (!find_field(s, *name, &field))
			return search_fail(error, "No such property `%.*s`", WORD_PRINT(*name));
		if (field)
			apply(&s->styles[field->number], c);
	}
	return true;
}

bool highlight_plan(struct search *s, struct search_error *error)
{
	const struct schema *schema = s->request.schema;
	if (schema->options & SCHEMA_NOHL)
		return search_fail(error, "Cannot use HIGHLIGHT/SUMMARIZE because the index was "
					  "created with NOHL or NOOFFSETS");
	if (schema->is_json && !s->returned.next)
		return search_fail(error, "HIGHLIGHT/SUMMARIZE on JSON indexes requires RETURN");
	s->request.plan.needs_words = true;
	s->styles = mem_calloc(schema->field_count, sizeof(*s->styles));
	struct excerpt_style general = { 0 };
	bool names_fields = false;
	for (const struct highlight_clause *c = s->clauses; c < s->clauses + s->clause_count; c++) {
		names_fields |= c->fields.left > 0;
		if (c->fields.left == 0)
			apply(&general, c);
		else if (!apply_named(s, c, error))
			return false;
	}
	/* As in Redis, a clause without FIELDS covers those that RETURN or another clause names, or
	 * else all. */
	for (struct excerpt_style *at = s->styles; at < s->styles + schema->field_count; at++) {
		if (names_fields && !s->returned.next && !at->tags && !at->summary)
			continue;
		at->tags = at->tags ? at->tags : general.tags;
		at->summary = at->summary ? at->summary : general.summary;
	}
	return true;
}

struct arg highlight_apply(struct search *s, const struct hit *hit,
			   const struct request_source *source, struct arg text)
{
	struct search_request *r = &s->request;
	const struct schema_field *field = source->field;
	if (!field && search_budget_spend(&r->budget, r->schema->field_count))
		field = text_field_at(r->schema, source->path);
	if (!field || field->type != SCHEMA_TEXT)
		return text;
	struct excerpt_style style = s->styles[field->number];
	if (!style.tags && !style.summary)
		return text;
	return excerpt_make(&s->excerpter, r, hit, field, style, text);
}
