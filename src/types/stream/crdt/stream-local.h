/* The parts of a replicated stream, which stream.c puts together. */
#ifndef BULKHEAD_TYPES_STREAM_CRDT_STREAM_LOCAL_H
#define BULKHEAD_TYPES_STREAM_CRDT_STREAM_LOCAL_H

#include "object/object.h"
#include "types/stream/crdt/stream_object.h"
#include "types/stream/store/mutate_stream.h"
#include "object/object-local.h"

struct stream_idmp_facts;

/* Keys in HIDDEN_DERIVED. The numbers are part of files. */
enum stream_part {
	STREAM_VERSIONS,
	STREAM_MARKS,
	STREAM_RECORDS, /* + enum record_table */
	STREAM_LIMITS = 4,
	STREAM_LIMITS_USED,
	STREAM_IDMP_LOSERS,
};

/* An operation is its kind, one byte, and these fields. */
enum stream_op {
	OP_ADD,         /* head, whose last id is the entry's | fields */
	OP_DELETE,      /* head | id */
	OP_SET_ID,      /* head */
	OP_DEFINE,      /* head | state of one group */
	OP_GROUP,       /* state of one group */
	OP_TRIM,        /* lowest id | highest id */
	OP_RECORD,      /* group | table u8 | raises an event u8 | name | record; since version 3 */
	OP_IDMP_LIMITS, /* head | limits, which remove the records; likewise */
	OP_IDMP_PUT,    /* head | limits | idempotency record; likewise */
	OP_IDMP_REMOVE, /* producer | idempotent id; likewise */
};

/* A stream during one call of an object_type function. */
struct replicated_stream {
	struct object *o;
	const struct vector *seen; /* by the partition, before the open transaction */
	struct stream_edit data;
	struct buf *heads; /* struct stream_head, by ascending dot */
	unsigned derived_db;
	struct key versions_key, marks_key;
	bool may_lack_heads; /* of entries that a state sync has brought ahead of them */
	/* What the call has done to entries, for the groups to follow. */
	bool has_added, has_removed;
	struct stream_id last_before, lowest_added, lowest_removed, highest_removed;
};

static inline bool stream_id_is_below(struct stream_id a, struct stream_id b)
{
	return stream_id_compare(a, b) < 0;
}

static inline struct stream_id stream_id_max(struct stream_id a, struct stream_id b)
{
	return stream_id_is_below(a, b) ? b : a;
}

static inline struct key stream_part_key(const struct replicated_stream *s, enum stream_part part)
{
	return object_derive_key(s->o, part, replica_buffer(s->o->r));
}

static inline void stream_part_drop(const struct replicated_stream *s, enum stream_part part)
{
	const struct key k = stream_part_key(s, part);
	object_drop(s->o, s->derived_db, &k);
}

static inline struct stream_name stream_name_of(struct slice name)
{
	return (struct stream_name){ name.ptr, (uint32_t)name.len };
}

static inline void wire_put_stream_id(struct buf *out, struct stream_id id)
{
	wire_put_varint(out, id.ms);
	wire_put_varint(out, id.seq);
}

static inline struct stream_id wire_stream_id(struct wire *in)
{
	struct stream_id id = { .ms = wire_varint(in) };
	id.seq = wire_varint(in);
	return id;
}

/* ---- stream_heads.c ---- */

/* A node's latest write to the stream. */
struct stream_head {
	uint64_t dot;
	struct stream_id last, max_deleted; /* of the stream, as that node saw it */
	uint64_t added;                     /* that node's share of entries-added */
};

struct stream_head wire_stream_head(struct wire *in, uint64_t dot);

void stream_heads_load(struct replicated_stream *s);
/* There must be a head. */
void stream_heads_store(struct replicated_stream *s);
/* Returns the head for a local write that changes none of its fields. */
struct stream_head stream_heads_next(const struct replicated_stream *s);
/* Stores a head in place of those that `seen` covers (NULL: all): its node's, or every node's. */
void stream_heads_replace(struct replicated_stream *s, const struct stream_head *head,
			  const struct vector *seen, bool of_every_node);
