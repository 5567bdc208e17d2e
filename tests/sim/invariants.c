/* Verifies the invariants that the mesh's files state. They hold whatever the peers send, so a
 * failure is a bug on this node. Each function returns the first broken rule, or NULL. */
#include "invariants.h"

#include "membership/membership.h"
#include "state/causal.h"
#include "state/lookup.h"

#define REQUIRE(condition, rule) \
	do { \
		if (!(condition)) \
			return rule; \
	} while (0)

static bool is_live(const struct mesh *m, const struct peer_link *l)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i] == l)
			return true;
	}
	return false;
}

static const char *check_connections(const struct mesh *m)
{
	unsigned linked = 0;
	for (unsigned i = 0; i < m->connections; i++) {
		const struct mesh_stream *s = m->connection[i];
		REQUIRE(s->dialed == NULL || s->dialed->stream == s,
			"an address and its connection point to each other");
		linked += s->link != NULL;
	}
	REQUIRE(linked == m->links, "every link has a connection");
	return NULL;
}

static const char *check_members(const struct mesh *m)
{
	const struct members *ms = &m->members;
	bool are_all_connected = true;
	REQUIRE(members_self(m)->node_id == m->self.node_id, "row 0 is this node's");
	for (unsigned i = 1; i < ms->table.rows; i++) {
		const struct member *row = &ms->table.row[i];
		const struct peer *peer = ms->peer[i];
		REQUIRE(ms->row_number[row->node_id] == i + 1, "an id has one row");
		REQUIRE(peer == NULL || peer->node_id == row->node_id, "a peer has its row's id");
		are_all_connected &= member_is_removed(row) || (peer != NULL && peer->link != NULL);
	}
	REQUIRE(are_all_connected || members_hash(m) == 0,
		"the membership hash is 0 unless every member is connected");
	REQUIRE(!ms->leave.has_goal || ms->table.is_read_only,
		"a leaving node has a goal only while it is read-only");
	return NULL;
}

static const char *check_channels(const struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct worker_channel *c = &m->channel[i];
		REQUIRE(c->open_batch == 0, "no message to a worker is left unfinished");
		REQUIRE(!c->is_ready || (c->stream != NULL && c->has_reported),
			"a ready worker is connected and has reported");
		REQUIRE(c->is_ready || (c->received_ms == 0 && c->stable_ms == 0),
			"only a ready worker has watermarks");
		REQUIRE(c->dump.stage == DUMP_NONE || c->is_ready,
			"only a ready worker makes a state");
		REQUIRE(c->dump.link == NULL || is_live(m, c->dump.link),
			"a state is made for a live link");
	}
	return NULL;
}

static const char *check_partitions(const struct mesh *m)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct mesh_partition *part = &m->partition[p];
		const struct repair *r = &part->repair;
		bool is_repairing = partset_has(&m->repairing, p);
		/* A full vector leaves spans out. */
		REQUIRE(part->applied.vector == NULL || m->consensus != NULL ||
				partset_has(&m->redo.segment.replaced.used, p) ||
				stored_includes(&part->fed, &part->applied) ||
				stored_get(&part->fed)->count == VECTOR_SPANS_MAX,
			"fed includes applied");
		REQUIRE(partset_has(&m->written, p) == (part->own_last != 0),
			"a partition is written if it has an own stamp");
		REQUIRE(is_repairing == (r->stage != REPAIR_NONE) &&
				is_repairing == (r->source != NULL),
			"a partition has a source exactly while it is repaired");
		REQUIRE(!is_repairing || is_live(m, r->source), "a repair's source is a live link");
		REQUIRE(partset_has(&m->paused, p) == (r->refusal != REFUSAL_NONE),
			"a paused partition has a cause");
		REQUIRE(partset_has(&m->holding, p) == (r->hold_bytes != 0),
			"extra room is listed, so that it is taken back");
	}
	REQUIRE(partset_includes(&m->ownership.wants, &m->repairing),
		"only wanted partitions are repaired");
	return NULL;
}

/* A link may have ended since the step in which dropping began. */
static bool have_owners_confirmed(const struct mesh *m, unsigned p)
{
	const struct ownership *own = &m->ownership;
	for (unsigned i = 0; i < num_min(own->factor, own->placement.count); i++) {
		const struct peer_link *l = link_of_node(m, own->placement.rank[p][i]);
		if (l != NULL && !partset_has(&l->release.confirmed, p))
			return false;
	}
	return true;
}

