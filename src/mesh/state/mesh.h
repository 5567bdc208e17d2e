/* The state of a mesh. This folder has data and look-ups only; each module has a header of its own.
 *
 *   address  a seed, or the address that a member announces
 *   peer     another member, remembered across connections
 *   link     the one established connection to a peer, and all that is valid while it lasts
 *   channel  the socket to a local worker, and what is known of its shard
 *
 * A function named *_on_* handles one message and reports a malformed one through `in`. Each source
 * file states its invariants, and tests/sim/invariants.c verifies them.
 */
#ifndef BULKHEAD_MESH_STATE_MESH_H
#define BULKHEAD_MESH_STATE_MESH_H

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/crdt/channel.h"
#include "bulkhead/mesh/mesh.h"
#include "bulkhead/mesh/protocol.h"
#include "state/accesses.h"
#include "state/audit.h"
#include "state/barriers.h"
#include "state/consensus.h"
#include "state/crash.h"
#include "state/definitions.h"
#include "state/diverged.h"
#include "state/forms.h"
#include "state/membership.h"
#include "state/messages.h"
#include "state/offsets.h"
#include "state/placement.h"
#include "state/prefix.h"
#include "state/primary.h"
#include "state/spool.h"
#include "state/subscribers.h"
#include "util/containers.h"

enum {
	BATCH_US = 1000,
	TICK_US = 50 * 1000,      /* polls, reports, watermarks and timeouts */
	SILENCE_US = 1000 * 1000, /* after this, a link is no longer relied on */
	STALL_US = 2000 * 1000,   /* likewise a worker or a disk */
};

#ifdef BH_TINY_SLABS
enum { CHUNK_BYTES = 256 };
#else
enum { CHUNK_BYTES = 64 << 10 };
#endif
enum {
	WINDOW_BYTES = 4 * CHUNK_BYTES, /* a stream with this much output takes no more deltas */
	OUTPUT_BYTES_MAX = 8 << 20,     /* nor, with this much, reports, states or messages */
	RECENT_WARNINGS = 2 * MESH_STATUS_MAX,
};

/* See PEER_ORIGINS. */
struct origins {
	struct nodeset seen, with_data, without_data;
	bool merge_data;
};

struct identity {
	unsigned node_id, shards;
	uint64_t instance;
	uint64_t recoveries; /* grows when a worker may have lost writes */
};

struct last_error {
	char text[MESH_ERROR_SIZE];
	uint64_t wall_ms;
};

enum phase {
	PHASE_DIALING,
	PHASE_CONNECTED,
	PHASE_HELLO_SENT,
	PHASE_IDENTIFIED,
	PHASE_WELCOME_SENT,
	PHASE_ESTABLISHED,
};

struct mesh_stream {
	struct fifo in, out;
	uint64_t bytes_received, bytes_sent; /* since the last step */
	uint64_t total_received, total_sent;
	uint64_t received_us, sent_us; /* last progress, or last time that none was due */
	bool is_finished, is_closing;
	struct worker_channel *channel; /* NULL: a connection to a peer, which the rest is about */
	struct peer_link *link;
	struct address *dialed;
	bool is_inbound, is_welcomed;
	enum phase phase;
	uint64_t opened_us, identified_us;
	struct identity remote;
	unsigned protocol, protocol_max; /* the version that it used in HELLO, and its newest */
	struct origins origins;
	uint64_t incarnation;
	uint64_t cluster_id; /* as of HELLO */
	struct member claim; /* its own row, as of HELLO */
	struct rule_exchange {
		enum peer_claim own_claim, claim; /* as sent; as received */
		char value[COLOCATE_TEXT_SIZE];   /* the peer's placement rule */
		bool would_double;                /* a merge with the peer's moved keys */
	} rule;
	char address[MESH_ADDRESS_SIZE];
};

struct address {
	char text[MESH_ADDRESS_SIZE];
	struct identity remote; /* who answered last */
	struct mesh_stream *stream;
	bool is_self, is_refused;
	bool is_listed, is_unwanted; /* in `peers`; about to be taken out */
	bool is_shared;              /* a name that has led to several nodes */
	unsigned resolved;           /* IP addresses of the name; 0: not a name */
	unsigned failures;
	uint64_t dial_us, probed_us, probe_pause_us;
	uint64_t expires_us; /* of a seed that is not listed */
	struct last_error error;
};

