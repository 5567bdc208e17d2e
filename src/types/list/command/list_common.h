/* What the commands on lists share. */
#ifndef BULKHEAD_TYPES_LIST_COMMAND_LIST_COMMON_H
#define BULKHEAD_TYPES_LIST_COMMAND_LIST_COMMON_H

#include "exec/exec-local.h"
#include "types/list/store/mutate_list.h"

#define ERR_NOT_POSITIVE "ERR value is out of range, must be positive"

/* n elements from the place on, which are there, without a head. False: memory is too short for
 * them, and the whole reply is that error. */
bool list_reply(struct exec *x, struct list_place *place, uint64_t n, bool to_head);
/* Removes up to n elements at one end and answers them as an array. False: as above, nothing was
 * changed. */
bool list_pop(struct exec *x, const struct key *k, struct entry *e, bool at_head, uint64_t n);
/* An integer whose sign is the direction: not -2^63, which has no opposite. Answers the error. */
bool list_count_argument(struct exec *x, uint32_t i, int64_t *ret);

static inline void list_notify_push(const struct exec *x, const struct key *k, bool at_head)
{
	exec_notify(x, k, NOTIFY_LIST, at_head ? "lpush" : "rpush");
}

/* Before it is done: if nothing is left, the key's end comes after it. */
static inline void list_notify_pop(const struct exec *x, const struct key *k, bool at_head)
{
	exec_notify(x, k, NOTIFY_LIST, at_head ? "lpop" : "rpop");
}

#endif
