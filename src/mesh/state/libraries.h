/* The state of sync/libraries.c. */
#ifndef BULKHEAD_MESH_STATE_LIBRARIES_H
#define BULKHEAD_MESH_STATE_LIBRARIES_H

#include "bulkhead/crdt/library.h"

struct peer_link;

struct known_library {
	struct buf name;
	struct library_state state;
	struct buf body;  /* the notice, if it is present */
	uint64_t changed; /* the value of `changes` that it got its state at */
	uint64_t holders; /* a bit for each shard that has offered this state or a newer one */
	/* A newer state that a peer was asked for. */
	struct library_state awaited;
	const struct peer_link *source; /* NULL: none */
};

struct link_libraries {
	uint64_t offered; /* up to this change */
	bool has_sent_end, has_received_end;
};

struct known_libraries {
	struct known_library *entry; /* by name */
	size_t count, capacity;
	uint64_t changes;
	uint64_t retry_us;
	bool is_collected; /* the table has had all libraries of one worker */
	uint64_t lacking;  /* a bit for each shard that lacks a library; as of the last tick */
};

#endif
