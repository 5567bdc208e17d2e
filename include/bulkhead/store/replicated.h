/* What the store keeps for replication, and the hooks through which src/crdt records writes.
 * A standalone shard has none of it.
 *
 * Metadata lives in hidden databases, numbered from BH_DBS on, as ordinary values written by the
 * ordinary mutators. So undo, the WAL, checkpoints, resharding, lazy freeing and memory accounting
 * cover it with no code of their own. Each of a member's databases has one for each hidden_table.
 * Hidden keys are never counted, expired, evicted or announced, a flush takes them along, and their
 * partition is whatever `struct key` says, so that a name may be derived from a visible key's.
 *
 * A partition also has a second, staged set of all these databases, numbered from STAGED_DB on and
 * all hidden. State sync builds a peer's copy there, until mut_partition_adopt() makes it the
 * partition's own. Flushes of the visible databases leave it alone.
 *
 * Worker only. Functions named mut_ run in the open transaction.
 */
#ifndef BULKHEAD_STORE_REPLICATED_H
#define BULKHEAD_STORE_REPLICATED_H

#include "bulkhead/store/effect.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/vector.h"

/* These numbers grow with the types. Files and peers get the fixed ones of effect/codec.c. */
enum hidden_table {
	HIDDEN_SHADOW = 0, /* + type: a value hidden by one of another type */
	HIDDEN_META = HIDDEN_SHADOW + TYPE__COUNT,  /* + type: metadata, under the key's own name */
	HIDDEN_DERIVED = HIDDEN_META + TYPE__COUNT, /* more metadata, under derived names */
	HIDDEN_PATCHES, /* stamps of recently patched ranges of strings */
	HIDDEN__COUNT
};
enum { HIDDEN_DBS = BH_MEMBER_DBS * HIDDEN__COUNT, ALL_DBS = BH_DBS + HIDDEN_DBS };
enum { DERIVED_SUFFIX_BYTES = 1 + sizeof(uint64_t) }; /* of a derived name: a type and a number */
enum { STAGED_DB = 8192, STAGED_DBS_END = STAGED_DB + ALL_DBS };
enum { HIDDEN_SLOTS = 2 * HIDDEN_DBS + BH_MEMBER_DBS }; /* of replicated_partition.hidden */
_Static_assert((int)ALL_DBS <= (int)EFFECT_ALL_DBS && (int)EFFECT_ALL_DBS < (int)STAGED_DB,
	       "in order");

/* `db` is a visible database, or the staged counterpart of one. */
static inline unsigned hidden_db(unsigned db, unsigned table)
{
	return (db & STAGED_DB) + BH_DBS + db % STAGED_DB * HIDDEN__COUNT + table;
}

/* Returns the index of a hidden or staged database in replicated_partition.hidden. */
static inline unsigned hidden_slot(unsigned db)
{
	const unsigned own = db % STAGED_DB;
	if (own < BH_DBS)
		return 2 * HIDDEN_DBS + own;
	return (db < STAGED_DB ? 0 : HIDDEN_DBS) + own - BH_DBS;
}

static inline unsigned hidden_slot_count(const struct replicated_partition *p)
{
	return p->hidden != NULL ? HIDDEN_SLOTS - p->slots_omitted : 0;
}

/* Returns the keyspace of a hidden or staged database, or NULL. */
static inline struct keyspace *hidden_keyspace(const struct replicated_partition *p, unsigned db)
{
	return hidden_slot(db) < hidden_slot_count(p) ? p->hidden[hidden_slot(db)] : NULL;
}

/* Returns false for the visible databases that only a standalone node has. */
static inline bool db_is_replicated(unsigned db)
{
	return db < BH_MEMBER_DBS || db >= BH_DBS;
}

/* Returns the next database of a member: visible, hidden, staged, and STAGED_DBS_END at the end. */
static inline unsigned next_member_db(unsigned db)
{
	if (db % STAGED_DB == BH_MEMBER_DBS - 1)
		return (db & STAGED_DB) + BH_DBS;
	return db + 1 == ALL_DBS ? STAGED_DB : db + 1;
}

/* The same, but with all visible databases that the shard has used. */
static inline unsigned next_db(const struct shard *sh, unsigned db)
{
	if (db >= BH_DBS)
		return next_member_db(db);
	return db + 1 < shardpage_dbs(sh->page) ? db + 1 : BH_DBS;
}

