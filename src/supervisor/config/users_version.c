/*
 * The higher version replaces the whole user on every member. A change of an outdated copy must
 * therefore not get the present time, or it would bring that copy's passwords back everywhere.
 *
 *   1               a default user without a password, so that no join opens a node
 *   ORIGIN - time   a node's first copy of a user. The oldest wins: a join replaces nothing
 *   ORIGIN          above all first copies
 *   ORIGIN + time   a change of a copy that is known to be current. The newest wins
 *   previous + 1    a tentative change: it wins only if nobody else has changed the user
 *
 * Invariant: a change that keeps a user's passwords gets the present time only after this node has
 * had the users of all members.
 */
#include "config/users_version.h"

#include "bulkhead/command/acl_login.h"

#define ORIGIN (1ull << 48)

/* What other changes add at least: more than a tentative change and its confirmation together. */
enum { STEP = 4 };

static uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

uint64_t users_version_next(const struct user_change *c, enum user_sources sources, uint64_t now_ms)
{
	const bool has_source = !c->is_configured && sources >= USER_SOURCES_SOME;
	const uint64_t next = c->version + (has_source ? STEP : 1);

	/* A revocation must hold against the older changes of a member that is down. */
	if ((c->is_deletion && !c->is_configured) ||
	    (has_source &&
	     (sources == USER_SOURCES_ALL || acl_login_is_revoked(c->before, c->after))))
		return larger(next, ORIGIN + now_ms);
	if (c->is_default && c->after->is_on && c->after->has_nopass)
		return next;
	if (has_source || (c->precedes_cluster && !c->is_configured))
		return larger(next, ORIGIN);
	return larger(next, ORIGIN - now_ms);
}

bool users_version_predates(uint64_t version, uint64_t own, uint64_t time_ms)
{
	return version >= own + STEP && version < ORIGIN + time_ms;
}
