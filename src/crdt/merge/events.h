/* Raises the keyspace events of a peer's writes. */
#ifndef BULKHEAD_CRDT_MERGE_EVENTS_H
#define BULKHEAD_CRDT_MERGE_EVENTS_H

#include "object/object.h"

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

#endif