/* Begins a local operation. Also stores the head, if the kind has one. */
struct buf *stream_op_begin(struct replicated_stream *s, enum stream_op kind,
			    const struct stream_head *head);
/* Sets the value's last id, max deleted id and entries-added. Returns true if one changed. */
bool stream_heads_show(struct replicated_stream *s);
/* Returns an id above which `seen` covers every entry. */
struct stream_id stream_heads_last_unseen(const struct replicated_stream *s,
					  const struct vector *seen);
void stream_heads_dump(const struct replicated_stream *s, struct buf *out);
bool stream_heads_merge(struct replicated_stream *s, struct slice state, const struct sides *sides);

/* ---- stream_entries.c; false: a peer's bytes are malformed ---- */

/* A client has added an entry, or removed all entries of a range. */
void stream_entries_record_add(struct replicated_stream *s, struct stream_id id);
void stream_entries_record_remove(struct replicated_stream *s, struct stream_id low,
				  struct stream_id high);
bool stream_entries_add(struct replicated_stream *s, struct stream_id id, uint64_t dot,
			struct slice fields);
void stream_entries_remove(struct replicated_stream *s, struct stream_id low, struct stream_id high,
			   const struct vector *seen);
/* Replaces `out` with the dots of an existing entry, as 64-bit words. */
void stream_entries_dots(const struct replicated_stream *s, struct stream_id id, struct buf *out);
void stream_entries_dump(const struct replicated_stream *s, struct buf *out);
/* Adds a piece, from the id in the cursor on. Returns true after the last. */
bool stream_entries_digest(const struct replicated_stream *s, struct digest *d);
bool stream_entries_merge(struct replicated_stream *s, struct slice state,
			  const struct sides *sides);

/* Replaces `out` with the state of a range, which it narrows to one piece. */
void stream_entries_dump_piece(const struct replicated_stream *s, struct stream_id low,
			       struct stream_id *high, struct buf *out);
/* Returns the length of the fields in a state whose dots `seen` covers. */
uint64_t stream_entries_known_bytes(struct slice state, const struct vector *seen);
/* Merges the state of a range, and copies only a piece of the stream at a time. */
bool stream_entries_merge_range(struct replicated_stream *s, struct stream_id low,
				struct stream_id high, struct slice state,
				const struct sides *sides);

/* ---- stream_records.c ---- */

/* For a hash under a derived key. The first returns a copy of the field's value in a new buffer,
 * empty if there is none. The second removes the field if `value` is empty. */
struct buf *stream_field_load(const struct replicated_stream *s, const struct key *k,
			      struct slice field);
void stream_field_store(const struct replicated_stream *s, const struct key *k, struct slice field,
			struct slice value);

enum record_table { RECORD_CONSUMER, RECORD_PENDING, RECORD_TABLES };

/* The consumers and pending entries of one group. */
struct group_records {
	struct replicated_stream *s;
	struct slice name;
	struct stream_group *group; /* NULL: the value has none */
	struct slice generations;   /* 64-bit words */
	struct key key[RECORD_TABLES];
};

/* The generations are needed only to write and to merge. */
void stream_records_open(struct group_records *ret, struct replicated_stream *s, struct slice group,
			 struct slice generations);
void stream_records_drop(const struct group_records *g);
/* A client has changed or removed the consumer, or the pending entry. */
void stream_records_write_consumer(const struct group_records *g, struct slice name);
void stream_records_write_pending(const struct group_records *g, struct stream_id id);
/* Returns, in constant time, how many consumers and pending entries have no record. */
uint64_t stream_records_unshared(const struct group_records *g);
/* Writes those of the consumers, and of at most `limit` pending entries. */
void stream_records_share(const struct group_records *g, uint64_t limit);
/* A client has begun a new generation: writes all records again. */
void stream_records_renew(const struct group_records *g);
/* A merge has ended a generation: removes the versions that have no other. */
void stream_records_prune(const struct group_records *g);
/* Takes the fields of OP_RECORD after the group. */
bool stream_records_apply(const struct group_records *g, struct op *op);
/* Appends nothing if there are no records. */
void stream_records_dump(const struct group_records *g, struct buf *out);
bool stream_records_merge(const struct group_records *g, const struct slice tables[RECORD_TABLES],
			  const struct sides *sides);