struct peer {
	unsigned node_id; /* 0: the slot is free */
	uint64_t incarnation;
	unsigned protocol_max;                  /* as of its latest link; 0: there has been none */
	uint64_t admitted_version;              /* of the member table */
	uint64_t heard_instance, heard_version; /* reach.c */
	bool has_other_rule;                    /* for placement, as of its latest handshake */
	bool has_other_mode;            /* likewise, another consistency or replication-factor */
	enum acquaintance acquaintance; /* unawaited.c */
	uint64_t trusted_ms; /* when this node, being new, began to take its data; 0: never */
	struct peer_link *link;
	struct address announced;
	char address[MESH_ADDRESS_SIZE]; /* of its latest link */
	struct last_error error;
	struct mesh_time contact;
	struct peer_primary primary;
	struct peer_consensus consensus;
	struct peer_offsets offsets;
	struct peer_messages messages;
	uint64_t bytes_sent, bytes_received, states_sent, states_received;
	/* Per local shard, for the lag: the last acknowledged position, and when it was current. */
	uint64_t acked[BH_SHARDS_MAX], acked_us[BH_SHARDS_MAX];
	struct span applied[BH_PARTITIONS]; /* our span that it acknowledged on its latest link */
	struct stored_vector
		unreached[BH_PARTITIONS]; /* reported, and missing when the link ended */
};

/* How far a link has got in one local backlog. */
/* The deltas of the transaction at a cursor, by backlog position. */
struct frame {
	uint64_t begin, end;
	bool is_large;
	uint64_t next, offset; /* the record, and the place in its payload, of the next piece */
};

struct cursor {
	uint64_t position;
	uint64_t live;       /* the furthest position so far; ahead of `position` in a replay */
	uint64_t published;  /* messages before this position are not sent */
	uint64_t replay_end; /* 0: no replay */
	uint64_t taken_ms;   /* own deltas stamped earlier have been passed */
	uint64_t pushed_ms;  /* and have left */
	uint64_t limit; /* the position of the cut that it may reach, + 1; 0: there are no cuts */
	uint64_t blocked_us; /* since when it waits for the disk or another shard, or 0 */
	bool awaits_disk;    /* if it waits */
	bool has_skipped;    /* writes, since the last batch */
	struct frame live_frame, replayed_frame;
};

struct link_push {
	struct cursor cursor[BH_SHARDS_MAX];
	unsigned first_shard; /* rotates, for fairness */
	bool has_more;
	bool lacks_cut;    /* the cursors' limits are no cut */
	struct buf unsent; /* items that wait for the rest of their cut */
	/* Until when the peer may be busy with large deltas; in strong mode, a cut with them. */
	uint64_t merging_us, merging_index;
	struct partset requested, replaying;
	struct stored_vector theirs[BH_PARTITIONS]; /* what the peer has after the replay so far */
	uint64_t resume[BH_PARTITIONS];             /* `theirs` covers all records before this */
};

struct link_inbox {
	struct fifo held[BH_PARTITIONS]; /* deltas, as byte strings */
	uint64_t held_bytes;
	uint64_t limit_bytes;  /* as of the last step */
	uint64_t exempt_bytes; /* of those, within the `hold_bytes` of their partition */
	uint64_t progress_us;  /* last time that it was below its limit, or released a delta */
	struct partset stuck;  /* discarded, and no delta was usable since */
	bool is_draining;      /* the link ends, so no delta waits for its worker to have room */
};

struct remote_shard {
	bool is_stalled;
	bool is_loading;  /* stalled, but only until its node has started */
	bool is_unsynced; /* stalled, as report_is_unsynced() says */
	uint64_t clock_ms, pushed_ms, membership_hash;
	uint64_t previous_ms;   /* clock of the report before */
	uint64_t membership_ms; /* a greater clock was reported with the present hash */
};

/* A reported vector that the local worker has yet to reach. It stays fixed while newer ones arrive,
 * so it is reached even under constant writes. */
struct target {
	struct stored_vector vector;
	uint64_t clock_ms, since_us;
	uint64_t received_ms; /* clock of the last report that was reached */
};

