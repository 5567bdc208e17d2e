/*
 * The supervisor's state, shared by its modules. It belongs to the event loop's thread, so it needs
 * no locks. File operations run on other threads (disk/disk.c).
 *
 * This process must never: touch shared memory that another process can write while that process
 * lives (the exceptions are the heartbeat and the phase in a crash page, the intent and the
 * ticket in a bakery page, how far the logs are, statistics, and the gossip page), exit because
 * one role failed, or link anything that parses data from a network. The last rule is enforced
 * here and by a test.
 */
#ifndef BULKHEAD_SUPERVISOR_SUPERVISOR_H
#define BULKHEAD_SUPERVISOR_SUPERVISOR_H

#include <signal.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/supervisor/channel.h"
#include "bulkhead/supervisor/service.h"
#include "bulkhead/supervisor/shards.h"
#include "bulkhead/supervisor/task.h"

#include "crossshard/publication.h"
#include "process/early_exit.h"
#include "process/policy.h"
#include "shm/nodepage.h"

enum {
	HELLO_MS = 10000,    /* exec to HELLO */
	READY_MS = 60000,    /* GO to READY, where nothing has to be loaded */
	KILL_MS = 5000,      /* SIGABRT or SIGTERM to SIGKILL */
	EOF_GRACE_MS = 2000, /* a role closed its control socket but does not exit */
	BUSY_FACTOR =
		10, /* the stall limit is that much longer while a role starts or does long work */
};

/* One role slot and the process in it. */
struct slot {
	struct supervisor *sup;
	enum role role;
	uint32_t index;
	struct policy policy;
	ev_timer timer; /* the policy's */

	/* the process; pid 0: none */
	uint32_t generation;
	pid_t pid;
	int pidfd;
	ev_io death;
	struct early_exit early_exit;
	struct channel channel;
	/* It has its segments and GO: whatever changes from now on must reach it as a message. */
	bool is_granted;
	bool has_accused;                     /* it said that another role broke a rule */
	bool is_reaped;                       /* it is dead; what it still said is being read */
	uint64_t spawned_ns, ready_ns;        /* monotonic; 0: not yet */
	struct control_shard_state announced; /* what proxies were told last about this worker */
	uint32_t log;               /* number of the log that this worker writes; 0: none */
	bool is_wait_reported;      /* handshake.c: the log says that its start waits */
	uint32_t gossip_generation; /* to which this worker has a socket; 0: none */
	uint32_t search_generation; /* likewise, also of a proxy */
	uint64_t stale_messages;    /* dropped: of another generation */

	/* heartbeat, see heartbeat.c */
	uint64_t beat;
	uint32_t still_ms, eof_ms;
	uint32_t idle_ms;   /* since the last heartbeat, in a sleep that it has announced */
	bool is_frozen;     /* it was stopped by a signal or a debugger at the last tick */
	uint32_t frozen_ms; /* since it was first seen so */
	bool is_warned;
	bool was_stalled; /* told to die because it gave no sign of life */
	struct publication_watch publication;
	bool was_halted; /* told to die because somebody had stopped it */

	struct {
		pid_t pid;
		uint64_t beat, private_bytes, table_bytes;
	} measured; /* shm/memory.c */

	/* across generations */
	struct program *trial; /* restart.c: used instead of the node's program; NULL: none */
	int crashpage_fd;
	const struct crashpage *crashpage;
	struct policy_start start; /* what this worker was told, or its successor will be */
	bool has_lost_memory;      /* the worker has exited for control_go.must_keep_memory */
	uint64_t died_ns;          /* when the predecessor was reaped; 0: there was none */
	uint64_t paused_ns;   /* when it stopped serving: at its death, or when asked to stop */
	uint64_t asked_ns;    /* when this process was asked to stop; 0: it was not */
	uint32_t deaths;      /* unexpected ones */
	uint64_t keys, bytes; /* from READY */
	char reason[SLOT_REASON_MAX]; /* how the last process ended, for people */
};

/* The request segment of one generation of a proxy slot, until every shard has drained it. */
struct request_generation {
	uint64_t generation; /* 0: this place is free */
	int fd, fd_ro;
	uint64_t bytes;
	bool is_dead;
	uint64_t void_from;
	uint64_t drained; /* set of shards; meaningful when dead */
};

struct proxy_segments {
	int page, page_ro;
	int bell;
	struct request_generation
		requests[BH_RING_GENERATIONS]; /* by generation % BH_RING_GENERATIONS */
	uint64_t dead_generation;              /* the newest one that died */
	uint64_t awaited; /* set of workers that have not acknowledged its PROXY_DEAD yet */
};

struct segments {
	uint64_t arena_bytes, replies_bytes, requests_bytes;
	int node;
	struct nodepage *node_map;
	int clock, clock_ro;
	struct crash_log *crashes_map;
	int gossip, gossip_ro, gossip_bell;
	int search, search_ro;
	struct shard_segments shard[BH_SHARDS_MAX];
	struct proxy_segments proxy[BH_PROXIES_MAX];
};

struct crash_log; /* crashes.c */

/* What process/roles.c needs to carry out a slot's policy. These callbacks lead to higher
 * layers, and all are required. */
