/* A starting member's wait for the cluster's users (ADR 138). */
#ifndef BULKHEAD_SUPERVISOR_CONFIG_USERS_WAIT_H
#define BULKHEAD_SUPERVISOR_CONFIG_USERS_WAIT_H

#include "bulkhead/mesh/user_sources.h"

#include "supervisor.h"

/* At start, if users are replicated. Without this call the state is USER_SOURCES_ALL. */
void users_wait_begin(const struct supervisor *sup);

/* Returns the present state. Nobody may log in during USER_SOURCES_AWAITED, which never returns. */
enum user_sources users_wait_state(const struct supervisor *sup);

/* Returns why no command may change users now, or NULL. */
const char *users_wait_refusal(const struct supervisor *sup);

#endif
