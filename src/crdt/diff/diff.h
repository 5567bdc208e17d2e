/* The interface of src/crdt/diff, with a section for each file. */
#ifndef BULKHEAD_CRDT_DIFF_DIFF_H
#define BULKHEAD_CRDT_DIFF_DIFF_H

#include "bulkhead/crdt/copy.h"
#include "bulkhead/crdt/diff.h"
#include "replica-local.h"

/* ---- answer.c ---- */

/* Answers WORKER_DIFF_QUERY. */
void answer_serve(struct replica *r, struct wire *in, struct buf *out);

/* ---- apply.c ---- */

/* Merges the whole sections at the start of `diff` and consumes them, in the open transaction. With
 * `only_removes`, it merges just the removals that need no other state. It adds each
 * TASK_RESTART to `restarts`, which must be complete before the other states are merged. */
enum refusal diff_merge(struct replica *r, unsigned partition, struct wire *diff, bool only_removes,
			struct buf *restarts);
/* Adds the source's vector in the open transaction, and removes a mark that it covers. */
enum refusal diff_finish(struct replica *r, unsigned partition, const struct vector *theirs);
/* Merges the diff of a comparison in DIFF_HELD, in one transaction, and ends the comparison. */
enum refusal diff_merge_held(struct replica *r, unsigned partition, uint64_t id);

/* ---- compare.c ---- */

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
	bool replaces; /* that copy may lack writes of this node, by a permit (merge/drop.c) */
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

/* ---- unfinished.c ---- */

/* The mark of a partition that has a part of a spooled diff. */

struct unfinished {
	uint64_t id;        /* of the diff */
	struct vector goal; /* covers every dot that the diff can have added */
};

/* Returns false if the partition has no mark. */
bool unfinished_read(const struct replica *r, unsigned partition, struct unfinished *ret);
/* In the open transaction. NULL removes the mark. */
void unfinished_write(struct replica *r, unsigned partition, const struct unfinished *mark);
/* Makes `is_unfinished` and the gate follow the marks. At the start, and after they may have
 * changed. */
void unfinished_refresh(struct replica *r);
/* Appends WORKER_UNFINISHED if there are marks, or were at the last report. */
void unfinished_report(struct replica *r, struct buf *out);

/* ---- whole.c ---- */

/* A diff that replaces the whole partition by the source's copy. */

/* Its sections have this in place of the number of an answer. */
enum { WHOLE_SECTION = 0 };

/* Adds a piece of the copy to the diff. The last one ends DIFF_COPYING. */
enum refusal whole_take_piece(const struct replica *r, struct comparison *c,
			      const struct piece *piece);
/* Applies the rest of a section that has this vector, like diff_merge(). Returns false if it is
 * malformed. */
bool whole_merge(struct replica *r, unsigned partition, struct wire in, const struct vector *theirs,
		 bool only_removes);

/* ---- written.c ---- */

/* Of the tasks that wait on either side. Beyond it, writes outrun the comparison. */
enum { TASKS_BYTES_MAX = 8 << 20 };

/* Appends a task for each unit that was written since the partition had the vector `since`: a
 * TASK_FETCH if the receiver has that write, and else a TASK_RESEND. Returns false if the backlog
 * cannot tell, or they are too many. */
bool written_list(struct replica *r, unsigned partition, const struct vector *since,
		  const struct vector *receiver, struct buf *out);

#endif
