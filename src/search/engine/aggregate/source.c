/* Turns a hit into a row. */
#include "aggregate/aggregate.h"

#include <math.h>

#include "bulkhead/search/schema/values.h"

static void *take(struct pipeline *p, size_t bytes)
{
	void *block = expr_heap_take(&p->heap, bytes);
	p->request->budget.lacks_memory |= block == NULL;
	if (block == NULL)
		search_fail(&p->request->budget.error,
			    "A row exceeds the memory limit of queries; load fewer fields");
	return block;
}

/* Moves the text of the scratch buffer to the row's heap. */
static struct expr_value keep_scratch(struct pipeline *p)
{
	const size_t len = p->scratch.len;
	void *copy = len > 0 ? take(p, len) : NULL;
	buf_clear(&p->scratch);
	return copy != NULL ? expr_string(memcpy(copy, p->scratch.data, len), len)
			    : expr_string("", 0);
}

static struct expr_value from_field(struct pipeline *p, const struct column *c, struct arg bytes)
{
	const struct schema *s = p->request->schema;
	struct expr_value v = schema_expr_value(s, c->source.field, bytes, &p->scratch);

	if (s->is_json && bytes.ptr[0] == '"')
		v = keep_scratch(p);
	if (!c->is_folded || v.type != EXPR_STRING)
		return v;
	text_fold((struct arg){ v.ptr, v.len }, &p->scratch);
	return keep_scratch(p);
}

struct expr_value pipeline_load_column(struct pipeline *p, uint32_t i, const struct hit *hit,
				       struct arg content)
{
	const struct column *c = &p->plan->scopes[0].columns[i];
	const struct expr_value missing = { 0 };
	struct arg bytes;
	switch (c->origin) {
	case COLUMN_KEY:
		return expr_string(hit->record->key.name.ptr, hit->record->key.name.len);
	case COLUMN_SCORE:
		return expr_number(hit->score);
	case COLUMN_DISTANCE:
		return isnan(hit->distances[i]) ? missing : expr_number(hit->distances[i]);
	case COLUMN_TERMS:
		return term_finder_run(&p->terms, p->request, hit);
	case COLUMN_FIELD:
		return request_value(&c->source, hit, content, &bytes) ? from_field(p, c, bytes)
								       : missing;
	case COLUMN_ALL_FIELDS:
		return expr_string(content.ptr, content.len);
	default:
		return missing;
	}
}

bool pipeline_load(struct pipeline *p, const struct hit *hit, struct arg content)
{
	struct search_budget *budget = &p->request->budget;
	for (uint32_t i = 0; i < p->plan->scopes[0].count; i++) {
		p->row[i] = pipeline_load_column(p, i, hit, content);
		if (!search_budget_spend(budget,
					 1 + (p->row[i].len + content.len) / BYTES_PER_STEP))
			return false;
	}
	return search_budget_is_ok(budget);
}
