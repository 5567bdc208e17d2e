/* The interface of src/crdt/merge, with a section for each file. */
#ifndef BULKHEAD_CRDT_MERGE_MERGE_H
#define BULKHEAD_CRDT_MERGE_MERGE_H

#include "bulkhead/crdt/channel.h"
#include "bulkhead/crdt/delta.h"
#include "bulkhead/store/compact.h"
#include "object/object-local.h"
#include "object/object.h"
#include "replica-local.h"

/* ---- merge.c ---- */

enum { MERGE_COPIES = 3 }; /* in memory at once: the delta, its data, and its WAL frame */

/* Like replica_merge_delta(), but refuses with `pressure` unless that is REFUSAL_NONE. */
enum refusal merge_delta(struct replica *r, struct slice delta, enum refusal pressure);

/* Appends the key's name and state. */
void merge_dump_key(struct replica *r, unsigned db, const struct key *k, struct buf *out);
/* Stores such a state, without the name, under a key that has no object. In the open transaction.
 * Returns false if it is malformed. */
bool merge_load_key(struct replica *r, unsigned db, const struct key *k, const struct vector *seen,
		    struct wire *state);

/* Returns why a state with that vector cannot be merged now. */
enum refusal merge_check_vector(struct replica *r, unsigned partition, const struct vector *theirs);
/* Adds it to the partition's. In the open transaction. Returns false if that is full. */
bool merge_add_vector(struct replica *r, unsigned partition, const struct vector *theirs);

/* ---- into the staged databases; in the open transaction; false: malformed ---- */

struct key_filter {
	bool (*takes)(const void *context, unsigned db, const struct key *k);
	const void *context;
};

/* Applies a delta to the staged keys that the filter takes, which have the writes in `ours`. Adds
 * its span to its context. */
bool merge_staged_delta(struct replica *r, struct delta *d, const struct vector *ours,
			const struct key_filter *filter);

/* ---- accesses.c ---- */

/* A client's read has changed the key's access word. */
void accesses_note(struct replica *r, unsigned db, const struct key *k, const struct entry *e);
/* Appends the noted accesses: all of them at a poll, and else only a full message. */
void accesses_report(struct replica *r, bool is_poll, struct buf *out);
/* Stops noting them until the next poll. Frees all memory. */
void accesses_reset(struct replica *r);
/* Handle WORKER_ACCESSES and WORKER_ACCESSES_GET. */
void accesses_merge(struct replica *r, struct wire *in);
void accesses_copy(struct replica *r, struct wire *in, struct buf *out);

/* ---- ahead.c ---- */

/* Prefetches the keys of deltas that are about to be merged. Worker only. */

/* For one pass over a list of items. */
struct merge_ahead {
	bool has_types; /* each item follows a byte with its type; else all are deltas */
	size_t covered; /* items, from the next one on */
};

/* Call before each item, with the items that are left. Ignores malformed ones. */
void merge_look_ahead(struct merge_ahead *a, const struct replica *r, struct wire items);

/* ---- assembly.c ---- */

/* Puts the pieces of large deltas (crdt/delta.h) together. */

/* Keeps a piece. If it cannot, for `pressure` or another cause, the stub will be refused. */
void assembly_add(struct replica *r, const struct delta *piece, enum refusal pressure);
/* Finds the delta that a stub stands for, which lasts until it is dropped. Returns why there is
 * none. */
enum refusal assembly_find(const struct replica *r, const struct delta *stub, struct slice *ret);
void assembly_drop(struct replica *r, const struct delta *stub);
/* Drops the deltas that will not be merged any more. Between transactions. */
void assembly_sweep(struct replica *r);
void assembly_free(struct replica *r);

/* ---- digest_key.c ---- */

void digest_begin(struct replica *r, unsigned db, const struct key *k, struct digest *ret);
/* Adds a bounded piece; there are more while d->types is not 0. The result means nothing if the
 * key was written in between. Changes nothing. */
void digest_step(struct replica *r, unsigned db, const struct key *k, struct digest *d);

/* ---- drop.c ---- */

/* The one way in which a copy takes the place of a partition, instead of being merged into it: in
 * strong mode, on a node that has diverged, and when a replica loads its redo file. It reads no
 * metadata of the data, only vectors. */

