/* The options that all of bulkheadctl's commands share. */
#ifndef BULKHEAD_CTL_OPTIONS_H
#define BULKHEAD_CTL_OPTIONS_H

#include <stdbool.h>

#include "control.h"

#define SOCKET_ENVIRONMENT "BULKHEAD_SOCKET"
#define USER_ENVIRONMENT "BULKHEAD_USER"

struct ctl_options {
	struct control_place place;
	bool wants_help, wants_version;
	int argc; /* the command and its own arguments; 0: there is no command */
	char **argv;
	char error[128];
};

/* Takes the shared options out of `argv`, before or after the command, as "--name VALUE" or
 * "--name=VALUE". Without one that names the server, looks for it. Returns false with `error` set.
 */
bool ctl_options_parse(struct ctl_options *o, int argc, char **argv);

#endif
