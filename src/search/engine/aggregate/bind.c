/* Gives each name in the steps a column.
 *
 * A field of the schema needs no LOAD. As in Redis, it then appears in the reply too, and in lower
 * case if it is SORTABLE without UNF. A later LOAD gives its original value.
 */
#include "aggregate/aggregate.h"

struct binder {
	struct plan *plan;
	struct search_request *request;
	struct scope *scope;
	struct search_error *error;
};

struct column *scope_find(const struct scope *scope, struct arg name)
{
	for (uint32_t i = scope->count; i-- > 0;) {
		struct column *c = &scope->columns[i];
		if (c->origin != COLUMN_ALL_FIELDS && word_equals(c->name, name))
			return c;
	}
	return NULL;
}

static bool add_column(struct binder *b, struct column column)
{
	struct scope *s = b->scope;
	if (s->count == AGGREGATE_COLUMNS_MAX)
		return search_fail(b->error, "A row has at most %d properties",
				   AGGREGATE_COLUMNS_MAX);
	s->columns = row_pool_grow(&b->plan->pool, s->columns, (s->count + 1) * sizeof(column));
	if (s->columns != NULL)
		s->columns[s->count++] = column;
	return s->columns != NULL;
}

static bool add_unique(struct binder *b, struct arg name, enum column_origin origin)
{
	if (scope_find(b->scope, name) != NULL)
		return search_fail(b->error, "Property `%.*s` specified more than once",
				   WORD_PRINT(name));
	return add_column(b, (struct column){ name, .origin = origin });
}

static bool is_key(struct arg name)
{
	return word_equals(name, word_of("__key"));
}

static bool is_hybrid_score(const struct binder *b, struct arg name)
{
	return b->plan->is_hybrid && word_equals(name, word_of("__score"));
}

static bool add_loaded(struct binder *b, struct arg name, struct arg path, bool is_folded)
{
	if (is_key(path))
		return add_column(b, (struct column){ name, .origin = COLUMN_KEY });
	if (is_hybrid_score(b, path))
		return add_column(b, (struct column){ name, .origin = COLUMN_SCORE });
	return add_column(b, (struct column){ name, COLUMN_FIELD, request_select(b->request, path),
					      .is_folded = is_folded });
}

static bool add_implicit(struct binder *b, struct arg name)
{
	const bool is_first = b->scope == b->plan->scopes;
	const bool has_all = b->request->selection.has_all_fields;
	if (word_equals(name, word_of(EXPR_TERMS_PROPERTY)))
		return add_column(b, (struct column){ name, COLUMN_TERMS, .is_hidden = true });
	const struct schema_field *field = schema_find(b->request->schema, name);
	if (!is_first || (field == NULL && !has_all && !is_key(name) && !is_hybrid_score(b, name)))
		return search_fail(b->error, "Property `%.*s` not loaded nor in %s",
				   WORD_PRINT(name), is_first ? "schema" : "pipeline");
	const uint32_t flags = field != NULL && !has_all ? field->flags : 0;
	return add_loaded(b, name, name, (flags & SCHEMA_SORTABLE) && !(flags & SCHEMA_UNF));
}

static bool resolve(struct binder *b, struct arg name, uint32_t *ret)
{
	const struct column *c = scope_find(b->scope, name);
	*ret = c != NULL ? (uint32_t)(c - b->scope->columns) : b->scope->count;
	return search_budget_spend(&b->request->budget, b->scope->count) &&
	       (c != NULL || add_implicit(b, name));
}

static bool add_input(struct binder *b, struct step *step, struct arg name)
{
	step->inputs = row_pool_grow(&b->plan->pool, step->inputs,
				     (step->input_count + 1) * sizeof(*step->inputs));
	return step->inputs != NULL && resolve(b, name, &step->inputs[step->input_count++]);
}

static bool load(struct binder *b, struct arg name, struct arg path)
{
	struct column *earlier = scope_find(b->scope, name);
	if (earlier != NULL && !earlier->is_folded)
		return search_budget_spend(&b->request->budget, b->scope->count);
	if (earlier != NULL)
		earlier->is_hidden = true;
	return add_loaded(b, name, path, false);
}

static bool bind_load(struct binder *b, struct arguments names)
{
	struct arg word;
	while (names.left > 0 && arguments_word(&names, "LOAD", &word)) {
		struct arg path = plan_bare_name(word), name = path;
		if (arguments_accept(&names, "AS") && !arguments_word(&names, "AS", &name))
			return search_fail(b->error,
					   "LOAD path AS name - must be accompanied with NAME");
		if (!load(b, name, path))
			return false;
	}
	return true;
}

