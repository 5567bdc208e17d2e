/* The private state of a replica. Nothing in it has to survive the process. */
#ifndef BULKHEAD_CRDT_REPLICA_LOCAL_H
#define BULKHEAD_CRDT_REPLICA_LOCAL_H

#include "bulkhead/crdt/delta.h"
#include "bulkhead/crdt/replica.h"
#include "bulkhead/crdt/term.h"
#include "bulkhead/store/channel_counts.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/fold.h"
#include "object/object.h"

/* A string or an element as it was before the write that is being recorded. */
struct prior {
	uint64_t tx; /* tx.id; 0 once its effect has been recorded */
	bool exists;
	enum string_use use; /* by its content */
	uint64_t dot, expire_ms;
	struct buf value; /* only if it may be a number, or hyperloglog_needs_before() */
};

/* A place in the keys of one hidden table, or of the visible databases. */
struct walk {
	unsigned table; /* partitions passed * BH_MEMBER_DBS + database */
	uint64_t cursor;
};

/* Of a kind of samples that has found nothing to do (maintain.c). */
struct sample_pause {
	uint64_t until_ms, ms;
};

/* See object/retention.c. */
struct retention {
	uint64_t heard_ms;                      /* see WORKER_WATERMARKS */
	uint64_t last_stable_ms, last_heard_ms; /* the latest that were not 0, or the start */
	uint64_t short_ms;                      /* when memory was last short */
	uint64_t base_bytes;                    /* the least data since the shard began to wait */
	uint64_t apart_stamp; /* the clock when it last lost touch with a member */
	bool is_dropping, is_apart, knows_members;
	unsigned members;
	struct known_member {
		unsigned node_id;
		bool is_away;
		uint64_t holds[BH_PARTITIONS / 64];
	} member[VECTOR_SPANS_MAX];
};

/* A place in the visible and hidden databases of a partition (plain/shed.c). */
struct shedding {
	unsigned partition, db;
	uint64_t cursor;
};

struct conversion {
	bool is_of_plain; /* it converts `partition`, which is plain; otherwise standalone data */
	bool is_done;
	struct walk walk;
	/* The large values of the last bucket, as byte strings, and the place in the first. */
	struct buf large;
	unsigned db, partition;
	bool has_begun;
	uint64_t cursor;
	struct stream_id last;
};

enum { RECENT_DEPTHS = 12 };

struct replica_subscribers {
	struct channel_counts remote[CHANNEL_KINDS];
	bool is_reporting, has_lost_changes;
	uint64_t links;     /* that were alive at the last report */
	struct buf changed; /* names, as in crdt/subscribers.h */
};

struct replica {
	struct effect_tap tap;
	struct write_recorder recorder;
	struct tx_log log;
	struct shard *sh;
	const struct object_type *const *types; /* object_types, for the layers below them */
	struct replica_config config;
	unsigned first, end; /* the shard's partitions */
	/* An epoch that may still begin again; object/stamps.c */
	struct {
		bool is_open;
		uint64_t earlier_hlc; /* of the data that the shard started with */
		uint64_t idle_hlc;    /* the shard's, as long as it has issued no stamp */
	} trial;
	bool is_clock_confirmed; /* by a peer */
	/* recording */
	struct prior prior;
	size_t op_begin;
	uint64_t omitted_tx; /* tx.begun_id of the last one whose operations are incomplete */
	/* replica_buffer() */
	struct buf **buffers;
	unsigned buffers_used, buffers_count;
	/* the gossip process */
	bool is_reported[BH_PARTITIONS]; /* it knows the partition's vector */
	bool wants_wake, may_repeat_wake;
	uint64_t wake_after, woken_ms;
	uint64_t received_ms, stable_ms, incarnation;
	bool has_peers;
	uint64_t unsent;       /* backlog position, */
	unsigned poll_flags;   /* and enum poll_flag, of the last WORKER_POLL */
	struct buf assemblies; /* merge/assembly.c */
	struct retention retention;
	uint64_t libraries_offered; /* scripts.library_changes at that time */
	unsigned protocol;          /* of the last WORKER_PROTOCOL */
	bool is_cut_due;            /* the staged round came on this socket */
	bool shares_accesses;
	/* strong mode */
	uint64_t cut_lsn, durable_lsn; /* of the last WORKER_CUT; log.stable at the last look */
	uint64_t marked_tx;            /* tx.id of the last BACKLOG_MARK */
	uint64_t grown_ms;             /* when a larger backlog was last needed; 0: it has shrunk */
	uint64_t merged_bytes;         /* that the open transaction has put into the backlog */
	struct buf accesses;           /* to report; crdt/accesses.h */
	struct replica_subscribers subscribers;
	/* state sync; NULL: none */
	struct source *sources[PARTITION_COPIES_MAX];
	struct receiver *receivers[BH_PARTITIONS];
	uint64_t staged_bytes[BH_PARTITIONS]; /* by which each copy has made the data grow */
	bool has_leftovers; /* a partition without a receiver may have staged data */
	struct drop_permit *permits[BH_PARTITIONS]; /* merge/drop.c */
	struct comparison *comparisons[BH_PARTITIONS];
	bool is_unfinished[BH_PARTITIONS], has_reported_unfinished; /* diff/unfinished.c */
	struct buf spooled;                                         /* not yet merged */
	struct buf restarts;                                        /* of that diff: diff_merge() */
	struct {
		uint64_t position, next;
	} recent[RECENT_DEPTHS]; /* object/recent.c */
	/* background work */
	struct conversion conversion;
	struct shedding shedding;
	uint64_t reformed_keys; /* in the partitions that have changed their form since the poll */
	struct walk sharing, sweeps[TYPE__COUNT], patch_sweep;
	uint64_t samples;
	struct audit *audit[BH_PARTITIONS]; /* NULL: none is under way */
	struct buf conflicts;               /* of the open transaction */
	struct fold_walk folding;
	struct sample_pause sweep_pause[HIDDEN__COUNT], fold_pause;
};

static inline const struct object_type *object_methods(const struct object *o)
{
	return o->r->types[o->type];
}

/* Returns the number of elements that object_type.convert handles in one piece. */
static inline uint64_t conversion_elements(const struct replica *r)
{
	enum { ELEMENT_BYTES = 32 }; /* of metadata, roughly */
	return r->config.piece_bytes / ELEMENT_BYTES + 1;
}

static inline bool replica_owns(const struct replica *r, unsigned partition)
{
	return partition >= r->first && partition < r->end;
}

/* A partition that is being converted records like a mergeable one. */
static inline bool replica_is_plain(const struct replica *r, unsigned partition)
{
	return vector_is_plain(replicated_vector(r->sh, partition)) &&
	       !(r->conversion.is_of_plain && r->conversion.partition == partition);
}

/* In strong mode only the primary issues deltas. Any other node's would be void. */
static inline bool replica_is_read_only(const struct replica *r)
{
	return r->config.is_strong && r->sh->page->leads == 0 &&
	       (replicated_membership(r->sh) & MEMBERSHIP_CONVERTED);
}

/* Background work must ask this. With primaries, a write of another node would fork the history. */
static inline bool replica_may_write(const struct replica *r, unsigned partition)
{
	return !shard_is_fenced(r->sh, partition) && !replica_is_read_only(r);
}

/* Returns false while streams may have state that no peer knows, which a copy would mix up. */
static inline bool replica_can_copy(const struct replica *r)
{
	return replicated_uses_version_3(r->sh) &&
	       (!replicated_has_local_groups(r->sh) || replica_is_read_only(r));
}

#endif
