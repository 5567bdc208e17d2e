/* What the files of src/search/searchd share. */
#ifndef BULKHEAD_SEARCH_SEARCHD_SEARCHD_LOCAL_H
#define BULKHEAD_SEARCH_SEARCHD_SEARCHD_LOCAL_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/command/search_place.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/ledger.h"
#include "bulkhead/ipc/search_link.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/search/changes/overlay.h"
#include "bulkhead/search/changes/reader.h"
#include "index.h"
#include "searchd.h"

/* ---- activity.c ---- */

/* What each thread works on, so that a crash or a hang is blamed on the right request or document.
 * Unless noted, these functions concern the calling thread and need no mutex. */

enum { THREADS_MAX = 64 };

/* Registers the thread, and gives it a signal stack. Call it before thread_ready(). */
void activity_register(void);

/* Each replaces what the thread is blamed for. The bytes must stay valid until then. */
void activity_blame_request(const char *command, struct arg index, uint32_t argc,
			    uint64_t fingerprint, uint64_t client_id);
/* Returns false if the document is quarantined. */
bool activity_blame_document(struct arg key, struct arg document);
void activity_blame_nothing(void);
/* Fills in the crash page. Async-signal-safe. */
void activity_describe(struct crash_request *out);

/* The thread should be done by that monotonic time; UINT64_MAX is never. */
void activity_expect_end(uint64_t due_ms);
/* Main thread, at each tick: aborts a thread that has been overdue for `stall_ms`. */
void activity_tick(uint32_t elapsed_ms, uint32_t stall_ms);
/* Main thread: handles CONTROL_QUARANTINE. */
void activity_take_quarantine(const struct control_message *msg);

/* ---- capacity.c ---- */

/* Keeps the indexes within node-memory and maxmemory. */

/* Leaves out a document or an index that finds no memory, and adds it once it should fit. */
void capacity_tick(void);
/* Tells the workers how much of maxmemory the indexes take, and the proxies how far the data may
 * grow. */
void capacity_publish(void);

/* ---- graphs.c ---- */

/* The cache of HNSW graphs, which saves building them again after a restart (ADR 132). */

/* Takes over the file. Without one, nothing is loaded or saved. */
void graphs_open(int fd);
/* Starts the thread that saves. Call it before the sandbox, without the mutex. */
void graphs_start(void);
/* Waits a moment for a save in progress. Without the mutex. */
void graphs_stop(void);

/* For a new index's writer: suspends linking until graphs_load(), which reads the file. */
void graphs_hold(struct search_index *engine);
void graphs_load(struct search_index *engine);
/* Notes the graphs of an index, which has no writer now. */
void graphs_list(struct index *ix);

/* ---- handover.c ---- */

/* Passes the indexes on to the next search process (ADR 200). */

/* Adds the indexes that the predecessor has saved. Call it before the threads start. */
void handover_resume(void);
/* Handles CONTROL_SEARCH_SAVE. */
void handover_begin(enum search_save reason);
/* Main thread, without the mutex: tells the supervisor of a finished save, and frees the file
 * after the loads. Returns true while a save is under way. */
bool handover_step(void);
/* Returns true if STOP waits for that save. */
bool handover_delays_stop(void);
/* Writes the manifest of the images that are finished. The process exits next. */
void handover_finish(void);

/* ---- heap.c ---- */

/* This process' entry in the node's ledger (ipc/ledger.h). No function needs searchd's mutex. */

/* Before any thread starts: adds each other holder, and then joins the ledger. */
void heap_watch(unsigned holder, const _Atomic uint64_t *booked);
void heap_init(void);

uint64_t heap_bytes(void);
/* Returns the resident memory that the allocator holds beyond heap_bytes(). */
uint64_t heap_unused_bytes(void);
/* Returns the memory below `percent` of node-memory that no process uses or has reserved. */
uint64_t heap_room(unsigned percent);
/* Reserves `bytes` if they fit below `percent`. The caller releases them once it has allocated what
 * it needs, which then stays booked. */
