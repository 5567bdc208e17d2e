/* Who belongs to the cluster: keeps the member table (mesh/table.h), exchanges it with the peers,
 * and admits or refuses nodes by it. Every other member has a `struct peer`.
 *
 * Three things wait until the driver has saved the table, so that a restart cannot undo them:
 * sending data to a new member, closing the link to a removed one, and advancing the watermarks.
 *
 * Invariant: row 0 is this node's, and an id has at most one row. The membership hash is 0 unless
 * every member is connected.
 */
#include "membership/membership.h"

#include "bulkhead/base/hash.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/containers.h"
#include "util/util.h"

/* Two nodes with one id would otherwise overwrite each other's address for ever. */
enum { ANNOUNCEMENTS_MAX = 4 };
enum { INCARNATION_AHEAD_MAX_MS = 60 * 1000 };

unsigned members_count(const struct mesh *m)
{
	unsigned count = 0;
	for (unsigned i = 0; i < m->members.table.rows; i++)
		count += !member_is_removed(&m->members.table.row[i]);
	return count;
}

unsigned members_placed(const struct mesh *m, uint16_t *ret_ids)
{
	unsigned count = 0;
	for (unsigned i = 0; i < m->members.table.rows && count < MEMBERS_MAX; i++) {
		const struct member *row = &m->members.table.row[i];
		if (row->state != MEMBER_ACTIVE)
			continue;
		unsigned at = count++;
		for (; at > 0 && ret_ids[at - 1] > row->node_id; at--)
			ret_ids[at] = ret_ids[at - 1];
		ret_ids[at] = (uint16_t)row->node_id;
	}
	return count;
}

bool members_are_saved(const struct mesh *m)
{
	return !m->members.is_stored || m->members.saved_version >= m->members.version;
}

/* ---- the table ---- */

/* Concurrent joins can exceed the limit. The excess members get no peer, and hold the
 * watermarks. */
static void update_peer(struct mesh *m, unsigned index)
{
	const struct member *row = &m->members.table.row[index];
	struct peer **peer = &m->members.peer[index];
	if (row->node_id == m->self.node_id || member_is_removed(row))
		return;
	for (unsigned slot = 0; slot < MESH_PEERS_MAX && *peer == NULL; slot++) {
		if (m->peer[slot].node_id != 0)
			continue;
		*peer = &m->peer[slot];
		m->peer_slots = (unsigned)num_max(m->peer_slots, slot + 1);
		**peer = (struct peer){ .node_id = row->node_id };
		(*peer)->admitted_version = m->members.version;
		for (unsigned i = 0; i < m->self.shards; i++)
			(*peer)->acked_us[i] = m->now.mono_us;
	}
	if (*peer == NULL || strcmp((*peer)->announced.text, row->address) == 0)
		return;
	address_abandon(m, &(*peer)->announced);
	(*peer)->announced = (struct address){ 0 };
	memcpy((*peer)->announced.text, row->address, sizeof(row->address));
}

static uint64_t hash_row(const struct member *row)
{
	const uint64_t fields[] = { row->node_id, row->state, row->removed_ms, row->version,
				    hash_xxh3(row->address, strlen(row->address)) };
	return hash_xxh3(fields, sizeof(fields));
}

static void log_change(struct mesh *m, const struct member *row, bool was_removed)
{
	static const char *const events[] = { "is a member", "is leaving the cluster",
					      "has left the cluster", "was forgotten" };
	if (row->node_id == m->self.node_id && row->state == MEMBER_FORGOTTEN)
		events_log(m, true, "this node was removed from the cluster; " REMOVED_ADVICE);
	else if (row->state == MEMBER_ACTIVE && was_removed)
		events_log(m, false, "node %u was removed earlier, and rejoins as a new member",
			   row->node_id);
	else
		events_log(m, false, "node %u %s", row->node_id, events[row->state]);
}

/* Does nothing if the id is new and the table is full. */
static void store_row(struct mesh *m, const struct member *row, bool logs)
{
	struct members *ms = &m->members;
	bool is_new = ms->row_number[row->node_id] == 0;
	if (is_new && ms->table.rows == MEMBER_ROWS_MAX)
		return;
	if (is_new)
		ms->row_number[row->node_id] = (uint8_t)++ms->table.rows;
	unsigned index = ms->row_number[row->node_id] - 1u;
	struct member *stored = &ms->table.row[index];
	if (logs && (is_new || stored->state != row->state))
		log_change(m, row, member_is_removed(stored));
	ms->digest += hash_row(row) - (is_new ? 0 : hash_row(stored));
	*stored = *row;
	ms->changed_version[index] = ms->rows_version = ++ms->version;
	update_peer(m, index);
}

