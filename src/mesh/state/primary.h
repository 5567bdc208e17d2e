/* The state of primary/: one writer per partition (docs/internals/PEER-PROTOCOL.md, ADR 71,
 * tests/model/primary.pml). The records and the mode are in the member table.
 *
 *   a record names this node ──every peer that it hears agrees, has stopped writing, and its
 *                           writes have arrived──▶ active ──a handover, or a winning record──▶
 *   unfenced ──the workers have answered a poll──▶ a replica
 *
 * The workers write the active partitions only while the lease lasts, which needs the quorum.
 */
#ifndef BULKHEAD_MESH_STATE_PRIMARY_H
#define BULKHEAD_MESH_STATE_PRIMARY_H

#include "bulkhead/mesh/mesh.h"
#include "util/containers.h"

enum {
	/* A lease ends before any peer may elect: a peer waits longer after a link has closed than
	 * LEASE_US, and longer after silence (PEER_DOWN_US) than ECHO_US. */
	LEASE_US = 500 * 1000,
	CLOSED_WAIT_US = 600 * 1000,
	ECHO_US = 1500 * 1000,
	RESTART_GRACE_US = 10 * 1000 * 1000, /* for a planned restart of gossip */
	HANDOVER_US = 1000 * 1000,
};

/* Asks a primary, or with `from` 0 all of them, for a handover; with `to` 0, to the best node. */
struct handover_request {
	uint64_t number; /* 0: none */
	unsigned from, to;
	/* Of FAILOVER, and never sent. */
	uint64_t until_us; /* 0: it may take HANDOVER_US */
	bool is_forced;    /* at that time, the successor is named anyway */
};

/* What a node announces in PEER_PRIMARY, apart from the mode and the records. */
struct stance {
	enum mesh_writers writers; /* its setting */
	bool is_cluster;           /* it answers the Redis Cluster protocol */
	bool has_resigned;         /* it has lacked the quorum for a while */
	bool is_restarting;
	uint16_t sentinel_port;  /* only in a peer's stance */
	struct partset ready;    /* it could become their primary now */
	struct partset writing;  /* its workers may write these, or have unreported writes */
	struct nodeset suspects; /* the members that it would not accept as primary */
	struct mesh_preferences preferences;
	struct handover_request request;
};

/* What a peer has to learn however far it lags. An announcement would wait behind the writes that
 * the peer cannot take, so these bits go with each PEER_LEASE. */
enum {
	NOTICE_AWAITS_WORKERS = 1, /* of its peers, for a handover, a stop or a commit (busy.c) */
	NOTICE_RESTARTING = 2,     /* `is_restarting` of the stance */
};

struct link_primary {
	bool has_arrived;
	struct stance stance;
	uint64_t rank[BH_PARTITIONS]; /* of the peer's records */
	uint64_t agreed
		[BH_PARTITIONS]; /* rank of our last replaced record that named the peer, or 0 */
	uint64_t version;        /* of the announcement that was sent */
	uint64_t leaders_digest; /* likewise */
	uint64_t stamp;          /* the peer's latest, to be echoed */
	uint64_t stamped_us;     /* when that arrived */
	uint64_t echo_us;        /* the peer has heard this node at this time or later */
	struct partset deferred; /* this node may lead them without the peer's writes */
	unsigned notices, sent_notices; /* in the latest lease from the peer, and to it */
	bool is_lease_due;
};

struct peer_primary {
	uint64_t trusted_until_us;           /* it is no suspect before this, even without a link */
	uint64_t closed_us;                  /* when its last link closed */
	bool is_resharding;                  /* as of its latest announcement */
	bool has_failed;                     /* this node and all that it hears suspect it */
	uint64_t working_us;                 /* when it was last heard with a quorum; 0: never */
	struct mesh_preferences preferences; /* as of its latest link */
};

