/* A deterministic simulator of a cluster. The mesh, the replicas, the store, the commands and the
 * checkpoints are production code; time, sockets, processes and the WAL are simulated. All choices
 * come from one seed. A violated check panics.
 */
#ifndef BULKHEAD_TESTS_SIM_SIM_H
#define BULKHEAD_TESTS_SIM_SIM_H

#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/crdt/replica.h"
#include "bulkhead/mesh/mesh.h"
#include "bulkhead/store/effect.h"
#include "../unit/harness.h"

#define MS 1000ull
#define SECOND (1000 * MS)
#define NEVER UINT64_MAX
/* Budgets are in real time; this one is never used up, so runs repeat exactly. */
#define NO_BUDGET_US (3600 * SECOND)
#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

enum { NODES_MAX = 100, LISTED_MAX = 7, SHARDS_MAX = 4, TAGS_MAX = 12, WRITES_MAX = 4096 };
/* Holds the writes whose outcome is predicted. Random commands stay out of it. */
enum { TRACKED_DB = 9 };
enum { LIBRARY_NAMES = 3 };

/* One direction of a socket. */
struct pipe {
	struct buf bytes;
	struct buf segments; /* when each write arrives */
	uint64_t next_us, last_us;
};

/* One end of a connection between nodes. */
struct socket {
	struct node *node;    /* NULL: the test plays this end */
	struct socket *other; /* NULL: not connected yet, or closed */
	struct mesh_stream *stream;
	unsigned remote;     /* index of the other node */
	uint64_t connect_us; /* 0: connected */
	bool is_half_open;   /* never hears of the other end again */
	struct pipe in;
};

struct disk {
	struct buf checkpoint;
	struct buf wal; /* a section of effects per transaction */
	uint64_t first_lsn;
	uint64_t cross_shard_lsn; /* of the first such frame that is not durable, or NEVER */
};

struct worker {
	struct effect_sink sink;
	struct harness h;
	struct node *node;
	struct replica *replica; /* NULL: dead */
	struct mesh_stream *stream;
	struct pipe requests;
	struct buf input, answers;
	struct disk disk;
	uint64_t resume_us; /* dead or stopped until then */
	uint64_t maintain_us, slow_until_us, pressure_until_us;
	enum refusal pressure;
	uint64_t bytes_per_s;    /* of requests that it handles; 0: no limit */
	uint64_t short_until_us; /* of memory, though it still merges */
	uint64_t stable_ms;
	bool is_loading;                           /* it serves a request from the redo file */
	bool has_lost_writes;                      /* its shard alone, since its last start */
	unsigned received_checked, stable_checked; /* writes before these need no more checks */
};

/* What the supervisor keeps for the mesh, and what the operator has done to the node. */
struct member_file {
	struct buf on_disk, in_flight;
	uint64_t incarnation; /* while there is no file */
	uint64_t version, due_us, slow_until_us;
	bool is_read_only;
	bool is_copy;    /* it came back with an old snapshot, and was not saved since */
	bool is_doomed;  /* it was told to leave or forgotten, now or earlier */
	bool is_joining; /* it gets no clients yet */
	bool has_left;
	uint64_t leave_us, left_us; /* of the last command, and of the last completion */
};

/* Of the peer protocol: that of an imagined later release, which adds nothing. */
enum { NEXT_VERSION = PEER_VERSION + 1 };

struct node {
	unsigned index, id, shards;
	const char *cluster_name;
	unsigned listed;        /* its peer list, a bit per index */
	bool lists_all_by_name; /* and the name "*", which has the addresses of all nodes */
	bool has_partial_list;  /* now or earlier */
	bool fsyncs_always, merge_data;
	unsigned protocol_max; /* 0, or NEXT_VERSION */
	_Atomic uint64_t escrow_key_bound;
	uint64_t backlog_bytes;
	uint64_t memory_bytes; /* node-memory; 0: no limit */
	uint64_t phase_us;     /* of its monotonic clock */
	int64_t rate_ppm;      /* by which that one is fast */
	int64_t skew_ms, drift_ppm, jump_ms;
	uint64_t frozen_ms; /* not 0: what its clock shows */
	uint64_t clock_wrong_until_us, clock_safe_us;
	bool awaits_peer; /* it has recovered with its clock behind, and not caught up since */