/* Adds a piece, from the cursor's `at` on. Returns true after the last. */
bool stream_records_digest(const struct group_records *g, enum record_table table,
			   struct digest *d);

/* ---- stream_limits.c; `part` is STREAM_LIMITS or STREAM_LIMITS_USED ---- */

void stream_limits_put(struct buf *out, const struct stream_idmp_facts *f);
/* `seen` is NULL for this node's own bytes. */
bool stream_limits_read(struct wire *in, const struct vector *seen, struct stream_idmp_facts *ret);
/* Returns a copy of the register in a new buffer. */
struct slice stream_limits_load(const struct replicated_stream *s, enum stream_part part);
/* Adds a version in place of those that `seen` covers (NULL: all). */
void stream_limits_write(struct replicated_stream *s, enum stream_part part,
			 const struct stream_idmp_facts *limits, const struct vector *seen);
bool stream_limits_merge(struct replicated_stream *s, enum stream_part part, struct slice versions,
			 const struct sides *sides);
/* Returns true if a client set the limits before version 3, and they have yet to be sent. */
bool stream_limits_are_unshared(const struct replicated_stream *s);
/* Gives the value the limits that the registers say, or takes them away. */
void stream_limits_show(struct replicated_stream *s);

/* ---- stream_idmp.c ---- */

/* A client's write has set the limits, added a record, or removed one. */
void stream_idmp_send(struct replicated_stream *s, const struct effect *e);
/* Sends what this node has kept to itself before version 3. */
void stream_idmp_share(struct replicated_stream *s);
bool stream_idmp_apply(struct replicated_stream *s, enum stream_op kind, struct op *op);
/* Appends nothing if peers need nothing. */
void stream_idmp_dump(const struct replicated_stream *s, struct buf *out);
bool stream_idmp_merge(struct replicated_stream *s, struct slice state, const struct sides *sides);

/* ---- stream_groups.c ---- */

void stream_groups_open_records(struct replicated_stream *s, struct slice name,
				struct group_records *ret);
/* Removes the marks and records of all groups. */
void stream_groups_drop(struct replicated_stream *s);
/* A client has created, repositioned or destroyed the group. */
void stream_groups_define(struct replicated_stream *s, struct slice name);
/* The group has reached or acknowledged the id: adds its progress to its state. Returns false if it
 * has no state yet or, before version 3, if an entry up to the id is still pending. */
bool stream_groups_acknowledge(struct replicated_stream *s, struct slice name, struct stream_id id);
bool stream_groups_was_delivered(struct replicated_stream *s, struct slice name,
				 struct stream_id id);
/* Moves the group's position to just before the next entry that it has to deliver, and notes its
 * standing. */
void stream_groups_settle(struct replicated_stream *s, struct slice name);
/* Returns false, in constant time, if no group can have passed an entry that a client adds. */
bool stream_groups_may_be_ahead(const struct replicated_stream *s);
/* Repositions the groups after entries were added by peers, or removed. */
void stream_groups_follow(struct replicated_stream *s);
void stream_groups_dump_one(struct replicated_stream *s, struct slice name, struct buf *out);
bool stream_groups_merge_one(struct replicated_stream *s, struct slice name, struct slice state,
			     const struct sides *sides);
void stream_groups_dump(struct replicated_stream *s, struct buf *out);
void stream_groups_digest(const struct replicated_stream *s, const struct stream_group *g,
			  struct digest *d);
bool stream_groups_merge(struct replicated_stream *s, struct slice state,
			 const struct sides *sides);

/* Return a group of the value, by name or by rank; NULL if there is none. */
struct stream_group *stream_groups_find(const struct replicated_stream *s, struct slice name);
struct stream_group *stream_groups_at(const struct replicated_stream *s, uint64_t rank);

static inline struct slice slice_of_group(const struct stream_group *g)
{
	return (struct slice){ g->name, g->name_len };
}

#endif
