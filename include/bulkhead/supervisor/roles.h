/*
 * What code outside src/supervisor may know of the proxies, workers, gossip and search, and what it
 * may ask of them. Each has a slot, which is named by role and index and outlives its processes.
 * Gossip and search have index 0. No function blocks.
 */
#ifndef BULKHEAD_SUPERVISOR_ROLES_H
#define BULKHEAD_SUPERVISOR_ROLES_H

#include <sys/types.h>

#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/supervisor/node.h"

enum { SLOTS_MAX = BH_PROXIES_MAX + BH_SHARDS_MAX + 2, SLOT_REASON_MAX = 512 };

enum slot_state {
	SLOT_DOWN,     /* no process, and none wanted: before the start, or after the shutdown */
	SLOT_STARTING, /* spawned; HELLO is awaited */
	SLOT_LOADING,  /* greeted; READY is awaited */
	SLOT_UP,
	SLOT_DRAINING, /* asked to finish what it has begun and to exit */
	SLOT_STOPPING, /* signalled; only its death is awaited */
	SLOT_BACKOFF,  /* no process; the next start is delayed */
	SLOT_HELD,     /* no process; a restart cannot help until the operator has acted */
	SLOT_STATES
};

/* Tells whether a process exists in this state. */
bool policy_is_live(enum slot_state state);
const char *slot_state_name(enum slot_state state); /* "up" */

/* A copy of a slot's state. It is out of date once the caller returns to the event loop. */
struct role_status {
	enum role role;
	uint32_t index;
	enum slot_state state;
	uint32_t generation; /* counts the slot's processes */
	pid_t pid;           /* 0: none */
	/* It has its segments and GO: whatever changes from now on must reach it as a message. */
	bool is_granted;
	enum heartbeat_state heartbeat; /* as of the last tick */
	uint32_t still_ms;              /* since the last heartbeat */
	uint64_t spawned_ns, ready_ns;  /* monotonic; 0: not yet */
	bool has_stuck;  /* a dead predecessor waits for a disk, and may still change its files */
	uint32_t deaths; /* unexpected ones */
	uint32_t log;    /* number of the WAL that this worker writes; 0: none */
	bool has_predecessor;       /* another process has run in this slot */
	bool is_closing;            /* it is not to be restarted */
	enum start_mode start_mode; /* of a worker */
	uint64_t keys, bytes;       /* that a worker had when it became ready */
	uint64_t stale_messages;    /* dropped because they were of another generation */
	uint32_t request_segments;  /* a proxy's own, and those of undrained predecessors */
	const struct crashpage *crashpage;
	const char *reason; /* how the last process ended, for people; may be empty */
};

struct role_status role_status(const struct node *node, enum role role, uint32_t index);

/* Numbers the slots from 0: proxies, workers, gossip, search. Returns false after the last. */
bool role_status_at(const struct node *node, uint32_t position, struct role_status *ret);

/* Visits every slot. `status` is a struct role_status, and `i` the slot's position. */
#define roles_each(status, i, node) for (uint32_t i = 0; role_status_at((node), i, &(status)); i++)

/* Returns the errno for which a shard rejects writes because of its WAL, or 0. */
int shard_wal_error(const struct node *node, uint32_t shard);

/* Returns "worker 3", in a static buffer that the next call overwrites. */
const char *role_slot_name(enum role role, uint32_t index);

/* Returns true if all slots of the role are in that state, or the node has none. */
bool roles_are(const struct node *node, enum role role, enum slot_state state);
/* Returns true if all proxies and workers are up. */
bool roles_are_serving(const struct node *node);

/* For a sender that must know what is queued. */
struct channel *role_channel(const struct node *node, enum role role, uint32_t index);
/* Wakes a worker or gossip, so that it looks at the clock page. */
void role_wake(const struct node *node, enum role role, uint32_t index);
/* Restarts a worker in order. With `is_cold`, its successor loads the shard from the files. */
void worker_restart(const struct node *node, uint32_t shard, bool is_cold);
/* Tells the proxies of the shards whose state has changed. */
void roles_announce_shards(const struct node *node);

/* Sends or queues a message, or drops it if the slot has no process. `fd` is -1 or stays the
 * caller's. */
void role_send(const struct node *node, enum role role, uint32_t index, enum control_type type,
	       const void *payload, size_t len, int fd);
/* The same for a payload in two parts. */
void role_send_tail(const struct node *node, enum role role, uint32_t index, enum control_type type,
		    const void *payload, size_t len, const void *tail, size_t tail_len);

/* Sends a message to every granted process of a role. */
void roles_broadcast(const struct node *node, enum role role, enum control_type type,
		     const void *payload, size_t len);

/* Logs why the process cannot go on, and kills it. The restart policy decides what follows. */
void role_fail(const struct node *node, enum role role, uint32_t index, const char *why);

/* Connects gossip to the workers and the dialer, where that is due. What fails is retried by the
 * next call. */
void gossip_reconcile(const struct node *node);

/* Returns true for the roles that plain commands need. The start of the node and changes of its
 * settings wait only for them, and only their state passes to the next supervisor. */
static inline bool role_is_essential(enum role role)
{
	return role == ROLE_PROXY || role == ROLE_WORKER;
}

#endif