static bool bind_load_all(struct binder *b)
{
	if (b->request->schema->is_json)
		return load(b, word_of("$"), word_of("$"));
	if (b->request->selection.has_all_fields)
		return true;
	b->request->selection.has_all_fields = true;
	for (uint32_t i = b->scope->count; i-- > 0;) {
		const struct arg name = b->scope->columns[i].name;
		if (!load(b, name, name))
			return false;
	}
	return add_column(b, (struct column){ .origin = COLUMN_ALL_FIELDS });
}

static bool bind_expression(struct binder *b, struct step *step)
{
	for (uint32_t i = 0; i < expr_property_count(step->expr); i++) {
		if (!add_input(b, step, expr_property(step->expr, i)))
			return false;
	}
	if (step->kind == STEP_FILTER)
		return true;
	struct column *earlier = scope_find(b->scope, step->alias);
	if (earlier != NULL && !earlier->is_folded)
		return resolve(b, step->alias, &step->output);
	if (earlier != NULL)
		earlier->is_hidden = true; /* or a later LOAD would replace the result */
	step->output = b->scope->count;
	return add_column(b, (struct column){ .name = step->alias });
}

static bool bind_keys(struct binder *b, struct step *step)
{
	for (uint32_t i = 0; i < step->names.left; i++) {
		const struct arg word = step->names.next[i], name = plan_bare_name(word);
		if (name.len < word.len) {
			if (step->input_count == AGGREGATE_KEYS_MAX)
				return search_fail(b->error,
						   "Cannot group or sort by more than %d fields",
						   AGGREGATE_KEYS_MAX);
			if (!add_input(b, step, name))
				return false;
		} else if (step->kind == STEP_GROUP) {
			return search_fail(
				b->error,
				"Bad arguments for GROUPBY: Unknown property `%.*s`. Did "
				"you mean `@%.*s`?",
				WORD_PRINT(word), WORD_PRINT(word));
		} else if (step->input_count > 0 && word_is(word, "DESC")) {
			step->descending |= UINT64_C(1) << (step->input_count - 1);
		} else if (step->input_count == 0 || !word_is(word, "ASC")) {
			return search_fail(b->error, "MISSING ASC or DESC after sort field (%.*s)",
					   WORD_PRINT(word));
		}
	}
	return true;
}

/* The new scope begins with the keys, and then has the reducers' results. */
static bool bind_group(struct binder *b, struct step *step)
{
	bool is_good = bind_keys(b, step);
	for (uint32_t i = 0; is_good && i < step->reducer_count; i++) {
		struct reducer *r = &step->reducers[i].reducer;
		for (uint32_t j = 0; is_good && j < r->input_count; j++) {
			is_good = resolve(b, plan_bare_name(r->inputs[j]), &r->columns[j]);
			if (is_good)
				b->scope->columns[r->columns[j]].is_reduced = true;
		}
	}
	b->scope++;
	for (uint32_t i = 0; is_good && i < step->names.left; i++)
		is_good = add_unique(b, plan_bare_name(step->names.next[i]), COLUMN_COMPUTED);
	for (uint32_t i = 0; is_good && i < step->reducer_count; i++)
		is_good = add_unique(b, step->reducers[i].name, COLUMN_COMPUTED);
	return is_good;
}

static bool bind_step(struct binder *b, struct step *step)
{
	switch (step->kind) {
	case STEP_LOAD:
		return bind_load(b, step->names);
	case STEP_LOAD_ALL:
		return bind_load_all(b);
	case STEP_GROUP:
		return bind_group(b, step);
	case STEP_ARRANGE:
		return bind_keys(b, step);
	default:
		return bind_expression(b, step);
	}
}

static bool may_read_content(const struct step *step)
{
	for (uint32_t i = 0; i < step->input_count; i++) {
		if (step->scope->columns[step->inputs[i]].source.is_in_content)
			return true;
	}
	return step->kind == STEP_GROUP;
}

bool plan_bind(struct plan *plan, struct search_request *r, struct search_error *error)
{
	struct binder b = { plan, r, plan->scopes, error };
	for (uint32_t i = 0; i < r->plan.distance_count; i++) {
		if (!add_unique(&b, r->plan.distance_names[i], COLUMN_DISTANCE))
			return false;
	}
	if (r->plan.has_scores && !add_unique(&b, word_of("__score"), COLUMN_SCORE))
		return false;
	for (uint32_t i = 0; i < plan->step_count; i++) {
		if (!bind_step(&b, &plan->steps[i]))
			return false;
		if (plan->steps_without_content == i && !may_read_content(&plan->steps[i]))
			plan->steps_without_content++;
	}
	return true;
}
