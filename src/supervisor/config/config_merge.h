/* Three-way merge of run-time changes (CONFIG SET, ACL SETUSER) with a configuration that was read
 * again. "The files" are the configuration file, the ACL file and the command line. No I/O. */
#ifndef BULKHEAD_SUPERVISOR_CONFIG_CONFIG_MERGE_H
#define BULKHEAD_SUPERVISOR_CONFIG_CONFIG_MERGE_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"

struct config_view {
	const struct settings *settings;
	const struct buf *users; /* users.h */
};

struct config_merge {
	struct config_view base;    /* the files as they were read last time */
	struct config_view running; /* base with the run-time changes */
	struct config_view files;   /* the files now */
};

/* Overwrites `settings` and `users` with the result, and appends a line to `warnings` for each
 * run-time change that is dropped and if authentication ends. Returns NULL or an error text. */
const char *config_merge(const struct config_merge *m, struct settings *settings, struct buf *users,
			 struct buf *warnings);

/* For a start: resets those of the merged `settings` that contradict `files`,
 * and appends a line to `warnings` for each. */
void config_drop_conflicts(const struct settings *files, struct settings *settings,
			   struct buf *warnings);

/* Returns why a reload must be refused: requirepass was edited, and a start would ignore it.
 * Otherwise returns NULL, and appends a line to `warnings` if a user's line limits its effect. */
const char *config_check_password(const struct config_merge *m, struct buf *warnings);

/* Appends the name of everything that was changed at run time, each after a space. */
void config_list_changes(const struct config_view *base, const struct config_view *running,
			 struct buf *names);

void config_copy_setting(struct settings *to, const struct settings *from, enum settings_id id);

/* Returns true if the setting can change at run time, and differs. */
bool config_differs(const struct settings *a, const struct settings *b, enum settings_id id);

/* True if the setting was changed at run time, and a crash keeps that change. */
bool config_is_overridden(const struct settings *base, const struct settings *running,
			  enum settings_id id);

/* settings_get(), but "auto" for a computed value. Returns the text. */
const char *config_value(const struct settings *s, enum settings_id id,
			 char scratch[SETTINGS_VALUE_MAX]);

#endif
