/* The time and memory that a request may use, and its first error. */
#ifndef BULKHEAD_SEARCH_ENGINE_EVAL_BUDGET_H
#define BULKHEAD_SEARCH_ENGINE_EVAL_BUDGET_H

#include "bulkhead/search/schema/arguments.h"

struct search_budget {
	uint64_t deadline_ms;             /* monotonic, or UINT64_MAX */
	const _Atomic bool *is_cancelled; /* optional */
	int64_t steps_left;               /* until the next look at those two */
	uint64_t bytes, bytes_max;
	uint32_t prefix_min; /* a shorter prefix, suffix or infix matches nothing, as in Redis */
	uint32_t expansions_max; /* of one pattern; 0: the default */
	bool has_timed_out, lacks_memory;
	struct search_error error; /* search_fail() on it ends the request */
};

static inline bool search_budget_is_ok(const struct search_budget *b)
{
	return b->error.text[0] == '\0';
}

/* Looks at the clock and the flag. Returns false if the request has failed. */
bool search_budget_poll(struct search_budget *b);

/* Counts steps of some tens of nanoseconds each. Returns false if the caller should stop. */
static inline bool search_budget_spend(struct search_budget *b, uint32_t steps)
{
	b->steps_left -= steps;
	return __builtin_expect(b->steps_left >= 0, 1) || search_budget_poll(b);
}

/* Counts memory. Beyond the limit it fails the request and returns false. */
bool search_budget_reserve(struct search_budget *b, uint64_t bytes);

#endif
