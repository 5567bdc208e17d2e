/* What an upgrade must know of the configuration that the next supervisor will start with. */
#ifndef BULKHEAD_CONFIG_UPGRADE_H
#define BULKHEAD_CONFIG_UPGRADE_H

#include "bulkhead/supervisor/node.h"

typedef void (*edits_fn)(const struct node *node, uint64_t tag);

/* Reads the files for the next two functions, and then calls `done` from the event loop. If this
 * release cannot read them, no edit is known. */
void edits_read(struct node *node, edits_fn done, uint64_t tag);

/* Returns true if the successor would start with appendonly = no. */
bool edits_drop_wal(const struct node *node);

/* Records in the audit log the settings and users that the successor will change, or that these
 * are unknown. */
void edits_audit(const struct node *node);

#define OVERRIDES_UNSAVED \
	"run-time changes of settings or users cannot be written to the data directory"
#define OVERRIDES_ADVICE "free space or repair the disk"

/* Returns why the successor would not find the latest run-time changes, or NULL. */
const char *overrides_failure(void);

/* settings_get(), but "auto" for a computed value. Returns the text. */
const char *config_value(const struct settings *s, enum settings_id id,
			 char scratch[SETTINGS_VALUE_MAX]);

#endif
