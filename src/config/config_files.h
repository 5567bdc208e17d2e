/* Reads and writes the configuration file and the ACL file in the background. */
#ifndef BULKHEAD_CONFIG_CONFIG_FILES_H
#define BULKHEAD_CONFIG_CONFIG_FILES_H

#include "supervisor.h"

enum config_files_action {
	CONFIG_FILES_LOAD,       /* gives settings and users, as options_load() does */
	CONFIG_FILES_LOAD_USERS, /* ACL LOAD: gives users */
	/* These write the running configuration, and update sup->node.given_settings and given_users. */
	CONFIG_FILES_REWRITE,
	CONFIG_FILES_SAVE_USERS,
};

struct config_loaded {
	const struct settings *settings;
	const struct buf *users;
	/* ACL LOAD reads `users` under the running settings. These are what a reload would read. */
	const struct buf *given_users;
};

/* `error` is NULL on success, and only then is `loaded` given. Both are valid only during the call.
 */
typedef void (*config_files_fn)(struct supervisor *sup, const char *error,
				const struct config_loaded *loaded);

/* Calls `done` once, from the event loop, after DISK_STALL_MS at the latest. A write that has
 * timed out may still take effect. */
void config_files_run(struct supervisor *sup, enum config_files_action action,
		      config_files_fn done);

#endif
