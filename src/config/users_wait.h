/* A starting member's wait for the cluster's users (ADR 138). */
#ifndef BULKHEAD_CONFIG_USERS_WAIT_H
#define BULKHEAD_CONFIG_USERS_WAIT_H

#include "bulkhead/mesh/user_sources.h"

#include "supervisor.h"

/* At start, if users are replicated. Without this call the state is USER_SOURCES_ALL. */
void users_wait_begin(const struct supervisor *sup);

/* Returns the present state, which only rises. */
enum user_sources users_wait_state(const struct supervisor *sup);

/* Returns true once the users have come from all members, or from a peer for which this holds. */
bool users_wait_is_confirmed(const struct supervisor *sup);

/* Returns true if they are not confirmed, but have come from some peers or the node is new. */
bool users_wait_lacks_witness(const struct supervisor *sup);

/* Returns true if too few peers answer, and this node's users may admit clients that the cluster's
 * do not. */
bool users_wait_is_unanswered(const struct supervisor *sup);

/* Returns true while nobody may log in. Once false, it stays so. */
bool users_wait_holds_logins(const struct supervisor *sup);
#define USERS_WAIT_CAUSE "no peer has confirmed the cluster's users"
#define USERS_WAIT_HELD USERS_WAIT_CAUSE ", clients get LOADING"
#define USERS_WAIT_ADVICE \
	"start another member, or set serve-while-syncing = yes and reload to accept this " \
	"node's users"

/* Returns why no command may change users now, or NULL. */
const char *users_wait_refusal(const struct supervisor *sup);

#endif
