#include "operations/conflicts.h"

#include <stddef.h>

_Static_assert(OPERATION__COUNT <= 32, "a set of operations fits a word");

static const struct {
	const char *phrase;
	uint32_t refused_by, waits_for;
} rows[] = {
#define OPERATION(id, phrase, refused_by, waits_for) { phrase, refused_by, waits_for },
#include "operations/operations.def"
#undef OPERATION
};

struct conflict conflicts_judge(enum operation wanted, uint32_t running)
{
	const uint32_t refusing = running & rows[wanted].refused_by;
	const uint32_t rivals = refusing != 0 ? refusing : running & rows[wanted].waits_for;

	if (rivals == 0)
		return (struct conflict){ .verdict = CONFLICT_NONE };
	const enum operation rival = (enum operation)__builtin_ctz(rivals);

	return (struct conflict){ refusing != 0 ? CONFLICT_REFUSE : CONFLICT_WAIT, rival,
				  rows[rival].phrase };
}
