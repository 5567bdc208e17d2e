/* A participant's part of a request's reply: the replies of the commands that the
 * coordinator has deferred to it (command/transaction.h). Worker; nothing blocks. */
#ifndef BULKHEAD_WORKER_CROSSSHARD_PART_REPLY_H
#define BULKHEAD_WORKER_CROSSSHARD_PART_REPLY_H

#include "worker.h"

/* Appends the reply of x, which began at `begin_ns`, and counts the command. Returns false if
 * memory has run out, or if the coordinator has guessed that x succeeds and it has not. */
bool part_reply_add(struct worker *w, struct link *l, const struct request_head *head,
		    struct exec *x, uint64_t begin_ns);

size_t part_reply_bytes(void);

/* Like serve_record(), with the replies so far. They stay, in case the part is reopened. */
void part_reply_record(struct worker *w, struct link *l, const struct request_head *head,
		       uint64_t position);

void part_reply_clear(struct worker *w);
/* Counts the time and errors of the delegated members if they were committed. */
void part_reply_end_group(struct worker *w, bool is_committed);

#endif
