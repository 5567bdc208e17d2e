/* DIR/bulkhead.users: the registers of the replicated users, and what is needed to recognize an
 * edit of the configured ones. It is written on the queue DISK_STATE; a failure is logged. */
#ifndef BULKHEAD_CONFIG_USERS_FILE_H
#define BULKHEAD_CONFIG_USERS_FILE_H

#include <stdbool.h>

#include "bulkhead/base/buf.h"

struct users_history {
	struct buf configured; /* the users that the files gave last */
	struct buf applied;    /* 64-bit digests of the changes and removed passwords since then */
};

/* At start: fills the registers and `history`. Returns false if there is no file. A damaged one is
 * fatal, because it may hold the only password. */
bool users_file_read(struct users_history *history);
bool users_file_exists(void);
/* At start: merges the users that a restore has left into the registers, and appends the changed
 * ones to `notices`, which the caller saves. Returns false if it has left none. */
bool users_file_merge_restored(struct buf *notices);
_Noreturn void users_file_refuse(const char *reason);
/* At a start without replication: renames the file, which would later bring deleted users back. */
void users_file_retire(void);

void users_file_replace(const struct users_history *history);
/* Saves a change that the registers and `history` have already. */
void users_file_append(const struct users_history *history, const struct buf *applied,
		       const struct buf *notices);

#endif
