/* What a program means by each command number, in a form that other programs can compare.
 *
 * The processes of a node may come from different builds, because one can be restarted alone and
 * the shared memory outlives them all. They agree if the newer table only appends to the older one.
 */
#ifndef BULKHEAD_COMMAND_NUMBERS_H
#define BULKHEAD_COMMAND_NUMBERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/command/table.h"

enum { COMMAND_NUMBERS_MAX = 1024, COMMAND_NUMBERS_WHY_MAX = 112 };

struct command_numbers {
	uint32_t count;
	/* A hash of the name and of all that proxy and worker must agree on: arity, key positions,
	 * placement, and whether it is logged. The lowest bit marks an internal command. */
	uint32_t fingerprint[COMMAND_NUMBERS_MAX];
};

/* Returns those of this program. */
const struct command_numbers *command_numbers(void);

/* Returns true if `newer` has every command of `older` under the same number. Otherwise writes the
 * first difference to `why`. Either may come from another process, and is validated. */
bool command_numbers_extend(const struct command_numbers *newer,
			    const struct command_numbers *older, char *why, size_t size);

/* The same for a process that is to run beside older ones. It must not add an internal command,
 * because it would send that without being asked to. */
bool command_numbers_can_join(const struct command_numbers *newer,
			      const struct command_numbers *older, char *why, size_t size);

/* Prints this program's to standard output: the line "commands", then a fingerprint in hex each. */
void command_numbers_print(void);

/* Prints that line and exits if the only argument is --commands; otherwise returns. */
void command_numbers_answer(int argc, char **argv);

/* Reads that line from anywhere in `text`. Without one, the count is 0. */
void command_numbers_parse(const char *text, struct command_numbers *ret);

#endif
