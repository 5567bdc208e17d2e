/* Decides when a node that has started or joined has caught up with its peers (ADR 76).
 *
 *   SYNCING → CAUGHT_UP            it has every goal
 *   SYNCING → BEHIND → CAUGHT_UP   no progress for consistency-wait, or serve-while-syncing
 *
 * A link's goal in a partition is the vector in the peer's first report that is newer than the
 * link. It stays fixed, so it is reached even under constant writes. Only reports are needed, so
 * peers that are catching up themselves serve as sources, and nodes may all start at once.
 *
 * Earlier releases dropped a partition to make room for its state sync. While the member table
 * names one, consistency-wait does not apply: answers would be incomplete, not just old.
 *
 * Nor does it apply while a peer with writes of this node shows that its clock is behind.
 *
 * Nor does it apply to an empty node whose seeds are silent. That node cannot tell a new cluster
 * from one whose members are down, and would report their keys as missing and grant their locks.
 *
 * In strong mode the one goal is a cut of the present primary.
 *
 * Invariant: a node that knows another member becomes CAUGHT_UP only if it has reached a goal in
 * every partition that it holds or owns, and no link has a goal that it has not reached.
 */
#include "mesh-local.h"

#include <inttypes.h>

#include "bulkhead/crdt/delta.h"
#include "bulkhead/mesh/colocation.h"
#include "bulkhead/mesh/user_sources.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "state/lookup.h"
#include "sync/sync.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/util.h"

/* How long a peer gets to connect, and then to report, before it counts as unreachable. */
enum { ANSWER_US = PEER_DOWN_US };
/* The same before the node admits clients without the users of any peer. */
enum { FIRST_ANSWER_US = 5 * ANSWER_US };
/* And to try again after a refusal. */
enum { RETURN_US = 5 * ANSWER_US };

static bool is_alone(const struct mesh *m)
{
	return members_count(m) <= 1 || member_is_removed(members_self(m));
}

static void begin(struct mesh *m, enum mesh_catch_up state)
{
	struct catch_up *c = &m->catch_up;
	c->state = state;
	c->missing = state == MESH_CAUGHT_UP ? (struct partset){ 0 } : partset_all();
	c->missing_min = BH_PARTITIONS;
	c->began_us = c->progress_us = m->now.mono_us;
}

void catch_up_note_lost(struct mesh *m)
{
	begin(m, m->catch_up.state == MESH_SYNCING ? MESH_SYNCING : MESH_BEHIND);
}

void catch_up_init(struct mesh *m, enum mesh_catch_up state)
{
	begin(m, state);
	if (!partset_is_empty(&m->members.table.lost))
		catch_up_note_lost(m);
	m->catch_up.was_alone = is_alone(m);
}

/* A node that was alone joins if its first peer has data. If that peer is empty, it is the one that
 * joins, and this node's clients are not disturbed. */
void catch_up_open(struct mesh *m, const struct peer_link *l)
{
	struct catch_up *c = &m->catch_up;
	if (c->was_alone && origins_have_foreign_writes(m, &l->stream->origins) &&
	    !FAULT_BREAKS("catch_up.join"))
		begin(m, c->serves_while_syncing ? MESH_BEHIND : MESH_SYNCING);
	c->was_alone = c->is_refused = false;
}

void catch_up_refuse_clients(struct mesh *m)
{
	m->catch_up.is_refused = true;
	begin(m, MESH_SYNCING);
}

/* A node with data or members may be a cluster of its own, whose clients must not be disturbed. */
void catch_up_note_strong_seed(struct mesh *m)
{
	if (m->catch_up.is_refused || m->had_data || !is_alone(m) || m->consensus != NULL)
		return;
	catch_up_refuse_clients(m);
	events_log(m, true,
		   "refusing clients: the peers have consistency = strong, and this "
		   "node has not");
}

/* Writes that the worker has lost may still be queued on any connection, and peers rely on vectors
 * that no longer hold. Reconnecting discards both, so within a link vectors only grow. */
