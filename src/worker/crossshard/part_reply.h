/* A participant's part of the reply to EXEC or MGET: the replies of the commands that the
 * coordinator has deferred to it (command/transaction.h). Worker; nothing blocks. */
#ifndef BULKHEAD_WORKER_CROSSSHARD_PART_REPLY_H
#define BULKHEAD_WORKER_CROSSSHARD_PART_REPLY_H

#include "worker.h"

/* Appends the reply of x, which began at `begin_ns`, and counts the command. Returns false if
 * memory has run out; x's reply is then the error. */
bool part_reply_add(struct worker *w, struct link *l, const struct request_head *head,
		    struct exec *x, uint64_t begin_ns);

size_t part_reply_bytes(void);

/* Like serve_record(), with the replies so far. They stay, in case the part is reopened. */
void part_reply_record(struct worker *w, struct link *l, const struct request_head *head,
		       uint64_t position);

void part_reply_clear(struct worker *w);

#endif
