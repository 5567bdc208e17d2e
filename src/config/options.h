/* The command line of bulkheadd, and the settings that follow from it and the configuration
 * file. */
#ifndef BULKHEAD_CONFIG_OPTIONS_H
#define BULKHEAD_CONFIG_OPTIONS_H

#include "bulkhead/base/buf.h"

#include "supervisor.h"

/* Parses the command line. --help and --version print and exit 0; a wrong option is
 * fatal(EX_USAGE). */
void options_parse(struct options *options, int argc, char *const *argv);

/* Defaults, then the file, the environment and the command line, then what depends on the machine;
 * and the users (users.h) that go with them. On failure returns false with "source:line: reason"
 * lines in `errors`. At start and on every reload. May block. */
bool options_load(const struct options *options, struct settings *out, struct buf *users,
		  struct buf *errors);

/* Its first step: the settings as they are written, and the users' lines
 * (settings_parse_file()). */
bool options_read(const struct options *options, struct settings *s, struct buf *lines,
		  struct buf *errors);

/* Writes each line of `errors` to the log. */
void options_log_errors(const struct buf *errors);
void options_log_warnings(const struct buf *warnings);

/* Returns the value of an environment variable at the start, or NULL if it was unset or empty. */
const char *options_variable(const struct options *options, const char *name);

#endif
