#include "eval/eval.h"

#include <math.h>

enum { RADIX_SORT_COUNT_MIN = 1024 };

void ranking_init(struct ranking *r, const struct evaluation *e, const struct neighbours *n)
{
	*r = (struct ranking){ .e = e, .neighbours = n };
	if (e->plan->limit > 0 &&
	    __builtin_add_overflow(e->plan->offset, e->plan->limit, &r->wanted))
		r->wanted = SIZE_MAX;
	for (int i = 0; e->plan->key_bounds && i < 2; i++)
		r->bound_ranks[i] = table_rank(&e->index->table, e->plan->key_bounds[i]);
}

void ranking_fini(struct ranking *r)
{
	for (size_t i = 0; i < r->count; i++)
		mem_free(r->at[i].string);
	mem_free(r->at);
	sort_value_fini(&r->value);
}

static inline bool precedes(const struct ranking *r, const struct candidate *a,
			    const struct candidate *b)
{
	if (a->rank != b->rank)
		return a->rank < b->rank;
	int order = 0;
	if (a->string && b->string)
		order = word_compare((struct arg){ a->string, a->string_len },
				     (struct arg){ b->string, b->string_len });
	if (order == 0)
		order = (a->tie > b->tie) - (a->tie < b->tie);
	if (order == 0)
		order = table_compare(&r->e->index->table, a->doc, b->doc);
	return r->e->plan->is_descending ? order > 0 : order < 0;
}

static void sift_down(struct ranking *r, size_t i, struct candidate c)
{
	for (size_t below; (below = 2 * i + 1) < r->count; i = below) {
		below += below + 1 < r->count && precedes(r, &r->at[below], &r->at[below + 1]);
		if (!precedes(r, &c, &r->at[below]))
			break;
		r->at[i] = r->at[below];
	}
	r->at[i] = c;
}

static void keep(struct ranking *r, struct candidate c)
{
	struct search_budget *budget = r->e->budget;
	if (r->count == r->capacity && r->count < r->wanted) {
		size_t more = r->capacity / 2 + 16;
		if (!search_budget_reserve(budget, more * sizeof(c)))
			return;
		r->capacity += more;
		r->at = mem_realloc(r->at, r->capacity * sizeof(c));
	}
	if (c.string) {
		search_budget_reserve(budget, c.string_len);
		c.string = mem_memdup(c.string, c.string_len);
	}
	if (r->count == r->wanted) {
		budget->bytes -= r->at[0].string_len;
		mem_free(r->at[0].string);
		sift_down(r, 0, c);
		return;
	}
	r->at[r->count++] = c;
	if (r->count == r->wanted)
		for (size_t i = r->count / 2; i-- > 0;)
			sift_down(r, i, r->at[i]);
}

/* Documents without a value come last in both directions. */
static uint64_t directed(const struct ranking *r, uint64_t rank)
{
	return r->e->plan->is_descending && rank != SORT_RANK_MISSING ? ~rank : rank;
}

static bool is_too_late(const struct ranking *r, uint64_t rank)
{
	return r->count == r->wanted && rank > r->at[0].rank;
}

static uint64_t rank_of_number(double number)
{
	return isnan(number) ? SORT_RANK_MISSING : key_of_number(number);
}

/* Reads the record only if the field's sort ranks do not decide. The string is borrowed. */
static void rank_by_field(struct ranking *r, struct candidate *c)
{
	const struct search_index *index = r->e->index;
	const struct schema_field *f = &index->schema->fields[r->e->plan->sort_by];
	const uint64_t *ranks = index->fields[f->number].sort_ranks;
	if (ranks) {
		c->rank = directed(r, ranks[c->doc]);
		if (f->type == SCHEMA_NUMERIC || is_too_late(r, c->rank))
			return;
	}
	const struct record *record = index->table.rows[c->doc].record;
	search_budget_spend(r->e->budget, 2 + record->document.len / 64);
	sort_value_read(&r->value, index->schema, f, record);
	c->rank = directed(r, r->value.rank);
	c->string = (uint8_t *)r->value.string.ptr;
	c->string_len = r->value.string.len;
}