struct link_report {
	bool has_arrived;       /* the peer's first report */
	uint64_t first_ms;      /* the peer's clock in that report */
	uint64_t last_ms;       /* and in the latest */
	struct partset changed; /* local vectors to report */
	uint64_t due_us;
	struct remote_shard shard[BH_SHARDS_MAX];
	struct stored_vector latest[BH_PARTITIONS];
	struct partset behind; /* those with a target */
	struct target target[BH_PARTITIONS];
	enum refusal refusal; /* why the peer does not merge our writes */
	uint64_t paused_us;   /* since when either end refuses the other's writes, or 0 */
};

struct link_batching {
	uint64_t deltas_us; /* when the last ones were read */
	bool is_steady;     /* those had followed others closely */
};

struct link_ack {
	bool sends_lazily, allows_lazy;  /* the last PEER_ACK_PACE: received, and sent */
	bool syncs_at_once, wants_syncs; /* likewise */
	bool has_unsynced; /* this node has acknowledged writes since it last sent SYNC_BEGUN */
	struct partset changed;
	uint64_t sent[BH_PARTITIONS]; /* the peer's stamp that we acknowledged */
	/* A shard's `acked` becomes its `goal` once the peer has the awaited stamps. */
	uint64_t acked[BH_SHARDS_MAX], goal[BH_SHARDS_MAX], goal_us[BH_SHARDS_MAX];
	uint64_t goal_index; /* strong mode: of the cut that the goals are */
	struct partset waiting;
	uint64_t awaited[BH_PARTITIONS];
	/* `durable` becomes `syncing`, an earlier `acked`, once the peer confirms the request. */
	uint64_t durable[BH_SHARDS_MAX], syncing[BH_SHARDS_MAX], request;
	uint64_t begun[BH_SHARDS_MAX]; /* `acked` at the peer's last SYNC_BEGUN */
};

struct link_flow {
	bool withholds_credit;           /* in its last confirmation */
	uint64_t busy_us;                /* when the peer last said that its workers hold it up */
	uint64_t reported, confirmed;    /* bytes read: by this node, and by the peer */
	uint64_t delivered, decayed_us;  /* bytes that were confirmed lately */
	uint64_t round_trip_us;          /* the shortest */
	uint64_t probe, probe_us;        /* the byte that is being timed, or 0 */
	uint64_t full_since_us, full_us; /* the latest period in which output had to wait */
	uint64_t backlog_end;            /* the offset after the latest output that had to wait */
	uint64_t progress_us;            /* when the peer last confirmed some of that */
	uint64_t credit, granted;        /* offsets: how far this node may send, and the peer */
};

struct link_lanes {
	struct fifo queue;      /* ordinary messages; link_has_room() limits it */
	uint64_t unsent_bytes;  /* of the first, if it leaves in fragments */
	uint64_t barrier_bytes; /* of the queue, which no urgent message overtakes */
	struct buf incoming;    /* the peer's fragments so far */
};

struct link_durable {
	uint64_t asked, confirmed; /* requests of this node */
	uint64_t requested;        /* the peer's, to confirm once the LSNs are durable; 0: none */
	uint64_t lsn[BH_SHARDS_MAX];
	bool has_begun; /* this node owes a SYNC_DONE, once `begun_lsn` are durable */
	uint64_t begun_lsn[BH_SHARDS_MAX];
};

struct link_repair {
	struct partset to_pull;
	struct partset got_state;   /* from the peer, and has lagged behind it ever since */
	struct partset catching_up; /* the target is from the first report, or needed a repair */
	struct partset needs_state; /* the peer's backlog did not reach the target */
	unsigned synced;            /* partitions that left that set since it was empty */
};

/* What a peer has asked for by PEER_COPY_GET or PEER_DIFF_QUERY. */
struct wanted_copy {
	uint64_t attempt; /* 0: it wants a whole state */
	bool needs_copy;
	uint64_t id, acked, sent; /* the last two are offsets */
	uint64_t retry_us;
	struct buf query;
};

