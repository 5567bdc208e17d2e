/* Heapsort, because it bounds the memory and can stop at a timeout. */
#include "aggregate/aggregate.h"

/* A missing value comes last in either direction. */
static int compare(const struct step *step, const struct expr_value *a, const struct expr_value *b)
{
	for (uint32_t i = 0; i < step->input_count; i++) {
		const struct expr_value *x = &a[step->inputs[i]], *y = &b[step->inputs[i]];
		const int order = expr_order(x, y);
		if (order == 0)
			continue;
		const bool has_missing = x->type == EXPR_MISSING || y->type == EXPR_MISSING;
		return has_missing || (step->descending >> i & 1) ? -order : order;
	}
	return 0;
}

static bool is_after(const struct sorter *s, const struct sorted_row *a, const struct sorted_row *b)
{
	const int order = compare(s->step, a->values, b->values);
	return order != 0 ? order > 0 : a->number > b->number;
}

static void sift_up(struct sorter *s, size_t hole, struct sorted_row *row)
{
	for (; hole > 0 && is_after(s, row, s->rows[(hole - 1) / 2]); hole = (hole - 1) / 2)
		s->rows[hole] = s->rows[(hole - 1) / 2];
	s->rows[hole] = row;
}

static void replace_top(struct sorter *s, size_t count, struct sorted_row *row)
{
	size_t hole = 0;
	for (size_t child = 1; child < count; hole = child, child = 2 * hole + 1) {
		child += child + 1 < count && is_after(s, s->rows[child + 1], s->rows[child]);
		s->rows[hole] = s->rows[child];
	}
	sift_up(s, hole, row);
}

bool sorter_add(struct sorter *s, const struct expr_value *row, size_t number)
{
	const uint32_t width = s->step->scope->count;
	const bool is_full = s->count == s->step->offset + s->step->limit;
	if (!search_budget_spend(s->pool->budget, row_steps(row, width)))
		return false;
	if (is_full && compare(s->step, row, s->rows[0]->values) >= 0)
		return true;
	struct sorted_row *copy = row_pool_copy(s->pool, sizeof(*copy), row, width);
	s->rows = row_pool_grow(s->pool, s->rows, (s->count + !is_full) * sizeof(copy));
	if (copy == NULL || s->rows == NULL)
		return false;
	copy->number = number;
	if (is_full) {
		row_pool_give(s->pool, s->rows[0]);
		replace_top(s, s->count, copy);
	} else {
		sift_up(s, s->count++, copy);
	}
	return true;
}

bool sorter_finish(struct sorter *s)
{
	for (size_t end = s->count; end-- > 1;) {
		struct sorted_row *last = s->rows[0];
		replace_top(s, end, s->rows[end]);
		s->rows[end] = last;
		if (!search_budget_spend(s->pool->budget,
					 row_steps(last->values, s->step->scope->count)))
			return false;
	}
	return true;
}
