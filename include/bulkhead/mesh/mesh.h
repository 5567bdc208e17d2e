/* The peer protocol (docs/internals/PEER-PROTOCOL.md) as a state machine with no I/O and no
 * clock. The gossip process and the simulator drive it, from one thread:
 *
 *   loop:
 *     report events    mesh_accept, mesh_connected, mesh_attach_worker, mesh_receive, mesh_close
 *     deadline = mesh_step(now)
 *     while (s = mesh_dial()) start connecting
 *     for each stream  write mesh_output(); close it if mesh_is_finished()
 *     sleep until the deadline or an event; read only streams with mesh_wants_input()
 *
 * The driver authenticates and encrypts; the mesh sees the plain bytes of authenticated peers and
 * trusts none of them. Only the member table has to survive it, and the driver saves that.
 */
#ifndef BULKHEAD_MESH_MESH_H
#define BULKHEAD_MESH_MESH_H

#include "bulkhead/ipc/limits.h"
#include "bulkhead/mesh/partset.h"
#include "bulkhead/mesh/table.h"

struct mesh;
struct mesh_stream; /* one connection, to a peer or to a worker */
struct shardpage;

enum {
	MESH_PEERS_MAX = MEMBERS_MAX,
	MESH_JOINS_MAX = 4, /* at a time */
	MESH_SEEDS_MAX = MEMBERSHIP_SEEDS_MAX + MESH_JOINS_MAX,
	MESH_STATUS_MAX = MEMBERSHIP_SEEDS_MAX + MESH_PEERS_MAX, /* rows of status */
	MESH_CONNECTIONS_MAX = 3 * MESH_PEERS_MAX,
	/* Sizes of texts, with the terminator. */
	MESH_NAME_SIZE = 128,
	MESH_HOST_SIZE = 256,
	MESH_ADDRESS_SIZE = 272,
	MESH_ERROR_SIZE = 256,
};

struct mesh_time {
	uint64_t mono_us;
	uint64_t wall_ms; /* the clock that the workers stamp writes with */
};

/* Where clients reach a node. A port is 0 if it is not open. */
struct mesh_endpoint {
	char host[MESH_HOST_SIZE];
	char hostname[MESH_HOST_SIZE]; /* cluster-announce-hostname; may be empty */
	uint16_t port, tls_port, peer_port, sentinel_port;
};

/* Whether a node has what its reachable peers had when it started or joined. */
enum mesh_catch_up {
	MESH_SYNCING, /* not yet, and clients wait */
	MESH_BEHIND,  /* not yet, but it serves clients */
	MESH_CAUGHT_UP,
};

static inline const char *mesh_catch_up_name(enum mesh_catch_up state)
{
	static const char *const names[] = { "syncing", "behind", "caught_up" };
	return state <= MESH_CAUGHT_UP ? names[state] : "unknown";
}

/* Strong mode: which replies may leave. The driver keeps it for the next mesh of a running node. */
struct mesh_commit {
	/* The leadership period; 0 on a replica. On the primary it stays the same until the node
	 * yields to another one, and is never used again. */
	uint64_t leadership;
	/* A majority has each shard's writes up to this position in its backlog. */
	uint64_t position[BH_SHARDS_MAX];
	uint64_t progress_us;   /* grows while a majority copies the next cut's partitions */
	bool is_recovery_saved; /* the vote state reflects what the last stop may have lost */
};

/* Redis' replication offset (src/mesh/offsets.c). The driver keeps it for the next mesh. */
struct mesh_offset {
	uint64_t value;
	uint64_t base; /* a writer's offset less its backlog positions, modulo 2^64 */
};

/* Fixed for the life of a mesh. */
struct mesh_config {
	unsigned node_id;
	const char *cluster_name; /* copied */
	uint64_t instance;        /* random, not 0, new for each mesh */
	/* Copied. NULL: the node is new, and the driver saves nothing. */
	const struct member_table *membership;
	unsigned shards;
	unsigned factor;           /* replication-factor; 0: every node holds every partition */
	bool has_routes;           /* cluster-enabled, or a factor */
	bool is_causal, is_strong; /* at most one */
	bool may_adopt_rule;       /* colocate = auto */
	struct mesh_commit commit;
	struct mesh_offset offset;
	bool prefers_primary;    /* if the cluster is new */
	bool has_auto_writers;   /* the operator has not chosen the mode */
	struct partset writable; /* by the workers, under the routes that they have now */
	/* Not 0: for tests, it acts as a later release, whose newest version is that. */
	unsigned protocol_max;
	enum mesh_catch_up catch_up; /* that the previous mesh of a running node had reached */
	uint64_t pending_bytes;      /* that may wait for a cut in causal mode; 0: the default */
	const struct shardpage *pages[BH_SHARDS_MAX]; /* only read, including the backlog */
	const _Atomic uint64_t *escrow_key_bound; /* ipc/clockpage.h; NULL: there are no escrows */
	/* Gets one printable line per event; an error that repeats is logged once. May be NULL. */
	void (*log)(void *context, bool is_warning, const char *line);
	void *log_context;
};