static void merge_row(struct mesh *m, const struct member *row)
{
	const struct member *stored = members_row(m, row->node_id);
	if (stored == NULL || member_supersedes(row, stored))
		store_row(m, row, true);
}

/* The id's row says that it was removed, but before the incarnation that uses it now. */
static void readmit(struct mesh *m, unsigned node_id, uint64_t removed_ms)
{
	merge_row(m, &(struct member){ .node_id = node_id, .removed_ms = removed_ms });
}

static void merge_own_row(struct mesh *m, struct member row)
{
	if (member_is_removed(members_self(m)))
		return;
	bool is_banned = row.removed_ms > m->members.table.incarnation;
	if (is_banned && !member_is_removed(&row))
		row.state = MEMBER_FORGOTTEN; /* a successor has the id */
	if (!is_banned && member_is_removed(&row))
		readmit(m, row.node_id, row.removed_ms);
	else
		merge_row(m, &row);
}

void members_set_state(struct mesh *m, unsigned node_id, enum member_state state)
{
	struct member row = *members_row(m, node_id);
	const struct peer *peer = members_peer(m, node_id);
	uint64_t incarnation = node_id == m->self.node_id ? m->members.table.incarnation
			       : peer != NULL             ? peer->incarnation
							  : 0;
	row.state = state;
	if (member_is_removed(&row))
		row.removed_ms = num_max(m->now.wall_ms, num_max(row.removed_ms, incarnation) + 1);
	else
		row.version++;
	store_row(m, &row, true);
}

void members_merge_pins(struct mesh *m, const struct pins *pins)
{
	struct members *ms = &m->members;
	const struct pins *own = &ms->table.pins;
	if (pins->version < own->version || (pins->version == own->version &&
					     memcmp(pins->node, own->node, sizeof(own->node)) <= 0))
		return;
	ms->table.pins = *pins;
	ms->pins_version = ms->rows_version = ++ms->version;
}

void members_open(struct mesh *m, const struct member_table *saved)
{
	struct members *ms = &m->members;
	ms->is_stored = saved != NULL;
	ms->table.node_id = m->self.node_id;
	memcpy(ms->table.cluster_name, m->cluster_name, sizeof(ms->table.cluster_name));
	store_row(m, &(struct member){ .node_id = m->self.node_id }, false);
	ms->table.protocol = ms->saved_protocol =
		(unsigned)num_max(saved != NULL ? saved->protocol : 0, PEER_VERSION_4);
	if (saved == NULL)
		return;
	ms->table.incarnation = saved->incarnation;
	ms->table.cluster_id = ms->saved_cluster_id = saved->cluster_id;
	ms->table.is_read_only = saved->is_read_only;
	ms->table.dropped = saved->dropped;
	ms->table.lost = saved->lost;
	ms->table.data_state = saved->data_state;
	ms->table.was_empty = saved->was_empty;
	ms->table.rule_change = saved->rule_change;
	for (unsigned i = 0; i < saved->rows; i++)
		store_row(m, &saved->row[i], false);
	members_merge_pins(m, &saved->pins);
	seeds_restore(m, saved);
	if (member_is_removed(members_self(m)))
		events_log(m, true, "this node was removed from the cluster; " REMOVED_ADVICE);
}

static void free_peer(struct peer *peer)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		stored_free(&peer->unreached[p]);
	peer->node_id = 0;
}

void members_configure(struct mesh *m, const struct mesh_options *options)
{
	m->members.announcements = options->address != NULL ? ANNOUNCEMENTS_MAX : 0;
	if (options->address != NULL)
		printable_copy_string(m->members.address, MEMBER_ADDRESS_SIZE, options->address);
}

uint64_t mesh_membership_version(const struct mesh *m)
{
	return m->members.version;
}

void mesh_membership(const struct mesh *m, struct member_table *ret)
{
	*ret = m->members.table;
	seeds_describe(m, ret);
}

void mesh_membership_saved(struct mesh *m, uint64_t version)
{
	m->members.saved_version = version;
}

/* ---- links ---- */