static const char *check_ownership(const struct mesh *m)
{
	const struct ownership *own = &m->ownership;
	for (unsigned p = 0; p < BH_PARTITIONS && own->is_enabled; p++) {
		enum copy_state state = own->state[p];
		bool is_frozen = state >= COPY_RELEASING;
		bool is_wanted = own->factor == 0 || (state != COPY_NONE && !is_frozen);
		REQUIRE(partset_has(&own->wants, p) == is_wanted &&
				partset_has(&own->serves, p) == (state == COPY_SERVING) &&
				partset_has(&own->frozen, p) == is_frozen,
			"wants, serves and frozen follow from the state of a copy");
		REQUIRE(m->release[p].round == 0 || is_frozen, "only a frozen copy is released");
		REQUIRE(state != COPY_DROPPING || own->since_us[p] != m->now.mono_us ||
				have_owners_confirmed(m, p),
			"a copy is dropped only after every owner has confirmed");
	}
	REQUIRE(partset_is_empty(&m->catch_up.missing) == (m->catch_up.state == MESH_CAUGHT_UP),
		"a node has caught up exactly if no partition is missing");
	REQUIRE(partset_includes(&own->complete, &own->serves), "only a complete copy is served");
	return NULL;
}

static const char *check_routes(const struct mesh *m)
{
	const struct mesh_routes *routes = &m->routing.routes;
	if (m->routing.version == 0)
		return NULL;
	REQUIRE(routes->node[0].node_id == m->self.node_id, "the routes begin with this node");
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		unsigned primary = routes->primary[p];
		REQUIRE(primary == ROUTE_NONE || (primary < routes->node_count &&
						  (routes->has_primary ||
						   partset_has(&routes->node[primary].serves, p))),
			"a primary serves its partition");
	}
	return NULL;
}

static const char *check_primary(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	const struct partset both = partset_common(pr->writable, &pr->unfenced);
	if (!pr->is_on)
		return NULL;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct leadership_record *record = &m->members.table.primary[p];
		REQUIRE(partset_has(&pr->named, p) == (record->node_id == m->self.node_id),
			"the named partitions are those whose records name this node");
		REQUIRE(!partset_has(&pr->active, p) || (partset_has(&pr->named, p) &&
							 record->instance == m->self.instance),
			"the record of an active partition names this process");
	}
	REQUIRE(pr->switching_us != 0 || partset_includes(&pr->active, &pr->writable),
		"only active partitions are writable");
	REQUIRE(partset_is_empty(&both), "an unfenced partition is not writable");
	REQUIRE(partset_includes(&pr->named, &pr->handover.partitions),
		"a node hands over only its own partitions");
	REQUIRE(pr->lease_us <= m->now.mono_us + LEASE_US, "the lease is short");
	const struct consensus *c = m->consensus;
	const bool withholds = c != NULL && (c->is_interim || c->suspension == SUSPENSION_DRAINED);
	const struct partset writable = withholds ? (struct partset){ 0 } : pr->writable;
	REQUIRE(m->routing.version == 0 || members_self(m)->state >= MEMBER_LEFT ||
			partset_equals(&m->routing.routes.writable, &writable),
		"the routes show what is writable");
	return NULL;
}

static const char *check_audit(const struct mesh *m)
{
	const struct audit_round *round = &m->audit.round;
	REQUIRE(round->copies == 0 || round->copy[0].node_id == m->self.node_id,
		"an audit's first copy is this node's");
	return NULL;
}

static const char *check_causal(const struct mesh *m)
{
	const struct causal *c = m->causal;
	if (c == NULL)
		return NULL;
	const struct gate *gate = &c->gate;
	uint64_t bytes = 0;
	for (unsigned i = 0; i < m->self.shards; i++)
		bytes += m->held.items[i].len;
	REQUIRE(bytes == m->held.bytes, "pending bytes are the size of all items");
	REQUIRE(m->round.stage != ROUND_RUNNING || m->round.unanswered != 0,
		"a running round awaits a shard");
	REQUIRE(gate->state != MESH_GATE_OPEN ||
			(partset_is_empty(&gate->unverified.used) && !gate->is_all_unverified),
		"an open gate has no unverified writes");
	/* A recovery may close a gate that was forced open when the writes left. */
	REQUIRE(!gate->has_unanswered_flush || gate->is_closed || gate->state == MESH_GATE_FORCED ||
			gate->is_all_unverified,
		"writes are merged outside a round only after the gate has closed");
	return NULL;
}