enum mesh_writers { MESH_WRITERS_AUTO, MESH_WRITERS_ANY, MESH_WRITERS_PRIMARY };

/* How a node takes part in failovers. All 0: as by default. */
struct mesh_preferences {
	uint32_t priority; /* replica-priority, unless that is 0 or the default */
	bool is_barred;    /* replica-priority is 0 */
	bool is_hidden;    /* replica-announced is no */
};

enum { MESH_PRIORITY_DEFAULT = 100, MESH_PRIORITY_MAX = INT32_MAX };

/* Returns the setting replica-priority. */
static inline uint32_t mesh_replica_priority(const struct mesh_preferences *p)
{
	if (p->is_barred)
		return 0;
	return p->priority != 0 ? p->priority : MESH_PRIORITY_DEFAULT;
}

/* May change at any time. */
struct mesh_options {
	const char *
		peers[MEMBERSHIP_SEEDS_MAX]; /* seeds; copied; opaque here; may include this node */
	unsigned peer_count;
	const char *address;     /* where peers dial this node; "": nowhere; NULL: as before */
	bool sends_only_durable; /* every write is synced at once; implied in strong mode */
	bool merge_data;         /* cluster-merge-data */
	bool serves_while_syncing;
	bool repairs_shards;   /* recover = peers */
	bool evicts_by_access; /* maxmemory-policy is LRU or LFU */
	uint64_t consistency_wait_ms;
	enum mesh_writers writers;
	unsigned failover_quorum; /* 0: a majority of the members */
	unsigned factor_max;      /* replication-factor-max */
	uint64_t hot_rate;        /* hot-partition-rate */
	uint64_t node_memory;     /* 0: no limit */
	/* cluster-audit-interval; 0: this node begins no audits. */
	uint64_t audit_interval_ms;
	uint64_t down_after_ms; /* down-after-milliseconds; 0: the default */
	struct mesh_preferences preferences;
	struct mesh_endpoint endpoint;
};

struct mesh *mesh_create(const struct mesh_config *config, const struct mesh_options *options,
			 struct mesh_time now);
void mesh_configure(struct mesh *m, const struct mesh_options *options);

/* Handles all input and timers and produces output. Returns the mono_us at which to call it again
 * at the latest. Call it after any event too. */
uint64_t mesh_step(struct mesh *m, struct mesh_time now);

/* Publish the routes of a step before its result. */
enum mesh_catch_up mesh_catch_up(const struct mesh *m);
/* Returns the placement rule with which the node must restart to join its peers, or NULL. */
const char *mesh_rule_to_adopt(const struct mesh *m);
/* The node is still loading its files, so the time so far does not count as waiting for peers. */
void mesh_note_loading(struct mesh *m);

/* ---- primaries; the driver publishes a step's routes before it writes the step's output ---- */

enum { MESH_URGENT_ACKS_MS = 1000 };

/* The rest of the node. */
struct mesh_host {
	bool is_stopping;   /* the node is shutting down */
	bool wants_to_stop; /* a shutdown waits for something, and may still be aborted */
	bool is_restarting; /* this gossip process is about to be replaced */
	bool has_no_proxy;
	bool cannot_search;
	bool has_no_readers;       /* no client would notice that a write arrives later */
	bool awaits_acks;          /* peers then acknowledge at once, for MESH_URGENT_ACKS_MS */
	bool awaits_disks;         /* and also sync what they acknowledge, for as long */
	uint64_t stop_by_us;       /* when shutdown-timeout ends */
	uint64_t failover_orders;  /* passed on in the routes */
	uint64_t users_changed_us; /* as in the clock page */
	/* The mesh_routes_version() under which every proxy has drained (routes.h), or 0. */
	uint64_t drained_version;
};

/* Before a step. */
void mesh_set_host(struct mesh *m, const struct mesh_host *host);
/* FAILOVER: hands over to that node, or with 0 to the best. After the timeout this node stays
 * primary, unless `is_forced`. Ignored while another request is served. */
