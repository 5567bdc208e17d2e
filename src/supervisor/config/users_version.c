/*
 * The higher version replaces the user on every member, until one applies the revocations that it
 * has missed (users_merge.c). So a change of an outdated copy must not get the present time.
 *
 *   1               a default user without a password, so that no join opens a node
 *   ORIGIN - time   a node's first copy of a user. The oldest wins: a join replaces nothing
 *   ORIGIN          above all first copies
 *   ORIGIN + time   a change that revokes a login, or a new user. The newest wins
 *   previous + 16   a change that takes permissions away
 *   previous + 4    any other change
 *   previous + 1    a tentative change: it wins only if nobody else has changed the user
 *
 * Invariant: a change that keeps a user's logins never gets the present time, because a node that
 * is cut off cannot know that its copy is outdated.
 */
#include "config/users_version.h"

#include "bulkhead/command/acl_login.h"
#include "bulkhead/command/acl_within.h"

#define ORIGIN USERS_VERSION_ORIGIN

/* What other changes add at least: more than a tentative change and its confirmation together. */
enum { STEP = 4, RESTRICTION_STEP = 16, REVOCATION_STEP = 64 };

static uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

uint64_t users_version_next(const struct user_change *c, enum user_sources sources, uint64_t now_ms)
{
	const bool has_source = !c->is_configured && sources >= USER_SOURCES_SOME;
	const uint64_t step = acl_user_is_within(c->before, c->after) ? STEP : RESTRICTION_STEP;
	const uint64_t next = c->version + (has_source ? step : 1);
	const bool is_new = c->version == 0 && sources == USER_SOURCES_ALL;

	/* A revocation must hold against the older changes of a member that is down. */
	if ((c->is_deletion && !c->is_configured) ||
	    (has_source && (is_new || acl_login_is_revoked(c->before, c->after))))
		return larger(c->version + REVOCATION_STEP, ORIGIN + now_ms);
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
