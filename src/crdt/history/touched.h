/* What a shard's partitions were written since a failover. */
#ifndef BULKHEAD_CRDT_HISTORY_TOUCHED_H
#define BULKHEAD_CRDT_HISTORY_TOUCHED_H

#include "bulkhead/crdt/history.h"
#include "bulkhead/store/intent.h"
#include "replica-local.h"

/* A member is one of these, or else an odd hash. */
enum {
	MEMBER_NONE = 0,    /* the key itself */
	MEMBER_ELEMENT = 2, /* of a list: any that both primaries may have */
	MEMBER_RANGE = 4,   /* INTENT_RANGE */
	MEMBER_INTENDED =
		6,      /* counts as removed by each intent that the key's stamp may not show */
	MEMBER_TTL = 8, /* only in an unsent write, whose action is on the key */
	MEMBER_LAST_ID = 10,  /* of a stream: XSETID */
	MEMBER_LIMITS = 12,   /* XCFGSET */
	MEMBER_CONSUMER = 14, /* any of a stream's consumers */
};

/* The partition's vector, which had `before` as its term, has got a later one. */
void touched_begin(struct replica *r, unsigned partition, uint64_t before, uint64_t term);
/* For each operation (object/op.h) of an own or a merged delta, while r->touched is not NULL. */
void touched_note(struct replica *r, unsigned partition, struct slice op);
/* Adds an operation that carries the intent, if the partition is being recorded. */
void touched_record_intent(struct replica *r, unsigned db, const struct key *k,
			   const struct intent *intent);
/* The partition has got writes without their operations. */
void touched_lose_track(struct replica *r, unsigned partition);
/* Frees the record once no late write can arrive. */
void touched_maintain(struct replica *r);
void touched_free(struct replica *r);

/* Returns true if the record has all writes that a node with this late vector has missed. */
bool touched_is_complete(const struct replica *r, unsigned partition, const struct vector *late);
/* Returns true if a client has acknowledged the entry of a WRITE_DELIVERS while it was not pending.
 * It may miss one, but does not err otherwise. */
bool touched_was_acknowledged(const struct replica *r, const struct unsent_write *w);

/* The next two are for a complete record. */

bool touched_was_flushed(const struct replica *r, unsigned partition, unsigned db);
/* Returns true if an action on the key, or with `member` not 0 on that member, may conflict with a
 * recorded one. Only removals count for a key that `is_absent`. */
bool touched_conflicts(const struct replica *r, const struct unsent_write *w, uint64_t member,
		       enum write_action action, bool is_absent);

/* Returns the member that an intent or a write names; `group` is empty if the unit has none. */
uint64_t touched_member(enum intent_unit unit, struct slice group, struct slice name);

#endif
