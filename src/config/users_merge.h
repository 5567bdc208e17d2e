/* The register of a replicated user, and what becomes of concurrent changes (ADR 196). Pure. */
#ifndef BULKHEAD_CONFIG_USERS_MERGE_H
#define BULKHEAD_CONFIG_USERS_MERGE_H

#include "bulkhead/command/acl.h"
#include "bulkhead/crdt/definition.h"

/* Who makes a change. No other run of any supervisor may have the same id. */
struct users_author {
	uint32_t id;
	uint64_t now_ms;
};

struct users_write {
	const struct definition_notice *old;   /* the register; NULL: there is none */
	const struct acl_user *before, *after; /* a missing user is off */
	uint64_t version;
	const struct users_author *author; /* NULL: other changes may undo what this revokes */
};

/* Appends the register's next body, which is also valid as the rules of `after`. Returns its
 * version: that of `write`, or a higher one. */
uint64_t users_merge_put_body(const struct users_write *write, struct buf *body);

enum users_outcome {
	USERS_KEPT,    /* the own state stands */
	USERS_TAKEN,   /* the peer's state stands */
	USERS_NOTED,   /* its rules stand, but it has to record revocations */
	USERS_REVOKED, /* one of the two would have undone a revocation */
};

/* Turns a peer's complete notice into the register's next state, unless the result is USERS_KEPT.
 * That state is higher than `own`, and may point into `body`, an empty buffer. */
enum users_outcome users_merge(const struct definition_notice *own, struct definition_notice *peers,
			       struct buf *body);

#endif
