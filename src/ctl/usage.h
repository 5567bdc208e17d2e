/* Usage errors of bulkheadctl and its subcommands. */
#ifndef BULKHEAD_CTL_USAGE_H
#define BULKHEAD_CTL_USAGE_H

/* Names the running command and its usage text. Both must outlive their use. */
void usage_set(const char *command, const char *text);
/* Prints "COMMAND: " with `why` and `what`, then the usage text, and exits with EX_USAGE. */
_Noreturn void die_usage(const char *why, const char *what);

#endif
