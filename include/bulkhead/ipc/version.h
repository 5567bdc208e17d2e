/* The first line of `PROGRAM --version`. A supervisor reads it before it replaces a process, also
 * from programs of other releases, so the format is fixed:
 *
 *   bulkhead-worker 1.2.0, abi 18, layout 0123456789abcdef
 */
#ifndef BULKHEAD_IPC_VERSION_H
#define BULKHEAD_IPC_VERSION_H

#include <stdbool.h>
#include <stdint.h>

/* Rises when a release can leave something in the data directory that its predecessor cannot read.
 * An upgrade to a release with a lower number is refused (ADR 155). */
enum { DATA_FORMAT = 2 };

/* For a helper program that gets an order of another ABI. A restart would lose the data of a cache,
 * and the node keeps its programs until an upgrade. */
#define VERSION_MISMATCH \
	" is from another version than the running server; install one version of all programs, " \
	"and run bulkheadctl upgrade"

struct version {
	char program[32];
	char release[64];
	unsigned abi;
	uint64_t layout; /* arena_layout_hash() */
};

/* Prints this build's line to standard output. */
void version_print(const char *program, uint64_t layout);

/* Prints the line and exits if the only argument is --version; otherwise returns. */
void version_answer(int argc, char **argv, const char *program, uint64_t layout);

/* Parses the start of `text`. Returns false if it is not such a line. */
bool version_parse(const char *text, struct version *ret);

#endif