struct link_transfer {
	struct wanted_copy copy[BH_PARTITIONS];
	struct partset copying; /* by us, until PEER_COPY_END */
	struct partset queried; /* by us; the answer may still come, even after PEER_COPY_END */
	unsigned next_wanted;   /* rotates, for fairness */
	struct partset wanted;  /* by the peer */
	struct fifo chunks;     /* messages for it */
	uint64_t stored_us;     /* when its worker last stored a piece */
	struct partset asked;   /* by us, at any time */
	uint64_t chunk_us;      /* when the last chunk arrived */
	struct buf incoming;
};

struct link_catch_up {
	bool has_begun;
	struct partset has_goal;
	struct stored_vector goal[BH_PARTITIONS];
};

/* Each part belongs to the file of its name. */
struct peer_link {
	struct mesh_stream *stream;
	struct peer *peer;
	uint64_t origins_version, members_version; /* sent */
	bool has_members;                          /* the peer's table has arrived */
	bool is_vetted;                            /* membership/vetting.c */
	uint64_t cluster_id;                       /* that the peer has saved */
	struct link_definitions definitions[DEFINITION_KINDS];
	struct link_subscribers subscribers;
	struct link_messages messages;
	struct link_reach reach;
	uint64_t culprits_version; /* sent */
	struct link_leave leave;
	struct link_push push;
	struct link_inbox inbox;
	struct link_report report;
	struct link_ack ack;
	struct link_batching batching;
	struct link_durable durable;
	struct link_flow flow;
	struct link_lanes lanes;
	struct link_repair repair;
	struct link_transfer transfer;
	struct link_catch_up catch_up;
	struct link_cuts *cuts; /* NULL in eventual mode */
	struct link_ownership ownership;
	struct link_release release;
	struct link_primary primary;
	struct link_consensus consensus;
	struct link_offsets offsets;
	uint32_t rate[BH_PARTITIONS]; /* placement/load.c */
	struct link_read_barrier read_barrier;
	struct link_definition_acks definition_acks;
	struct peer_cut cut;
	struct data_sizes sizes;
	struct link_forms forms;
};

/* The state or piece that a worker is making for a peer. */
struct dump {
	enum { DUMP_NONE, DUMP_REQUESTED, DUMP_MADE } stage;
	struct peer_link *link; /* NULL: closed meanwhile */
	unsigned partition, turn;
	uint64_t attempt;         /* as in wanted_copy */
	enum worker_message kind; /* WORKER_STATE, WORKER_PIECE or WORKER_DIFF_ANSWER */
	bool is_answer;           /* to a query */
	uint64_t lsn, since_us;
	struct buf state;
};

/* A number in checkpoint_words.disk_job, and when it was first seen. */
struct disk_job_seen {
	uint64_t job, since_us;
};

struct worker_channel {
	unsigned shard, first, end; /* its partitions are first … end - 1 */
	const struct shardpage *page;
	struct mesh_stream *stream;
	bool has_reported; /* ever */
	bool is_ready;     /* it has on this stream */
	bool is_marking;   /* the vectors do not show the result of WORKER_TERM yet */
	bool is_polling, wants_poll, has_unpolled_deltas, is_sleeping;
	uint64_t polled_us, polled_membership_hash;
	uint64_t answered_us; /* when the last poll that was answered was sent */
	uint64_t clock_ms, membership_hash, arena_epoch; /* as of the last WORKER_VECTORS */
	unsigned membership;                             /* likewise; enum membership */
	uint64_t committed, committed_done;              /* as of the last look at the backlog */
	uint64_t scanned; /* own_last includes all records before this */
	uint64_t received_ms, stable_ms, watermarks_us; /* of the last WORKER_WATERMARKS */
	uint64_t heard_ms;
	uint64_t members_digest; /* of the last WORKER_MEMBERS on this stream */
	uint64_t blind_until_ms; /* watermarks wait for later reports */
	uint64_t hurried_lsn;    /* that the last WORKER_SYNC_WAL on this stream was for */
	uint64_t vectors_lsn;    /* of the last WORKER_VECTORS or WORKER_CUT */
	/* shard_repair.c: the LSN at which the copy was complete, or 0; the last cause logged. */
	uint64_t repaired_lsn;
	const char *repair_obstacle;
	struct cut_id cut; /* of the last WORKER_CUT */
	uint64_t cut_lsn;  /* likewise */
	bool is_withdrawn; /* the worker was last sent no watermarks */
	bool had_peers;
	uint64_t libraries_offered; /* up to this change */
	uint64_t libraries_lsn;     /* the WAL has the libraries that it has offered up to here */
	unsigned protocol;          /* of the last WORKER_PROTOCOL on this stream */
	unsigned library_polls;     /* answered since that named version 3 */
	size_t open_batch;          /* start of the unfinished WORKER_DELTAS, or 0 */
	unsigned next_release;      /* rotates over the partitions, for fairness */
	struct buf chunk;           /* scratch space */
	struct dump dump;
	struct channel_crash crash;
	struct channel_subscribers subscribers;
	struct fifo copy_requests; /* messages that wait for the worker */
	unsigned copy_unanswered;
	struct disk_job_seen disk_job[COPIER_KINDS];
	uint64_t deferred_bytes; /* for a round; they count as unsent output */
};