struct handover {
	enum { HANDOVER_NONE, HANDOVER_DRAINING, HANDOVER_FENCED } stage;
	struct partset partitions;
	uint16_t successor[BH_PARTITIONS];
	enum primary_reason reason;
	unsigned (*choose)(const struct mesh *m, unsigned p); /* the best successor now, or 0 */
	uint64_t began_us;
	uint64_t retry_us;     /* none begins earlier, unless it is requested */
	uint64_t resume_by_us; /* strong mode: how long clients may wait for the fence to end */
	struct handover_request request;
	uint64_t requested_us;
};

/* Two samples of a shard's own stamps: all that was committed at `taken_us` is at or below them. */
struct shard_samples {
	uint64_t taken_us[2];
	uint64_t end, arena_epoch; /* the backlog position of the newer one */
	bool newer;                /* its index */
};

/* own_writes.c */
struct own_writes {
	struct partset unsettled;
	struct partset lost;        /* of those */
	struct partset unpublished; /* losses that the driver has yet to take */
	uint64_t kept_us[BH_PARTITIONS];
	struct shard_samples samples[BH_SHARDS_MAX];
	uint64_t stamps[BH_PARTITIONS][2];
};

/* busy.c */
struct busy {
	struct partset partitions; /* not active, and their worker does not answer */
	uint64_t awaiting_us;      /* since when this node waits for its peers; or 0 */
	bool needs_workers;
};

struct primary {
	unsigned quorum_setting;
	struct mesh_preferences preferences; /* the settings; those in the stance are in force */
	struct mesh_host host;
	struct stance stance;
	unsigned notices;
	struct buf announcement;
	uint64_t version;        /* of the announcement */
	uint64_t leaders_digest; /* of its mode and records; never 0 */
	bool is_due;             /* something has changed since the last step */

	bool is_on;            /* the mode has been applied */
	uint64_t switching_us; /* since when proxies drain the writes of `writers = any`; or 0 */
	bool is_spread;        /* each partition has a primary of its own */

	struct partset named;    /* their records name this node */
	struct partset active;   /* of those */
	struct partset writable; /* of those, not fenced for a handover; all while switching */
	struct partset unfenced; /* no longer writable, but a worker may not know */
	struct partset vacant;   /* they have no primary, or it has failed */
	struct partset
		followed; /* this node has been ready ever since it saw a primary write them */
	struct partset authored; /* this process has written their records */
	struct partset vouched;  /* the predecessor has written their records, and announced that */
	struct partset unconfirmed; /* handed to a peer that has yet to announce their records */
	uint64_t handed_us;         /* when the last of those was added */
	struct leadership_record shown[BH_PARTITIONS]; /* to clients, while unconfirmed */
	struct leadership_record previous[BH_PARTITIONS];
	uint64_t revoked_us;
	struct own_writes own;
	struct busy busy;
	struct handover handover;
	enum handover_kind handover_kind; /* as in the routes */

	unsigned heard; /* members that count for the quorum, with this node */
	bool has_quorum, is_forced;
	uint64_t quorum_us;  /* when it last had the quorum */
	uint64_t reached_us; /* when it last was the primary, or heard it */
	uint64_t lease_us;
	uint64_t stepped_us, patient_until_us; /* it suspects nobody before the second */

	/* Strong mode, where consensus/ also sets the records, the quorum and the lease. */
	bool is_eligible;         /* this node could win an election */
	bool holds_clients;       /* until its successor is known, or its workers lead again */
	uint64_t yields_until_us; /* it hands over to a peer with a better replica-priority */

	const char *health_failure; /* NULL: none */
	uint64_t wal_good_us, shards_good_us;
	uint64_t named_us;     /* when a new record last named this node; 0: not in this process */
	uint64_t unwritten_us; /* since when some peer that is named takes no writes; or 0 */

	/* `cluster failover` */
	struct partset goal;
	struct partset unchanged; /* of those, with the records that they had at the request */
	uint64_t asked_us;
};

#endif
