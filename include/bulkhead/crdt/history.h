/* The successor's history stands (ADR 159): what workers and gossip share.
 *
 * After a failover the new primary adds its *term* to each partition's vector, before its first
 * write. The term is a span under a reserved node id, so deltas, states, reports and files carry it
 * like any other, also through releases that do not know it.
 *
 * A vector is *late* if it has a lower term than another, and writes that the other lacks. Those
 * are the *unsent writes* of a former primary. That node lists them from its WAL, the primary
 * judges them, and only then does it merge that node's state.
 *
 *   write:  order varint | sequence varint | partition u8 | database u8 | type u8 | action u8 |
 *           flags varint | member u64 | identity u64 | key, detail and commands as byte strings
 *
 * Pure; any process. The decoder trusts nothing.
 */
#ifndef BULKHEAD_CRDT_HISTORY_H
#define BULKHEAD_CRDT_HISTORY_H

#include "bulkhead/crdt/delta.h"

/* A cluster that has a member with this id marks no terms. */
enum { TERM_NODE_ID = 4077 };
/* Set in a term that was marked only after its primary had written. */
enum { TERM_IS_RETROACTIVE = 1 };
#define TERM_MAX (1ull << 45)

/* `term` is 1 … TERM_MAX. */
struct span term_span(uint64_t term);
/* Return 0 if there is no term. */
uint64_t span_term(const struct span *s);
uint64_t vector_term(const struct vector *v);
/* Returns true if `v` is late for a node that has `history`. A vector that shares no write with
 * that is of another dataset, and never late. */
bool vector_is_late(const struct vector *v, const struct vector *history);

/* Two actions on one key or member conflict unless both add or both remove. */
enum write_action { ACTION_SET, ACTION_ADD, ACTION_REMOVE, ACTION__COUNT };

enum write_flag {
	WRITE_OF_MEMBER = 1,        /* the action is on the member, and adds to the key */
	WRITE_PUSHES = 2,           /* at an end of a list; detail: the element's dot u64 */
	WRITE_TAKES = 4,            /* a client's removal of what the primary may have too */
	WRITE_IN_GROUP = 8,         /* progress of consumers; detail: an id as 2 u64, the group */
	WRITE_DELIVERS = 16,        /* in a group: the entry with that id */
	WRITE_ACKNOWLEDGES = 32,    /* likewise */
	WRITE_APPENDS = 64,         /* a stream's entry; detail: its id */
	WRITE_LACKS_COMMANDS = 128, /* they were too long to be sent */
	WRITE_BY_VALUE = 256,       /* the key's value is saved instead of its commands */
	/* Set by the primary's gossip. */
	WRITE_MOVES = 512,        /* it takes, and its transaction may put that elsewhere */
	WRITE_IS_REJECTED = 1024, /* its transaction is saved instead of merged */
	WRITE_IS_PART = 2048,     /* its transaction writes other partitions too */
};

enum { WRITE_ANY_TYPE = 255 };

/* One change to a key. The writes of a transaction have the same order and sequence. Sorted by
 * those, the transactions on each key are in the order in which they ran. */
struct unsent_write {
	uint64_t order, sequence;
	unsigned partition, db, type, flags;
	enum write_action action;
	uint64_t member;   /* the part of the key that it changes: crdt/history/touched.h */
	uint64_t identity; /* with the key, the same in each list of one node */
	struct slice key, detail;
	struct slice commands; /* RESP that repeats the change */
};

void unsent_write_put(struct buf *out, const struct unsent_write *w);
/* Returns false at the end, or with `in` marked as malformed. */
bool unsent_write_next(struct wire *in, struct unsent_write *ret);

/* What the primary says of each partition when it asks for the list. A node's shards step down and
 * report one by one, so a transaction may have a part where the primary cannot judge yet. */
enum unsent_question { ASKED_NOT, ASKED, ASKED_IF_LATE };

/* How much a list of unsent writes covers, from best to worst. */
enum unsent_extent {
	UNSENT_ALL,
	UNSENT_LATEST,  /* a checkpoint may have replaced earlier ones */
	UNSENT_UNKNOWN, /* any may be missing */
	UNSENT_FLUSH,   /* one is a flush, which is never applied */
	UNSENT_UNASKED, /* no list: an ASKED_IF_LATE partition is late, so the case begins again */
	UNSENT_PENDING, /* the worker's answer while it opens its files: ask again */
	UNSENT_TRUSTED, /* the driver cannot save them; they merge as concurrent writes */
};

/* A *stray* is a key that a late state changes although no listed write explains that. The
 * transactions are unknown then, so all unsent writes count as one. What a worker does at a
 * merge: */
enum stray_rule {
	STRAYS_SURVEY, /* only looks for them */
	STRAYS_ACCEPT, /* merges unless one conflicts */
	STRAYS_SAVE,   /* reports them, and then merges and restores them */
};

/* What it has found, from best to worst. */
enum stray_finding { FOUND_UNTRIED, FOUND_NO_STRAY, FOUND_HARMLESS_STRAYS, FOUND_CONFLICT };

#endif
