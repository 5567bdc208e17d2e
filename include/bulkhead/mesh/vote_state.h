/* What a node saves in strong mode (ADR 97). Plain data; any process. */
#ifndef BULKHEAD_MESH_VOTE_STATE_H
#define BULKHEAD_MESH_VOTE_STATE_H

#include "bulkhead/ipc/cut.h"

enum {
	VOTERS_MIN = 3,
	VOTERS_MAX = 7,
	VOTERS_ROOM = VOTERS_MAX + 1, /* while one is replaced */
};

/* The members whose majority elects and commits. The higher term wins, then the version. */
struct voters {
	uint64_t term;      /* of the last primary that had them; 0: the cluster is not founded */
	uint64_t version;   /* counts changes */
	uint64_t loss_term; /* the latest that may have begun without some committed writes */
	uint64_t count;
	uint16_t id[VOTERS_ROOM]; /* ascending, then 0 */
};

/* What a node may have lost, from most to least. The numbers are part of the peer protocol and the
 * file. */
enum recovery_state {
	RECOVERING_VOTES,  /* its term and vote, and writes too */
	RECOVERING_WRITES, /* writes that it acknowledged */
	RECOVERED,
};

/* Raft's persistent state, apart from the log. */
struct vote_state {
	uint64_t term;        /* it takes part in no earlier one */
	uint32_t vote;        /* whom it voted for or follows in that term; 0: nobody */
	uint32_t recovery;    /* enum recovery_state */
	uint64_t is_volatile; /* a release up to 0.4.0 has acknowledged unsynced cuts */
	struct cut_id floor;  /* a node that starts with less has lost writes */
	struct voters voters;
};

#endif
