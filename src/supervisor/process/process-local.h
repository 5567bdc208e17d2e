/* Starting, watching and ending child processes. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_PROCESS_LOCAL_H
#define BULKHEAD_SUPERVISOR_PROCESS_PROCESS_LOCAL_H

#include <signal.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/supervisor/service.h"

#include "supervisor.h"

struct admin_client;

/* ---- programs.c: The executables from which the supervisor starts its children (ADR 140). ---- */

#define PROGRAM_PATH_MAX 1200

/* Changes when a file is replaced or overwritten. All zero: there is no file. */
struct program_id {
	uint64_t device, inode, bytes, modified_ns;
};

/* An open executable. */
struct program {
	const char *name;
	int fd;
	struct program_id id;
	char path[PROGRAM_PATH_MAX]; /* where it was found */
};

/* ---- the installed programs ---- */

/* Finds an executable by name, or checks a path. Returns 0 or a negative errno; `path` is set
 * either way. */
int program_find(const char *name, char path[PROGRAM_PATH_MAX]);

/* Returns the identity of the file that program_find() finds. */
struct program_id program_identify(const char *name);

bool program_id_equals(struct program_id a, struct program_id b);

/* Opens the installed program. `name` must outlive it. Returns NULL and sets errno on failure. */
struct program *program_open(const char *name);

/* Accepts NULL. */
void program_close(struct program *program);

/* Executes the program in a child. `fd` is a close-on-exec copy of its descriptor, and `path` is
 * where it was found. Returns only on failure, and sets errno. */
void program_execute(int fd, const char *path, char *const *argv);

/* ---- the node's programs ---- */

/* Opens all that are installed: beside bulkheadd first, then in the installation's directories.
 * Precedes every other call of this file. Repeating it replaces no program. */
void programs_open(void);

/* Returns the node's program, which is valid until programs_adopt(). One that has been missing so
 * far is opened now. Returns NULL and sets errno on failure. */
const struct program *programs_get(const char *name);

/* The same for the start: fatal(EX_OSFILE) on failure. */
const struct program *programs_require(const char *name);

/* Takes ownership of `program`, and closes the node's previous one of that name. */
void programs_adopt(struct program *program);

/* Returns the path of a program that has been replaced or removed on disk, or NULL. */
const char *programs_find_replaced(void);

/* ---- across a crash of the supervisor; in the order of the calls ---- */

/* Before fdstore_open(). If the previous supervisor has crashed and was another program, executes
 * that one. Returns if there is none, or it fails. */
void programs_resume_supervisor(char *const *argv);

/* After a crash, returns the path that the service manager starts. Otherwise NULL. */
const char *programs_installed_supervisor(void);

/* After notify_open(): takes the programs out of the store. After a crash they are the node's. */
void programs_take_stored(void);

/* Once the start has succeeded. */
void programs_store(void);

/* At a graceful stop, so that the next start runs the installed programs. */
void programs_unstore(void);

/* ---- crashes.c ---- */
/* The crash list and the quarantine: what died, of what, and which requests are refused because
 * of it. */

enum {
	CRASHES_MAX = 64,
	QUARANTINE_MAX = 64,
	QUARANTINE_WINDOW_MS = 600000,   /* two crashes with one fingerprint within this time */
	QUARANTINE_PENALTY_MAX_S = 3600, /* the penalty doubles up to this */
	CRASH_TEXT_MAX = 512,
	CRASHLOG_BYTES = 65536, /* of its segment */
};

/* A quarantined request is refused on every shard. */
#define QUARANTINE_ALL_SHARDS UINT32_MAX

/* One unexpected death. It outlives this program in shared memory: see struct crash_log. */
struct crash {
	uint64_t id; /* from 1 on; the name in `bulkheadctl crash show` */
	uint64_t time_ms, mono_ms;
	enum role role;
	uint32_t slot, generation;
	int32_t pid;
	int signal, exit_code; /* signal 0: it exited */
	bool is_core_dumped;
	bool is_external;             /* another process has sent the signal */
	bool is_cleared;              /* by `quarantine clear`: peers are no longer told */
	uint32_t phase;               /* enum crash_phase when it died */
	struct crash_request request; /* fingerprint 0: none was running */
	char cause[96];
	char text[CRASH_TEXT_MAX]; /* last words; may be empty */
};

