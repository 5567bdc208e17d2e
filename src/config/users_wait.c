/*
 * Follows what gossip publishes, and decides when clients may log in:
 *
 *   AWAITED ─┬────────────────┬─> SOME ─> ALL   with a witness, or half of the members
 *            ├─> ALONE ───────┤                 always
 *            ├─> UNJOINED ────┤                 if the configured users need a password
 *            └─> UNREACHABLE ─┘                 never
 *
 * The users are confirmed once they have come from all members, or from a witness: a peer whose
 * own are confirmed. Members that have all restarted may have missed the same change, but half of
 * them include one that has every change that a majority had.
 *
 * With serve-while-syncing, the operator accepts outdated users in every state but the first.
 *
 * Invariant: time alone admits no client, and gives no change of this node precedence over the
 * cluster's (users_version.c).
 */
#include "config-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/mesh/page.h"

#define CAUSE "no peer has confirmed the cluster's users"
#define HELD CAUSE ", clients get LOADING"
#define ADVICE \
	"start another member, or set serve-while-syncing = yes and reload to accept this " \
	"node's users"

static enum user_sources state = USER_SOURCES_ALL;
static bool holds_logins, has_witness;

/* An upgrade that keeps the clients is no start. */
void users_wait_begin(const struct node *node)
{
	const uint64_t inherited = node->clock_page->start.catch_up;

	holds_logins = inherited == MESH_SYNCING;
	has_witness = inherited == MESH_CAUGHT_UP;
	state = inherited == MESH_CAUGHT_UP ? USER_SOURCES_SOME : USER_SOURCES_AWAITED;
}

enum user_sources users_wait_state(const struct node *node)
{
	if (state == USER_SOURCES_ALL)
		return state;
	const uint64_t published = atomic_load(&node->gossip_page->user_sources);

	if (published > state && published <= USER_SOURCES_ALL)
		state = (enum user_sources)published;
	return state;
}

struct sources {
	unsigned members, unconfirmed; /* with this node */
};

/* Returns all 0 unless the users have come from some peers, of which none is a witness. */
static struct sources count_sources(const struct node *node)
{
	static struct gossip_status status;
	const struct mesh_status *mesh = &status.mesh;
	unsigned unconfirmed = 1, flags;

	if (has_witness || users_wait_state(node) != USER_SOURCES_SOME)
		return (struct sources){ 0 };
	(void)gossippage_status(node->gossip_page, clock_mono_ms(), &status);
	for (const struct mesh_peer_status *p = mesh->peer; p < mesh->peer + mesh->peer_count;
	     p++) {
		if (!gossip_peer_is_connected(p) || !profile_flags(p->node_id, &flags))
			continue;
		has_witness |= !(flags & PROFILE_USERS_UNCONFIRMED);
		unconfirmed++;
	}
	return has_witness ? (struct sources){ 0 } : (struct sources){ mesh->members, unconfirmed };
}

bool users_wait_is_confirmed(const struct node *node)
{
	(void)count_sources(node);
	return has_witness || users_wait_state(node) == USER_SOURCES_ALL;
}

/* Returns true if the users are not confirmed, but have come from some peers or the node is new. */
static bool lacks_witness(const struct node *node)
{
	return count_sources(node).members != 0 || users_wait_state(node) == USER_SOURCES_UNJOINED;
}

/* The state says that there is one source, even if its profile is still on its way. */
static bool lacks_half(const struct node *node)
{
	const struct sources s = count_sources(node);

	return 2 * MAX(s.unconfirmed, 2) < s.members;
}

/* Returns true if too few peers answer, and this node's users may admit clients that the cluster's
 * do not. */
static bool is_unanswered(const struct node *node)
{
	const enum user_sources now = users_wait_state(node);

	return now == USER_SOURCES_UNREACHABLE || lacks_half(node) ||
	       (now == USER_SOURCES_UNJOINED && !users_require_auth(&node->users));
}

bool users_wait_holds_logins(const struct node *node)
{
	static bool has_warned;

	if (!holds_logins || users_wait_state(node) == USER_SOURCES_AWAITED)
		return holds_logins;
	if (state == USER_SOURCES_UNJOINED &&
	    atomic_load(&node->gossip_page->user_sources) == USER_SOURCES_AWAITED)
		return true; /* more of a peer's users are on their way */
	holds_logins = is_unanswered(node) && !node->settings.serve_while_syncing;
	if (holds_logins && !has_warned)
		log_warn(HELD "; " ADVICE);
	has_warned = true;
	return holds_logins;
}

const char *users_wait_refusal(const struct node *node)
{
	if (users_wait_state(node) >= USER_SOURCES_UNJOINED || node->settings.serve_while_syncing)
		return NULL;
	return "this node has not received the cluster's users since it started; use another "
	       "member, or edit the configured users and reload";
}

void users_wait_check_health(const struct node *node, struct health *h)
{
	if (users_wait_holds_logins(node))
		health_add(h, HEALTH_USERS_AWAITED, is_unanswered(node) ? ADVICE : "", HELD);
	else if (is_unanswered(node) || lacks_witness(node))
		health_add(h, HEALTH_USERS_UNCONFIRMED,
			   "start the other members, or forget them and remove them from peers",
			   CAUSE ", revoked logins may work here");
}
