/* What the commands on lists share. */
#ifndef BULKHEAD_TYPES_LIST_COMMAND_LIST_COMMON_H
#define BULKHEAD_TYPES_LIST_COMMAND_LIST_COMMON_H

#include "types/common/command/handler.h"
#include "types/list/store/mutate_list.h"

/* n elements from the place on, which are there, without a head. False: memory is too short for
 * them, and the whole reply is that error. */
bool list_reply(struct exec *x, struct list_place *place, uint64_t n, bool to_head);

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