struct repair {
	enum { REPAIR_NONE, REPAIR_PULL, REPAIR_REPLAY, REPAIR_REPLAYED, REPAIR_STATE } stage;
	struct peer_link *source;
	struct stored_vector goal;
	unsigned turn; /* of the sources */
	enum refusal refusal;
	struct stored_vector refused; /* the refusal is over once this is applied */
	uint64_t retry_us, backoff_us;
	uint64_t hold_bytes; /* extra room per link for the deltas that must follow a state */
	uint64_t attempt;    /* at a copy (copy.c), or 0 */
	enum {
		REPAIR_ASKS_WORKER,
		REPAIR_COMPARES,
		REPAIR_AWAITS_ANSWER,
		REPAIR_ASKS_SOURCE,
	} copy;
	bool is_for_file;   /* the attempt's pieces go to the redo file */
	bool owes_ack;      /* for such a piece */
	bool replaces;      /* the attempt is for a partition that has diverged */
	bool has_compared;  /* in this attempt, which then needs a copy */
	bool has_outgrown;  /* a copy has not fitted, and the spool is still to be tried */
	unsigned gaps;      /* comparisons that had to start over */
	unsigned stalls;    /* those that were given up because the source's worker had stalled */
	unsigned copy_node; /* whose pieces came last; it can continue */
};

struct mesh_partition {
	struct worker_channel *channel;
	struct stored_vector applied; /* as the worker reported */
	struct stored_vector fed;     /* once it has handled all that it was sent */
	uint64_t own_last;            /* this node's latest stamp */
	uint64_t own_reported;        /* and the latest that a peer had when it connected */
	uint64_t settled_ms;          /* its latest stable watermark; unawaited.c */
	uint64_t returned_lsn;        /* at which a dropped copy was back, or 0 */
	bool is_saved;                /* before a blind merge arrives; unawaited.c */
	unsigned release_turn;        /* rotates over the links, for fairness */
	struct repair repair;
};

struct catch_up {
	uint64_t clock_behind_us; /* catch_up_note_clock(); 0: never */
	enum mesh_catch_up state;
	struct partset missing; /* empty exactly in MESH_CAUGHT_UP */
	unsigned missing_min;   /* the fewest so far */
	uint64_t began_us, progress_us;
	bool was_alone; /* it knew no other member at the last tick, and has had no link since */
	bool serves_while_syncing;
	bool is_refused; /* by a seed in strong mode */
};

struct mesh {
	struct identity self;
	char cluster_name[MESH_NAME_SIZE];
	bool repairs_shards;
	bool may_adopt_rule;
	bool has_blind_offers;                  /* made before any worker had reported */
	char rule_to_adopt[COLOCATE_TEXT_SIZE]; /* empty: this node keeps its own */
	bool sends_only_durable;
	struct causal *causal;       /* NULL in eventual mode */
	struct consensus *consensus; /* NULL outside strong mode */
	uint64_t consistency_wait_us;
	uint64_t node_memory; /* 0: no limit */
	const _Atomic uint64_t *escrow_key_bound;
	void (*log)(void *context, bool is_warning, const char *line);
	void *log_context;

	struct mesh_time now;
	uint64_t created_us, deadline_us, batch_us;
	uint64_t ticked_us, tick_us; /* the last tick, and the next */
	uint64_t active_us;          /* idle.c */
	bool owes_reports;           /* of the last tick */
	uint64_t acks_urgent_until_us, syncs_urgent_until_us;