void catch_up_after_loss(struct mesh *m, unsigned shard, const char *cause)
{
	m->self.recoveries++;
	if (m->catch_up.state == MESH_CAUGHT_UP)
		begin(m, MESH_BEHIND);
	for (unsigned i = 0; i < m->connections; i++) {
		if (m->connection[i]->phase >= PHASE_HELLO_SENT)
			connection_end(m, m->connection[i], PEER_BYE_FAILED,
				       "shard %u of node %u %s; reconnecting", shard,
				       m->self.node_id, cause);
	}
}

void catch_up_note_clock(struct mesh *m, const struct mesh_stream *s, uint64_t wall_ms)
{
	if (wall_ms > m->now.wall_ms + CLOCK_SKEW_MAX_MS && s->remote.node_id != m->self.node_id &&
	    nodeset_has(&s->origins.seen, m->self.node_id))
		m->catch_up.clock_behind_us = m->now.mono_us;
}

/* That peer may have writes which this node has lost, stamped after its epoch begins. Any link
 * confirms the clock, and so moves the epoch (ADR 167). */
static bool may_reuse_stamps(const struct mesh *m)
{
	return m->links == 0 && m->catch_up.clock_behind_us != 0 &&
	       elapsed_us(m, m->catch_up.clock_behind_us) < RETURN_US;
}

void mesh_note_loading(struct mesh *m)
{
	m->catch_up.began_us = m->catch_up.progress_us = m->now.mono_us;
}

enum mesh_catch_up mesh_catch_up(const struct mesh *m)
{
	return m->catch_up.state;
}

static bool expects_link(const struct mesh *m, uint64_t patience_us)
{
	return elapsed_us(m, m->catch_up.began_us) < patience_us &&
	       !FAULT_BREAKS("catch_up.dial") && reach_expects_link(m);
}

static bool is_overdue(const struct mesh *m, const struct peer_link *l)
{
	return elapsed_us(m, l->stream->identified_us) >= ANSWER_US;
}

/* The node at such an address may be a member that this one does not know. */
static bool has_silent_address(const struct mesh *m)
{
	for (unsigned i = 0; i < m->addresses && !member_is_removed(members_self(m)); i++) {
		if (address_is_pending(m, m->address[i]))
			return true;
	}
	return false;
}

static bool has_writes(const struct origins *origins)
{
	return memcmp(&origins->seen, &(struct nodeset){ 0 }, sizeof(origins->seen)) != 0;
}

/* The wait ends when a peer has data or a cluster id, or when all seeds have answered without
 * either, so that the cluster is new. */
static bool is_unjoined(const struct mesh *m)
{
	if (m->catch_up.state != MESH_SYNCING || m->catch_up.serves_while_syncing || m->had_data ||
	    has_writes(&m->origins) || m->members.table.cluster_id != 0)
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		if (has_writes(&m->link[i]->stream->origins))
			return false;
	}
	return has_silent_address(m);
}

bool catch_up_awaits_cluster(const struct mesh *m)
{
	return is_unjoined(m) && channels_have_reported(m) && !expects_link(m, ANSWER_US);
}

static enum user_sources sources_without_peers(const struct mesh *m)
{
	if (!is_alone(m))
		return USER_SOURCES_UNREACHABLE;
	return has_silent_address(m) ? USER_SOURCES_UNJOINED : USER_SOURCES_ALONE;
}

/* Users arrive long before the data, and some partitions are served before the others. */
enum user_sources mesh_user_sources(const struct mesh *m, enum user_sources last)
{
	const enum user_sources pending = last >= USER_SOURCES_SOME ? last : USER_SOURCES_AWAITED;
	unsigned sources = 0;
	if (last == USER_SOURCES_ALL || expects_link(m, ANSWER_US))
		return pending;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (l->report.has_arrived && definitions_are_offered(l, DEFINITION_USER))
			sources++;
		else if (!is_overdue(m, l))
			return pending;
	}
	enum user_sources next = sources_without_peers(m);
	if (sources > 0)
		next = sources + 1 >= members_count(m) && !has_silent_address(m)
			       ? USER_SOURCES_ALL
			       : USER_SOURCES_SOME;
	else if (expects_link(m, FIRST_ANSWER_US))
		return pending;
	return next <= pending || (next != last && management_awaits_users(m)) ? pending : next;
}