/* Outside strong mode, a replacement needs a permit from gossip. It lets the partition lose the
 * writes of `saved`, but only for a copy that includes `history`. */
void drop_grant(struct replica *r, unsigned partition, const struct vector *saved,
		const struct vector *history);
void drop_revoke(struct replica *r, unsigned partition);
/* Returns true if the permit covers the partition as it is now, and a copy with that vector. */
bool drop_is_permitted(const struct replica *r, unsigned partition, const struct vector *theirs);

static inline bool drop_has_permit(const struct replica *r, unsigned partition)
{
	return r->permits[partition] != NULL;
}

/* Removes the partition's keys, metadata and vector for those of a copy with the vector `theirs`.
 * Staged data stays. In the open transaction. */
void drop_partition(struct replica *r, unsigned partition, const struct vector *theirs);

/* In causal mode, keeps clients out until gossip has verified that the shard's data is causally
 * consistent. For a shard that loses or skips writes on which others may depend. */
void drop_require_verification(const struct replica *r);

/* ---- events.c ---- */

/* Raises the keyspace events of a peer's writes. */

/* A command raises its event once, not once per element. `name` is NULL at first. */
struct last_event {
	const char *name;
	unsigned db;
	struct slice key;
};

/* Raises the object's event, if it has one. `mark` is notify_mark() from before the write. */
void event_raise(struct last_event *last, const struct object *o, size_t mark);
/* Returns the key's type for the next function, but looks only if its events are wanted. */
int event_type_before(const struct shard *sh, unsigned db, const struct key *k);
/* For a peer's SET. Its other overwrites arrive as a removal and new elements. */
void event_raise_overwritten(const struct object *o, int old_type);

/* ---- prune_ops.c ---- */

/* The `prune` of replica.log. */
uint64_t prune_ops(struct tx_log *log, const struct tx_savepoint *since);

/* ---- record.c ---- */

/* Turning local writes into deltas, which consist of operations (object/op.c). */

void record_attach(struct replica *r);
void record_detach(struct replica *r);
/* Shrinks the backlog some time after its large transactions have been sent. */
void record_maintain(struct replica *r);

/* Issues an empty delta with the span, which fits the vector. It precedes the deltas of the
 * open transaction. */
void record_span(struct replica *r, unsigned partition, const struct span *span);
/* The same to extend this node's span back to `first_ms`. */
void record_merge_epochs(struct replica *r, unsigned partition, uint64_t first_ms);
/* Before the partition's writes are dropped: later ones get a new span. If they extended the old
 * one, peers would take them to have seen and removed those. In the open transaction. */
void record_end_epoch(struct replica *r, unsigned partition);
/* Moves the backlog's end, so that replies wait for the next cut. In the open transaction. */
void record_mark(struct replica *r);

/* ---- reference.c ---- */

/* Operations that name a large filter (ADR 128) or a large range of a sorted set (ADR 188), without
 * sending it. In the open transaction, with the operation's dot as the fixed stamp. */

/* Appends the operations for an EFFECT_ZSET_REMOVE_RANGE. */
void reference_record_range(struct object *o, const struct effect *range);
/* Applies a peer's OP_REFERENCE to that key. */
enum refusal reference_apply(struct replica *r, unsigned db, const struct key *k, struct op *op);

/* ---- settle.c ---- */

/* After a merge: makes the right object visible and gives it the key's TTL. */
void key_settle(struct replica *r, unsigned db, const struct key *k);

/* ---- staged.c ---- */

/* Stores the effects of a peer's copy (crdt/copy.h) in a partition's staged databases. */

/* Empties the staged counterpart of a database, or of EFFECT_ALL_DBS. In the open transaction. */
void staged_flush(struct shard *sh, unsigned partition, unsigned flushed);
/* Returns why the encoded effects cannot belong to a copy of the partition. Changes nothing. */
enum refusal staged_check(const struct replica *r, unsigned partition, struct slice effects);
/* Checks and applies them, in the open transaction. */
enum refusal staged_store(struct replica *r, unsigned partition, struct slice effects);

/* ---- transact.c ---- */

/* Runs fn in a transaction of its own, which is committed unless fn refuses or runs out of room.
 * Inside such a function it uses the open transaction, whose owner must pass on a refusal. */
enum refusal replica_transact(struct replica *r, enum refusal (*fn)(struct replica *r, void *arg),
			      void *arg);

#endif
