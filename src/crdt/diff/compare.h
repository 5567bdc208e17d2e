#ifndef BULKHEAD_CRDT_DIFF_COMPARE_H
#define BULKHEAD_CRDT_DIFF_COMPARE_H

#include "bulkhead/crdt/diff.h"
#include "replica-local.h"

/* How far the source's copy has arrived (whole.c). */
struct copy_stream {
	uint64_t id, offset;
	struct buf bytes; /* of an incomplete block */
	uint32_t crc;     /* of the block before them */
};

struct comparison {
	unsigned partition;
	enum diff_stage stage;
	uint64_t id, attempt, used_ms;
	bool may_spool, is_spooled;
	struct vector first, theirs; /* of the first answer or the last restart; of the latest */
	struct vector ours;          /* at the latest answer */
	struct buf tasks, postponed;
	bool is_ending; /* the source postpones no more */
	/* What gossip does not have of the diff: a section for each answer, with its vector, its
	 * number varint, and states as of it. */
	struct buf diff;
	uint64_t answers;
	struct buf restarts; /* each TASK_RESTART, with the number of its section */
	unsigned restart_count;
	uint64_t voidable_bytes; /* of each TASK_STATE since the last one */
	uint64_t cost;           /* of merging that, in bytes */
	int64_t growth;          /* of the data by each TASK_STATE */
	uint64_t changed_bytes;  /* of TASK_CHANGE, and of states that may be void */
	uint64_t their_bytes;    /* of the source's partition */
	bool needs_whole;        /* the next answer tells only the size */
	bool is_whole;           /* the diff is the source's copy */
	struct copy_stream copy;
	bool replaces; /* that copy may lack writes of this node, by a permit (merge/drop.h) */
};

/* Answers WORKER_DIFF_BEGIN or WORKER_DIFF_STEP. */
void compare_serve(struct replica *r, enum worker_message type, struct wire *in, struct buf *out);
/* Answers WORKER_COPY_PUT. Returns false, with nothing read, if no comparison awaits it. */
bool compare_serve_piece(struct replica *r, struct wire *in, struct buf *out);
/* Returns the partition's comparison if it has that id and stage, and its diff is still valid. */
const struct comparison *compare_find(const struct replica *r, unsigned partition, uint64_t id,
				      enum diff_stage stage);
/* Returns about how many bytes a complete diff adds to the data. */
int64_t compare_growth(const struct replica *r, const struct comparison *c);
/* Returns true if the data may grow by that much in a merge in place. */
bool compare_has_room(const struct replica *r, const struct comparison *c, int64_t growth);
void compare_cancel(struct replica *r, unsigned partition);
/* Ends the comparisons that gossip has given up. */
void compare_maintain(struct replica *r);

#endif