	struct address *address[MESH_SEEDS_MAX];
	struct mesh_stream *connection[MESH_CONNECTIONS_MAX];
	struct peer_link *link[MESH_PEERS_MAX];
	unsigned addresses, connections, links;
	unsigned peer_slots; /* later ones have never been used */
	struct peer peer[MESH_PEERS_MAX];
	struct members members;
	struct worker_channel channel[BH_SHARDS_MAX];
	struct mesh_partition partition[BH_PARTITIONS];

	struct partset written;    /* own_last is not 0 */
	struct partset releasable; /* a held delta may have become usable */
	struct partset repairing, paused;
	struct partset holding; /* hold_bytes is not 0 */
	unsigned next_repair;
	uint64_t copy_attempts;
	bool is_repair_due;
	bool had_data; /* a local shard was converted with standalone data */
	struct origins origins;
	uint64_t origins_version, acked_version;
	struct mesh_audit audit;
	struct catch_up catch_up;
	struct known_definitions definitions[DEFINITION_KINDS];
	struct buf admin_inbox; /* sync/management.c */
	struct subscribers subscribers;
	struct messages messages;
	struct accesses accesses;

	struct ownership ownership;
	struct release release[BH_PARTITIONS];
	uint64_t release_rounds;
	struct routing routing;
	struct load load;
	struct primary primary;
	struct divergence divergence;
	struct forms forms;
	struct held held;
	struct round round;
	struct live_cuts live_cuts;
	struct intake intake;
	struct redo redo;
	struct loading loading;
	struct integrity integrity;
	struct spool spool;
	uint64_t piece_us; /* when a piece of a delta last went to a worker */
	struct offsets offsets;
	struct crashes crashes;
	struct culprits culprits;

	uint64_t rejected;
	char last_rejection[MESH_ADDRESS_SIZE + MESH_ERROR_SIZE];
	uint64_t warning[RECENT_WARNINGS], warnings; /* hashes of the last ones logged */
	struct barrier barrier;
	struct definition_acks definition_acks;
};

static inline const struct member *members_self(const struct mesh *m)
{
	return &m->members.table.row[0];
}

/* Returns true if the node has, in this partition, what its reachable peers had when it started or
 * joined. Neither consistency-wait nor serve-while-syncing makes it true. */
static inline bool has_caught_up(const struct mesh *m, unsigned p)
{
	return !partset_has(&m->catch_up.missing, p);
}

/* Returns true while the shard is being taken from the peers (shard_repair.c). */
static inline bool is_shard_lost(const struct mesh *m, const struct worker_channel *channel)
{
	return partset_next(&m->members.table.lost, channel->first) < channel->end;
}

/* Returns true if the cluster has primaries and the partition's row names this node. */
static inline bool is_primary(const struct mesh *m, unsigned p)
{
	return m->primary.is_on && partset_has(&m->primary.named, p);
}

/* Returns true if one node leads all partitions, so that a transaction may span any of them. */
static inline bool has_sole_primary(const struct mesh *m)
{
	return m->primary.is_on && !m->primary.is_spread;
}

static inline bool follows_sole_primary(const struct mesh *m)
{
	return has_sole_primary(m) && !is_primary(m, 0);
}

/* Returns true if this node takes writes from the peer: in strong mode, only from its primary. */
static inline bool takes_writes_from(const struct mesh *m, const struct peer_link *l)
{
	return m->consensus == NULL || m->consensus->log.source == l;
}

/* Returns true if it sends writes to the peer. */
static inline bool sends_writes_to(const struct mesh *m, const struct peer_link *l)
{
	return m->consensus == NULL ||
	       (m->consensus->log.is_leading && l->consensus.led_term == m->consensus->log.term);
}

/* Returns true while the peer reshards, and gets no published messages (sync/messages.c). */
static inline bool holds_messages_for(const struct mesh *m, const struct peer_link *l)
{
	return m->now.mono_us < l->peer->messages.until_us;
}

