/* Streams, for looking: entries in the order of their ids, and groups of consumers. Changes are in
 * mutate_stream.h.
 *
 *   stream ── nodes: first id → node          groups, by name ── group
 *               node: names | entry | entry …                     ├ pending: id → pending
 *                                                                 └ consumers, by name ── consumer
 *                                                                     └ pending: its part of them
 *
 * A node holds its entries one after the other as Redis' listpacks for streams do: elements of
 * packs (pack.h), an entry being
 *
 *   flags | ms and seq as differences to the node's first id | (number of fields | name | value …)
 *   or, if the names are the node's, value … | number of elements before this one
 *
 * What a listpack has in front of its entries lies in the node's header here, so that appending
 * changes the header and nothing else that was alive. It is no struct pack, because an entry may
 * have more fields than a pack can count. A removed entry is marked; a node goes with its last one.
 *
 * Worker only; nothing here changes anything.
 */
#ifndef BULKHEAD_TYPES_STREAM_STORE_STREAM_H
#define BULKHEAD_TYPES_STREAM_STORE_STREAM_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/store/effect.h"
#include "bulkhead/store/entry.h"
#include "bulkhead/store/otree.h"
#include "bulkhead/store/pack.h"

struct stream_idmp;

/* Most bytes of names and values of one entry, as elements: what an effect can carry. */
#define STREAM_ENTRY_BYTES_MAX (512ull << 20)
#define STREAM_ID_MIN ((struct stream_id){ 0, 0 })
#define STREAM_ID_MAX ((struct stream_id){ UINT64_MAX, UINT64_MAX })
/* Of a group: how many entries it has read is not known. */
#define STREAM_READ_UNKNOWN (-1)
/* Of a consumer: it was never given anything. */
#define STREAM_NEVER_ACTIVE (-1)

/* Entries that XNACK has released belong to the consumer of this name, which clients are not shown.
 * Their time of delivery is 0. Part of files (ADR 88). */
#define STREAM_RELEASED_NAME "(released by XNACK)"
#define STREAM_RELEASED \
	((struct stream_name){ (const uint8_t *)STREAM_RELEASED_NAME, \
			       sizeof(STREAM_RELEASED_NAME) - 1 })

enum stream_state {
	STREAM_ALIVE,
	STREAM_BUILDING, /* all of it is new in this transaction, and no key holds it yet */
	STREAM_SHED,     /* being taken apart */
};

/* What replication has found out about a group's position (crdt/stream_groups.c). It is not
 * logged, and it is forgotten when the position changes or the stream's last id falls below it. */
enum stream_standing {
	STANDING_UNCHECKED,
	STANDING_QUIET,   /* neither appending nor removing entries can move it */
	STANDING_WAITING, /* it is one below an entry, and moves on if that is removed */
};

/* What trees map ids to: nodes by their first id, pending entries. */
struct stream_item {
	struct stream_id id;
	void *ptr;
};

struct stream_node {
	uint32_t bytes;       /* of data */
	uint32_t names_bytes; /* of the names in front, */
	uint32_t names;       /* and their number */
	uint32_t live, dead;  /* entries; those that were removed */
	uint32_t pad0;
	uint8_t data[];
};
_Static_assert(sizeof(struct stream_node) == 24, "header");

struct stream {
	void *head[2]; /* struct value_head */
	uint64_t length;
	struct stream_id last; /* largest id ever */
	uint64_t added;        /* entries ever */
	struct stream_id max_deleted;
	uint32_t state;           /* enum stream_state */
	uint32_t quiet_groups;    /* with STANDING_QUIET */
	struct otree nodes;       /* struct stream_item, of struct stream_node */
	struct otree groups;      /* struct stream_group * */
	struct stream_idmp *idmp; /* stream_idmp.h; NULL until it is used */
};

struct stream_group {
	void *head[2];         /* struct value_head */
	struct stream_id last; /* that was delivered */
	int64_t entries_read;  /* or STREAM_READ_UNKNOWN */
	uint32_t state;
	uint32_t standing;      /* enum stream_standing */
	struct otree pending;   /* struct stream_item, of struct stream_pending */
	struct otree consumers; /* struct stream_consumer * */
	/* struct stream_delivery: of all pending entries, or empty until stream_group_index(). */
	struct otree deliveries;
	uint64_t last_order; /* of its pending entries */
	uint32_t name_len;
	uint8_t name[];
};

struct stream_consumer {
	int64_t seen_ms, active_ms; /* active: or STREAM_NEVER_ACTIVE */
	struct otree pending;       /* its part of the group's */
	uint32_t name_len;
	uint8_t name[];
};

/* An entry that was delivered and not acknowledged. */
struct stream_pending {
	uint64_t time_ms; /* of the last delivery */
	uint64_t count;   /* of deliveries */
	struct stream_consumer *consumer;
	uint64_t order; /* among deliveries of the same millisecond; not logged */
};

/* A pending entry's place in the order in which XREADGROUP CLAIM takes them. */
struct stream_delivery {
	uint64_t time; /* 0 if it is released, else time_ms + 1 */
	uint64_t order;
	struct stream_id id;
};

/* A name to look for. */
struct stream_name {
	const uint8_t *bytes;
	uint32_t len;
};

extern const struct otree_type stream_item_type, stream_group_type, stream_consumer_type,
	stream_delivery_type;

int stream_id_compare(struct stream_id a, struct stream_id b);
/* The next id, the one before; false if there is none. */
bool stream_id_increment(struct stream_id *id);
bool stream_id_decrement(struct stream_id *id);
/* The id that spells a stamp: its time, then its counter and node id. And the inverse. */
struct stream_id stream_id_of_stamp(uint64_t stamp);
uint64_t stream_id_stamp(struct stream_id id);

