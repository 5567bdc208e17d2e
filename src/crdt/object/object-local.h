/* What the files of src/crdt/object share. */
#ifndef BULKHEAD_CRDT_OBJECT_OBJECT_LOCAL_H
#define BULKHEAD_CRDT_OBJECT_OBJECT_LOCAL_H

#include <stdint.h>

#include "bulkhead/crdt/audit.h"
#include "object/object.h"

/* ---- digest.c ---- */

/* The digest of a key's meaning: equal on all nodes that have applied the same writes to it.
 *
 * It covers what clients read, and the hidden values, dots and counter parts that decide later
 * merges. It leaves out encodings, the stamps of patched ranges, which each node drops on its own,
 * and a consumer group's position. Expired data counts, since its removal is a write.
 *
 * A digest is a sum of terms, so neither their order nor the size of a step matters.
 */

/* Work is counted in small elements. */
enum { DIGEST_PIECE = 256, DIGEST_BYTES_PER_WORK = 1024 };

struct digest {
	uint64_t sum; /* 0: no such key */
	uint64_t bytes, work;
	unsigned types; /* that are yet to be completed */
	bool is_plain;  /* the partition is, so neither stamps nor leftover dots count */
	/* The place within one object; its type gives it a meaning. Starts at zero. */
	struct digest_cursor {
		uint64_t part, at, minor;
	} cursor;
};

static inline uint64_t digest_mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull + 1;
	hash = (hash ^ hash >> 32) * 0xd6e8feb86659fd93ull;
	return hash ^ hash >> 32;
}

/* Mixes bytes into the hash of a term. */
uint64_t digest_bytes(struct digest *d, uint64_t hash, struct slice bytes);
void digest_add(struct digest *d, const struct object *o, uint64_t term);

/* ---- dirty.c ---- */

struct audit {
	unsigned partition;
	uint64_t round;
	struct buckets dirty, wanted;
	bool is_listing;
	/* the walk */
	unsigned table, names_table;
	uint64_t cursor;
	struct buf names; /* of one bucket of the table */
	size_t next_name;
	struct digest digest; /* of that name, while it has types left */
	/* results */
	uint64_t keys;
	struct buf list;
	uint64_t sum[AUDIT_BUCKETS];
};

/* A local or merged operation names the key. */
void audit_note_write(struct replica *r, unsigned db, const struct key *k);
/* Ends the partition's audit, if any: keys are about to change without operations. */
void audit_cancel(struct replica *r, unsigned partition);
void audit_cancel_all(struct replica *r);

uint64_t audit_name_hash(const struct audit *a, unsigned db, const struct key *k);
unsigned audit_bucket_of(const struct audit *a, unsigned db, const struct key *k);

/* ---- key.c ---- */

/* A key as the set of its objects (object.h). */

static inline struct slice slice_of_entry_key(const struct entry *e)
{
	uint32_t len;
	const uint8_t *ptr = entry_key(e, &len);
	return (struct slice){ ptr, len };
}

struct key key_in_partition(unsigned partition, struct slice name);
/* Decodes a peer's key, which must belong to the partition. */
bool key_decode(struct wire *in, unsigned partition, struct key *ret);
/* Undoes object_derive_key(). */
struct key key_of_derived(const struct key *derived, uint64_t *ret_number);

/* Returns a bit for each hidden table of the database that has keys in the partition. */
unsigned key_hidden_tables(const struct shard *sh, unsigned db, unsigned partition);
/* Returns those of the hidden tables that have the key. */
unsigned key_tables_with(const struct shard *sh, unsigned db, const struct key *k, unsigned tables);
/* Returns a bit for each type of which the key has a value or metadata. */
unsigned key_types(const struct shard *sh, unsigned db, const struct key *k);
/* Appends the names of all keys that have an object, as byte strings, each once. */
void key_list(const struct shard *sh, unsigned db, unsigned partition, struct buf *out);

/* The same for one step of a walk over a database and its staged counterpart together, in the order
 * of dict_position(). Returns the next cursor; 0 at the end. */
