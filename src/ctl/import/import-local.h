/* What the parts of an import share. Each file calls only those that are listed after it.
 *
 *   import.c             options, the summary
 *   import_files.c       files, and the folder of an append-only file
 *   import_follow.c      a running Redis, as its replica
 *   import_rdb.c         an RDB file's items, to commands
 *   import_commands.c    commands, to be run again
 *   import_indexes.c     search indexes, in files and commands
 *   import_pieces.c      large values, in several commands
 *   import_strings.c     small strings, in batches
 *   import_backup.c      the data that --flush deletes
 *   import_server.c      the server's limits, its flush, import mode
 *   import_cluster.c     the primary of a cluster, through its changes
 *   import_router.c      with a primary for each partition: where a request goes
 *   import_spanning.c    requests with keys on several of them
 *   import_partitions.c  the connections to them
 *   import_members.c     the members and the lease
 *   import_history.c     which part of its master's stream a replica holds
 *   import_offset.c      how far a running Redis is
 *   import_replica.c     reports to the supervisor, for REPLICAOF
 *   import_gzip.c        compressed files
 *   import_spool.c       a temporary copy of input that cannot be read twice
 *   import_tls.c         connections, with or without TLS
 *   import_report.c      progress, losses and the failure
 *
 * Functions that return bool say false when the import cannot go on; then `failure` says why.
 */
#ifndef BULKHEAD_CTL_IMPORT_IMPORT_LOCAL_H
#define BULKHEAD_CTL_IMPORT_IMPORT_LOCAL_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/input.h"
#include "bulkhead/ipc/follower.h"
#include "client.h"
#include "import/import_tls.h"
#include "ctl-local.h"
#include "losses.h"

enum {
	IMPORT_DB_NONE = -1,
	IMPORT_FAILURE_BYTES = 512,
	IMPORT_STAGING_BYTES = 64,
	IMPORT_ARGS_KNOWN = 6, /* enough for the options of COPY */
};

#define IMPORT_DB_ALL UINT64_MAX
#define IMPORT_LIMITS "proto-max-bulk-len or client-query-buffer-limit"

enum { IMPORT_STRING_KIND = 0 }; /* the RDB type */

struct import {
	/* options */
	bool replaces, flushes, until_synced, accepts_loss;
	bool selects; /* only the keys of selection.c, and nothing else that the source has */
	bool is_dry_run;
	/* Run by bulkheadd (ADR 30): standard input is the connection to the server. */
	bool is_startup;
	bool is_replica;  /* likewise, for REPLICAOF (ADR 47) */
	bool awaits_wal;  /* succeed only when the data is durable */
	uint64_t only_db; /* IMPORT_DB_ALL */
	struct import_tls tls;
	/* the server */
	const struct control_place *place;
	char address[LOGIN_ADDRESS_MAX];
	struct client *server;
	struct import_cluster *cluster; /* NULL: the import stays with one server */
	/* It is in a cluster without primaries, so its peers take writes during an import. */
	bool has_other_writers;
	uint64_t token; /* of the lease in a cluster; 0: none yet */
	uint64_t databases;
	/* Bytes of a string value, of one argument, of all arguments of a request, and of a request
	 * that may be pipelined. */
	uint64_t string_max, argument_max, arguments_max, request_max;
	int64_t selected_db;  /* of the connection; IMPORT_DB_NONE: not known */
	int room_fd;          /* control connection that holds ADMIN_IMPORT_ROOM; -1: none */
	int mode_fd;          /* control connection that holds import mode; -1: none */
	bool is_flush_due;    /* the target is flushed once the source has been validated */
	bool keeps_libraries; /* it has function libraries that this import must not flush */
	bool is_partial;      /* the source is one node of a cluster, and the operator was told */
	char *backup;         /* path of a file with the flushed data; NULL: none */
	bool has_flushed, is_loaded; /* the second: the source's files or snapshot, to the end */
	bool is_restore_due;         /* the load has failed, and that file is to be imported */
	bool is_restoring;           /* the source is such a file */
	/* validation: the input is parsed, and nothing is sent */
	bool is_checking;
	bool has_content;               /* an RDB file or a complete command was seen */
	struct import_strings *strings; /* while an RDB file is imported; else NULL */
	/* the search indexes of that file, until its keys are imported */
	struct import_index *held_indexes;
	size_t held_index_bytes;
	bool is_index_held;                     /* the last one, to which aliases belong */
	char staging_key[IMPORT_STAGING_BYTES]; /* see import_pieces.c; "": none */
	uint64_t losses_before_staging;
	/* the commands that are run again */
	bool has_begun_commands;
	uint64_t stream_db;
	bool is_in_transaction;
	int64_t multi_db; /* selected when the transaction began */
	/* what came of it */
	struct losses losses;
	uint64_t keys, libraries, indexes, commands;
	uint64_t expired_keys;            /* of the selected ones; not among `keys` */
	uint64_t writes;                  /* commands in the input that may change data */
	uint64_t evicted, evicted_before; /* keys so far, and the server's counter at that time */
	const char *input_name;           /* stands before a failure; NULL: none */
	char failure[IMPORT_FAILURE_BYTES];
	int code; /* exit code of the failure */
	/* progress */
	uint64_t bytes, bytes_expected; /* 0: not known */
	uint64_t begun_ms, shown_ms;
	const char *doing;
	int64_t lag; /* -1: there is none to show */
};

