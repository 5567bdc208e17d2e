/* The configuration's part in the start and the end of the supervisor. The functions may block, and
 * are listed in the order of their calls. Those with a writable node set its settings and users. */
#ifndef BULKHEAD_CONFIG_START_H
#define BULKHEAD_CONFIG_START_H

#include "bulkhead/supervisor/node.h"

#define UPGRADE_CHECK_OPTION "--check-upgrade"

enum options_mode { OPTIONS_RUN, OPTIONS_CHECK, OPTIONS_CHECK_UPGRADE };

/* Parses the command line, and keeps it for reloads. --help and --version print and exit 0; a wrong
 * option is fatal(EX_USAGE). Calls `on_upgrade_check` as soon as it finds that option. */
enum options_mode options_parse(int argc, char *const *argv, void (*on_upgrade_check)(void));

/* Reads the configuration and applies log-format. An invalid one is fatal(EX_CONFIG). */
void options_load_first(struct node *node);
/* Logs the settings that probably do not do what their author expects. */
void options_warn(const struct node *node);

/* Merges in the run-time changes that a crash or an upgrade has left (ADR 31). Needs the
 * directory's lock. An unreadable file is fatal(EX_CONFIG), because it may hold the only
 * password. */
void overrides_restore(struct node *node);

/* Loads the TLS files and the cluster secret, if they are in use. Relative paths are in `dir`.
 * Unusable files are fatal(EX_CONFIG). */
void certificates_open(struct node *node, const char *dir);

/* After member_file_open(): resolves `replicate-users = auto` from the data directory. */
void users_default_open(struct node *node);

/* With replicated users: takes the saved ones, with the edits of the files (ADR 122). */
void replicated_users_open(struct node *node);

/* Begins to accept changes, and keeps the pointer in order to commit them. */
void settings_sync_open(struct node *node);

/* At a graceful shutdown: removes the saved run-time changes, and logs which end with it. */
void overrides_discard(const struct node *node);

#endif
