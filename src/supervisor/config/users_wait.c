/*
 * Follows what gossip publishes, and decides when clients may log in:
 *
 *   AWAITED ─┬────────────────┬─> SOME ─> ALL   always
 *            ├─> ALONE ───────┤                 always
 *            ├─> UNJOINED ────┤                 if the configured users need a password
 *            └─> UNREACHABLE ─┘                 never
 *
 * With serve-while-syncing, the operator accepts outdated users in the last two states.
 *
 * Invariant: time alone admits no client, and gives no change of this node precedence over the
 * cluster's (users_version.c).
 */
#include "config/users_wait.h"

#include "bulkhead/base/log.h"
#include "bulkhead/mesh/page.h"

#include "config/users.h"

static enum user_sources state = USER_SOURCES_ALL;
static bool holds_logins;

/* An upgrade that keeps the clients is no start. */
void users_wait_begin(const struct supervisor *sup)
{
	const uint64_t inherited = sup->segments.clock_map->start.catch_up;

	holds_logins = inherited == MESH_SYNCING;
	state = inherited == MESH_CAUGHT_UP ? USER_SOURCES_SOME : USER_SOURCES_AWAITED;
}

enum user_sources users_wait_state(const struct supervisor *sup)
{
	if (state == USER_SOURCES_ALL)
		return state;
	const uint64_t published = atomic_load(&sup->segments.gossip_map->user_sources);

	if (published > state && published <= USER_SOURCES_ALL)
		state = (enum user_sources)published;
	return state;
}

bool users_wait_is_unanswered(const struct supervisor *sup)
{
	const enum user_sources now = users_wait_state(sup);

	return now == USER_SOURCES_UNREACHABLE ||
	       (now == USER_SOURCES_UNJOINED && !users_require_auth(&sup->users));
}

bool users_wait_holds_logins(const struct supervisor *sup)
{
	static bool has_warned;

	if (!holds_logins || users_wait_state(sup) == USER_SOURCES_AWAITED)
		return holds_logins;
	if (state == USER_SOURCES_UNJOINED &&
	    atomic_load(&sup->segments.gossip_map->user_sources) == USER_SOURCES_AWAITED)
		return true; /* more of a peer's users are on their way */
	holds_logins = users_wait_is_unanswered(sup) && !sup->settings.serve_while_syncing;
	if (holds_logins && !has_warned)
		log_warn(USERS_WAIT_HELD "; " USERS_WAIT_ADVICE);
	has_warned = true;
	return holds_logins;
}

const char *users_wait_refusal(const struct supervisor *sup)
{
	if (users_wait_state(sup) >= USER_SOURCES_UNJOINED || sup->settings.serve_while_syncing)
		return NULL;
	return "this node has not received the cluster's users since it started; use another "
	       "member, or edit the configured users and reload";
}
