/* What the files of the fence share. */
#ifndef BULKHEAD_WORKER_CROSSSHARD_FENCE_LOCAL_H
#define BULKHEAD_WORKER_CROSSSHARD_FENCE_LOCAL_H

#include "bulkhead/base/scratch.h"
#include "worker.h"

enum {
	FENCE_WAIT_MS = 100,    /* for everybody to come, before the operation has started */
	FENCE_ANSWER_MS = 5000, /* for an answer of a participant that has come */
	FENCE_DOUBLINGS_MAX = 6,
};
#define FENCE_FOR_EVER UINT64_MAX

/* One operation as one of its workers sees it. */
struct fence_op {
	struct worker *w;
	uint64_t key;
	unsigned home;
	uint64_t shards; /* all that take part, the home too */
	uint64_t deadline_ns;
	unsigned doublings; /* of both timeouts, so that a busy shard cannot starve the request */
	bool waits_in_full; /* no participant was known to be busy when it began */
};

static inline const struct fence_words *fence_of(const struct worker *w, unsigned shard)
{
	return shard == w->index ? &w->page->fence : &w->peers[shard].page->fence;
}

static inline uint64_t fence_deadline(uint64_t now_ns, unsigned ms)
{
	return now_ns + (uint64_t)ms * 1000000;
}

/* ---- messages: a command on its way to another shard ---- */

/* What precedes the arguments. */
struct fence_head {
	struct fence_message message;
	struct group_place place;
};

struct fence_args {
	struct group_place place;
	struct arg *argv;
	struct scratch memory;
};

uint64_t fence_message_bytes(uint32_t argc, const struct arg *argv);
void fence_write_message(struct worker *w, struct buf *out, const struct exec *x,
			 const struct command *cmd, uint32_t argc, const struct arg *argv,
			 bool is_home);
/* The arguments stay where they lie. False: it is no message. It may have no command (argc 0). */
bool fence_read_message(struct fence_args *args, const uint8_t *at, uint64_t bytes,
			struct fence_message *msg);
/* What the message asks for, ready to be run here. */
struct exec fence_exec(struct worker *w, const struct fence_args *args,
		       const struct fence_message *msg, struct buf *reply);

/* The reply of a record that crashed a predecessor. */
void fence_answer_lost(struct worker *w, struct exec *x);
/* Of the record, if this worker can take part in it at all: its shards exist. */
bool fence_op_init(struct fence_op *op, struct worker *w, const struct request_head *head);
/* Its time to wait is over: the next operations do not wait for those who are still not there. */
void fence_note_missing(const struct fence_op *op);

#endif