static const char *check_consensus(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	if (c == NULL)
		return NULL;
	const struct cut_log *log = &c->log;
	REQUIRE(log->is_leading == (c->role >= ROLE_ELECTED), "exactly an elected node makes cuts");
	REQUIRE(log->source == NULL ||
			(is_live(m, log->source) && c->role == ROLE_REPLICA && log->leads == 0),
		"a node that follows does not write");
	REQUIRE(m->primary.lease_us == 0 || (c->role == ROLE_PRIMARY && log->committed != 0),
		"only a primary that has committed a cut has a lease");
	PARTSET_EACH (p, &log->replacement.due)
		REQUIRE(stored_get(&m->partition[p].fed)->count == 0,
			"nothing is fed to a partition that is to be replaced");
	return NULL;
}

/* ---- each link ---- */

static const char *check_link(const struct mesh *m, const struct peer_link *l)
{
	const struct link_cuts *cuts = l->cuts;
	REQUIRE(l->stream->link == l && l->peer->link == l &&
			members_peer(m, l->stream->remote.node_id) == l->peer,
		"a link, its connection and its peer point to each other");
	REQUIRE(l->stream->phase == PHASE_ESTABLISHED && l->stream->is_welcomed,
		"a link follows a complete handshake");
	REQUIRE(partset_includes(&l->ownership.wants, &l->ownership.serves),
		"a peer serves only what it wants");
	REQUIRE(partset_includes(&l->release.asked, &l->release.confirmed) &&
			partset_includes(&m->ownership.frozen, &l->release.asked),
		"a confirmation answers a current request");
	REQUIRE((cuts != NULL) == (m->causal != NULL), "links exchange cuts in causal mode only");
	REQUIRE(cuts == NULL ||
			(cuts->answered <= cuts->answering && cuts->answering <= cuts->asked &&
			 cuts->reached <= cuts->sent_ask && cuts->sent_ask <= cuts->ask),
		"no cut answers an ask that was not sent");
	return NULL;
}

static const char *check_sending(const struct mesh *m, const struct peer_link *l)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct cursor *c = &l->push.cursor[i];
		REQUIRE(c->position <= c->live, "a cursor is never ahead of its live position");
		REQUIRE(l->ack.acked[i] <= l->ack.goal[i], "an acknowledgement is within its goal");
	}
	PARTSET_EACH (p, &l->push.replaying)
		REQUIRE(l->push.cursor[m->partition[p].channel->shard].replay_end != 0,
			"a replay has an end");
	REQUIRE(partset_includes(&l->ownership.wants, &l->ack.waiting),
		"acknowledgements are awaited only for what the peer wants");
	return NULL;
}

static const char *check_receiving(const struct mesh *m, const struct peer_link *l)
{
	uint64_t held_bytes = 0;
	/* Most links hold nothing, and a pass over their queues would dominate a simulation. */
	if (l->inbox.held_bytes > 0) {
		PARTSET_EACH (p, &m->ownership.wants)
			held_bytes += fifo_len(&l->inbox.held[p]);
	}
	REQUIRE(held_bytes == l->inbox.held_bytes,
		"held bytes are the size of the wanted partitions' queues");
	REQUIRE(partset_includes(&m->ownership.wants, &l->report.behind),
		"only wanted partitions lag");
	PARTSET_EACH (p, &l->report.behind)
		REQUIRE(!stored_includes(&m->partition[p].applied, &l->report.target[p].vector),
			"a target that is applied no longer lags");
	return NULL;
}

typedef const char *node_check_fn(const struct mesh *m);
typedef const char *link_check_fn(const struct mesh *m, const struct peer_link *l);

const char *mesh_check(const struct mesh *m)
{
	static node_check_fn *const node_checks[] = {
		check_connections, check_members,   check_channels, check_partitions,
		check_ownership,   check_routes,    check_audit,    check_causal,
		check_primary,     check_consensus, NULL,
	};
	static link_check_fn *const link_checks[] = { check_link, check_sending, check_receiving,
						      NULL };
	const char *rule = NULL;
	for (node_check_fn *const *check = node_checks; *check != NULL && rule == NULL; check++)
		rule = (*check)(m);
	for (unsigned i = 0; i < m->links; i++) {
		for (link_check_fn *const *check = link_checks; *check != NULL && rule == NULL;
		     check++)
			rule = (*check)(m, m->link[i]);
	}
	return rule;
}
