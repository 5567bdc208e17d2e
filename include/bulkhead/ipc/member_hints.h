/* What a proxy tells the coordinator about a multi-shard member of a group. The hints take the
 * place of `slow_attempts`, which a member does not have. */
#ifndef BULKHEAD_IPC_MEMBER_HINTS_H
#define BULKHEAD_IPC_MEMBER_HINTS_H

#include "bulkhead/ipc/link_layout.h"

enum member_hint {
	/* The coordinator's whole reply may be a TRANSACTION_REFERENCE. */
	MEMBER_TAKES_REFERENCE = 1u << 0,
	/* Since the last multi-shard member, the participants' members only publish or watch. */
	MEMBER_FOLLOWS_NO_ACCESS = 1u << 1,
};

static inline void member_set_hints(struct request_head *head, unsigned hints)
{
	head->slow_attempts = (uint8_t)hints;
}

static inline bool member_has_hint(const struct request_head *head, enum member_hint hint)
{
	return (head->slow_attempts & hint) != 0;
}

#endif