static inline struct stream *stream_of(const struct entry *e)
{
	return entry_value(e);
}

/* ---- entries ---- */

struct stream_entry {
	struct stream_id id;
	uint64_t fields;
	const uint8_t *names; /* of the node; NULL: they lie between the values */
	const uint8_t *values;
	uint64_t bytes;           /* of names and values, at most */
	struct stream_node *node; /* that holds it */
	const uint8_t *at;        /* its first element */
};

/* The next name and value of the entry; to be called `fields` times. */
void stream_entry_pair(struct stream_entry *e, const uint8_t **ret_name, const uint8_t **ret_value);
/* Instead of that: replaces `out` with all names and values in turn, as elements. */
void stream_entry_copy_fields(struct stream_entry *e, struct buf *out);

/* A way through the entries from one id to another, both included. Good until the stream is
 * changed. */
struct stream_walk {
	struct otree_pos node; /* the end: nothing is left */
	const uint8_t *at;     /* in there, where to go on; NULL: at its begin (or end) */
	struct stream_id low, high;
	bool is_backward;
};
void stream_walk_init(struct stream_walk *w, const struct stream *s, struct stream_id low,
		      struct stream_id high, bool is_backward);
bool stream_walk_next(struct stream_walk *w, struct stream_entry *ret);

bool stream_find(const struct stream *s, struct stream_id id, struct stream_entry *ret);
bool stream_has_entry(const struct stream *s, struct stream_id id);
/* Of the first and last entry; 0-0 if there is none. */
struct stream_id stream_first_id(const struct stream *s);
struct stream_id stream_last_id(const struct stream *s);

/* How far a stream is to be trimmed. */
struct stream_trim {
	bool by_id;         /* else by length */
	bool is_whole_only; /* whole nodes only */
	uint64_t length;    /* that may stay */
	struct stream_id min;
	uint64_t limit; /* most entries to remove, 0: any number */
};
/* How many of the oldest entries go. */
uint64_t stream_trim_count(const struct stream *s, const struct stream_trim *t);

/* The same for DELREF and ACKED, which trim within a node even if is_whole_only is set. With
 * `keeps_referenced`, entries may go behind one that stays: their ids are appended to `later`. */
uint64_t stream_trim_select(const struct stream *s, const struct stream_trim *t,
			    bool keeps_referenced, struct buf *later);

/* ---- groups ---- */

#define STREAM_EACH_GROUP(g, s) \
	for (struct otree_pos g##_pos = otree_first(&(s)->groups); \
	     !otree_is_end(g##_pos) && \
	     ((g) = *(struct stream_group **)otree_item(&stream_group_type, g##_pos)) != NULL; \
	     g##_pos = otree_next(g##_pos))

static inline struct stream_name stream_group_name(const struct stream_group *g)
{
	return (struct stream_name){ g->name, g->name_len };
}

static inline struct stream_name stream_consumer_name(const struct stream_consumer *c)
{
	return (struct stream_name){ c->name, c->name_len };
}

int stream_name_compare(struct stream_name a, struct stream_name b);
/* Is it the consumer that holds released entries? */
bool stream_consumer_is_released(const struct stream_consumer *c);
/* Has a group not read the id yet; has one not read or not acknowledged it? */
bool stream_is_unread(const struct stream *s, struct stream_id id);
bool stream_is_referenced(const struct stream *s, struct stream_id id);

struct stream_group *stream_group_find(const struct stream *s, struct stream_name name);
struct stream_consumer *stream_consumer_find(const struct stream_group *g, struct stream_name name);
struct stream_pending *stream_pending_find(const struct stream_group *g, struct stream_id id);
/* For both, `first` is stream_first_id(). Is an entry known to have been removed behind the first
 * one and at the id or behind it? Then counting by ids fails. */
bool stream_has_gap(const struct stream *s, struct stream_id first, struct stream_id from);
/* How many entries were ever added up to the id; STREAM_READ_UNKNOWN if that cannot be told. */
int64_t stream_entries_up_to(const struct stream *s, struct stream_id first, struct stream_id id);

/* ---- as effects ---- */

/* What makes a stream elsewhere hold the same, told piece by piece: all entries in their order, the
 * ids, the idempotency records, each group with its consumers, its pending entries. `base` has
 * everything but the kind, the scope and the fields of the kind. */
void stream_tell_entry(struct effect_sink *to, const struct effect *base, struct stream_entry *e,
		       struct buf *scratch);
void stream_tell_ids(struct effect_sink *to, const struct effect *base, const struct stream *s);
void stream_tell_group(struct effect_sink *to, const struct effect *base,
		       const struct stream_group *g);
void stream_tell_pending(struct effect_sink *to, const struct effect *base,
			 const struct stream_group *g, const struct stream_item *item);
/* All that follows the entries. */
void stream_tell_rest(struct effect_sink *to, const struct effect *base, const struct stream *s);
/* The effect is about the group, and about a consumer of it unless that is NULL. */
void stream_tell_whose(struct effect *effect, const struct stream_group *g,
		       const struct stream_consumer *c);

static inline struct stream_group *stream_group_at(struct otree_pos pos)
{
	return *(struct stream_group **)otree_item(&stream_group_type, pos);
}

static inline struct stream_consumer *stream_consumer_at(struct otree_pos pos)
{
	return *(struct stream_consumer **)otree_item(&stream_consumer_type, pos);
}

#endif