void ranking_offer(struct ranking *r, uint32_t doc, double score)
{
	const struct table *t = &r->e->index->table;
	const struct arg *bounds = r->e->plan->key_bounds;
	if (bounds && (table_compare_key(t, doc, bounds[0], r->bound_ranks[0]) <= 0 ||
		       table_compare_key(t, doc, bounds[1], r->bound_ranks[1]) > 0))
		return;
	if (r->e->plan->finds_last_key && (!r->last_doc || table_compare(t, doc, r->last_doc) > 0))
		r->last_doc = doc;
	r->total++;
	if (r->wanted == 0)
		return;
	r->best_score = score > r->best_score ? score : r->best_score;
	struct candidate c = { .doc = doc, .score = score };
	enum match_order order = r->e->plan->order;
	if (order == MATCH_BY_SCORE)
		c.rank = rank_of_number(-score);
	else if (order == MATCH_BY_DISTANCE)
		c.rank = directed(r, rank_of_number(neighbours_distance(r->neighbours, doc)));
	else if (order == MATCH_BY_FIELD)
		rank_by_field(r, &c);
	if (is_too_late(r, c.rank))
		return;
	if (order == MATCH_BY_SCORE && r->neighbours)
		c.tie = rank_of_number(neighbours_distance(r->neighbours, doc));
	else
		c.tie = r->e->index->table.rows[doc].key_rank;
	if (r->count < r->wanted || precedes(r, &c, &r->at[0]))
		keep(r, c);
}

/* A merge sort, because qsort() cannot be interrupted. `spare` holds half of the candidates. */
static void sort(struct ranking *r, struct candidate *at, size_t count, struct candidate *spare)
{
	size_t half = count / 2;
	if (half == 0)
		return;
	sort(r, at, half, spare);
	sort(r, at + half, count - half, spare);
	if (!search_budget_spend(r->e->budget, (uint32_t)half) ||
	    precedes(r, &at[half - 1], &at[half]))
		return;
	memcpy(spare, at, half * sizeof(*at));
	for (size_t left = 0, right = half, to = 0; left < half; to++)
		at[to] = right < count && precedes(r, &at[right], &spare[left]) ? at[right++]
										: spare[left++];
}

/* Orders them by `tie`, with a pass for each byte in which those differ. */
static void radix_sort(struct ranking *r, struct candidate *at, size_t count,
		       struct candidate *spare)
{
	struct candidate *from = at, *to = spare;
	uint64_t differences = 0;
	bool is_sorted = true;
	for (size_t i = 1; i < count; i++) {
		differences |= at[i].tie ^ at[0].tie;
		is_sorted &= at[i - 1].tie <= at[i].tie;
	}
	for (unsigned shift = 0; shift < 64 && !is_sorted; shift += 8) {
		if ((uint8_t)(differences >> shift) == 0 ||
		    !search_budget_spend(r->e->budget, (uint32_t)(count / 4)))
			continue;
		uint32_t starts[UINT8_MAX + 2] = { 0 };
		for (size_t i = 0; i < count; i++)
			starts[(uint8_t)(from[i].tie >> shift) + 1]++;
		for (unsigned byte = 1; byte <= UINT8_MAX; byte++)
			starts[byte] += starts[byte - 1];
		for (size_t i = 0; i < count; i++)
			to[starts[(uint8_t)(from[i].tie >> shift)]++] = from[i];
		to = from;
		from = from == at ? spare : at;
	}
	if (from != at)
		memcpy(at, from, count * sizeof(*at));
}

/* By key, radix sorts leave to the merge sort only equal ties and its last merge. */
void ranking_sort(struct ranking *r)
{
	size_t half = r->count / 2, size = (r->count - half) * sizeof(*r->at);
	if (half == 0 || !search_budget_reserve(r->e->budget, size))
		return;
	struct candidate *spare = mem_alloc(size);
	if (r->e->plan->order == MATCH_BY_KEY && r->count >= RADIX_SORT_COUNT_MIN) {
		radix_sort(r, r->at, half, spare);
		radix_sort(r, r->at + half, r->count - half, spare);
	}
	sort(r, r->at, r->count, spare);
	mem_free(spare);
}