static inline bool import_wants_db(const struct import *im, uint64_t db)
{
	return im->only_db == IMPORT_DB_ALL || im->only_db == db;
}

/* Set by Ctrl-C: how often. */
extern volatile int import_interrupts;

/* The first reason stands. Returns false. */
bool import_fail(struct import *im, int code, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));

/* Sets im->server, and reads its limits. */
bool import_connect(struct import *im, bool is_live);
/* Waits until all imported data is durable. */
bool import_await_wal(struct import *im);

/* Before a flush, and before commands are run again, which are only right on what they were run on:
 * the server must be empty, or is emptied if the operator said so; and meanwhile nothing may expire
 * and no other client may write. Once; later calls do nothing. */
bool import_begin_commands(struct import *im);
/* Lets an empty server take all that a full one with its settings holds. The import goes on
 * without that if there is no control socket, or the server is older. */
void import_ask_for_room(struct import *im);
/* Returns once keys expire and other clients can write again. */
void import_end_commands(struct import *im);

/* Updates and returns im->evicted, by asking this connection to the primary. */
uint64_t import_count_evictions(struct import *im, struct client *primary);
/* Returns true if import_flush() would delete anything. */
bool import_has_data(struct import *im);

/* Before the flush for --flush: exports the server's data, and calls `on_wait` meanwhile. If that
 * is impossible, the import fails unless it accepts the loss. Also false after an interrupt. */
bool import_backup_create(struct import *im, void (*on_wait)(void *arg), void *arg);
/* The source's data has been sent. Removes the backup if the server has taken all of it. */
void import_backup_settle(struct import *im);
void import_backup_remove(struct import *im);

/* Empties the server, or only the database that --db names. */
bool import_flush(struct import *im);
/* The same for a server that must hold only what this import has written. */
bool import_flush_again(struct import *im);

/* Chooses the database for what is sent next. False if it is to be left out: because the operator
 * wants another one, or, and then *ret_why is set, because the server has none of that number. */
bool import_select(struct import *im, uint64_t db, const char **ret_why);

/* Warns, once, that the source is one node of a cluster. */
void import_warn_partial(struct import *im);

/* Shows how far it is, if it is time to. */
void import_progress(struct import *im);
/* Ends the line that import_progress() writes over and over. */
void import_progress_end(struct import *im);

/* Imports the RDB file at the input, up to its end. *has_commands: it is the first part of an
 * append-only file. */
