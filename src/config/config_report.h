/* Tells the operator about settings and users: their values, sources and changes. No secret appears
 * in any report. */
#ifndef BULKHEAD_CONFIG_CONFIG_REPORT_H
#define BULKHEAD_CONFIG_CONFIG_REPORT_H

#include "resolve.h"

struct admin_client;
struct supervisor;

enum config_report { CONFIG_DRY_RUN, CONFIG_SHOW, CONFIG_SHOW_JSON };

/* What a reload would do. */
struct config_preview {
	struct config_view files;    /* without settings if they were not read */
	const char *error;           /* why it would be refused, or NULL */
	const struct settings *next; /* these three are valid only without an error */
	const struct buf *patch, *warnings;
};

/* Sends the whole answer to `reload --dry-run` or `config show`. */
void config_report_send(struct admin_client *client, enum config_report report,
			const struct config_preview *preview);

/* Logs the settings that a change has just committed. */
void config_report_changes(const struct settings *old, const struct settings *next);

/* Records in the audit log the settings and users that a change commits, if no command names
 * them. */
void config_report_audit(const char *cause, const struct settings *old, const struct settings *next,
			 const struct buf *patch);

/* After CONFIG REWRITE: returns NULL, or an error in `reason` that names the values which the next
 * start would still lose. */
const char *config_report_unsaved(const struct supervisor *sup, char reason[SETTINGS_REASON_MAX]);

#endif
