/* The options that all of bulkheadctl's commands share, and usage errors. */
#ifndef BULKHEAD_CTL_OPTIONS_H
#define BULKHEAD_CTL_OPTIONS_H

#include <stdbool.h>

#include "bulkhead/base/cmdline.h"
#include "control.h"

#define SOCKET_ENVIRONMENT "BULKHEAD_SOCKET"
#define USER_ENVIRONMENT "BULKHEAD_USER"

struct ctl_options {
	struct control_place place;
	bool wants_help, wants_version;
	int argc; /* the command and its own arguments; 0: there is no command */
	char **argv;
};

/* Takes the shared options out of `argv`, before or after the command, as "--name VALUE" or
 * "--name=VALUE". Without one that names the server, looks for it. Exits on an error. */
void ctl_options_parse(struct ctl_options *o, int argc, char **argv);

/* Returns true if the word is NAME or NAME=VALUE. */
bool ctl_is_option(const char *word, const char *name);

/* cmdline_parse() for the options of a command. Exits on an error. */
void parse_or_die(int argc, char **argv, const struct cmdline_option *options,
		  const char **operand);

/* Names the running command, or NULL, and its usage text. Both must outlive their use. */
void usage_set(const char *command, const char *text);
/* Prints the command's name and the message, then the usage text, and exits with EX_USAGE. */
_Noreturn void die_usage(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