bool heap_reserve(unsigned percent, uint64_t bytes);
void heap_release(uint64_t bytes);
/* Counts the growth of a file in memory, which no measurement shows. */
void heap_add_file(int64_t bytes);
uint64_t heap_pool_limit(enum pool pool);
/* Returns the size of the data in all shards. */
uint64_t heap_data_bytes(void);
/* Measures the process, and books the growth that nobody has reserved. */
void heap_tick(void);
/* Returns freed memory to the kernel if there is much of it. Main thread. */
void heap_trim(void);

/* ---- indexes.c ---- */

/* Queues the workers' changes for each index, and schedules their writers. */

/* Returns the callbacks for changes_create(), without may_scan and request_cut. */
struct changes_host indexes_host(void);
/* Call it before reading the index's cuts, or asking for a task of it. It may rest again in the
 * next indexes_take_task(). */
void index_activate(struct index *ix);
/* Notes that a search waits for the end of its scan. */
void index_await_scan(struct index *ix);
/* Returns true if it has no changes to apply. */
bool index_is_idle(const struct index *ix);
/* Returns true if an index may keep removed keys until its scan ends. */
bool indexes_have_stale_keys(void);
/* Returns how much of it is built, from 0 to 1. */
double index_progress(const struct index *ix);
/* Asks for a cut if a search waits for an index that has stopped between two boundaries. */
void indexes_request_boundary(void);
/* Returns true if an index has a task. Unless `ret` is NULL, the caller must run it. */
bool indexes_take_task(struct task *ret);

/* Has it saved once it has applied the changes so far. */
void index_request_image(struct index *ix);

/* Scans for the keys that it has expired before the clock was set back. It has no writer now. */
void index_restore_expired(struct index *ix);
/* Frees an index that does not fit, and makes its searches fail. */
void index_fail(struct index *ix);
/* Builds it anew. Returns false if it has not been freed yet. */
bool index_retry(struct index *ix);

/* ---- intake.c ---- */

/* Limits the queues of the indexes, so that one that lags delays no search of another (ADR 163). */

/* Returns what the queues have room for. */
enum changes_intake intake_level(void);
/* For struct changes_host, in the step that follows. */
bool intake_may_scan(const void *index);
/* Tells proxies and workers which indexes' writes have to wait. */
void intake_publish_holds(void);

/* ---- overlays.c ---- */

/* The overlays of the transactions that are searching (ADR 141). Unless stated otherwise, these
 * need the mutex. */

/* An index as the searches of one transaction see it. */
struct view {
	struct list link;
	struct overlay_set *set;
	struct search_overlay place; /* of its latest search */
	struct overlay overlay;
	struct search_index *whole; /* the temporary index of SEARCH_WHOLE */
	struct index *index;        /* that it holds; NULL: none */
	bool is_rewound;            /* that index, to the transaction's time */
	struct buf rewind_undo;
	struct search_error error; /* that view_apply() returns */
	unsigned jobs;
	bool is_busy;    /* a thread is matching, or reverting */
	bool is_ended;   /* no further search will use it */
	struct buf kept; /* records of the snapshot that the overlay has not taken yet */
	uint64_t kept_bytes[BH_SHARDS_MAX];
	uint64_t bytes, cost_ns;   /* of what it has applied to the index */
	uint64_t held_ns, idle_ns; /* since when */
};

/* Takes a FRAME_OVERLAYS. */
void overlays_add(unsigned proxy, uint64_t id, struct arg payload);
/* Ends those overlays and their snapshot; with NULL, all of that proxy. */
void overlays_forget(unsigned proxy, const uint64_t *id);
/* As jobs_take_task(). The task gives an index back, or frees a view. */
bool overlays_take_task(struct task *ret);
/* Returns the monotonic time at which there may be such a task without an event. */
uint64_t overlays_due_ms(void);

