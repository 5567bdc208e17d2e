/* The subcommands that bulkheadctl runs itself, instead of passing them to the server. */
#ifndef BULKHEAD_CTL_COMMANDS_H
#define BULKHEAD_CTL_COMMANDS_H

#include <stdint.h>

#include "options.h"

struct ctl_command {
	const char *name;
	const char *usage; /* for --help and die_usage(); NULL: that of bulkheadctl */
	/* argv[0] is the name. Returns the exit code. */
	int (*run)(const struct control_place *place, int argc, char **argv);
};

/* `bulkheadctl cluster NAME` */
extern const struct ctl_command cluster_config_command, cluster_restart_command;
extern const struct ctl_command cluster_restore_command;

/* `bulkheadctl NAME` */
extern const struct ctl_command export_command, import_command, prefixes_command;
extern const struct ctl_command restore_keys_command, shadow_command, top_command;
extern const struct ctl_command unsent_command, verify_backup_command;

/* Writes the data of a running server to the descriptor. Prints errors; returns an exit code. */
int export_running(const struct control_place *place, int out);

struct import_choice {
	uint64_t db; /* UINT64_MAX: all */
	bool replaces, is_dry_run;
};

/* Imports the keys of selection.h from the RDB file at standard input. Returns the exit code. */
int import_selected(const struct control_place *place, const struct import_choice *choice);

#endif
