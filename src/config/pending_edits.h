/* Keeps CONFIG REWRITE and ACL SAVE from erasing edits that the node has not read yet. They write
 * the running values with those edits applied, so the next reload or start finds the same edits.
 * Both functions are pure, and append to `names` what they keep, each after a space. */
#ifndef BULKHEAD_CONFIG_PENDING_EDITS_H
#define BULKHEAD_CONFIG_PENDING_EDITS_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"

/* Applies to `running` the settings in which the configuration file has changed since `base`,
 * except those that a command has changed too. Returns false if the result could not start. */
bool pending_edits_keep_settings(const struct settings *base, const struct settings *files,
				 struct settings *running, struct buf *names,
				 char reason[SETTINGS_REASON_MAX]);

/* The same for users, whose parts merge as in a reload. `history` is as in struct config_inputs. */
void pending_edits_keep_users(const struct buf *base, const struct buf *files,
			      const struct buf *history, struct buf *running, struct buf *names);

#endif
