/*
 * The higher version replaces the user on every member, until one applies the revocations that it
 * has missed (users_merge.c). So a change of an outdated copy must not get the present time.
 *
 *   1               a default user without a password, so that no join opens a node
 *   ORIGIN - time   a node's first copy of a user. The oldest wins: a join replaces nothing
 *   ORIGIN          above all first copies
 *   ORIGIN + time   only in the files of release 0.3.0
 *   previous + 1    otherwise. Also a tentative change: it wins only if nobody else has made one
 *   previous + 4    a change that leaves no mark
 *   a next epoch    a change that leaves a mark, and the result of a merge
 *   epoch of time   a change that revokes a login, or a new user. The newest wins
 *
 * An *epoch* is a range of 4,096 versions. A change without a mark stays in the epoch of the state
 * that it was made on, and so loses against all later epochs.
 *
 * Invariant: a change that keeps a user's logins never gets the present time, because a node that
 * is cut off cannot know that its copy is outdated.
 */
#include "users-local.h"

#include "bulkhead/base/num.h"
#include "bulkhead/command/acl_login.h"

#define ORIGIN USERS_VERSION_ORIGIN
#define FIRST_EPOCH (1ull << 50)

enum {
	STEP = 4, /* more than a tentative change and a confirmation without a mark */
	EPOCH_BITS = 12,
	MS_BITS = 20,
	SALTS = 4096,      /* epochs, which take 16 ms */
	REVOCATION_MS = 64 /* more than those */
};

uint64_t users_version_at(uint64_t time_ms)
{
	return FIRST_EPOCH + (time_ms << MS_BITS);
}

uint64_t users_version_epoch(uint64_t version)
{
	return version >= FIRST_EPOCH ? version >> EPOCH_BITS << EPOCH_BITS : 0;
}

/* Returns 0 for a first copy. */
static uint64_t time_of(uint64_t version)
{
	return version >= FIRST_EPOCH ? (version - FIRST_EPOCH) >> MS_BITS
				      : num_max(version, ORIGIN) - ORIGIN;
}

uint64_t users_version_next_epoch(uint64_t version, uint64_t salt)
{
	return num_max(users_version_epoch(version), users_version_at(time_of(version))) +
	       ((1 + salt % SALTS) << EPOCH_BITS);
}

uint64_t users_version_next(const struct user_change *c, enum user_sources sources, uint64_t now_ms)
{
	const bool has_source = !c->is_configured && sources >= USER_SOURCES_SOME;
	const uint64_t next = c->version + (has_source ? STEP : 1);
	const bool is_new = c->version == 0 && sources == USER_SOURCES_ALL;

	/* A revocation must hold against the older changes of a member that is down. */
	if ((c->is_deletion && !c->is_configured) ||
	    (has_source && (is_new || acl_login_is_revoked(c->before, c->after))))
		return users_version_at(num_max(time_of(c->version) + REVOCATION_MS, now_ms));
	if (c->is_default && c->after->is_on && c->after->has_nopass)
		return next;
	if (has_source || (c->precedes_cluster && !c->is_configured))
		return num_max(next, ORIGIN);
	return num_max(next, ORIGIN - now_ms);
}

bool users_version_predates(uint64_t version, uint64_t own, uint64_t time_ms)
{
	return time_of(version) < time_ms &&
	       (version >= FIRST_EPOCH ? time_of(version) >= time_of(own) + REVOCATION_MS
				       : version >= own + STEP);
}
