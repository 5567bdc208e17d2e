/* What the files of `bulkheadctl unsent` share (ipc/unsent.h, ADR 249).
 *
 *   unsent.c  the subcommands, and the directory
 *   file.c    reads the transactions of a file
 *   replay.c  runs a transaction on the primary
 */
#ifndef BULKHEAD_CTL_UNSENT_UNSENT_LOCAL_H
#define BULKHEAD_CTL_UNSENT_UNSENT_LOCAL_H

#include "bulkhead/base/arg.h"
#include "bulkhead/crdt/wire.h"
#include "ctl-local.h"

#define WHO "bulkheadctl unsent"

/* ---- file.c ---- */

/* One key of a command, or a command that writes and has none. Both point into the file. */
struct unsent_use {
	struct arg command, key; /* key.ptr: NULL for none */
	uint64_t db;
	bool restores_collection;
};

struct unsent_transaction {
	uint64_t time_ms;      /* 0: not known */
	uint64_t db;           /* selected at its start */
	struct slice bytes;    /* as in the file */
	struct slice commands; /* without MULTI and EXEC */
	const struct unsent_use *use;
	size_t uses; /* at least 1 */
};

struct unsent_file {
	struct slice mapped;
	size_t at;
	uint64_t db;
	bool is_malformed; /* at `at` */
	struct buf argv, keys, uses;
};

/* Returns 0 or a negative errno. */
int unsent_file_open(struct unsent_file *f, int dir_fd, const char *name);
/* Returns false at the end, or at malformed bytes. *ret lasts until the next call. */
bool unsent_file_next(struct unsent_file *f, struct unsent_transaction *ret);
void unsent_file_close(struct unsent_file *f);
/* Prints one line with the time, the commands and the keys, and `remark` unless that is NULL. */
void unsent_transaction_print(const struct unsent_transaction *t, const char *remark);

/* ---- replay.c ---- */

enum unsent_outcome {
	UNSENT_REPLAYED,
	UNSENT_KEPT,    /* it stays in its file */
	UNSENT_STOPPED, /* and so do all later ones */
};

/* Connects to the primary, or ends the program. */
void unsent_replay_begin(const struct control_place *place, bool overwrites);
/* Takes the transactions in their order. Prints the reason for any that is not replayed. */
enum unsent_outcome unsent_replay(const struct unsent_transaction *t);
void unsent_replay_end(void);

#endif