/* Undoes hidden_db(), and leaves the databases that it takes as they are. */
static inline unsigned visible_db(unsigned db)
{
	unsigned own = db % STAGED_DB;
	return own < BH_DBS ? db : (db & STAGED_DB) + (own - BH_DBS) / HIDDEN__COUNT;
}

/* Returns true for a visible or shadow database, false for one with metadata. */
static inline bool db_holds_data(unsigned db)
{
	unsigned own = db % STAGED_DB;
	return own < BH_DBS || (own - BH_DBS) % HIDDEN__COUNT < HIDDEN_META;
}

static inline bool effect_is_of_idmp(const struct effect *e)
{
	return e->kind >= EFFECT_IDMP_SET && e->kind <= EFFECT_IDMP_REMOVE;
}

/* Returns true if the effect changes nothing that a client can see. */
static inline bool effect_is_hidden(const struct effect *e)
{
	return effect_visibility(e->kind) == EFFECT_HIDDEN ||
	       (e->db >= BH_DBS && e->db != EFFECT_ALL_DBS);
}

/* Bits of keyspace_root.membership; 0 on a standalone shard. Part of files. */
enum membership {
	MEMBERSHIP_BEGUN = 1,          /* writes get dots */
	MEMBERSHIP_CONVERTED = 2,      /* and so has all data from before */
	MEMBERSHIP_HAD_DATA = 4,       /* there was such data */
	MEMBERSHIP_VERSION_3 = 8,      /* it has had peers, and keeps what that protocol added */
	MEMBERSHIP_GROUPS_SHARED = 16, /* and peers were sent the pending entries from before */
	MEMBERSHIP_VERSION_4 = 32,     /* in the files of release 0.4.0; it has no effect */
	MEMBERSHIP_PLAIN = 64,         /* no partition is mergeable, so writes get no dots */
	MEMBERSHIP_SHED = 128,         /* and the metadata from before has been removed */
	MEMBERSHIP_ALL = 255,
};

unsigned replicated_membership(const struct shard *sh);

/* Returns true if some partition of the shard may have to merge concurrent writes (crdt/term.h).
 * Otherwise commands and mutators work as on a standalone node. */
static inline bool replicated_keeps_metadata(const struct shard *sh)
{
	const unsigned membership = replicated_membership(sh);
	return membership != 0 && !(membership & MEMBERSHIP_PLAIN);
}

/* Returns true if the shard keeps the records that version 3 of the peer protocol has added. A
 * member that has never had a peer does without them. */
static inline bool replicated_uses_version_3(const struct shard *sh)
{
	return (replicated_membership(sh) & MEMBERSHIP_VERSION_3) != 0;
}

/* Returns true if it does, and groups may still have state that only this node knows. */
static inline bool replicated_has_local_groups(const struct shard *sh)
{
	return (replicated_membership(sh) & (MEMBERSHIP_VERSION_3 | MEMBERSHIP_GROUPS_SHARED)) ==
	       MEMBERSHIP_VERSION_3;
}

/* Returns true if libraries replicate by name, each with a version (crdt/library.h). */
static inline bool replicated_merges_libraries(const struct shard *sh)
{
	return replicated_uses_version_3(sh) && !sh->recording.is_strong;
}

/* Sets MEMBERSHIP_VERSION_3 unless it is set. In the open transaction. */
void replicated_begin_version_3(struct shard *sh);
void mut_membership(struct shard *sh, unsigned membership, unsigned node_id);
struct effect replicated_membership_effect(const struct shard *sh);
void mut_cut(struct shard *sh, struct cut_id cut, bool is_partial);
struct effect replicated_cut_effect(const struct shard *sh);
/* Returns the membership of a shard that is made of two. A walk over its data is complete only if
 * it was in both. */
struct cluster_member replicated_join_members(struct cluster_member a, struct cluster_member b);

/* Returns the place of a hidden keyspace. The table may grow and move for it, but not again once a
 * staged database has had a place. In the open transaction. */
struct keyspace **replicated_hidden_make(struct shard *sh, unsigned db, unsigned partition);
/* Makes sure that the next mut_vector_add() allocates nothing. In the open transaction. */
void replicated_reserve_span(struct shard *sh, unsigned partition);
/* Returns the partition's vector, which may be empty; never NULL. Only its spans in use may be
 * read, and it moves when it grows. */
