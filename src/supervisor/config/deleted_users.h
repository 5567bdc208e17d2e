/* The last states of the users that this run has seen deleted. A user that is created again takes
 * the retired passwords from there (users_merge.h). */
#ifndef BULKHEAD_SUPERVISOR_CONFIG_DELETED_USERS_H
#define BULKHEAD_SUPERVISOR_CONFIG_DELETED_USERS_H

#include "bulkhead/crdt/definition.h"

/* Copies a register that is about to be deleted. Ignores NULL and a removal. */
void deleted_users_add(const struct definition_notice *last);
/* Returns false if the state is unknown or forgotten. It is valid until the next addition. */
bool deleted_users_find(struct slice name, struct definition_notice *ret);

#endif