/* Opens the lists in their segment, which is new and zero, or an earlier node's. Of that, what is
 * not whole is dropped. */
void crashes_open(struct supervisor *sup);

/* Adds a death, unless it is there already: an earlier supervisor may have seen it. A worker's
 * request that has crashed twice goes into quarantine. */
void crashes_add(struct supervisor *sup, const struct crash *crash);

/* A shard has started without its data, or has given up its part of a split write. */
enum loss_kind { LOSS_OF_KEYS, LOSS_OF_PART, LOSS_KINDS };

/* The last of one kind, until crashes_clear(). */
struct shard_loss {
	uint32_t count; /* 0: there is none */
	uint32_t shard;
	uint64_t mono_ms;
};

void crashes_note_loss(struct supervisor *sup, enum loss_kind kind, uint32_t shard);
void crashes_check_health(const struct node *node, struct health *h);

/* Sends gossip the requests that have lately crashed a worker of this node. */
void crashes_tell_peers(struct supervisor *sup);

/* Texts for the admin socket, appended to *out. show returns false if there is no such crash. */
void crashes_list(const struct supervisor *sup, struct buf *out);
bool crashes_show(const struct supervisor *sup, uint64_t id, struct buf *out);
void crashes_clear(struct supervisor *sup);
/* Returns how many are kept. */
uint32_t crashes_count(const struct supervisor *sup);

/* "'incr' with 2 arguments, key 'x'", or "" if no request was running. Bytes are escaped. */
void crash_request_text(const struct crash_request *request, char *dst, size_t size);

/* Sends the whole list to one proxy. */
void quarantine_send(struct slot *proxy);
void quarantine_list(const struct supervisor *sup, struct buf *out);
/* Handles CONTROL_CULPRITS: refuses the requests that have crashed a peer. */
void quarantine_take_culprits(struct slot *gossip, const struct control_message *msg);
/* Refuses a fingerprint for `seconds` on all shards; false if the list is full. */
bool quarantine_add(struct supervisor *sup, uint64_t fingerprint, uint32_t seconds);
/* Removes one fingerprint, or all with 0. Returns how many. A peer cannot remove what this node's
 * operator has added. */
uint32_t quarantine_clear(struct supervisor *sup, uint64_t fingerprint, bool is_from_peer);

/* ---- deaths.c ---- */
/* Reaping: a process's end becomes an event, a log line, an entry in the crash list. */

void deaths_init(struct slot *slot);

/* Takes over the pidfd of the process just started and watches it. */
void deaths_watch(struct slot *slot, int pidfd);

/* Decides from memory how each slot begins after an earlier node, whose deaths nobody saw. Once, at
 * start, if that node's segments were taken over. */
void deaths_of_earlier_node(struct supervisor *sup);

/* ---- handover.c ---- */
/* Holds a proxy's connections between two of its processes (ipc/handover.h). */

/* Takes over what the previous supervisor held during an upgrade. Once, before segments_open(). */
void handover_open(struct supervisor *sup);

enum { HANDOVER_WHY_MAX = 192 };

/* Returns true if the supervisor can hold the connections of that proxy, or with NULL of all
 * proxies. Otherwise `why` says what to do. */
bool handover_has_room(const struct supervisor *sup, const struct slot *proxy,
		       char why[HANDOVER_WHY_MAX]);

/* Call before a graceful stop that takes at most deadline_ms. Does nothing unless the slot is a
 * running proxy. */
void handover_ask(struct slot *slot, uint32_t deadline_ms);

/* CONTROL_CONNECTION, whose descriptor it duplicates, and CONTROL_HANDED_OVER. */
void handover_on_connection(struct slot *proxy, const struct control_message *msg);
void handover_on_done(struct slot *proxy, const struct control_message *msg);

/* A proxy that had been started with GO was reaped. */
void handover_proxy_gone(struct slot *proxy, bool is_clean);

/* After that: returns true, once, if the slot's handover has lost connections, and tells `client`
 * unless that is NULL. Those that are never passed on, such as TLS, count only if they were cut
 * off. */
bool handover_report_dropped(const struct slot *slot, struct admin_client *client);