struct slot_hooks {
	/* Prepares the watchers and the control channel of a new slot. */
	void (*init)(struct slot *slot);
	/* Starts the slot's next process. Returns 0 or a negative errno. */
	int (*spawn)(struct slot *slot);
	/* Continues the handshake after a valid HELLO. */
	void (*greet)(struct slot *slot);
	/* Reports that the slot backs off or is held. */
	void (*trouble)(struct slot *slot);
	/* Runs last for every event that the policy has not ignored. */
	void (*changed)(struct slot *slot);
};

struct supervisor {
	struct node node;
	const struct slot_hooks *slot_hooks;

	struct rng rng; /* jitter */
	int lock_fd;
	int lifeline_fd; /* nodepage.h */

	struct slot worker[BH_SHARDS_MAX];
	struct slot proxy[BH_PROXIES_MAX];
	struct segments segments;
	uint32_t admin_listeners;
	int admin_listener[SETTINGS_ADDRS_MAX]; /* of admin-port */

	struct slot gossip;
	uint32_t peer_listeners;
	int peer_listener[SETTINGS_ADDRS_MAX];

	struct slot search;

	struct crash_log *crashes;

	bool are_proxies_gone, is_gossip_gone;
	int exit_code;
};

static inline uint32_t supervisor_slot_count(const struct supervisor *sup)
{
	return sup->node.proxies + sup->node.shards + sup->node.has_gossip + sup->node.has_search;
}

/* Visits every slot: proxies, workers, gossip, search. `i` is a scratch counter. */
#define slots_each(slot, i, sup) \
	for (uint32_t i = 0; \
	     i < supervisor_slot_count(sup) && ((slot) = supervisor_slot((sup), i)); i++)

static inline struct slot *supervisor_slot(struct supervisor *sup, uint32_t i)
{
	if (i == sup->node.proxies + sup->node.shards + sup->node.has_gossip)
		return &sup->search;
	if (i == sup->node.proxies + sup->node.shards)
		return &sup->gossip;
	return i < sup->node.proxies ? &sup->proxy[i] : &sup->worker[i - sup->node.proxies];
}

/* Returns the supervisor that embeds the node. */
static inline struct supervisor *supervisor_of(const struct node *node)
{
	return (struct supervisor *)((uintptr_t)node - offsetof(struct supervisor, node));
}

/* ---- databases.c: Databases beyond the 16 that a cluster replicates (ADR 89). ---- */

/* At start, before any worker: fatal(EX_CONFIG) if the node is to become a member while its data
 * may have such databases. */
void databases_open(const struct supervisor *sup);

/* When every shard has loaded its data: warns about keys that SELECT cannot reach. */
void databases_loaded(const struct supervisor *sup);

/* ---- datadir.c: The server's directory: its lock and its pid file. ---- */

/* Creates the directory if it is missing, enters it, takes its lock. Fatal when that fails:
 * EX_TEMPFAIL when another server has it. Once, at start. */
void datadir_open(struct supervisor *sup);

/* Records whether the node holds only some partitions, for an export of its files. */
void datadir_mark_partial(const struct supervisor *sup);

/* Writes and removes the pid file, if one is configured. */
void datadir_write_pid(const struct supervisor *sup);
void datadir_close(struct supervisor *sup);

/* ---- hooks.c: The callbacks through which lower layers reach higher ones. ---- */

/* Must be called before roles_init(). */
void hooks_install(struct supervisor *sup);

extern const struct shard_hooks shard_hooks; /* process/shard_switch.c */

/* ---- lifecycle.c: The node's life: start, banner, stop. ---- */

/* Starts everything and runs until the node has stopped; returns the exit code of the program. */
int node_run(struct supervisor *sup);

/* A slot's state may have changed. */
void node_slot_changed(struct slot *slot);

/* Continues a stop that waits for other nodes, and keeps systemd informed. */
void node_tick(const struct node *node);

/* See struct node_hooks. */
void node_stop(const struct node *node);
void node_helper_ended(const struct node *node);
void node_loaded(const struct node *node);
void node_switched(const struct node *node);

/* ---- listeners.c ---- */
/* Listeners: opened once by the supervisor, inherited by every proxy of every generation. */

/* Opens one listener per bind address. Fatal, with the address in the message, when one cannot
 * be had: EX_TEMPFAIL when it is in use, EX_CONFIG when this machine has no such address. Once,
 * at start. */
void listeners_open(struct supervisor *sup);

/* Closes all, and removes the files of the Unix sockets. The exit would release the ports only
 * after the memory, when bulkheadctl stop has long returned. */
void listeners_close(const struct supervisor *sup);

/* For the trial run of a successor: tries each TCP address, and prints a line about each failure.
 * Fatal if a name cannot be resolved. */
void listeners_try(const struct settings *s);

/* Appends to `errors` the failures in that report which this node's own sockets do not explain. */
void listeners_check_trial(const struct supervisor *sup, const char *report, struct buf *errors);

/* ---- logfile.c: The setting `logfile`. Children inherit the file as standard error. ---- */

/* At start, in the data directory. Fatal if the file cannot be opened. */
void logfile_open(const struct node *node);

/* With each tick: if the file was renamed or removed, opens a new one and sends it to the roles. */
void logfile_tick(const struct node *node);

/* For the lines before the settings are known: goes by the environment alone. */
void logfile_guess_format(void);

/* Applies log-format to this process and its future children. */
void logfile_set_format(bool is_json);

/* ---- tasks.c ---- */

extern const struct task task_rows[];
extern const size_t task_count;

extern const struct service_row service_rows[SERVICES];

#endif