const struct vector *replicated_vector(const struct shard *sh, unsigned partition);
/* Adds a span to it. Returns false, with nothing changed, if the vector is full. */
bool mut_vector_add(struct shard *sh, unsigned partition, const struct span *s);
/* Returns the start of the epoch that this node's writes to the partition belong to. */
uint64_t replicated_epoch_start_ms(const struct shard *sh, unsigned partition);
/* Begins a new epoch in one partition. */
void mut_partition_epoch(struct shard *sh, unsigned partition, uint64_t epoch_start_ms);
/* Removes the partition's keys, metadata and vector, without telling peers or clients. */
void mut_partition_drop(struct shard *sh, unsigned partition);
/* Replaces the partition's keys and metadata with the staged ones, in constant time. */
void mut_partition_adopt(struct shard *sh, unsigned partition);
/* Returns true if the partition has a staged database, even an empty one. */
bool replicated_has_staged(const struct shard *sh, unsigned partition);
struct effect replicated_span_effect(const struct shard *sh, unsigned partition,
				     const struct span *s);
struct span replicated_span_of(const struct effect *e);

/* Tells src/crdt what effects alone do not. */
struct write_recorder {
	/* The next effect depends on the present state of the key `e` (NULL: absent), or of its
	 * element if `member` is not NULL: an increment, a patch, a new TTL or an expiry. */
	void (*before)(struct shard *sh, const struct entry *e, const void *member, uint64_t len);
	/* Returns true if peers get the partition's effects, although the shard keeps metadata. */
	bool (*is_plain)(struct shard *sh, unsigned partition);
	/* A collection was stored under a key that was absent. */
	void (*created)(struct shard *sh, unsigned db, const struct key *k);
	/* A read has changed when or how often the key was used. */
	void (*accessed)(struct shard *sh, unsigned db, const struct key *k, const struct entry *e);
	/* The number of subscribers may have changed. */
	void (*subscribed)(struct shard *sh, enum channel_kind kind, const void *name,
			   uint32_t len);
	/* A client has published a message. Returns false if it is too long for peers. */
	bool (*published)(struct shard *sh, enum channel_kind kind, const void *channel,
			  uint32_t channel_len, const void *message, size_t len);
	/* The transaction has operations in sh->recording.ops and is about to commit. */
	void (*prepare)(struct shard *sh);
	/* Its WAL frame, which is about to be appended, begins a section (log/cut.h). */
	void (*section_begun)(struct shard *sh, struct log_point point);
	/* It has committed, and no client can see that yet. */
	void (*committed)(struct shard *sh);
	/* Returns true if XREADGROUP must skip an entry above the group's last delivered id: a peer
	 * has consumed it, or it was delivered before a late entry moved that id back. */
	bool (*was_delivered)(struct shard *sh, unsigned db, const struct key *k, const void *group,
			      uint32_t group_len, struct stream_id id);
};

/* Returns true if writes are now recorded: they are a client's, not a merge's or metadata. */
static inline bool replicated_is_recording(const struct shard *sh)
{
	return __builtin_expect(sh->recording.recorder != NULL, 0) && sh->tx.fixed_stamp == 0;
}

/* The same, if they are also recorded in a form that merges. */
static inline bool replicated_records_merges(const struct shard *sh)
{
	return replicated_is_recording(sh) && replicated_keeps_metadata(sh);
}

static inline void replicated_before(struct shard *sh, const struct entry *e, const void *member,
				     uint64_t len)
{
	if (replicated_records_merges(sh))
		sh->recording.recorder->before(sh, e, member, len);
}

/* Declares that the next string patch writes only these bits of a bitmap. */
static inline void replicated_intend_bits(struct shard *sh, uint64_t first, uint64_t count)
{
	sh->recording.intent = (struct string_intent){ STRING_BITMAP, first, count };
}

/* Declares that the next string patch or fill updates so many bytes of a HyperLogLog. */
static inline void replicated_intend_hll(struct shard *sh, uint64_t bytes)
{
	sh->recording.intent = (struct string_intent){ .use = STRING_HLL, .bits = bytes * 8 };
}

#endif
