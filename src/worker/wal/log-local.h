/* The worker's log: what its two threads share, and what only src/worker/wal/log*.c see. */
#ifndef BULKHEAD_WORKER_WAL_LOG_LOCAL_H
#define BULKHEAD_WORKER_WAL_LOG_LOCAL_H

#include <pthread.h>

#include "bulkhead/log/buffer.h"
#include "bulkhead/log/escrow.h"
#include "bulkhead/log/mirror.h"
#include "bulkhead/log/parts.h"
#include "bulkhead/log/reader.h"
#include "bulkhead/log/writer.h"
#include "worker.h"

enum writer_order {
	WRITER_WAITS, /* there are no files yet */
	WRITER_OPENS, /* warm start: it calls log_reopen(), and then waits again */
	WRITER_RUNS,
	WRITER_ENDS, /* when everything is on the disk, it ends */
};

/* Between two attempts to get a file. The supervisor logs each failure. */
enum { OPEN_RETRY_MS = 1000 };
/* This much is written without waiting for more, and the main thread is then woken to free it. */
enum { LARGE_WRITE_BYTES = 256 << 10 };

struct worker_mirror {
	struct wal_mirror file;
	bool is_asked, has_warned;
	uint64_t retried_ms;
	uint64_t awaited; /* the lowest LSN that a reply waits for, or 0 */
};

struct worker_log {
	struct wal wal;
	struct worker *w;
	struct wal_peers peers;
	struct worker_mirror mirror;
	struct wal_files files;  /* as the predecessor has left them */
	uint64_t last_synced;    /* when the log was settled last */
	uint64_t told_stable;    /* when the proxies were last told of it */
	uint64_t sync_requests;  /* the sum of the proxies' counts, as last served */
	uint64_t napped_at;      /* what was committed at the last nap */
	uint64_t ended_group_ns; /* the last group_ends_ns for which the writer was woken */
	uint64_t timer_ns;       /* the last next_write_ns for which write_timer was set */
	uint64_t last_writer;    /* the client of the last write */
	uint64_t stopped_ms, watched_ms;
	uint64_t released;         /* LSN below which the buffer's pages were given back */
	uint64_t tick_end;         /* LSN at the last tick */
	uint64_t busy_ms;          /* of the last tick after heavy writing */
	uint64_t room_tx, room_ms; /* the transaction that waits for room, and since when */
	struct wal_patience patience;
	bool has_sections;   /* wal.sectioner is initialized */
	uint64_t settled_ns; /* worker.last_ns when a turn has last settled the log */
	uint64_t urgency_ns; /* and when one has last looked for shards that wait for a sync */
	uint64_t turn_end;   /* LSN at the last turn */
	uint64_t hurried_ms; /* of the last sync for another shard's sake */
	uint64_t told_key;   /* the last part that the proxies were woken for */
	uint64_t last_file;  /* the file that was written at the last sync */
	bool is_next_asked;
	uint64_t next_failed_ms; /* when there was none to be had; 0: the last time there was */
	uint64_t damaged, damaged_at; /* number of the newest damaged checkpoint, and the offset */
	uint64_t said_ms;             /* when the log told of a start's progress last */
	uint32_t told_error;
	struct doorbell writer_bell; /* the main thread's */
	int write_timer;             /* a timerfd that the main thread sets to wake the writer */
	/* The last answer to a question that was waited for. */
	struct control_log answer;
	int answer_fd;
	_Atomic bool is_answered; /* stored after them */

	/* A warm start leaves the files to the writer, so that it ends even if the disk stalls. */
	bool is_reopened;       /* this start does so */
	_Atomic bool has_tried; /* the writer has the files, or has stored why not */

	/* From the main thread to the writer. */
	struct sleep_word sleep;
	_Atomic int fsync;        /* enum settings_appendfsync */
	_Atomic int order;        /* enum writer_order */
	_Atomic bool must_sync;   /* somebody waits for it */
	_Atomic bool is_napping;  /* the main thread, until the writer has done something */
	_Atomic bool leaves_file; /* for the next one; the writer takes it back when that is so */
	_Atomic uint64_t writers; /* counts writes by another client than the one before */
	_Atomic int next_fd;      /* the next file, taken by the writer; -1: none */
	uint64_t next_number;     /* stored before next_fd */

	/* From the writer to the main thread. */
	_Atomic bool wants_next;
	_Atomic uint64_t group_ends_ns; /* the next sync waits for requests until then; 0: no */
	_Atomic uint64_t next_write_ns; /* frames that nobody waits for are collected until then */
	_Atomic bool has_ended;

	/* The writer's own, once it runs. */
	struct wal_writer writer;
	struct doorbell worker_bell;
	uint64_t synced_ns, writers_seen;
};

/* log_thread.c */
void *log_writer_main(void *arg);
/* Makes the writer write the frames that were just handed over, at once or when its interval has
 * passed. For the main thread. */
