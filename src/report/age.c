#include "age.h"

#include <inttypes.h>
#include <stdio.h>

void format_age(uint64_t ms, char *dst, size_t size)
{
	uint64_t s = ms / 1000;

	if (s >= 86400)
		snprintf(dst, size, "%" PRIu64 "d %" PRIu64 "h", s / 86400, s % 86400 / 3600);
	else if (s >= 3600)
		snprintf(dst, size, "%" PRIu64 "h %" PRIu64 "m", s / 3600, s % 3600 / 60);
	else if (s >= 60)
		snprintf(dst, size, "%" PRIu64 "m %" PRIu64 "s", s / 60, s % 60);
	else
		snprintf(dst, size, "%" PRIu64 "s", s);
}