/* A report has the vectors of the workers' last poll, which may be older than the link. No goal is
 * set in the tick of the first report, so that the placement already includes the peer's members.
 * Nor is one set while the local worker is loading, since it would be old by the end. */
static void set_goals(const struct mesh *m, struct peer_link *l)
{
	struct link_catch_up *c = &l->catch_up;
	const struct partset unset = partset_without(partset_all(), &c->has_goal);
	if (!c->has_begun) {
		c->has_begun = l->report.has_arrived;
		return;
	}
	PARTSET_EACH (p, &unset) {
		const struct remote_shard *shard = report_shard(l, p);
		if (shard->is_stalled || !m->partition[p].channel->is_ready ||
		    (shard->clock_ms < l->report.first_ms && !is_overdue(m, l)))
			continue;
		stored_set(&c->goal[p], peer_latest(l, p));
		partset_add(&c->has_goal, p);
	}
}

/* A peer that has since dropped its copy reports less than the goal. */
static bool lacks_goal(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return partset_has(&l->report.behind, p) &&
	       !stored_includes(&m->partition[p].applied, &l->catch_up.goal[p]) &&
	       !FAULT_BREAKS("catch_up.goal");
}

/* Any member may be the only one that still has the writes of a dropped copy. */
static bool needs_all_members(const struct mesh *m, unsigned p)
{
	return partset_has(&m->members.table.dropped, p) && partset_has(&m->ownership.wants, p);
}

/* Returns true for a link that has ended because of the loss. Its goal is for the old copy. */
static bool is_outdated(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return l->stream->is_finished && partset_has(&m->members.table.lost, p);
}

static bool has_partition(const struct mesh *m, unsigned p)
{
	const struct ownership *own = &m->ownership;
	const struct partset unsound = integrity_unsound(m);
	unsigned sources = 0;
	if (partset_has(&unsound, p))
		return false;
	if (partset_has(&m->members.table.lost, p) && !m->partition[p].channel->is_ready)
		return false; /* its vector is that of the damaged files */
	if (own->is_enabled && ownership_is_owner(m, p) && !ownership_was_complete(m, p))
		return false; /* its copy is not complete */
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		bool has_goal = partset_has(&l->catch_up.has_goal, p) &&
				definitions_are_offered(l, DEFINITION_LIBRARY);
		if (!reach_hears(m, l) || is_outdated(m, l, p))
			continue;
		if (has_goal ? lacks_goal(m, l, p) : !is_overdue(m, l))
			return false;
		sources += has_goal;
	}
	if (needs_all_members(m, p) && sources + 1 < members_count(m))
		return false;
	return sources > 0 && libraries_have_arrived(m, p);
}

static struct partset find_missing(struct mesh *m)
{
	struct partset missing = { 0 };
	if (m->consensus != NULL)
		return m->consensus->log.held != 0 || is_alone(m) ? missing : partset_all();
	for (unsigned i = 0; i < m->links; i++)
		set_goals(m, m->link[i]);
	if (expects_link(m, ANSWER_US) || may_reuse_stamps(m))
		return partset_all();
	for (unsigned p = 0; p < BH_PARTITIONS && !is_alone(m); p++) {
		if (!has_partition(m, p))
			partset_add(&missing, p);
	}
	return missing;
}

bool mesh_poll_complete(struct mesh *m)
{
	if (m->ownership.factor != 0 || m->catch_up.state != MESH_CAUGHT_UP || is_alone(m) ||
	    m->links + 1 != members_count(m))
		return false;
	bool is_complete = true;
	for (unsigned i = 0; i < m->links && m->consensus == NULL; i++) {
		struct peer_link *l = m->link[i];
		set_goals(m, l);
		for (unsigned p = 0; p < BH_PARTITIONS && is_complete; p++)
			is_complete = partset_has(&l->catch_up.has_goal, p) && !lacks_goal(m, l, p);
	}
	return is_complete;
}