static void send_rows(const struct mesh *m, struct peer_link *l)
{
	const struct members *ms = &m->members;
	if (l->members_version == ms->rows_version)
		return;
	size_t begin = peer_begin(link_out(l), PEER_MEMBERS);
	protocol_encode(ms->table.protocol, link_out(l));
	cluster_id_encode(ms->saved_cluster_id, link_out(l));
	if (ms->pins_version > l->members_version)
		pins_encode(&ms->table.pins, link_out(l));
	for (unsigned i = 0; i < ms->table.rows; i++) {
		if (ms->changed_version[i] > l->members_version)
			member_encode(&ms->table.row[i], link_out(l));
	}
	wire_end_section(link_out(l), begin);
	l->members_version = ms->rows_version;
}

bool members_may_send(const struct mesh *m, const struct peer_link *l)
{
	return !m->members.is_stored || m->members.saved_version >= l->peer->admitted_version ||
	       FAULT_BREAKS("members.saved");
}

bool members_send(struct mesh *m, struct peer_link *l, bool is_tick)
{
	const bool has_news =
		l->members_version == 0 || l->reach.version != m->members.reach_version;
	if ((is_tick || has_news) && link_has_room(l, OUTPUT_BYTES_MAX)) {
		send_rows(m, l);
		reach_send(m, l);
		leave_send(m, l);
	}
	return members_may_send(m, l);
}

void members_on_rows(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct pins pins;
	version_adopt(m, protocol_decode(in, m->members.protocol_max));
	l->cluster_id = cluster_id_decode(in);
	cluster_id_adopt(m, l->cluster_id);
	if (pins_decode(in, &pins))
		members_merge_pins(m, &pins);
	for (struct member row; in->left > 0 && member_decode(in, &row);) {
		if (row.node_id == m->self.node_id)
			merge_own_row(m, row);
		else
			merge_row(m, &row);
	}
	l->has_members = true;
}

void members_put_hello(const struct mesh *m, struct buf *out)
{
	wire_put_varint(out, m->members.table.incarnation);
	wire_put_varint(out, members_self(m)->removed_ms);
	wire_put_u8(out, members_self(m)->state);
}

void members_read_hello(struct mesh_stream *s, struct wire *in)
{
	s->incarnation = wire_varint(in);
	s->claim.removed_ms = wire_varint(in);
	s->claim.state = wire_u8(in);
	(void)wire_require(in, s->claim.state <= MEMBER_FORGOTTEN &&
				       member_is_removed(&s->claim) ==
					       (s->claim.removed_ms > s->incarnation));
}

bool members_is_banned(const struct mesh *m, const struct mesh_stream *s)
{
	const struct member *row = members_row(m, s->remote.node_id);
	return row != NULL && row->removed_ms > s->incarnation && !FAULT_BREAKS("members.ban");
}

static void refuse_removed(struct mesh *m, struct mesh_stream *s)
{
	connection_end(m, s, PEER_BYE_REMOVED,
		       "node %u was removed from the cluster and may rejoin only with an empty "
		       "data directory",
		       s->remote.node_id);
}

bool members_check(struct mesh *m, struct mesh_stream *s)
{
	s->claim.node_id = s->remote.node_id;
	if (member_is_removed(&s->claim))
		merge_row(m, &s->claim);
	const struct member *row = members_row(m, s->remote.node_id);
	if (members_is_banned(m, s) || member_is_removed(&s->claim))
		refuse_removed(m, s);
	else if (row == NULL && m->members.table.rows == MEMBER_ROWS_MAX)
		connection_end(m, s, PEER_BYE_REFUSED,
			       "the cluster has used %d node ids; use the id of a removed node",
			       MEMBER_ROWS_MAX);
	else if (members_peer(m, s->remote.node_id) == NULL && members_count(m) >= MEMBERS_MAX)
		connection_end(m, s, PEER_BYE_REFUSED, "the cluster already has %d members",
			       MEMBERS_MAX);
	else if (member_is_removed(members_self(m)) && s->is_welcomed)
		connection_end(m, s, PEER_BYE_REDUNDANT, "no longer a member");
	/* A removed node waits for the BYE that answers its HELLO. WELCOME answers an older one. */
	return !s->is_finished && !member_is_removed(members_self(m));
}