/* Returns how many connections are held for the slot. */
uint32_t handover_connections(const struct slot *slot);

/* True if the slot's request segment outlives its process. */
bool handover_keeps_link(const struct slot *proxy);

/* In the child before exec: moves the connections to PROCFD_FIRST_FREE and up. Returns the first
 * descriptor after them, or -1. */
int handover_place(const struct slot *slot);

/* Just before GO: sends the state to the successor, which owns the connections from then on. */
void handover_grant(struct slot *proxy);

/* Closes the connections if the slot's new state means that no successor comes soon. */
void handover_slot_changed(struct slot *slot);

/* ---- heartbeat.c: Watching heartbeats. ---- */

/* Looks at every live role. */
void heartbeat_tick(const struct node *node);

/* ---- kernel.c: What the server needs of the kernel. ---- */

/* Ends the process with EX_CONFIG if a system call or the address range of shared memory is
 * missing. Without it, children would fail one after the other behind an open port. */
void kernel_check(void);

/* ---- launch.c ---- */
/* Starting a role's process: fork and exec, with the descriptors of ipc/procfd.h and nothing
 * else. */

/* Starts the slot's next generation: sets generation, pid and pidfd, opens the channel and
 * watches for the death. Returns 0, or a negative errno with everything as before but the
 * generation. */
int spawn_role(struct slot *slot);

/* A standby is a slot's next process, started early so that loading its program is not part of a
 * pause. It has no shared memory, and its HELLO stays unread until spawn_role() takes it.
 *
 * Starts one for each of `shards` workers and for gossip, unless that has been done. Returns true
 * once none is still loading. A standby that fails is done without. */
bool spawn_standbys(struct supervisor *sup, uint32_t shards);

/* Kills those that were not taken. */
void spawn_drop_standbys(void);

/* ---- probe.c ---- */
/* Trial runs of a program, before a running process is stopped to make way for it. */

enum { PROBE_MS = 30000 }; /* for one trial run */

/* `error` names the program and the cause, or is NULL. `output` is what the program printed. Both
 * are valid only during the call. */
typedef void (*probe_fn)(struct supervisor *sup, uint64_t tag, const char *error,
			 const char *output);

/* Runs argv[0], a program name or a path, and expects exit status 0. `dir` is as in struct helper.
 * Does not block. Calls `done` once, from the event loop. */
void probe_run(struct supervisor *sup, char *const *argv, const char *dir, probe_fn done,
	       uint64_t tag);

/* The same for the installed program of a role, which must also fit this supervisor's ABI and
 * memory layout. */
void probe_role(struct supervisor *sup, enum role role, probe_fn done, uint64_t tag);

/* ---- restart.c: Restarts that an operator asked for, step by step. ---- */

enum restart_step {
	RESTART_STOPPED, /* the process was reaped */
	RESTART_STARTED, /* the next generation was spawned */
	RESTART_READY,
	RESTART_TROUBLE, /* the slot is in BACKOFF or HELD */
};

/* One bulkheadctl's restart; it belongs to its connection and ends with it. */
struct restart_job {
	struct admin_client *client;
	struct slot *slots[SLOTS_MAX]; /* one after the other */
	uint32_t n, at;
	uint32_t shards; /* when the slots were chosen */
	bool is_now, is_rolling, has_dropped_clients;
	bool has_probed;          /* the trial run has succeeded */
	struct program_id probed; /* the installed program, before its trial run */
	uint64_t asked_ns;        /* 0: the present slot's program is still being checked */
};

/* Starts a job for one slot; is_now does not wait for the request at hand. The steps and the
 * exit code go to the client. */
void restart_begin(struct admin_client *client, struct slot *slot, bool is_now);

/* The same for all slots. */
void restart_begin_rolling(struct admin_client *client);

/* Whatever waits for this slot hears of it. */
void restart_observe(struct slot *slot, enum restart_step step);

/* ---- roles.c: The slot table: applies the policy's decisions to processes. ---- */

void roles_init(struct supervisor *sup);

/* Starts every slot for the first time. */
void roles_start(struct supervisor *sup);

/* Feeds one event to a slot's policy and does what it decides. */
void slot_event(struct slot *slot, enum slot_event event);