/* Returns the view for a request, or NULL with an error for the client. */
struct view *view_join(unsigned proxy, const struct search_overlay *place, const char **ret_error);
/* `has_failed` ends the view, so that a later search begins with a new one. */
void view_leave(struct view *v, bool has_failed);

enum view_state {
	VIEW_SAME, /* as the index, which its search can therefore share with others */
	VIEW_DIFFERS,
	VIEW_LOST, /* its snapshot */
};

/* Call it after a cut that has followed the request. */
enum view_state view_state(const struct view *v, const struct index *ix);
/* Returns true if the view must give its index back before it is used again. */
bool view_must_yield(const struct view *v);
/* Begins a match. `ix` is NULL for SEARCH_WHOLE, and otherwise free or held by this view. */
void view_begin(struct view *v, struct index *ix);
/* Without the mutex: brings the index to the search's place. Returns NULL or an error. */
const char *view_apply(struct view *v);
struct search_index *view_engine(const struct view *v);
void view_end(struct view *v);

/* ---- job.c ---- */

/* One request of a client, and the parts of it that run without the mutex. */

struct job {
	struct list link;
	unsigned proxy;
	uint64_t id;
	struct search_request_head head;
	const struct command *cmd;
	uint8_t *payload; /* the next four point into it */
	struct arg selectors, index_name, followers;
	struct arg *argv;
	uint32_t argc;
	bool may_page, is_early, expects_held;
	struct search_overlay place; /* in its transaction */
	struct view *view;           /* NULL: it has no overlay, or goes without */
	_Atomic bool is_cancelled;

	/* Scheduling: jobs.c. */
	bool is_running;
	bool is_large; /* it has failed with a small part of the memory, and now gets a large one */
	bool needs_index; /* for FT.CURSOR, as an attempt has found out */
	uint32_t short_pages;
	uint32_t needed_fields; /* of the index, as far as an attempt has found out */
	uint64_t mark, waiting_since_ms;
	struct changes_pin pin;
	struct index *index; /* while it is one of its readers, unless its view is */

	/* The present attempt. */
	bool is_overlaid;
	const char *view_error;
	struct schema *schema;
	struct search_index *engine; /* during the match: the index's, or a whole overlay's */
	struct search_progress progress;
	uint32_t exact_fields;
	uint64_t bytes_max;
	struct changes_wanted wanted;
	struct search_request *request;
	struct changes_load *load;
	struct buf follower_replies;
	uint32_t follower_count; /* of those */
	uint64_t deadline_ms;    /* of a follower; monotonic */
	uint64_t run_ms;         /* of all attempts */

	enum {
		JOB_OPEN,
		JOB_ANSWERED,
		JOB_NO_MEMORY,
		JOB_TIMED_OUT,
		JOB_DENIED,
		JOB_AGAIN, /* it needs another attempt */
	} outcome;
	struct buf reply;
};

/* Copies the payload of a FRAME_REQUEST. Returns NULL if it is malformed. */
struct job *job_create(struct arg payload);
void job_destroy(struct job *job);

/* Checks the user's rights, and does all that needs job->index or its view. */
void job_match(struct job *job);
/* After that, while it still has the index: answers its first followers from the same state, as
 * long as they are quick and small and need no load. */
void job_answer_followers(struct job *job, uint64_t begun_ms);
/* Makes this thread's crash the job's fault. */
void job_blame(const struct job *job);
/* Returns the record that replaces a hit's content in this attempt, or NULL. */
const struct overlay_record *job_overlaid(const struct job *job, struct arg key);
/* Supplies the content of hits, and writes the reply. The job stays open if it needs a load. */
void job_complete(struct job *job);
/* Frees what these two have built, except for the reply. */
void job_clear(struct job *job);

/* ---- jobs.c ---- */

/* Decides when each request runs, and with how much memory. */

