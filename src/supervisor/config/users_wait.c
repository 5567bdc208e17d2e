/*
 * Follows what gossip publishes, and decides when to stop waiting for peers that do not answer:
 *
 *   AWAITED ─┬────────────────┬─> SOME ─> ALL
 *            ├─> ALONE ───────┤
 *            └─> UNREACHABLE ─┘   once the node serves data without its peers, too
 *
 * Invariant: time alone never leads beyond UNREACHABLE. So it can admit clients, but gives no
 * change of this node precedence over the cluster's (replicated_users.c).
 */
#include "config/users_wait.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/mesh/page.h"

#include "gossip/gossip.h"

static enum user_sources state = USER_SOURCES_ALL;

/* An upgrade that keeps the clients is no start. */
void users_wait_begin(const struct supervisor *sup)
{
	const uint64_t inherited = sup->segments.clock_map->start.catch_up;

	if (inherited == MESH_SYNCING)
		state = USER_SOURCES_AWAITED;
	else
		state = inherited == MESH_CAUGHT_UP ? USER_SOURCES_SOME : USER_SOURCES_UNREACHABLE;
}

/* A node that lacks partitions serves no data without its peers, but an operator must get in. */
static bool has_waited_enough(const struct supervisor *sup, bool is_unreachable)
{
	static struct gossip_status status;
	const uint64_t now_ms = clock_mono_ms();
	const uint64_t until_ms = sup->segments.clock_map->start.ready_mono_ms +
				  (uint64_t)sup->settings.consistency_wait * 1000 +
				  GOSSIP_STATUS_STALE_MS;
	const bool is_late = sup->was_ready && now_ms > until_ms;

	if (is_unreachable)
		return is_late || gossip_catch_up(sup) != MESH_SYNCING;
	return is_late && !gossippage_status(sup->segments.gossip_map, now_ms, &status);
}

enum user_sources users_wait_state(const struct supervisor *sup)
{
	if (state == USER_SOURCES_ALL)
		return state;
	const uint64_t published = atomic_load(&sup->segments.gossip_map->user_sources);

	if (published >= USER_SOURCES_ALONE && published <= USER_SOURCES_ALL) {
		state = published > state ? (enum user_sources)published : state;
	} else if (state == USER_SOURCES_AWAITED &&
		   has_waited_enough(sup, published == USER_SOURCES_UNREACHABLE)) {
		state = USER_SOURCES_UNREACHABLE;
		log_warn("no member is reachable: clients log in with the saved users, which may "
			 "be outdated");
	}
	return state;
}

const char *users_wait_refusal(const struct supervisor *sup)
{
	if (users_wait_state(sup) >= USER_SOURCES_ALONE || sup->settings.serve_while_syncing)
		return NULL;
	return "this node has not received the cluster's users since it started; use another "
	       "member, or edit the configured users and reload";
}
