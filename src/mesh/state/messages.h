/* The state of sync/messages.c. */
#ifndef BULKHEAD_MESH_STATE_MESSAGES_H
#define BULKHEAD_MESH_STATE_MESSAGES_H

#include "bulkhead/ipc/shardpage.h"

/* The messages that this node holds for a peer. */
struct peer_messages {
	uint64_t until_us;                /* 0: it holds none */
	uint64_t term;                    /* strong mode: in which they were published */
	uint64_t position[BH_SHARDS_MAX]; /* of the first one, in each backlog */
};

struct link_messages {
	uint64_t asked, confirmed; /* numbers of this node's requests */
	uint64_t requested;        /* and of the peer's */
	bool is_answered;          /* that request, or on a new link the one before it */
	bool is_withheld;          /* the peer holds messages for this node */
};

/* This node's own pause. */
struct messages {
	bool is_paused;
	bool follows_switch; /* this process was started in a pause */
	uint64_t first_term; /* strong mode: the first that it has led since, or 0 */
	enum {
		MESSAGES_SETTLED,
		MESSAGES_ASKED,
		MESSAGES_IN_ROUND,
		MESSAGES_UNCOMMITTED,
		MESSAGES_IN_WORKERS
	} stage;
	uint64_t number, asked_us;
	uint64_t end[BH_SHARDS_MAX];       /* of each backlog at the pause */
	uint64_t round, cut_index, fed_us; /* what the last three stages wait for */
};

#endif