uint64_t key_scan_both(const struct shard *sh, unsigned db, unsigned partition, uint64_t cursor,
		       struct buf *out);

/* Returns the key's object of a type, taking it to be the visible one. */
struct object key_object(struct replica *r, unsigned db, const struct key *k, unsigned type);
/* The same with data_db set to where the value is, or can be put. */
struct object key_locate(struct replica *r, unsigned db, const struct key *k, unsigned type);

/* Return the entry of the value, or of the metadata; NULL if there is none. That of a string or a
 * list is unfolded (store/fold.h), which needs a transaction. */
struct entry *object_data(const struct object *o);
struct entry *object_meta(const struct object *o);
/* These two change nothing. See fold_read() for how long the entry is valid. */
const struct entry *object_read_meta(const struct object *o);
bool object_has_meta(const struct object *o);
/* Returns an effect on the object under the fixed stamp, without the fields of its kind. */
struct effect object_effect(const struct object *o, enum effect_kind kind);
/* Removes a key of any database, if it is there. */
void object_drop(const struct object *o, unsigned db, const struct key *k);
/* Returns a key for HIDDEN_DERIVED or HIDDEN_PATCHES in the object's partition, unique to its key,
 * its type and `number`. The name lies in `name`. */
struct key object_derive_key(const struct object *o, uint64_t number, struct buf *name);

/* ---- nameset.c ---- */

/* A set of borrowed names for one merge: filled, then indexed once, then searched. */

struct nameset {
	struct buf *names, *slots;
};

/* Returns an empty set in buffers from replica_buffer(). */
struct nameset nameset_make(struct replica *r);
void nameset_add(struct nameset *set, struct slice name);
void nameset_index(struct nameset *set);
bool nameset_has(const struct nameset *set, struct slice name);

/* ---- op.c ---- */

/* Writes the operations of the open transaction.
 *
 * A delta's operations are byte strings (crdt/wire.h):
 *
 *   database << 4 | target   u8    target: enum value_type or enum op_target
 *   reason << 6 | removes    u8    first remove the key's objects of these core types, a bit each
 *   dot                      u64
 *   key                      byte string
 *   payload                  the rest, for the target's object_type
 *
 * Later types have no bit. An operation that removes all other core types removes them too, and the
 * payload of OP_REMOVES_ONLY may name them: a varint with a bit each. A merge ignores what follows.
 * Release 0.4.0 sends operations that remove nothing, and have such bytes.
 *
 * OP_REFERENCE writes a value that the receiver already has (merge/reference.c). Its payload is
 *
 *   OP_REFERENCE_RENEWAL u8 | the database again u8 | the key again
 *
 * or, if it removes a range of members from a sorted set,
 *
 *   OP_REFERENCE_RANGE u8 | their number varint | the first and the last: score u64, byte string
 */

enum op_target { OP_REFERENCE = 13, OP_REMOVES_ONLY = 14, OP_FLUSH = 15 };
enum { OP_DB_SHIFT = 4, OP_REASON_SHIFT = 6, ALL_TYPES = (1 << TYPE__COUNT) - 1 };
enum { OP_REFERENCE_RENEWAL = 1, OP_REFERENCE_RANGE };
enum { OP_ALL_DBS = 255 }; /* in the byte that names the database of an OP_FLUSH */
_Static_assert(BH_MEMBER_DBS == 1 << OP_DB_SHIFT && (int)CORE_TYPES == (int)OP_REASON_SHIFT &&
		       (int)TYPE__COUNT <= (int)OP_REFERENCE,
	       "they share bytes");

/* Like object_op_begin(), for an operation that first removes the key's other objects. */
struct buf *object_op_begin_overwrite(const struct object *o);
/* Returns the state before the effect that is being recorded; NULL if it did not depend on one. */
const struct prior *op_prior(const struct replica *r);
/* Starts an operation on the object, with the fixed stamp as its dot, and returns the buffer to
 * append its payload to. */