void log_schedule_write(struct worker_log *log);

/* log_files.c: what the supervisor is asked for. */
/* Waits briefly for its messages and handles them. Leaves the process if it is gone. */
void log_await_control(struct worker *w);
/* Waits for the answer: a descriptor, which is the caller's, or a negative errno. *ret may be NULL.
 * Leaves the process if the supervisor is gone. For the writer if is_reopened is set, and else for
 * the main thread. */
int log_ask(struct worker_log *log, enum log_request request, uint64_t number,
	    struct control_log *ret);
/* Has the next file brought, and does not wait for it. */
void log_ask_next(struct worker_log *log);

/* Sends a request whose answer comes to saver_told(). */
void log_send(struct worker_log *log, enum log_request request, uint64_t number);

/* log_open.c */
#define IF_GONE "; if it is permanently lost, create an empty one and start with --recover=truncate"
/* Like log_ask(), but waits while another process holds the lock. */
int log_ask_for_lock(struct worker_log *log, enum log_request request, struct control_log *told);
/* These return 0 or a negative errno. */
int log_open_directory(struct worker_log *log);
int log_open_last(struct worker_log *log);
int log_fetch_spare(struct worker_log *log);
/* Opens the files that the predecessor was writing. Runs in the writer. */
int log_reopen(struct worker_log *log);
/* Opens the directory unless it is open. Ends the process if that fails. */
void log_need_directory(struct worker_log *log);
/* Ends a process that cannot use the shard's files. `error` is an errno, or 0 for corrupt or
 * missing contents. Damage, unlike wrong permissions, allows a repair from the peers. */
_Noreturn void log_refuse_files(const struct worker_log *log, int error, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* mirror_file.c */
/* From now on each frame is mirrored at its commit. Call after wal_attach(). */
void mirror_file_attach(struct worker_log *log);
/* Mirrors what could not be at its commit. The buffer must have no uncommitted frame. */
void mirror_file_update(struct worker_log *log);
/* Asks for the file if it is needed, and does not wait. The answer goes to mirror_file_take(). */
void mirror_file_ask(struct worker_log *log);
void mirror_file_take(struct worker_log *log, const struct control_log *answer, int fd);
void mirror_file_tick(struct worker_log *log, uint64_t now_ms, bool is_calm);
/* Call only when all frames are written. */
void mirror_file_empty(struct worker_log *log);
/* Without appendfsync always: returns the LSN up to which replies may be published. */
uint64_t mirror_file_reply_limit(const struct worker_log *log);
/* At a start from files: writes the frames that only the mirror has to the newest WAL file. Returns
 * 0, or the negative errno of that write. */
int mirror_file_recover(struct worker_log *log, const struct wal_files *files,
			const struct wal_index *index);

/* log_repair.c */
/* Returns true if the shard's files have been set aside, and it has no new ones yet. */
bool log_is_replaced(struct worker_log *log);
/* Writes the files of an empty shard that has run the cross-shard transactions up to `key`. */
void log_begin_empty(struct worker_log *log, uint64_t key);

/* log_checkpoint.c */
/* Fills the empty shard from the newest checkpoint that is good, and says in *files from where on
 * the log is needed. */
void log_load_checkpoint(struct worker_log *log, struct wal_files *files);
/* Ends the process if the log does not reach back that far; but if that is for damage at its very
 * begin, makes the index say so. */
void log_check_reach(const struct worker_log *log, const struct wal_files *files,
		     struct wal_index *index);

/* log_escrow.c */
/* Reads the escrow, and takes out of *found what is final by it. The caller frees it. */
void log_read_escrow(struct worker_log *log, struct wal_found *found, struct escrow *ret);
/* Runs and logs the shard's parts that its log does not have. */
void log_redo(struct worker_log *log, const struct escrow *e);

/* log_load.c */

/* What is applied next lies at this place. If it ended two workers, that is no accident, and the
 * process ends here so that there is no third one. */
void log_begin_apply(struct worker_log *log, uint64_t place);
/* The same, but returns false then. */
bool log_try_apply(struct worker_log *log, uint64_t place);
void log_end_apply(struct worker_log *log);
/* `done` of `all` is loaded. The other shards may wait to hear what is final here. */
void log_show_progress(struct worker_log *log, const char *what, uint64_t done, uint64_t all);

/* log.c */
/* The writer has its directory and its file, and begins to work. */
void log_begin_files(struct worker_log *log);
/* Finds out how far the log is final. Returns as wal_settle(). */
uint64_t log_settle(struct worker_log *log);
/* Says in the server's log whether the disk refuses, if that has changed. */
void log_report(struct worker_log *log);
/* Waits until the writer has done what `is_done` asks for. */
void log_await(struct worker_log *log, bool (*is_done)(struct worker_log *log));
bool log_is_synced(struct worker_log *log);

#endif
