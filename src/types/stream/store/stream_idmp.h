/* What a stream remembers for XADD IDMP: which entry a producer has added under which id (ADR 88).
 *
 * A record expires `duration_s` after the time in its entry's id. From then on it is not found, and
 * later additions to the stream remove it. Worker only; changes need the open transaction.
 */
#ifndef BULKHEAD_TYPES_STREAM_STORE_STREAM_IDMP_H
#define BULKHEAD_TYPES_STREAM_STORE_STREAM_IDMP_H

#include "types/stream/store/mutate_stream.h"

enum { STREAM_IDMP_DURATION_MAX_S = 86400, STREAM_IDMP_SIZE_MAX = 10000 };

/* The dot of the facts in the effect of mut_idmp_drop(). No write has it. */
#define STREAM_IDMP_GONE UINT64_MAX

/* Orders of records; what follows the first two fields only breaks ties. */
enum stream_idmp_order {
	IDMP_BY_NAME,     /* producer, idempotent id */
	IDMP_BY_PRODUCER, /* producer, entry */
	IDMP_BY_ENTRY,
	IDMP_ORDERS
};

struct stream_idmp_facts {
	uint64_t duration_s, max_size; /* the latter for each producer */
	uint64_t dot;                  /* of a write that set them; 0: peers are not told */
	uint64_t added, duplicates;    /* counters of this node */
};

struct stream_idmp {
	void *head[2]; /* struct value_head */
	struct stream_idmp_facts facts;
	uint64_t state; /* enum stream_state */
	struct otree records[IDMP_ORDERS];
};

/* A record. The names of a stored one are good until it is changed. */
struct stream_idmp_record {
	struct stream_name producer, iid; /* neither is empty */
	struct stream_id id;
	uint64_t dot; /* of the write; 0: peers are not told */
};

/* ---- looking ---- */

static inline bool stream_idmp_facts_are_valid(const struct stream_idmp_facts *f)
{
	return f->duration_s >= 1 && f->duration_s <= STREAM_IDMP_DURATION_MAX_S &&
	       f->max_size >= 1 && f->max_size <= STREAM_IDMP_SIZE_MAX;
}
/* The stream's facts, or the shard's defaults if it has none. `s` may be NULL. */
struct stream_idmp_facts stream_idmp_facts_of(const struct shard *sh, const struct stream *s);
/* Expired records count too, in these three. */
static inline uint64_t stream_idmp_count(const struct stream *s)
{
	return s->idmp != NULL ? s->idmp->records[IDMP_BY_NAME].count : 0;
}
struct stream_idmp_record stream_idmp_at(const struct stream *s, enum stream_idmp_order order,
					 uint64_t rank);
uint64_t stream_idmp_count_of(const struct stream *s, struct stream_name producer);
bool stream_idmp_has_expired(const struct shard *sh, const struct stream *s, struct stream_id id);
/* Finds the record with the names of `r`, expired or not. `s` may be NULL. */
bool stream_idmp_find(const struct stream *s, const struct stream_idmp_record *r,
		      struct stream_idmp_record *ret);
/* As stream_tell_ids(): the facts, then all records. */
void stream_tell_idmp(struct effect_sink *to, const struct effect *base, const struct stream *s);

/* ---- changing; the stream must exist ---- */

/* With `clears`, all records go, in constant time, and peers get the new limits. */
void mut_idmp_set(struct stream_edit *ed, const struct stream_idmp_facts *facts, bool clears);
/* Leaves the stream as if it had never used IDMP. */
void mut_idmp_drop(struct stream_edit *ed);
/* These two change one record and nothing else. The first needs facts, and replaces a record of the
 * same names; the second returns false if there is none. */
void mut_idmp_put(struct stream_edit *ed, const struct stream_idmp_record *r);
bool mut_idmp_remove(struct stream_edit *ed, const struct stream_idmp_record *r);
/* Puts the record, counts it, and removes the producer's oldest beyond the limit. */
void mut_idmp_add(struct stream_edit *ed, const struct stream_idmp_record *r);
/* Removes a few expired records: more than an XADD can add. */
void mut_idmp_expire(struct stream_edit *ed);

/* ---- building: the same as mut_idmp_set() and mut_idmp_put(), without effects ---- */

void stream_idmp_set(struct shard *sh, struct stream *s, const struct stream_idmp_facts *facts);
void stream_idmp_put(struct shard *sh, struct stream *s, const struct stream_idmp_record *r);

#endif