void mesh_begin_failover(struct mesh *m, unsigned to, uint64_t timeout_ms, bool is_forced);
void mesh_abort_failover(struct mesh *m);
/* Returns the mono_us until which the workers may write the routes' `writable` partitions. It is
 * at most half a second ahead, and 0 while there are no routes. */
uint64_t mesh_lease_us(const struct mesh *m);
/* Returns NULL outside strong mode. There the lease may also end early, so the driver publishes
 * this and then the lease before it writes a step's output. */
const struct mesh_commit *mesh_commit(const struct mesh *m);

/* ---- streams: each is valid until the driver passes it to mesh_close() ---- */

/* Returns a stream for an address that is due to be dialed, or NULL. *ret_address lives
 * as long as the stream. The mesh times the attempt out. */
struct mesh_stream *mesh_dial(struct mesh *m, const char **ret_address);
/* The address is a name with that many IP addresses, of which `chosen` was connected to. */
void mesh_resolved(struct mesh_stream *s, unsigned addresses, const char *chosen);
/* The dialed connection is established and authenticated. */
void mesh_connected(struct mesh *m, struct mesh_stream *s);
/* An inbound connection is authenticated. Returns NULL if there are too many. */
struct mesh_stream *mesh_accept(struct mesh *m, const char *remote_address);
/* An inbound connection failed to authenticate: for the log and the status. */
void mesh_reject(struct mesh *m, const char *remote_address, const char *cause);
/* A new socket to a worker. The shard's previous stream must have been closed. */
struct mesh_stream *mesh_attach_worker(struct mesh *m, unsigned shard);
/* The driver has closed the socket or failed to connect. `cause` becomes the peer's last error
 * unless the mesh has one of its own; it may be NULL. */
void mesh_close(struct mesh *m, struct mesh_stream *s, const char *cause);

/* While this is false, the driver must not read the socket. */
bool mesh_wants_input(const struct mesh_stream *s);
enum { MESH_BATCH_BYTES = 8 << 10 };
/* After a step. Returns the mono_us until which less input than MESH_BATCH_BYTES may stay in the
 * socket, or 0. */
uint64_t mesh_batches_until_us(const struct mesh *m, const struct mesh_stream *s);
/* Copies bytes that were read, in pieces of any size. */
void mesh_receive(struct mesh_stream *s, struct slice bytes);
/* Returns the bytes to write. Until they are reported sent they stay the same, but they may move
 * and more may follow. */
struct slice mesh_output(const struct mesh_stream *s);
/* May make more output available. */
void mesh_sent(struct mesh_stream *s, uint64_t bytes);
/* If true, try once to write the output, then close. For a worker it means a malformed message. */
bool mesh_is_finished(const struct mesh_stream *s);

/* ---- membership ---- */

/* Returns a number that grows whenever the table has to be saved. */
uint64_t mesh_membership_version(const struct mesh *m);
void mesh_membership(const struct mesh *m, struct member_table *ret);
/* That version is durable, and the workers obey its `is_read_only`. */
void mesh_membership_saved(struct mesh *m, uint64_t version);

enum { MESH_COMMAND_WORDS_MAX = 8 };

enum mesh_result {
	MESH_DONE,
	MESH_FAILED,
	MESH_USAGE,
	MESH_PENDING,     /* run it again soon */
	MESH_NOT_STARTED, /* likewise, still with `is_first` */
};

struct mesh_command {
	unsigned words;
	const char *word[MESH_COMMAND_WORDS_MAX]; /* those after "cluster" */
	bool is_first;                            /* it has not returned MESH_PENDING yet */
	uint64_t elapsed_ms;                      /* since the operator gave it */
	struct buf *out; /* lines for the operator, who sees them whenever they change */
};

/* Runs a subcommand of `bulkheadctl cluster`, or reports its progress. */
enum mesh_result mesh_command(struct mesh *m, const struct mesh_command *c);

/* ---- status: plain data, fit for shared memory; texts are printable ASCII ---- */

enum mesh_peer_state {
	MESH_PEER_DOWN,
	MESH_PEER_CONNECTING, /* the first attempt */
	MESH_PEER_REFUSED,    /* by either side, in the handshake */
	MESH_PEER_RELAYED,    /* not connected, but a peer hears it */
	MESH_PEER_PAUSED,  /* connected, but either side cannot merge some of the other's writes */
	MESH_PEER_SYNCING, /* connected; catching up from it, or sending it states */
	MESH_PEER_ONLINE,
};