	struct member_file members;
	struct worker worker[SHARDS_MAX];
	struct mesh *mesh;  /* NULL: the gossip process is dead */
	uint64_t resume_us; /* it is dead or stopped until then */
	uint64_t loading_until_us;
	uint64_t due_us, step_us, fsync_us;
	struct socket *socket[MESH_CONNECTIONS_MAX];
	unsigned sockets;
	uint64_t blocked_until_us[NODES_MAX]; /* traffic to each node */
	uint64_t delayed_until_us, throttled_until_us;

	/* The second part of a cross-shard transaction, while it is outstanding. */
	struct {
		uint64_t key, shards, due_us;
		unsigned tag;
	} cross;
	enum mesh_catch_up catch_up; /* as in the gossip page */
	bool serves_while_syncing;
	/* When it began to catch up, or 0; and the writes that all others had then. */
	uint64_t catch_up_us;
	bool is_due[WRITES_MAX];
	uint64_t lost_us;     /* when it last lost writes */
	bool was_emptied;     /* it has lost its disk, now or earlier */
	unsigned first_write; /* earlier ones have no acknowledgement left to check */
	uint64_t acked_version, steps;
	struct buf log;
	struct partset saved; /* partitions whose writes it has saved in unsent/ */
	bool cannot_save;
};

enum write_kind { WRITE_INCREMENT, WRITE_CREATE, WRITE_DELETE, WRITE_PUBLISH };

/* Each tracked write also adds its number to a set in its partition, in the same transaction. That
 * tells which nodes have it without trusting any vector. */
struct write {
	enum write_kind kind;
	unsigned origin, tag;
	unsigned amount;
	unsigned deleted_by; /* number of a write, or 0 */
	uint64_t at_us, stamp, stamp_ms, position, lsn;
	bool origin_lost, all_lost;
	bool is_set_aside; /* a node has saved it as unsent */
	bool is_part;      /* of a cross-shard transaction */
	bool has_queue;    /* it left one of three entries pending, in version 3 */
	unsigned acked, durable, settled_without, delivered; /* a bit per node */
	unsigned must_report; /* nodes that settled without it, and have not restarted since */
};

/* The cases in which a checker excuses what it would otherwise report. */
enum exemption {
	EXEMPT_SECOND_FIRST_ELECTION,
	EXEMPT__COUNT,
};

struct sim {
	uint64_t seed, now_us;
	struct rng rng;
	uint64_t trace; /* hash of all traffic and its timing */
	bool is_verbose;
	uint64_t latency_us, pipe_bytes;
	uint64_t bytes_per_s; /* in each direction of a connection; 0: no limit */
	bool fragments, flushes;
	bool has_filters;                 /* each tracked increment also writes them */
	bool is_causal, checks_causality; /* see causal.h */
	bool is_strong;                   /* as well; see strong.h */
	uint64_t pending_bytes, consistency_wait_ms;
	enum effect_kind favorite; /* most random commands are of its type */
	unsigned nodes, tags;
	unsigned factor; /* see moves.h */
	struct node node[NODES_MAX];
	struct {
		char text[16];
		unsigned partition;
	} tag[TAGS_MAX];
	unsigned writes;
	struct write write[WRITES_MAX];
	uint64_t states_merged, refusals, writes_rescued;
	uint64_t late_writes;
	uint64_t piece_bytes; /* of state sync; 0: as in production */
	bool may_grow_backlog;
	bool measures_rebase;
	uint64_t rebase_heap_bytes; /* the most that one step has taken */
	uint64_t pieces, rebase_steps, comparisons, answers, spool_steps;
	uint64_t joins, leaves, disk_lost_us;
	bool cuts_power_after_leave;
	const char *answer; /* to the last membership_command() */
	uint64_t audit_interval_ms, expire_hold_ms;
	bool sets_clocks_back; /* at recoveries */
	uint64_t unawaited_us; /* when a node last reported data that nobody waited for, or 0 */
	bool is_exempt[EXEMPT__COUNT];
	bool has_diverged; /* on purpose; until then an audit must find nothing */
};

extern struct sim sim;

#define EACH_NODE(n) for (struct node *n = sim.node; n < sim.node + sim.nodes; n++)
#define EACH_WORKER(w, n) for (struct worker *w = (n)->worker; w < (n)->worker + (n)->shards; w++)