/* One partition can take long to fetch or to merge. A repair ends when its source stalls. */
static bool is_moving(const struct mesh *m, unsigned p)
{
	const struct mesh_partition *part = &m->partition[p];
	bool is_merging = part->channel->is_polling && !stored_includes(&part->applied, &part->fed);
	const bool is_loading = m->loading.stage != LOAD_IDLE && m->loading.refusal == REFUSAL_NONE;
	const bool is_saving =
		divergence_has(&m->divergence, p) && m->divergence.save.stage != SAVE_IDLE;
	return !partset_has(&m->paused, p) && (partset_has(&m->repairing, p) || is_saving ||
					       is_merging || is_loading || spool_is_merging(m, p));
}

static void note_progress(struct mesh *m)
{
	struct catch_up *c = &m->catch_up;
	unsigned count = partset_count(&c->missing);
	if (vetting_is_on(m) || may_reuse_stamps(m) || is_unjoined(m))
		c->progress_us = m->now.mono_us;
	if (count < c->missing_min) {
		c->missing_min = count;
		c->progress_us = m->now.mono_us;
	}
	PARTSET_EACH (p, &c->missing) {
		if (is_moving(m, p))
			c->progress_us = m->now.mono_us;
	}
}

static const char *obstacle(const struct mesh *m)
{
	if (m->links == 0)
		return "no member is reachable";
	return partset_is_empty(&m->paused) ? "a peer or a shard is unavailable"
					    : "merging is paused";
}

/* A lost shard refuses clients by itself, so the others need not wait for it. */
static bool lacks_only_lost(const struct mesh *m)
{
	const struct partset *lost = &m->members.table.lost;
	return partset_includes(lost, &m->catch_up.missing) && partset_count(lost) < BH_PARTITIONS;
}

/* Returns true if the node waits only for writes that it may lead without (primary/unmerged.c). */
static bool lacks_only_deferred(const struct mesh *m)
{
	struct partset deferred = { 0 };
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		PARTSET_EACH (p, &m->catch_up.missing) {
			if (reach_hears(m, l) && lacks_goal(m, l, p) &&
			    !partset_has(&l->primary.deferred, p))
				return false;
		}
		partset_join(&deferred, &l->primary.deferred);
	}
	return partset_includes(&deferred, &m->catch_up.missing);
}

/* A dropped partition is back once its new copy is durable. */
static void review_dropped(struct mesh *m, unsigned p)
{
	struct mesh_partition *part = &m->partition[p];
	if (!part->channel->is_ready || !has_caught_up(m, p)) {
		part->returned_lsn = 0;
		return;
	}
	if (part->returned_lsn == 0)
		part->returned_lsn = part->channel->vectors_lsn;
	if (channel_durable_lsn(part->channel) < part->returned_lsn)
		return;
	partset_remove(&m->members.table.dropped, p);
	m->members.version++;
}

void catch_up_tick(struct mesh *m)
{
	struct catch_up *c = &m->catch_up;
	c->was_alone = is_alone(m);
	PARTSET_EACH (p, &m->members.table.dropped)
		review_dropped(m, p);
	if (c->state == MESH_CAUGHT_UP || c->is_refused)
		return;
	c->missing = find_missing(m);
	if (management_awaits_users(m) || is_unjoined(m))
		c->missing = partset_all();
	note_progress(m);
	if (partset_is_empty(&c->missing)) {
		c->state = MESH_CAUGHT_UP;
		if (!c->was_alone)
			events_log(m, false, "this node has caught up with its peers");
	} else if (c->state == MESH_SYNCING && (c->serves_while_syncing || lacks_only_lost(m))) {
		c->state = MESH_BEHIND;
	} else if (c->state == MESH_SYNCING && partset_is_empty(&m->members.table.dropped) &&
		   lacks_only_deferred(m)) {
		c->state = MESH_BEHIND;
	} else if (c->state == MESH_SYNCING && !c->was_alone &&
		   partset_is_empty(&m->members.table.dropped) &&
		   elapsed_us(m, c->progress_us) > m->consistency_wait_us) {
		c->state = MESH_BEHIND;
		if (m->consensus != NULL)
			return; /* its clients are told that there is no primary */
		events_log(m, true,
			   "serving clients although this node may be behind its peers: %s, and "
			   "consistency-wait (%" PRIu64 " s) has passed",
			   obstacle(m), m->consistency_wait_us / (1000 * 1000));
	}
}