struct mesh_peer_status {
	char address[MESH_ADDRESS_SIZE];
	char last_error[MESH_ERROR_SIZE]; /* kept after recovery */
	char lag_cause[MESH_ERROR_SIZE];  /* empty unless writes are waiting for the link */
	uint32_t node_id;                 /* 0: not known yet */
	uint32_t state;                   /* enum mesh_peer_state */
	uint32_t is_configured;           /* its address is in `peers` */
	uint32_t is_member;               /* 0: a seed that has not led to one */
	uint32_t member_state;            /* enum member_state */
	uint32_t protocol_max;            /* the newest version that it speaks; 0: not known */
	uint32_t relay_id;                /* MESH_PEER_RELAYED: a node that hears it */
	uint32_t sync_done, sync_total;   /* partitions of the running state sync from this peer */
	uint64_t last_contact_ms, last_error_ms; /* wall clock; 0: never */
	uint64_t lag_bytes, lag_ms; /* backlog that it has not acknowledged, and for how long */
	uint64_t behind_ms;  /* for how long this node has lacked writes that the peer reported */
	uint64_t paused_ms;  /* for how long either node has refused the other's writes */
	uint64_t is_copying; /* it has lately stored a piece of a state sync from this node */
	uint64_t bytes_sent, bytes_received;
	uint64_t states_sent, states_received; /* partitions */
	struct primary_share primary;
	uint64_t silent_ms;
	uint64_t offset;      /* its replication offset, as it last announced */
	uint32_t needs_state; /* it is connected, and in a state sync or catching up */
	/* Where its clients connect, if the cluster has no routes; empty until it is known. */
	uint32_t client_port;
	char client_host[MESH_HOST_SIZE];
};

/* How often peers have caught up with this node, as Redis counts it. */
struct mesh_syncs {
	uint64_t full;        /* by a state sync */
	uint64_t partial_ok;  /* from the backlog, on a new link */
	uint64_t partial_err; /* full ones of a peer that had been up to date before */
};

/* Numbers of partitions; all 0 without a replication factor. */
struct mesh_placement_status {
	uint32_t factor;
	uint32_t owned, incoming, outgoing;          /* on this node */
	uint32_t hot, under_replicated, unavailable; /* in the cluster, as this node sees it */
};

/* In causal mode, whether the node serves clients. */
enum mesh_gate {
	MESH_GATE_OPEN,
	MESH_GATE_CLOSED, /* until it has caught up */
	MESH_GATE_FORCED, /* open, because consistency-wait has passed */
};

static inline const char *mesh_gate_name(enum mesh_gate gate)
{
	static const char *const names[] = { "consistent", "catching_up", "degraded" };
	return gate <= MESH_GATE_FORCED ? names[gate] : "unknown";
}

/* Of the audits that this node took part in. */
struct mesh_audit_status {
	uint64_t audits, last_ms; /* of partitions, completed; the wall clock of the last */
	uint64_t divergences;     /* keys */
	uint64_t repairs;         /* keys that were replaced on this node */
	uint64_t unrepaired;      /* keys, as of each partition's last audit */
	char last_divergence[MESH_ERROR_SIZE]; /* names a key: not for clients */
};

/* All 0 but `dissent` under `writers = any`. */
struct mesh_primary_status {
	uint32_t has_primary;
	uint32_t quorum, heard; /* members, with this node */
	uint32_t vacant;        /* partitions without a primary */
	uint32_t
		can_hand_over; /* a peer could take, or is taking, some of this node's partitions */
	uint64_t unreachable_ms; /* for how long this node has had no link to a sole primary */
	struct primary_share own;
	struct primary_share sole;      /* of the node that has all partitions, if there is one */
	char obstacle[MESH_ERROR_SIZE]; /* why some writes are not taken; or empty */
	char dissent[MESH_ERROR_SIZE];  /* a member's `writers` is not in force; or empty */
};

enum mesh_vote {
	MESH_VOTE_NONE,
	MESH_VOTE_RECOVERING, /* a voter that may have forgotten something */
	MESH_VOTE_FULL,
};

static inline const char *mesh_vote_name(enum mesh_vote vote)
{
	static const char *const names[] = { "replica", "recovering", "voter" };
	return vote <= MESH_VOTE_FULL ? names[vote] : "unknown";
}

/* All 0 outside strong mode. */
struct mesh_consensus_status {
	uint32_t vote;                 /* enum mesh_vote */
	char voters[6 * VOTERS_ROOM];  /* their ids, separated by commas */
	uint64_t term, loss_term;      /* as in the vote state */
	struct cut_id cut;             /* this node's latest */
	uint64_t commit_index;         /* in `term` */
	char warning[MESH_ERROR_SIZE]; /* why fewer failures are tolerated than usual; or empty */
};