struct buf *object_op_begin(const struct object *o);
void object_op_end(const struct object *o);
/* Returns true if the value is large enough for OP_REFERENCE. */
bool op_may_refer_to(const struct replica *r, const struct entry *value);
/* Appends an OP_REFERENCE that gives the object's value a new dot. */
void op_put_renewal(const struct object *o);
/* Returns true if there is memory for operations of so many bytes. Otherwise the caller leaves them
 * out, and peers get the transaction by a state sync. */
bool op_reserve(struct replica *r, uint64_t bytes);

/* Starts an operation with any target; `removes` has a bit per type. object_op_end() ends it. */
struct buf *op_begin(const struct object *o, unsigned target, unsigned removes);
/* Returns a bit for each type that an operation removes, given its second byte. Marks the payload
 * as malformed if it names an unknown type. */
unsigned op_removed_types(unsigned target, unsigned removal, struct wire *payload);
/* Starts a section of sh->recording.ops under a tag: a partition, or BH_PARTITIONS for a
 * message. */
struct buf *op_begin_tagged(struct replica *r, uint16_t tag);
/* Added to a tag if the key had no metadata before the operation; for merge/prune_ops.c. */
enum { OP_TAG_BARE = 1 << 15 };
/* Added to a tag if the section is an effect (plain/effects.c). */
enum { OP_TAG_EFFECT = 1 << 14 };
enum { OP_TAG_FLAGS = OP_TAG_BARE | OP_TAG_EFFECT };

/* ---- retention.c ---- */

/* How long a shard keeps the history that only a late write of a peer would need (ADR 82): expired
 * keys, the stamps of patched ranges, and the reset counter parts of other nodes.
 *
 * While all members are connected, the watermarks decide. While the stable watermark stands still,
 * the shard *waits*. It stops waiting for the absent members, and is *dropping*, once it has waited
 * for peer-expire-hold, its data has grown by a share, or memory is short.
 */

void retention_init(struct replica *r);
/* Follows the clock, the watermarks and the memory in use. Sets sh->recording.reclaim_ms. */
void retention_update(struct replica *r);
/* Read WORKER_WATERMARKS, up to heard_ms, and WORKER_MEMBERS. */
void retention_on_watermarks(struct replica *r, struct wire *in);
void retention_on_members(struct replica *r, struct wire *in);

/* Returns true if a TTL has ended so recently that a peer's write to its value may be under way. */
bool retention_holds_ttl(const struct replica *r, uint64_t expire_ms);
/* Returns the stamp below which patched ranges are dropped. */
uint64_t retention_range_limit(const struct replica *r);
/* Returns true if a fully reset part, which its owner cannot be expected to remove, may go. */
bool retention_drops_part(const struct replica *r, unsigned partition, uint64_t dot);
/* Returns true if the partition has every write of this node's earlier epochs that a known member
 * has. */
bool retention_has_earlier_epochs(const struct replica *r, unsigned partition);
/* Returns true if a peer that knows this part of ours may drop it without our hearing of that. */
bool retention_doubts_part(const struct replica *r, uint64_t dot);
/* Returns true if the shard has caught up enough to write unordered ranges again. */
bool retention_may_rewrite(const struct replica *r, unsigned partition);

/* ---- scratch.c ---- */

/* Returns an empty buffer that lives until the object_type function returns, or until
 * replica_release() with a mark taken earlier. A loop takes its buffers first, or releases them. */
struct buf *replica_buffer(struct replica *r);
/* Returns three such buffers. */
struct part_dump part_dump_make(struct replica *r);
unsigned replica_mark(const struct replica *r);
void replica_release(struct replica *r, unsigned mark);

/* Returns how much a step of a long task should handle. */
uint64_t replica_piece_bytes(const struct replica *r);

/* ---- sweep ---- */

/* One sample of the search for metadata that is no longer needed. */

struct sweep {
	uint64_t random; /* where to begin inside a large value */
	uint64_t seen, removed;
	uint64_t rewritten_bits;
};

#endif
