/* Programs that do a part of bulkheadctl's work. */
#ifndef BULKHEAD_CTL_PROGRAM_H
#define BULKHEAD_CTL_PROGRAM_H

#include <stdbool.h>

enum { PROGRAM_INTERRUPTED = 130 };

/* Becomes the program, which lies beside this one, as in the build tree, or where it is installed.
 * argv[0] is its name, NULL the last one. Returns only if there is none, with errno. */
void program_exec(char *const argv[]);

/* Runs the program as a child, and returns its exit code. */
int program_run(char *const argv[]);

/* While this is on, SIGHUP, SIGINT and SIGTERM kill that child instead of this process, and
 * program_run() returns PROGRAM_INTERRUPTED. */
void program_catch_interrupts(bool is_on);

#endif
