/* What could not be imported, and why: told as it happens, up to a number of lines, and counted by
 * reason for the end. */
#ifndef BULKHEAD_CTL_LOSSES_H
#define BULKHEAD_CTL_LOSSES_H

#include <stddef.h>
#include <stdint.h>

enum {
	LOSSES_REASONS_MAX = 32,
	LOSSES_REASON_BYTES = 160,
	LOSSES_LINES_MAX = 40, /* of single losses; all of them are counted */
};

struct losses {
	uint64_t count;
	struct {
		char why[LOSSES_REASON_BYTES];
		uint64_t count;
	} reasons[LOSSES_REASONS_MAX]; /* the last one: all others */
	unsigned reason_count;
};

/* `what`: "the value of key x in database 0". */
void losses_add(struct losses *l, const char *what, const char *why);
/* The same for a rare kind of item, which is printed however many came before. */
void losses_add_named(struct losses *l, const char *what, const char *why);

/* Prints the reasons with their counts. */
void losses_print(const struct losses *l);

/* Writes n bytes for a person into `out`, at most `max` characters and "..." for the rest; returns
 * `out`. An import whose output is the server's log obeys hide-user-data-from-log here. */
char *losses_quote(char *out, size_t out_size, const void *bytes, size_t n, size_t max);

#endif
