/* Parses a program's long options with getopt_long(), from a table that says where each is stored.
 * Unlike getopt_long() it takes no abbreviations, so that a typo cannot select --flush. */
#ifndef BULKHEAD_BASE_CMDLINE_H
#define BULKHEAD_BASE_CMDLINE_H

#include <stdbool.h>
#include <stdint.h>

/* A row has a name and one destination. A table ends with a row of zeros. */
struct cmdline_option {
	const char *name;                /* without the dashes */
	bool *flag;                      /* the option has no value, and sets this */
	const char **text;               /* points into argv afterwards */
	uint64_t *number, min, max;      /* a decimal number in this range */
	void (*take)(const char *value); /* called each time that the option is given */
};

/* Parses argv[1] and what follows. A value is the next word, or follows the name after '='. One
 * word may be no option if `operand` is not NULL; *operand must be NULL before. Returns NULL, or a
 * message in static memory. Only one thread may call it. */
const char *cmdline_parse(int argc, char **argv, const struct cmdline_option *options,
			  const char **operand);

#endif
