/* A time as an operator gives it to `restore`. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_MOMENT_H
#define BULKHEAD_LIBEXEC_ARCHIVE_MOMENT_H

#include <stdbool.h>
#include <stdint.h>

/* Unix time. A time in whole seconds stands for all of that second. */
struct moment {
	uint64_t first_ms, last_ms;
};

/* Accepts RFC 3339, where a missing offset means UTC, and Unix time in seconds, with or without a
 * fraction, or in milliseconds. Returns false for anything else, and for times before 1970. */
bool moment_parse(const char *text, struct moment *ret);

#endif
