#include "text/text.h"

#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

enum { CAPACITY_MIN = 32 };

/* The ascending positions of one iterator that have not been ruled out. */
struct position_run {
	size_t next, end;
};

void positions_fini(struct positions *p)
{
	mem_free(p->at);
	mem_free(p->runs);
}

void positions_add(struct positions *p, uint32_t position)
{
	if (p->count == p->capacity) {
		size_t added = MAX(p->capacity, CAPACITY_MIN);
		if (!search_budget_is_ok(p->budget) ||
		    !search_budget_reserve(p->budget, added * sizeof(*p->at)))
			return;
		p->capacity += added;
		p->at = mem_realloc(p->at, p->capacity * sizeof(*p->at));
	}
	p->at[p->count++] = position;
}

static int compare_positions(const void *left, const void *right)
{
	uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
	return (a > b) - (a < b);
}

static void sort_run(uint32_t *at, size_t count)
{
	for (size_t i = 1; i < count; i++) {
		if (at[i] < at[i - 1]) {
			qsort(at, count, sizeof(*at), compare_positions);
			return;
		}
	}
}

/* Makes a run for each child that has positions. Returns the number of children at `doc`. */
static uint32_t collect(struct positions *p, struct iterator *const *children, uint32_t count,
			uint32_t doc)
{
	uint32_t matching = 0;
	if (count > p->run_capacity) {
		p->runs = mem_realloc(p->runs, count * sizeof(*p->runs));
		p->run_capacity = count;
	}
	p->count = p->run_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct iterator *child = children[i];
		size_t start = p->count;
		matching += child->doc == doc;
		if (child->doc == doc && child->ops->positions)
			child->ops->positions(child, p);
		if (p->count == start)
			continue;
		if (!search_budget_spend(p->budget, (uint32_t)(p->count - start)))
			break;
		sort_run(p->at + start, p->count - start);
		p->runs[p->run_count++] = (struct position_run){ start, p->count };
	}
	return matching;
}

/* For each start, the earliest possible successors give the shortest span. */
static bool has_ordered_span(struct positions *p, uint64_t span_max)
{
	for (size_t first = 0;
	     first < p->runs[0].end && search_budget_spend(p->budget, p->run_count); first++) {
		uint32_t last = p->at[first];
		for (struct position_run *run = p->runs + 1; run < p->runs + p->run_count; run++) {
			while (p->at[run->next] <= last)
				if (++run->next == run->end)
					return false;
			last = p->at[run->next];
		}
		if (last - p->at[first] <= span_max)
			return true;
	}
	return false;
}

/* Only a move of the lowest position can shorten the span. */
static bool has_unordered_span(struct positions *p, uint64_t span_max)
{
	while (search_budget_spend(p->budget, p->run_count)) {
		struct position_run *lowest = p->runs;
		uint32_t highest = 0;
		for (struct position_run *run = p->runs; run < p->runs + p->run_count; run++) {
			highest = MAX(highest, p->at[run->next]);
			if (p->at[run->next] < p->at[lowest->next])
				lowest = run;
		}
		uint32_t span = highest - p->at[lowest->next];
		if (span > 0 && span <= span_max)
			return true;
		/* One word cannot stand for all, but any run's next position can complete it. */
		for (struct position_run *run = p->runs; span == 0 && run < p->runs + p->run_count;
		     run++)
			if (run->next + 1 < run->end &&
			    (lowest->next + 1 == lowest->end ||
			     p->at[run->next + 1] < p->at[lowest->next + 1]))
				lowest = run;
		if (++lowest->next == lowest->end)
			break;
	}
	return false;
}

bool positions_within(struct positions *p, struct iterator *const *children, uint32_t count,
		      uint32_t doc, int32_t slop, bool is_in_order)
{
	if (slop < 0 && !is_in_order)
		return true;
	collect(p, children, count, doc);
	if (p->run_count < 2)
		return true;
	uint64_t span_max = slop < 0 ? UINT64_MAX : (uint64_t)slop + p->run_count - 1;
	return is_in_order ? has_ordered_span(p, span_max) : has_unordered_span(p, span_max);
}

static uint32_t smallest_distance(const uint32_t *at, struct position_run a, struct position_run b)
{
	uint32_t smallest = UINT32_MAX;
	while (smallest > 1 && a.next < a.end && b.next < b.end) {
		uint32_t x = at[a.next], y = at[b.next];
		smallest = MIN(smallest, x < y ? y - x : x - y);
		a.next += x < y;
		b.next += x >= y;
	}
	return smallest;
}

uint32_t positions_distance(struct positions *p, struct iterator *const *children, uint32_t count,
			    uint32_t doc)
{
	uint32_t matching = collect(p, children, count, doc);
	double squares = 0;
	for (uint32_t i = 1; i < p->run_count; i++) {
		double distance = smallest_distance(p->at, p->runs[i - 1], p->runs[i]);
		squares += distance * distance;
	}
	return squares > 0 ? (uint32_t)fmin(sqrt(squares), UINT32_MAX) : MAX(matching, 2) - 1;
}