#define sim_require(condition, fmt, ...) \
	((condition) ? (void)0 \
		     : panic("seed %llu at %llu ms: " fmt, (unsigned long long)sim.seed, \
			     sim.now_us / MS, ##__VA_ARGS__))

static inline unsigned below(uint64_t n)
{
	return (unsigned)rng_below(&sim.rng, n);
}

static inline bool one_in(unsigned n)
{
	return below(n) == 0;
}

static inline void lower(uint64_t *time_us, uint64_t to)
{
	if (to < *time_us)
		*time_us = to;
}

/* ---- sim.c ---- */
/* Describes a healthy cluster, which the caller may change before sim_start(). */
void sim_init(uint64_t seed, unsigned nodes);
/* Formats the shards. Until time passes they are standalone. */
void sim_start(void);
void sim_finish(void);
/* Ends all faults and checks convergence first. */
void sim_heal_and_finish(void);
void sim_run(uint64_t us);
/* Breaks a rule for the rest of the process (base/fault.h). Unless the expected complaint is a
 * "broken invariant", mesh_check() is off, so that the simulator's own checks have to find it. */
void sim_plant_bug(const char *rule, const char *complaint);
/* Notes that the exemption applies in this run, and returns true. sim_finish() fails once it has
 * applied in too many runs of this process. */
bool sim_exempt(enum exemption exemption);
/* Prints in how many runs each has applied. */
void sim_report_exemptions(void);
/* After each step of the node's mesh. */
void sim_check_invariants(const struct node *n);
/* Returns false if the condition does not come true in time. */
bool sim_run_until(bool (*condition)(void), uint64_t limit_us);
/* Returns the number in an environment variable. */
uint64_t sim_option(const char *variable, uint64_t otherwise);
void sim_trace(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* ---- network.c ---- */
/* Returns how many bytes fitted. */
uint64_t pipe_write(struct pipe *p, struct slice bytes, uint64_t delay_us);
/* The same at that rate; 0: no limit. */
uint64_t pipe_write_at(struct pipe *p, struct slice bytes, uint64_t delay_us, uint64_t bytes_per_s);
/* Appends what has arrived. */
void pipe_read(struct pipe *p, struct buf *out);
void pipe_clear(struct pipe *p);
/* Returns true if there was an event for the mesh. */
bool network_receive(struct node *n);
/* Also schedules the node for its next event. */
void network_send(struct node *n);
/* In both directions, until the faults are healed. */
void network_cut(struct node *x, struct node *y);
void socket_close(struct socket *s, const char *cause);
/* Connects to a running node; the test plays the returned end. */
struct socket *socket_open_raw(struct node *to);
uint64_t socket_write(struct socket *s, struct slice bytes);

/* ---- node.c ---- */
uint64_t node_wall_ms(const struct node *n);
uint64_t node_mono_us(const struct node *n);
void node_run(struct node *n);
void node_configure(struct node *n);
void node_kill_gossip(struct node *n, uint64_t for_us);
struct worker *node_worker(struct node *n, unsigned partition);
void worker_kill(struct worker *w, uint64_t for_us);
bool worker_is_running(const struct worker *w);
/* Sets the shard's clock. */
struct harness *worker_enter(struct worker *w);
/* After transactions. */
void worker_leave(struct worker *w);

/* ---- memory.c ---- */
uint64_t node_data_bytes(const struct node *n);
/* Enclose a request of gossip. The first returns why the worker refuses merges, if it does. */
enum refusal worker_begin_request(struct worker *w, uint64_t bytes);
void worker_end_request(struct worker *w);

/* ---- disk.c ---- */
enum loss { LOSE_NOTHING, LOSE_TAIL, LOSE_WAL, LOSE_DISK };
void disk_format(struct node *n);
void disk_close(struct node *n);
/* Returns true while only some shards have logged a transaction or a round. */
bool disk_is_between_parts(const struct node *n);
void disk_fsync(struct node *n);
void disk_checkpoint(struct node *n);
/* Kills all processes and recovers the shards from what is left. */
void disk_power_off(struct node *n, enum loss loss, uint64_t for_us);
void disk_reshard(struct node *n, unsigned shards, uint64_t for_us);
/* The same for one worker, while the gossip process goes on. */
void disk_reload(struct worker *w, enum loss loss, uint64_t for_us);

/* ---- workload.c ---- */
void workload_init(void);
/* Runs the lines, which end with NULL, in one transaction. None may fail. */
void workload_transaction(struct node *n, unsigned tag, const char *const *lines, uint64_t number);
/* Runs a command in TRACKED_DB on the tag's shard, with the tag in place of each @ and the number
 * in place of each #. Returns the reply. */
const char *workload_command(struct node *n, unsigned tag, const char *line, uint64_t number);
/* Runs COMMAND KEY VALUE on the key's shard, with a value of so many bytes. */
void workload_value(struct node *n, unsigned tag, const char *command, const char *key,
		    uint64_t number, uint64_t bytes);
/* Returns true if the node runs a client's write to the tag now. */
bool workload_admits(struct node *n, unsigned tag);
/* Return the write's number. The tag's worker must be running. */
unsigned workload_increment(struct node *n, unsigned tag);
unsigned workload_publish(struct node *n, unsigned tag);
unsigned workload_begin_cross_shard(struct node *n, unsigned tag, unsigned other, uint64_t gap_us);
void workload_end_cross_shard(struct node *n);
/* A transaction in which the other worker is only read. That one does not end it. */
unsigned workload_increment_reading(struct node *n, unsigned tag, const struct worker *other);
/* Prepares a write and rolls it back, as the successor of a killed worker does. */
void workload_abort(struct node *n, unsigned tag);
/* Loads a library on the running shards, with one byte as its code. Code 0 deletes it. */
void workload_library(struct node *n, unsigned name, unsigned code);
void workload_random(struct node *n);
/* A random write of the kinds that leave history: changes in place, counters and short TTLs. */
void workload_churn(struct node *n);

/* ---- membership.c ---- */
/* "a", "b" and so on for the nodes that a peer list can hold. */
const char *node_address(unsigned index);
unsigned node_index(const char *address);
/* Valid until the next call. */
const struct mesh_status *node_status(const struct node *n);
/* The node gets an empty data directory. */
void membership_erase(struct node *n);
/* Decodes the node's member file, which may name NEXT_VERSION. */
bool membership_read(const struct node *n, struct member_table *ret);
const struct member_table *membership_load(struct node *n);
/* Saves the table, after a step of the mesh. */
void membership_step(struct node *n);
/* Runs `bulkheadctl cluster LINE` once; with `elapsed_ms` 0, for the first time. */
enum mesh_result membership_command(struct node *n, const char *line, uint64_t elapsed_ms);
/* Like faults_inject() and faults_report(). */
void membership_inject(void);
uint64_t membership_report(void);
/* Replaces the nodes that faults have removed. Returns true if all nodes are active. */
bool membership_is_whole(void);

static inline bool node_takes_writes(const struct node *n)
{
	return !n->members.is_read_only && !n->members.is_joining && !n->awaits_peer;
}

/* ---- faults.c ---- */
/* Chooses a cluster, and the faults that this seed uses. */
void faults_configure(void);
void faults_inject(void);
/* Cuts a node off, under writes on both sides, until nodes have dropped their history. */
void faults_long_absence(void);
void faults_heal(void);
/* Prints how often each fault fired in this process. Returns the lowest count. */
uint64_t faults_report(void);

/* ---- divergence.c ---- */
/* Runs a command like workload_command(), but no peer hears of it. */
void divergence_plant(struct node *n, unsigned tag, const char *line);
/* Plants a missing key, an extra key and a wrong value in a healthy cluster, and runs under writes
 * until the audit has repaired them. */
void check_audit(void);

/* ---- liveness.c ---- */
/* Ends all faults, and runs until a write to each tag has succeeded. */
void liveness_check(void);
/* The same while the largest minority is down, from that node on. */
void liveness_check_majority(struct node *first);
/* Prints what keeps each node from serving. */
void liveness_describe(void);

/* ---- checks.c ---- */
bool node_has(struct node *n, unsigned write);
/* Called with each message before a worker handles it. */
void check_request(struct worker *w, struct slice message);
void check_acks(struct node *n);
/* After each step: a node that has caught up has what all others had when it began to. */
void check_catch_up(struct node *n);
void check_loss(struct node *n, enum loss loss);
/* The node has saved the writes of this request (mesh/unsent.h). No others may be dropped. */
void check_note_saved(struct node *n, struct slice request);
/* The node's gossip process no longer knows which watermarks it has issued. */
void check_forget_watermarks(const struct node *n);
/* Called with each warning in a node's log. */
void check_warning(const struct node *n, const char *line);
/* Counters and deleted keys agree with the writes that the node has. Holds at any time
 * outside a merge in place. */
void check_node(struct node *n);
void check_each_key(struct worker *w, void (*visit)(struct worker *, unsigned, const struct key *));
/* Returns the code of workload_library(). */
unsigned worker_library(const struct worker *w, unsigned name);
/* Runs until all shards have the same libraries. */
void check_libraries(void);
/* Returns true if the node has yet to write bits again whose order it could not tell. */
bool check_has_unordered(struct node *n);
/* Runs until all nodes have the same writes, then compares them. */
void check_convergence(void);
/* Deletes all keys and runs until no metadata is left. */
void check_reclamation(void);

#endif