/* Returns false if the request is malformed. */
bool jobs_add(unsigned proxy, uint64_t id, struct arg payload);
/* Ends a request of that proxy without a reply; with NULL, all of them. */
void jobs_cancel(unsigned proxy, const uint64_t *id);

/* Returns true if a request can run. Unless `ret` is NULL, the caller must run that task. On the
 * way it answers requests that cannot succeed. */
bool jobs_take_task(struct task *ret);
/* Fails the requests that have waited for too long, and publishes statistics. */
void jobs_tick(void);

/* ---- lead.c ---- */

/* Keeps room for the documents that are written but not indexed yet. */

void lead_tick(void);
/* Publishes searchpage.data_bytes_max, for data and indexes of these sizes. Returns the size of the
 * data that the indexes reflect. */
uint64_t lead_publish(uint64_t data_bytes, uint64_t index_bytes);

/* ---- links.c ---- */

/* The sockets to the proxies (ipc/search_link.h). */

/* As in jobs.c and overlays.c. */
struct links_host {
	bool (*add)(unsigned proxy, uint64_t id, struct arg payload);
	void (*cancel)(unsigned proxy, const uint64_t *id);
	void (*add_overlays)(unsigned proxy, uint64_t id, struct arg bytes);
	void (*forget_overlays)(unsigned proxy, const uint64_t *id);
};

void links_init(const struct links_host *callbacks);
/* Takes over the socket to a proxy, and cancels the requests of its predecessor. */
void links_connect(unsigned proxy, int fd);
/* Handles what epoll has reported for a proxy. */
void links_handle(unsigned proxy, uint32_t events);
/* Queues a FRAME_REPLY or FRAME_DENIED, and takes over its bytes. */
void links_reply(unsigned proxy, enum search_frame_kind kind, uint64_t id, struct buf *bytes);
/* The callback of that name in changes/reader.h. */
bool links_request_cut(uint64_t cut, unsigned keep);
/* Writes what the sockets take. */
void links_flush(void);

/* ---- parts.c ---- */

/* Lets idle threads share a long task. */

/* Runs the parts 0 to count - 1, and returns when all have ended. Call it without the mutex. */
void parts_run(void (*run)(void *arg, unsigned part), void *arg, unsigned count);
/* As jobs_take_task(). */
bool parts_take_task(struct task *ret);

/* ---- pool.c ---- */

/* The threads that serve the sockets and run tasks, and those that build graphs. */

/* Starts them. Call it before the sandbox, without the mutex. */
void pool_start(void);

/* ---- publish.c ---- */

/* Writes the statistics of the indexes and the process to the search page. */

/* Publishes what the writers have reported. */
void publish_after_task(void);
/* Measures and publishes everything; for the tick. */
void publish_statistics(void);

/* ---- writer.c ---- */

/* Changes an index. These run without the mutex, and each returns within milliseconds unless one
 * document takes longer. */

enum {
	/* A complete index takes such a batch even on a full node, which accepts few writes. */
	EXEMPT_BYTES = 64 << 10,
	SLOWEST_BYTES_PER_MS = 100,
};

/* Returns the memory that a byte of a document usually takes in such an index. */
uint32_t writer_expansion(const struct schema *schema);
/* Applies changes of the batch, up to the next boundary at most. */
void writer_apply(struct index_writer *w);
/* Indexes the deferred documents that find memory now. */
void writer_apply_deferred(struct index_writer *w);
/* Returns the percentage of node-memory up to which the index may grow. */
unsigned writer_line(const struct index_state *state);
/* Removes keys and fields that have expired by w->state.expired_ms. */
void writer_expire(struct index_writer *w);
/* Frees everything, which takes time in proportion to the index. */
void writer_discard(struct index_writer *w);
/* Frees a queue, of which the changes from `at` on were not applied. */
void writer_free_changes(struct buf *changes, size_t at);

#endif
