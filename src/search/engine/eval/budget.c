#include "eval/budget.h"

#include <inttypes.h>

#include "bulkhead/base/clock.h"

enum { STEPS_PER_POLL = 4096 };

bool search_budget_poll(struct search_budget *b)
{
	b->steps_left = -1;
	if (!search_budget_is_ok(b))
		return false;
	if (b->is_cancelled && *b->is_cancelled)
		return search_fail(&b->error, "The query was cancelled");
	if (b->deadline_ms != UINT64_MAX && clock_mono_ms() > b->deadline_ms) {
		b->has_timed_out = true;
		return search_fail(&b->error, "Timeout limit was reached");
	}
	b->steps_left = STEPS_PER_POLL;
	return true;
}

bool search_budget_reserve(struct search_budget *b, uint64_t bytes)
{
	b->bytes += bytes;
	if (b->bytes > b->bytes_max && search_budget_is_ok(b)) {
		b->steps_left = -1;
		b->lacks_memory = true;
		search_fail(&b->error,
			    "The query needs more than %" PRIu64
			    " bytes of memory; ask for fewer results or fields",
			    b->bytes_max);
	}
	return search_budget_is_ok(b);
}
