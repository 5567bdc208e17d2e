/* The state of sync/definitions.c and sync/definition_acks.c. */
#ifndef BULKHEAD_MESH_STATE_DEFINITIONS_H
#define BULKHEAD_MESH_STATE_DEFINITIONS_H

#include "bulkhead/crdt/definition.h"
#include "bulkhead/mesh/mesh.h"

struct peer_link;

struct known_definition {
	enum definition_kind kind;
	struct buf name;
	struct definition_state state;
	struct buf body;  /* the notice, if it is present */
	uint64_t changed; /* the value of `changes` that it got its state at */
	uint64_t holders; /* a bit for each holder that has offered this state or a newer one */
	uint64_t passes, passed_us; /* of this state to the supervisor */
	/* A newer state that a peer was asked for. */
	struct definition_state awaited;
	const struct peer_link *source; /* NULL: none */
};

struct link_definitions {
	uint64_t offered; /* up to this change */
	bool has_sent_end, has_received_end;
};

struct known_definitions {
	struct known_definition *entry; /* by name */
	size_t count, capacity;
	uint64_t changes;
	uint64_t retry_us;
	bool is_in_supervisor; /* which holds this kind */
	uint64_t passed;       /* to it, up to this change */
	bool is_collected;     /* the table has had all definitions of one holder */
	uint64_t lacking; /* a bit for each holder that lacks a definition; as of the last tick */
};

struct definition_acks {
	struct definition_position collected; /* the tables have this node's changes up to here */
	uint64_t polled_stamp;                /* the libraries' position once no poll is left */
	unsigned polls_left;
	uint64_t poll_us; /* the next poll counts if it is not sent earlier */
};

struct link_definition_acks {
	struct definition_position asked, held, syncing, durable;
	uint64_t question, asked_us; /* the number of this node's last one, and when it was sent */
	uint64_t durable_request;    /* for `syncing` */
	uint64_t requested;          /* the number of the peer's open question; 0: none */
};

#endif
