/* What a command meant, where its effects do not say so. A DEL that finds nothing has no effect,
 * yet a former primary's unsent write must not bring that key to life (ADR 183). Worker only, in
 * the open transaction.
 */
#ifndef BULKHEAD_STORE_INTENT_H
#define BULKHEAD_STORE_INTENT_H

#include "bulkhead/store/replicated.h"

enum intent_unit {
	INTENT_KEY,
	INTENT_MEMBER,   /* name: a field, a member or a list's value */
	INTENT_RANGE,    /* members that the command does not name */
	INTENT_ENTRY,    /* of a stream; name: its struct stream_id */
	INTENT_GROUP,    /* group */
	INTENT_CONSUMER, /* group and name */
	INTENT_PENDING,  /* group; name as for an entry */
};

struct intent {
	enum intent_unit unit;
	bool is_set; /* else the unit is meant to be gone */
	const void *group, *name;
	uint64_t group_len, name_len;
};

/* Returns true while a former primary may have unsent writes. */
static inline bool intent_is_wanted(const struct shard *sh)
{
	return replicated_is_recording(sh) && sh->recording.recorder->wants_intents(sh);
}

/* `k` is of this shard. */
static inline void intent_declare(struct shard *sh, unsigned db, const struct key *k,
				  const struct intent *intent)
{
	if (intent_is_wanted(sh))
		sh->recording.recorder->intended(sh, db, k, intent);
}

/* Before a key gets a whole value, which may be empty. `old` is what it holds. Without this, the
 * elements of a new key would read as additions to whatever another node has under its name. */
static inline void intent_replace(struct shard *sh, unsigned db, const struct key *k,
				  const struct entry *old)
{
	if (old == NULL && replicated_is_recording(sh))
		sh->recording.recorder->replaces_nothing(sh, db, k);
}

/* After a write of a string at `offset` that was meant for its end, wherever that is. */
static inline void intent_append(struct shard *sh, unsigned db, const struct key *k,
				 uint64_t offset)
{
	if (replicated_is_recording(sh))
		sh->recording.recorder->appended(sh, db, k, offset);
}

/* Declares that the changes since the last call are of this request, one of several that commit
 * together. Never fails. */
static inline void intent_end_request(struct shard *sh, unsigned number)
{
	if (replicated_is_recording(sh))
		sh->recording.recorder->ends_request(sh, number);
}

#endif
