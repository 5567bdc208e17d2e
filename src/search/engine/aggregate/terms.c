#include "aggregate/aggregate.h"

#include "bulkhead/search/schema/values.h"

enum { STEPS_PER_WORD = 16 };

static struct arg stem_of(struct term_finder *f, struct arg word)
{
	return stemmer_stem(&f->stemmer, f->request->schema->language, word);
}

static void find_in_text(struct term_finder *f, const struct text_pattern *pattern, bool is_stemmed,
			 struct arg text)
{
	struct arg stem = { 0 }, word;
	if (is_stemmed) {
		stem = stem_of(f, pattern->text);
		buf_clear(&f->stem);
		buf_append(&f->stem, stem.ptr, stem.len);
		stem.ptr = (const uint8_t *)f->stem.data;
	}
	while ((word = text_next_word(&text, &f->word)).len > 0 &&
	       search_budget_spend(f->pool.budget, STEPS_PER_WORD + word.len)) {
		const struct expr_value v = expr_string(word.ptr, word.len);
		if (text_pattern_matches(pattern, word) ||
		    (is_stemmed && word_equals(stem_of(f, word), stem)))
			value_set_add(&f->found, &f->pool, &v);
	}
}

static void find_in_fields(struct term_finder *f, const struct query_text *term,
			   struct arg document)
{
	const struct schema *s = f->request->schema;
	struct schema_values values = { 0 };
	for (const struct schema_field *field = s->fields; field < s->fields + s->field_count;
	     field++) {
		if (!schema_has_words(field) || !text_fields_has(&term->fields, field->text_number))
			continue;
		const bool is_stemmed = term->pattern.kind == TEXT_EXACT && !term->is_verbatim &&
					!(field->flags & SCHEMA_NOSTEM);
		size_t count;
		schema_values_clear(&values);
		schema_values_read(&values, s, field, document, NULL);
		const struct arg *texts = schema_strings(&values, &count);
		for (size_t i = 0; i < count; i++)
			find_in_text(f, &term->pattern, is_stemmed, texts[i]);
	}
	schema_values_fini(&values);
}

static void visit(struct term_finder *f, const struct query_node *node, struct arg document)
{
	if (node->kind == QUERY_NOT ||
	    !search_budget_spend(f->pool.budget, f->request->schema->field_count))
		return;
	if (node->kind == QUERY_TEXT)
		find_in_fields(f, &node->text, document);
	for (const struct query_node *child = node->first; child != NULL; child = child->next)
		visit(f, child, document);
}

struct expr_value term_finder_run(struct term_finder *f, struct search_request *r,
				  const struct hit *hit)
{
	row_pool_clear(&f->pool);
	row_pool_init(&f->pool, &r->budget);
	f->request = r;
	f->found = (struct value_set){ 0 };
	visit(f, r->plan.query.root, hit->record->document);
	return value_set_list(&f->found, &f->pool);
}

void term_finder_fini(struct term_finder *f)
{
	row_pool_clear(&f->pool);
	stemmer_fini(&f->stemmer);
	buf_free(&f->word);
	buf_free(&f->stem);
}