struct mesh_status {
	uint32_t catch_up;           /* enum mesh_catch_up */
	uint32_t missing_partitions; /* in which it has not caught up */
	uint32_t gate;               /* enum mesh_gate */
	uint32_t torn_s_ago;         /* + 1, since it began to lead although it was torn; or 0 */
	uint64_t gate_timeouts, pending_bytes;
	struct mesh_placement_status placement;
	struct mesh_primary_status primary;
	struct mesh_consensus_status consensus;
	uint64_t received_ms, stable_ms; /* the lowest of all shards; see WORKER_WATERMARKS */
	uint64_t rejected;               /* inbound connections that never became a peer's */
	char last_rejection[MESH_ADDRESS_SIZE + MESH_ERROR_SIZE]; /* "address: cause" */
	uint32_t paused_partitions;           /* that a local worker refuses to merge into */
	char pause_cause[MESH_ERROR_SIZE];    /* of one of them */
	uint32_t member_state;                /* of this node: enum member_state */
	uint32_t members;                     /* with this node, unless it was removed */
	uint32_t protocol, protocol_max;      /* the version in use, and this node's newest */
	char cluster_id[CLUSTER_ID_SIZE];     /* empty: none yet */
	uint8_t awaits_cluster;               /* it is empty, and its seeds have not answered */
	uint16_t revived_id, revived_min_ago; /* of a removed node whose data was copied; or 0 */
	struct mesh_audit_status audit;
	struct mesh_offset offset;
	struct mesh_syncs syncs;
	uint32_t peer_count;
	struct mesh_peer_status peer[MESH_STATUS_MAX]; /* without this node */
};

/* Meant to be called a few times a second. */
void mesh_status(const struct mesh *m, struct mesh_status *ret);
/* Returns the memory of the connections to peers, with their buffers. */
uint64_t mesh_link_bytes(const struct mesh *m);

static inline const char *mesh_peer_state_name(enum mesh_peer_state state)
{
	static const char *const names[] = { "down",   "connecting", "refused", "relayed",
					     "paused", "syncing",    "online" };
	return state <= MESH_PEER_ONLINE ? names[state] : "unknown";
}

static inline const char *mesh_peer_membership(const struct mesh_peer_status *peer)
{
	return peer->is_member ? member_state_name(peer->member_state) : "none";
}

/* ---- WAIT. A connected node has a slot below MESH_PEERS_MAX, unrelated to status rows. ---- */

/* Returns the id of the node that is connected in the slot, or 0. */
unsigned mesh_slot_node(const struct mesh *m, unsigned slot);
/* Returns the position in the shard's backlog up to which that node has applied all writes of this
 * node: compare it with replica.committed_own. Starts at 0 with each connection. */
uint64_t mesh_acked(const struct mesh *m, unsigned slot, unsigned shard);
/* The same for the writes that the node has on disk. */
uint64_t mesh_durable(const struct mesh *m, unsigned slot, unsigned shard);

/* How far a node has changed its definitions: replica.libraries_stamp of shard 0, and the clock
 * page's users_changed_us. Both only grow. */
struct definition_position {
	uint64_t libraries, users;
};

static inline bool definition_position_covers(struct definition_position a,
					      struct definition_position b)
{
	return a.libraries >= b.libraries && a.users >= b.users;
}

/* Like mesh_acked() or mesh_durable(), for this node's changes of definitions. */
struct definition_position mesh_definitions_acked(const struct mesh *m, unsigned slot,
						  bool is_durable);
/* Returns the position up to which a majority of the voters has this node's changes of users, or
 * UINT64_MAX if there are no voters. */
uint64_t mesh_users_committed(const struct mesh *m);
/* Returns a number that changes whenever an acknowledgement does. */
uint64_t mesh_acked_version(const struct mesh *m);

/* Numbers of connected peers that hold a partition and keep up with this node's writes. */
struct mesh_good_peers {
	uint8_t of[BH_PARTITIONS];
	uint8_t least; /* for any partition that this node serves */
};
_Static_assert(MESH_PEERS_MAX <= UINT8_MAX, "a byte holds a number of peers");

/* A peer does not count once it has been silent, or has left a write unacknowledged, for longer. */
void mesh_good_peers(const struct mesh *m, uint64_t max_lag_ms, struct mesh_good_peers *ret);

#endif
