/* A *unit* is what two nodes compare and merge in one step: an object, or a part of a large one
 * (struct part_type, struct window_type). Queries, answers and diffs are lists of *tasks*, each
 * about one unit.
 *
 *   task:  kind u8 | database u8 | type u8 | key | part | number varint | state
 *
 * Key, part and state are byte strings. An empty part stands for the whole object.
 *
 * The members of a large collection fall into *buckets* by a hash that all nodes share. Each node
 * first sums their digests by bucket, and only the members of the buckets that differ are named.
 * The `part` of a sum has a u64 for each bucket, and that of a walk over members a bit.
 */
#ifndef BULKHEAD_CRDT_DIFF_UNIT_H
#define BULKHEAD_CRDT_DIFF_UNIT_H

#include "replica-local.h"

enum task_kind {
	/* For the source. */
	TASK_WALK_SOURCE, /* offers each key or part, from the cursor in `number` on */
	TASK_SUM_SOURCE,  /* subtracts from the sums, and then begins both walks */
	TASK_PROBE,       /* sends the unit's state if that is empty */
	TASK_FETCH,       /* sends it unless `number` is its digest */
	TASK_RESEND,      /* sends it as TASK_CHANGE */
	/* For the receiver. */
	TASK_WALK_RECEIVER, /* probes each key or part */
	TASK_SUM_RECEIVER,  /* adds to the sums, and then passes them on */
	TASK_OFFER,         /* fetches the unit unless `number` is its digest */
	TASK_SPLIT,         /* compares the object part by part */
	TASK_POSTPONE,      /* sends it as the kind in `number`, once no other task is left */
	TASK_RESTART,       /* voids the object's states so far, and splits it; number: size */
	TASK_STATE,         /* adds the state to the diff if merging it would change anything */
	TASK_CHANGE,        /* adds it anyway, because it may undo an earlier state of the diff */
	TASK__COUNT
};

/* In place of a type. A walk is then over keys. A state stands for the empty ones of all types that
 * have no bit in `number`. */
enum { UNIT_ANY_TYPE = 255 };
enum { NO_DIGEST = 0 }; /* equal to no unit's */

struct task {
	enum task_kind kind;
	unsigned db, type;
	struct slice key, part;
	uint64_t number;
	struct slice state;
};

/* One worker's turn at a list of tasks. */
struct turn {
	struct replica *r;
	unsigned partition;
	struct buf *out;                  /* tasks for the other node */
	struct buf *deferred;             /* tasks for a later turn; may be `out` */
	uint64_t work, work_max, out_max; /* in bytes */
	const struct vector *receiver;    /* on the source */
	uint64_t large_bytes;             /* by which large units have raised out_max */
	enum refusal refusal;
};

/* The start of a unit's state. The bytes lie in replica buffers. */
struct unit_dump {
	struct slice part, state;
	struct slice rest; /* the part that is left; empty: none */
};

void task_put(struct buf *out, enum task_kind kind, const struct task *unit, uint64_t number);
/* Returns false at the end, or with `in` marked as malformed. */
bool task_next(struct wire *in, unsigned partition, struct task *ret);
bool task_has_same_object(const struct task *a, const struct task *b);

/* Appends the window's name as a part. */
void window_put(struct buf *name, struct value_window w);
/* Returns the type's methods if the unit is a window, and else NULL. */
const struct window_type *unit_windows(const struct task *unit);
bool unit_is_first_window(const struct task *unit);

bool turn_is_over(const struct turn *t);
/* Visits the tasks until the turn is over, and defers the others. */
void turn_run(struct turn *t, struct slice tasks, void (*visit)(struct turn *, struct task *));
/* Visits the units of a TASK_WALK_SOURCE or TASK_WALK_RECEIVER likewise. */
void turn_walk(struct turn *t, struct task *walk, void (*visit)(struct turn *, struct task *));

/* Continues a TASK_SUM_SOURCE or TASK_SUM_RECEIVER, or begins the latter if it has no part. */
void turn_sum(struct turn *t, struct task *sum);

/* Returns the unit's object, which points to *key. */
struct object unit_object(struct replica *r, unsigned partition, const struct task *unit,
			  struct key *key);
bool unit_is_of_large_value(const struct turn *t, const struct task *unit);
/* Returns true for a whole object that is large and has parts. */
bool unit_must_split(const struct turn *t, const struct task *unit);
bool unit_exists(struct turn *t, const struct task *unit);
/* Returns the size of the largest object that is sent whole. */
uint64_t unit_whole_bytes_max(const struct replica *r);
/* Returns true for a part, or an object of up to that size. */
bool unit_fits_in_message(const struct turn *t, const struct task *unit);
/* An object that does not fit in a message yields its first window. Sets the turn's refusal if it
 * has none, or if the part is malformed. */
struct unit_dump unit_dump(struct turn *t, const struct task *unit);
/* Returns the digest of the unit's start, and that start without its state in *ret. */
uint64_t unit_digest(struct turn *t, const struct task *unit, struct unit_dump *ret);
/* Makes the unit its rest, whose name it keeps in `name`, and releases the replica buffers from
 * `mark` on. Returns false if there is no rest. */
bool unit_advance(struct turn *t, struct task *unit, struct slice rest, struct buf *name,
		  unsigned mark);
/* Returns about how much memory the unit takes. */
uint64_t unit_bytes(struct turn *t, const struct task *unit);
/* Merges the task's state, in the open transaction and without keyspace events. Returns false if it
 * is malformed. */
bool unit_merge(struct replica *r, unsigned partition, const struct task *unit,
		const struct sides *sides);

#endif
