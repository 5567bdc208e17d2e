/* State sync by difference (ADR 143). The receiver's worker compares a partition with the source's
 * in queries and answers, which gossip carries without reading them (src/crdt/diff).
 *
 *   query:   partition u8 | attempt varint | bytes private to src/crdt
 *   answer:  partition u8 | attempt varint | enum refusal u8 | likewise
 *
 * The result is a *diff*: the states of the keys and elements that a merge would change. A small
 * one stays in the worker, and is merged in one transaction. A large one goes to gossip's *spool*,
 * a file, and is merged in place once that is durable.
 *
 * Pure; any process.
 */
#ifndef BULKHEAD_CRDT_DIFF_H
#define BULKHEAD_CRDT_DIFF_H

/* A query can have a key and the name of a member, of 512 MiB each. An answer can have those with a
 * value, and return a query's unanswered rest. The worker's status has both, and must fit
 * WORKER_MESSAGE_MAX. The limits exclude the message's head. */
#define DIFF_QUERY_BYTES_MAX (1088ull << 20)
#define DIFF_ANSWER_BYTES_MAX (2688ull << 20)
enum { DIFF_HEAD_BYTES_MAX = 64 };

/* In place of may_spool in WORKER_DIFF_BEGIN: the nodes compare no keys. The worker asks for the
 * size, and goes on to DIFF_COPYING. */
enum { DIFF_OF_COPY = 2 };

enum diff_stage {
	DIFF_COMPARING, /* the status ends with the next query */
	DIFF_HELD,      /* with the state that merges the diff: partition u8, vector, id u64 */
	DIFF_SPOOLED,   /* with nothing; gossip has the whole diff */
	/* The diff starts over as the source's copy (crdt/copy.h), which the worker takes by
	 * WORKER_COPY_PUT. The status ends with the copy's id u64 and offset varint. */
	DIFF_COPYING,
};

/* The requests of WORKER_SPOOL, in their order. REFUSAL_GAP: the worker has no use for the file. */
enum spool_step {
	SPOOL_STEP_HOLD,    /* proxies hold their clients back, and the worker empties its rings */
	SPOOL_STEP_BEGIN,   /* marks the partition as unfinished, or finds it marked */
	SPOOL_STEP_REMOVE,  /* the next bytes of the file, to make room */
	SPOOL_STEP_MERGE,   /* likewise in a second pass, to merge */
	SPOOL_STEP_FINISH,  /* adds the source's vector, and admits clients */
	SPOOL_STEP_ABANDON, /* likewise, with any id: no file and no member has the rest */
};

#endif