/* Returns the pool's limit, for one link if the peers share it. At least a window fits. */
static inline uint64_t memory_share(const struct mesh *m, enum pool pool)
{
	const uint64_t holders = pool_rule(pool)->among == AMONG_PEERS ? num_max(m->links, 1) : 1;
	return num_max(pool_limit(pool, m->node_memory / holders), WINDOW_BYTES);
}

/* Of deltas that wait for a worker or for their context. */
static inline uint64_t link_held_bytes_max(const struct mesh *m)
{
	return memory_share(m, POOL_HELD_DELTAS);
}

static inline uint64_t elapsed_us(const struct mesh *m, uint64_t since_us)
{
	return m->now.mono_us - since_us;
}

/* Returns after how long writes that cannot leave count as stalled. */
static inline uint64_t stall_limit_us(const struct mesh *m)
{
	return m->crashes.is_due ? CRASH_WAIT_US : STALL_US;
}

static inline void wake_in(struct mesh *m, uint64_t us)
{
	m->deadline_us = num_min(m->deadline_us, m->now.mono_us + us);
}

static inline struct buf *link_out(struct peer_link *l)
{
	return &l->lanes.queue.buf;
}

static inline void link_put(struct peer_link *l, enum peer_type type, struct slice fields)
{
	peer_put(link_out(l), type, fields);
}

/* For a message whose only field is a varint. */
static inline void link_put_number(struct peer_link *l, enum peer_type type, uint64_t number)
{
	const size_t begin = peer_begin(link_out(l), type);
	wire_put_varint(link_out(l), number);
	wire_end_section(link_out(l), begin);
}

static inline uint64_t link_unsent_bytes(const struct peer_link *l)
{
	return fifo_len(&l->lanes.queue) + fifo_len(&l->stream->out);
}

static inline bool link_has_room(const struct peer_link *l, uint64_t limit)
{
	return link_unsent_bytes(l) < limit;
}

static inline uint64_t all_shards(const struct mesh *m)
{
	return UINT64_MAX >> (BH_SHARDS_MAX - m->self.shards);
}

/* Returns true in the mode of state/prefix.h. */
static inline bool prefix_applies(const struct mesh *m)
{
	return m->primary.is_on && m->causal == NULL && m->ownership.factor == 0;
}

static inline struct partset led_partitions(const struct mesh *m)
{
	struct partset led = m->primary.active;
	partset_join(&led, &m->primary.writable);
	return led;
}

/* Returns true if this node is the partition's replica in that mode. */
static inline bool prefix_follows(const struct mesh *m, unsigned p)
{
	return prefix_applies(m) && !partset_has(&m->primary.active, p) &&
	       !partset_has(&m->primary.writable, p);
}

static inline bool prefix_follows_any(const struct mesh *m)
{
	const struct partset led = led_partitions(m), all = partset_all();
	return prefix_applies(m) && !partset_equals(&led, &all);
}

/* Returns true if the peers' writes wait for their cut. A torn node has nothing to keep whole. */
static inline bool prefix_holds(const struct mesh *m, unsigned p)
{
	return m->consensus != NULL || (prefix_follows(m, p) && (m->integrity.state != DATA_TORN ||
								 m->integrity.is_mending));
}

/* Returns the vector that the peer last reported for the partition. */
static inline const struct vector *peer_latest(const struct peer_link *l, unsigned p)
{
	return stored_get(&l->report.latest[p]);
}

/* Returns true if the peer's data is at no cut, as of its last answer. What it leads always is. */
static inline bool peer_is_torn(const struct peer_link *l, unsigned p)
{
	return l->cut.is_torn && !partset_has(&l->primary.stance.writing, p);
}

/* Returns true while no round may take held writes, because earlier ones are in the redo file. */
static inline bool redo_is_in_use(const struct mesh *m)
{
	return m->redo.is_open || m->redo.is_sealed || m->loading.stage != LOAD_IDLE;
}

/* Returns true if some are waiting. */
static inline bool prefix_has_writes(const struct mesh *m)
{
	return m->held.bytes > 0 || m->redo.is_open || m->redo.is_sealed;
}

static inline bool channel_has_room(const struct worker_channel *channel, uint64_t limit)
{
	return channel->is_ready &&
	       fifo_len(&channel->stream->out) + channel->deferred_bytes < limit;
}

#endif
