/* Decides the settings and users whenever the configuration is read again (ADR 153). "The files"
 * are the configuration file, the ACL file, the environment and the command line. All functions
 * are pure. */
#ifndef BULKHEAD_CONFIG_RESOLVE_H
#define BULKHEAD_CONFIG_RESOLVE_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"

struct config_view {
	const struct settings *settings;
	const struct buf *users; /* users.h */
};

enum config_event {
	CONFIG_START, /* also after a crash, and an upgrade */
	CONFIG_RELOAD,
	CONFIG_ACL_LOAD,
};

struct config_inputs {
	enum config_event event;
	struct config_view base;    /* the files as they were read last time */
	struct config_view running; /* base with the changes by commands and by peers */
	struct config_view files;   /* the files now */
	/* With replicated users: the digests (resolve_user.h) of what the cluster has had since
	 * `base`. Otherwise NULL. */
	const struct buf *history;
	const struct buf *loaded; /* CONFIG_ACL_LOAD: the file's users under the running settings */
};

struct config_outcome {
	struct settings settings;
	struct buf patch;    /* for the running users (users_text.h) */
	struct buf warnings; /* lines for the operator */
	char error[2 * SETTINGS_REASON_MAX];
};

/* Returns false, with ret->error, if the event must be refused. In either case the caller calls
 * config_outcome_fini(). */
bool config_resolve(const struct config_inputs *in, struct config_outcome *ret);
void config_outcome_fini(struct config_outcome *outcome);

/* Appends the name of everything that a graceful restart would undo, each after a space. */
void config_list_changes(const struct config_view *base, const struct config_view *running,
			 struct buf *names);

/* Returns true if the users are the cluster's. */
bool config_replicates_users(const struct settings *s);

void config_copy_setting(struct settings *to, const struct settings *from, enum settings_id id);

/* Returns true if the setting can change at run time, and differs. */
bool config_differs(const struct settings *a, const struct settings *b, enum settings_id id);

/* Returns true if the setting was changed at run time, and a crash keeps that change. */
bool config_is_overridden(const struct settings *base, const struct settings *running,
			  enum settings_id id);

/* settings_get(), but "auto" for a computed value. Returns the text. */
const char *config_value(const struct settings *s, enum settings_id id,
			 char scratch[SETTINGS_VALUE_MAX]);

#endif
