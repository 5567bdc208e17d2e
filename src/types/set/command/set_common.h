/* What the commands on sets share. */
#ifndef BULKHEAD_TYPES_SET_COMMAND_SET_COMMON_H
#define BULKHEAD_TYPES_SET_COMMAND_SET_COMMON_H

#include "bulkhead/resp/writer.h"
#include "types/common/command/handler.h"
#include "types/set/store/mutate_set.h"

/* Members as bulk strings of the reply. Begins as all zeros but `x`. */
struct set_reply {
	struct exec *x;
	uint64_t next_check; /* length of the reply at which memory is asked for again */
	bool is_refused;     /* memory is too short: the whole reply is now that error */
};
/* A set_visit_fn whose argument is a struct set_reply: ends the walk when memory is too short. */
bool set_reply_member(struct set_member *m, void *arg);

/* Argument i as what may be a member. */
static inline struct set_member set_arg_member(const struct exec *x, uint32_t i)
{
	return set_member_of(x->argv[i].ptr, x->argv[i].len);
}

#endif
