/* DIR/bulkhead.overrides: keeps run-time changes of settings and users across a crash of the
 * supervisor (ADR 31). All functions need the directory's lock. */
#ifndef BULKHEAD_CONFIG_OVERRIDES_H
#define BULKHEAD_CONFIG_OVERRIDES_H

#include "supervisor.h"

/* At start: merges the file, if there is one, into sup->node.settings and sup->node.users. A file that cannot
 * be read is fatal(EX_CONFIG), because it may hold the only password. */
void overrides_restore(struct supervisor *sup);

/* After each change: brings the file and the password record (password.c) up to date, on the queue
 * DISK_STATE. A failure is logged. */
void overrides_save(struct supervisor *sup);

/* The same if only the running settings have changed, and the running users by `patch`
 * (users_text.h). Its amortized cost does not depend on the number of users. */
void overrides_save_change(struct supervisor *sup, const struct buf *patch);

/* Before an upgrade, after disk_stop(): gives the file the form that every release reads. */
void overrides_hand_over(struct supervisor *sup);

#define OVERRIDES_UNSAVED \
	"run-time changes of settings or users cannot be written to the data directory"
#define OVERRIDES_ADVICE "free space or repair the disk"

/* Returns why the file is out of date, or NULL. */
const char *overrides_failure(void);

/* At a graceful shutdown: removes the file and logs which changes end with it. */
void overrides_discard(struct supervisor *sup);

#endif