struct peer *members_admit(struct mesh *m, const struct mesh_stream *s)
{
	const struct member *row = members_row(m, s->remote.node_id);
	readmit(m, s->remote.node_id, row != NULL ? row->removed_ms : s->claim.removed_ms);
	struct peer *peer = members_peer(m, s->remote.node_id);
	if (peer == NULL)
		return NULL;
	memcpy(peer->address, s->address, sizeof(peer->address));
	peer->contact = m->now;
	peer->incarnation = s->incarnation;
	if (peer->protocol_max == 0)
		peer->acquaintance = unawaited_judge(m, s);
	peer->protocol_max = s->protocol_max;
	addresses_note_link(m, peer, &s->remote);
	return peer;
}

void members_on_removed(struct mesh *m)
{
	merge_own_row(m, (struct member){ .node_id = m->self.node_id,
					  .state = MEMBER_FORGOTTEN,
					  .removed_ms = m->members.table.incarnation + 1 });
	m->members.is_removal_known = true;
}

void members_note_unlink(struct peer_link *l)
{
	for (unsigned p = 0; p < BH_PARTITIONS && l->report.has_arrived; p++) {
		stored_free(&l->peer->unreached[p]);
		if (partset_has(&l->report.behind, p))
			stored_set(&l->peer->unreached[p], peer_latest(l, p));
	}
}

static void review_peer(struct mesh *m, unsigned index, link_destroy_fn *destroy_link)
{
	const struct member *row = &m->members.table.row[index];
	struct peer *peer = m->members.peer[index];
	struct peer_link *l = peer->link;
	if (l != NULL && !members_is_banned(m, l->stream)) {
		if (member_is_removed(row))
			readmit(m, row->node_id, row->removed_ms);
		return;
	}
	if (!members_are_saved(m))
		return;
	if (l != NULL) {
		send_rows(m, l);
		refuse_removed(m, l->stream);
		destroy_link(m, l);
	}
	if (member_is_removed(row)) {
		if (row->removed_ms < peer->trusted_ms) {
			events_log(m, true,
				   "this node copied data from node %u before it learned of that "
				   "node's removal; writes that the removal discarded may be back",
				   row->node_id);
			m->members.revived = (struct revival){ row->node_id, m->now.mono_us };
		}
		address_abandon(m, &peer->announced);
		reach_forget(m, peer);
		free_peer(peer);
		m->members.peer[index] = NULL;
	}
}

void members_tick(struct mesh *m, link_destroy_fn *destroy_link)
{
	struct members *ms = &m->members;
	struct member self = *members_self(m);
	/* A clock that was ahead at the first start must not exempt the node from removal. */
	if (ms->table.incarnation > m->now.wall_ms + INCARNATION_AHEAD_MAX_MS &&
	    ms->table.rows == 1) {
		ms->table.incarnation = m->now.wall_ms;
		ms->version++;
	}
	if (ms->announcements > 0 && !member_is_removed(&self) &&
	    strcmp(self.address, ms->address) != 0) {
		ms->announcements--;
		self.version++;
		memcpy(self.address, ms->address, sizeof(self.address));
		store_row(m, &self, true);
	}
	for (unsigned i = 0; i < ms->table.rows; i++) {
		if (ms->peer[i] != NULL)
			review_peer(m, i, destroy_link);
		else
			update_peer(m, i);
	}
	seeds_tick(m);
	version_tick(m);
	reach_tick(m);
	leave_tick(m);
}

/* Instances are random, so this needs no further mixing. */
static uint64_t hash_identity(const struct identity *id)
{
	return (id->instance | 1) * (2 * id->recoveries + 1);
}

uint64_t members_hash(const struct mesh *m)
{
	const struct members *ms = &m->members;
	if (!members_are_saved(m) || member_is_removed(members_self(m)))
		return 0;
	for (unsigned i = 0; i < m->addresses; i++) {
		if (address_is_pending(m, m->address[i]))
			return 0;
	}
	uint64_t sum = ms->digest + hash_identity(&m->self);
	for (unsigned i = 1; i < ms->table.rows; i++) {
		const struct peer_link *l = ms->peer[i] != NULL ? ms->peer[i]->link : NULL;
		if (l != NULL && !members_is_banned(m, l->stream))
			sum += hash_identity(&l->stream->remote);
		else if (l != NULL ||
			 (!member_is_removed(&ms->table.row[i]) && !FAULT_BREAKS("members.down")))
			return 0;
	}
	return sum | 1;
}