bool import_rdb(struct import *im, struct input *in, bool *has_commands);

struct rdb_file;
/* A request about the file's current key has been written. */
void import_key_sent(struct import *im, const struct rdb_file *f);
/* Fails the import with the file's error. */
void import_fail_in_file(struct import *im, const struct rdb_file *f);
void import_lose_key(struct import *im, const struct rdb_file *f, const char *why);
/* Reports that the current key is skipped because the server has it. */
void import_key_exists(struct import *im, const struct rdb_file *f);

/* Both import the current key, a RDB_VALUE_LARGE or a long string, and set f->fit to
 * RDB_VALUE_TOO_LONG if the server cannot take it, or f->error if the file is corrupt. */
void import_pieces(struct import *im, struct rdb_file *f);
void import_pieces_string(struct import *im, struct rdb_file *f);
/* The same for a module's value. Returns false, with nothing sent, if it cannot be split. */
bool import_pieces_module(struct import *im, const struct rdb_file *f);
/* The same for a JSON document. Returns false, with nothing sent, if RESTORE is to take it. */
bool import_pieces_json(struct import *im, struct rdb_file *f);
/* Must follow the four functions above. */
void import_pieces_end(struct import *im, const struct rdb_file *f);
/* Returns false, and reports it, if the server has the current key and is to keep it. */
bool import_may_write_key(struct import *im, const struct rdb_file *f);
/* Reads past the current key's value. False: the file is corrupt. */
bool import_pieces_skip(struct rdb_file *f);

void import_strings_begin(struct import *im);
/* To be called before import_select() for each key. */
void import_strings_select(struct import *im, uint64_t db);
/* Takes the file's current key, whose value is whole. Returns false if it needs a RESTORE. */
bool import_strings_add(struct import *im, const struct rdb_file *f);
/* Sends all keys that were added. Does nothing outside an RDB file. */
void import_strings_flush(struct import *im);
void import_strings_end(struct import *im);

enum import_command {
	IMPORT_COMMAND_RUN,
	IMPORT_COMMAND_ACK, /* the source asks how far we are */
	IMPORT_COMMAND_END, /* the input ended before the next one */
	IMPORT_COMMAND_CUT, /* the input ended inside the next one */
	IMPORT_COMMAND_BAD, /* see failure */
};

/* Runs the next command at the input; `position` is remembered for it (client.h), plus its length.
 * */
enum import_command import_next_command(struct import *im, struct input *in, uint64_t position);

/* A command as it lies in the input. */
struct import_request {
	const char *bytes;
	size_t len;
	uint64_t argc;
	struct {
		size_t at, len;
	} arg[IMPORT_ARGS_KNOWN]; /* the first ones */
};

/* Compares in any case. Returns false for an argument that is absent or not among the first. */
static inline bool import_is_arg(const struct import_request *c, unsigned i, const char *word)
{
	return i < c->argc && i < IMPORT_ARGS_KNOWN && c->arg[i].len == strlen(word) &&
	       strncasecmp(c->bytes + c->arg[i].at, word, c->arg[i].len) == 0;
}

struct arg;
/* Returns the arguments after the command's name, for mem_free(). The request is valid RESP. */
struct arg *import_split_request(const struct import_request *c);
/* Writes a command; client_sent() must follow. */
void import_write_command(struct import *im, const char *name, const struct arg *args,
			  uint32_t count);

/* Both hold the search indexes in the file's current item, and report those that are
 * unsupported. */
void import_indexes_fact(struct import *im, const struct rdb_file *f);
void import_indexes_module(struct import *im, const struct rdb_file *f);
void import_indexes_create(struct import *im);
void import_indexes_discard(struct import *im);

enum import_rewrite { IMPORT_REWRITE_NONE, IMPORT_REWRITE_WRITTEN, IMPORT_REWRITE_OMITTED };