/* Asserts the invariants of all slots. They hold only between two callbacks of the event loop. */
void roles_assert_slots(const struct node *node);

/* "worker 3 (pid 123, generation 17)"; a static buffer that the next call of this function
 * overwrites. */
const char *slot_label(const struct slot *slot);
/* "worker 3"; likewise. */
const char *slot_name(const struct slot *slot);

/* Returns what other folders may know of the slot. */
struct role_status slot_status(const struct slot *slot);

/* The state of a shard as proxies are told. */
struct control_shard_state roles_shard_state(const struct slot *worker);

/* Sends that state to all proxies if it has changed. */
void roles_announce_shard(struct slot *worker);

/* Protocol failure of this role: says so in the log and stops the process. */
void slot_violation(struct slot *slot, const char *why);

/* Prepares so many worker slots, all down, for a warm start on the shards of a reshard. */
void roles_renew_workers(struct supervisor *sup, uint32_t count);

/* ---- shard_loss.c ---- */
/* A shard without a WAL cannot be reloaded after its worker's crash. Serving it empty would turn
 * saved keys into missing ones, and the next save or full sync would erase their last copy. So the
 * node ends, as a crashed Redis does, and starts again from its RDB file or is replaced by a
 * replica. Only a node without any such copy goes on (ADR 230). */

/* Returns true if the data has a copy that an emptied shard would hide or replace. */
bool shard_loss_stops_node(const struct supervisor *sup);

/* Logs why the node ends, sets its exit status, and keeps the next supervisor from taking over the
 * memory. The caller then stops all processes without a save. */
void shard_loss_prepare_exit(const struct slot *worker);

/* ---- shutdown.c ---- */
/* A shutdown that an operator or a client asks for. It first waits for lagging peers, for a change
 * of appendonly and for a save. It is cancelled if the data cannot be written. */

/* Stops the node, at once or from a later tick. `flags` are those of SHUTDOWN; a client's request
 * is `is_by_client`. During the wait, another request can only end it, with SHUTDOWN_NOW. */
void shutdown_begin(struct supervisor *sup, bool is_by_client, uint32_t flags);

/* The same, but the node then starts again, unless a shutdown is requested meanwhile. */
void shutdown_restart(struct supervisor *sup);
/* Does nothing unless the shutdown is still waiting. */
void shutdown_abort(struct supervisor *sup);
void shutdown_tick(const struct node *node);

/* Returns true while this node is a primary, and another is ready to take over. */
bool shutdown_can_hand_over(const struct supervisor *sup);

/* Returns true if a connected peer has not acknowledged all of this node's writes. */
bool shutdown_has_lagging_peer(const struct node *node);

/* ---- spawn.c ---- */
/* What the start of roles (launch.c) and of services (service.c) have in common. */

/* "bulkhead-worker" */
const char *spawn_program_name(enum role role);

/* Opens the node's programs. At start: fatal(EX_OSFILE) if one is missing that the roles need.
 * services_open() does the same for the services that are wanted. */
void spawn_locate(const struct node *node);

/* Starts a process for service_spawn(). `pinned` is a descriptor of its program, or 0 for the
 * node's. Returns a pidfd or a negative errno. The pidfd and *ret_link (or -1) are the caller's. */
int spawn_service(const struct node *node, const struct service_row *row, int pinned,
		  const struct launch *launch, pid_t *ret_pid, int *ret_link);

/* Does with the timer what the policy has decided. */
void spawn_set_timer(struct ev_loop *loop, ev_timer *timer, const struct policy_step *step);

/* What the OOM killer should prefer (PROTOCOLS 6): it counts the arenas, which every role maps,
 * against each process; killing a worker is a pause, killing a proxy loses connections. */
enum { OOM_SCORE_WORKER = 500, OOM_SCORE_PROXY = -300, OOM_SCORE_HELPER = 1000 };

/* The first step of a child. It gets `orphan_signal` when the supervisor dies, and exits if that
 * has happened already. */
void spawn_begin_child(pid_t supervisor, int orphan_signal);

void set_oom_score(int score);

/* In the supervisor, after fork. */
int open_child(pid_t pid);

/* Has the process of the pidfd ended? Then it is reaped, and *ret says how. */
bool spawn_has_ended(int pidfd, siginfo_t *ret);

#endif