/* Writes the public form of an internal command such as FT._CREATEIFNX, or reports its loss. */
enum import_rewrite import_indexes_rewrite(struct import *im, const struct import_request *c);

/* Returns the name of the compression format that the input begins with, or NULL. Reads nothing. */
const char *import_packed_format(struct input *in);
/* Returns the decompressed input. Corrupt or truncated data ends it and fails the import. */
struct input *import_gzip_open(struct import *im, struct input *raw);
void import_gzip_close(struct input *plain);

/* Creates a file that only this user can read, in $TMPDIR or /var/tmp. Returns -1 with errno on
 * failure. The caller frees *ret_path in any case. */
int import_temporary_file(char **ret_path);

struct import_spool {
	struct import *im;
	struct input *in;
	input_fill_fn fill; /* the input's own */
	void *arg;
	int fd;
};

/* Starts copying the input, from its next byte on, to an unnamed file in $TMPDIR or /var/tmp. A
 * write error ends the input and fails the import. */
bool import_spool_begin(struct import_spool *s, struct import *im, struct input *in);
/* Stops copying. Returns the file, positioned at its start; the caller closes it. */
int import_spool_end(struct import_spool *s);

/* Imports a file, "-" or the folder of an append-only file. */
bool import_path(struct import *im, const char *path);

/* Follows the Redis at the URL until the operator ends it. */
bool import_follow(struct import *im, char *url);

/* If the server is in a cluster with primaries: connects to them. */
bool import_cluster_begin(struct import *im);
/* Suspends expiry on all members, and has them refuse other clients' writes to that set of
 * databases (ipc/import.h). */
bool import_cluster_take_lease(struct import *im, uint64_t reserved_dbs);
/* Fails the import unless nobody else has written since it took the lease. */
bool import_cluster_may_flush(struct import *im);
/* The same, and makes their writes wait until the second call, which is due in any case. */
bool import_cluster_begin_flush(struct import *im);
void import_cluster_end_flush(struct import *im);
/* Returns true if others may have written, as of the last renewal. */
bool import_cluster_has_other_writes(const struct import *im);
/* Stops sending to a server that `is_lost`. */
void import_cluster_disconnect(struct import *im);
/* Replaces a server that `is_lost`. All data must then be copied again. */
bool import_cluster_reconnect(struct import *im);
/* Both do nothing without a cluster. The first is due at least every few seconds. */
void import_cluster_tick(struct import *im);
void import_cluster_end(struct import *im);

/* Takes the supervisor's order, and returns the master's URL. */
char *import_replica_begin(struct import *im);
/* Tells the supervisor, if there is news and it is time to. */
void import_replica_report(const struct import *im, enum follower_state state, uint64_t offset);
/* Asks it before the data is replaced. False: the follower is being stopped. */
bool import_replica_may_flush(const struct import *im);
void import_replica_end(const struct import *im, bool is_caught_up);

struct import_address {
	char host[256], port[8]; /* empty: not announced */
};

/* Returns the address at which clients reach the replica. */
const struct import_address *import_replica_address(struct import *im);

/* Which part of the master's stream the replica has on disk. All zero after a full sync. */
struct import_wal {
	uint64_t durable, marked; /* offsets; the second is awaited if it is higher */
	uint64_t asked_ms;
	uint64_t acked_writes, hurried_writes; /* import.writes at the last GETACK, and sync */
	bool is_absent;
};

/* Neither may be called in a transaction. The first sends REPLCONF SYNCED. The second does so if it
 * is time to, and returns true if wal->durable has advanced. */
enum follower_sync import_replica_ask_wal(struct import *im, bool is_now);
bool import_replica_watch_wal(struct import *im, struct import_wal *wal, uint64_t offset,
			      bool is_urgent);
/* After a GETACK outside a transaction. Has the WAL synced if a client seems to wait for that. */
void import_replica_note_getack(struct import *im, struct import_wal *wal);

#endif
