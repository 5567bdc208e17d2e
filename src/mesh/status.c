/* Builds the status table for operators. It only reads the state. */
#include <stdio.h>

#include "mesh-local.h"
#include "consensus/consensus.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "primary/primary.h"
#include "state/lookup.h"
#include "sync/causal/causal.h"
#include "sync/diverged/diverged.h"
#include "sync/sync.h"
#include "transport/transport.h"
#include "util/util.h"

enum { LAG_NOTED_MS = 1000 };

static void describe_error(const struct last_error *error, struct mesh_peer_status *row)
{
	if (error->wall_ms <= row->last_error_ms)
		return;
	memcpy(row->last_error, error->text, sizeof(row->last_error));
	row->last_error_ms = error->wall_ms;
}

static void describe_link(const struct mesh *m, const struct peer_link *l,
			  struct mesh_peer_status *row)
{
	row->paused_ms = l->report.paused_us != 0 ? elapsed_us(m, l->report.paused_us) / 1000 : 0;
	const uint64_t copied_us = num_max(l->transfer.stored_us, l->push.merging_us);
	row->is_copying = copied_us != 0 && l->report.refusal == REFUSAL_NONE &&
			  m->now.mono_us < copied_us + STALL_US;
	row->needs_state = offsets_needs_state(m, l);
	row->lag_ms = num_max(row->lag_ms, offsets_state_lag_ms(m, l));
	row->client_port = l->offsets.client_port;
	memcpy(row->client_host, l->offsets.client_host, sizeof(row->client_host));
	row->sync_done = l->repair.synced;
	row->sync_total = l->repair.synced + partset_count(&l->repair.needs_state);
	if (row->lag_ms >= LAG_NOTED_MS)
		flow_describe(m, l, row->lag_cause);
	const struct partset awaited = partset_without(l->report.behind, &m->paused);
	PARTSET_EACH (p, &awaited) {
		const uint64_t behind_ms = elapsed_us(m, l->report.target[p].since_us) / 1000;
		if (!terms_peer_has_diverged(m, l, p)) /* those writes will never arrive */
			row->behind_ms = num_max(row->behind_ms, behind_ms);
	}
	if (l->report.refusal != REFUSAL_NONE || repair_refusal(m, l) != REFUSAL_NONE)
		row->state = MESH_PEER_PAUSED;
	else if (row->sync_total > 0 || repair_is_catching_up(m, l) ||
		 !partset_is_empty(&l->transfer.wanted) || fifo_len(&l->transfer.chunks) > 0)
		row->state = MESH_PEER_SYNCING;
	else
		row->state = MESH_PEER_ONLINE;
}

/* `peer` is NULL for a node that has never connected. */
static void describe_lag(const struct mesh *m, const struct peer *peer,
			 struct mesh_peer_status *row)
{
	const struct lag lag = offsets_lag(m, peer);
	row->lag_bytes = lag.bytes;
	row->lag_ms = lag.ms;
}

static void describe_peer(const struct mesh *m, const struct peer *peer,
			  struct mesh_peer_status *row)
{
	const struct peer_link *relay = reach_hears(m, peer->link) ? NULL : reach_relay(m, peer);
	row->node_id = peer->node_id;
	row->is_member = true;
	row->protocol_max = peer->protocol_max;
	row->member_state = members_row(m, peer->node_id)->state;
	row->last_contact_ms = peer->contact.wall_ms;
	row->silent_ms = elapsed_us(m, num_max(peer->contact.mono_us, m->created_us)) / 1000;
	row->offset = peer->offsets.value;
	row->bytes_sent = peer->bytes_sent;
	row->bytes_received = peer->bytes_received;
	row->states_sent = peer->states_sent;
	row->states_received = peer->states_received;
	describe_error(&peer->error, row);
	describe_lag(m, peer, row);
	if (reach_hears(m, peer->link)) {
		describe_link(m, peer->link, row);
	} else if (relay != NULL && row->state != MESH_PEER_REFUSED) {
		row->state = MESH_PEER_RELAYED;
		row->relay_id = relay->peer->node_id;
	}
}

static void describe_address(const struct mesh *m, const struct address *a,
			     struct mesh_peer_status *row)
{
	*row = (struct mesh_peer_status){ .node_id = a->remote.node_id, .is_configured = true };
	memcpy(row->address, a->text, sizeof(row->address));
	describe_error(&a->error, row);
	if (a->is_refused)
		row->state = MESH_PEER_REFUSED;
	const struct peer *peer = members_peer(m, row->node_id);
	if (peer != NULL && peer->link == address_link(m, a)) {
		describe_peer(m, peer, row);
		return;
	}
	if (a->failures == 0)
		row->state = MESH_PEER_CONNECTING;
	describe_lag(m, NULL, row);
}

static bool is_shown(const struct mesh *m, const struct address *a)
{
	return a->is_listed && !a->is_self && !a->is_shared && !address_is_of_removed(m, a) &&
	       !member_is_removed(members_self(m));
}

static bool has_row(const struct mesh *m, const struct peer *peer)
{
	for (unsigned i = 0; i < m->addresses; i++) {
		const struct address *a = m->address[i];
		if (is_shown(m, a) && a->remote.node_id == peer->node_id &&
		    address_link(m, a) == peer->link)
			return true;
	}
	return false;
}

static void describe_unlisted(const struct mesh *m, const struct peer *peer,
			      struct mesh_peer_status *row)
{
	const struct address *a = &peer->announced;
	*row = (struct mesh_peer_status){ .state = a->is_refused ? MESH_PEER_REFUSED
								 : MESH_PEER_DOWN };
	memcpy(row->address, a->text[0] != '\0' ? a->text : peer->address, sizeof(row->address));
	if (row->address[0] == '\0')
		snprintf(row->address, sizeof(row->address), "node-%u", peer->node_id);
	describe_error(&a->error, row);
	describe_peer(m, peer, row);
}

static void describe_pause(const struct mesh *m, struct mesh_status *ret)
{
	const unsigned first = partset_next(&m->paused, 0);
	struct partset paused = m->paused;
	if (m->loading.refusal != REFUSAL_NONE)
		partset_join(&paused, &m->loading.missing);
	ret->paused_partitions = partset_count(&paused);
	if (ret->paused_partitions > 0)
		printable_copy_string(ret->pause_cause, sizeof(ret->pause_cause),
				      refusal_text(first < BH_PARTITIONS
							   ? m->partition[first].repair.refusal
							   : m->loading.refusal));
}

void mesh_status(const struct mesh *m, struct mesh_status *ret)
{
	memset(ret, 0, offsetof(struct mesh_status, peer));
	ret->received_ms = ret->stable_ms = UINT64_MAX;
	for (unsigned i = 0; i < m->self.shards; i++) {
		ret->received_ms = num_min(ret->received_ms, m->channel[i].received_ms);
		ret->stable_ms = num_min(ret->stable_ms, m->channel[i].stable_ms);
	}
	ret->catch_up = m->catch_up.state;
	ret->awaits_cluster = catch_up_awaits_cluster(m);
	ret->missing_partitions = partset_count(&m->catch_up.missing);
	causal_describe(m, ret);
	ret->member_state = members_self(m)->state;
	ret->members = members_count(m);
	ret->revived_id = (uint16_t)m->members.revived.node_id;
	ret->revived_min_ago =
		(uint16_t)num_min(elapsed_us(m, m->members.revived.noticed_us) / 60000000,
				  UINT16_MAX);
	ret->protocol = m->members.saved_protocol;
	ret->protocol_max = m->members.protocol_max;
	if (cluster_id_in_force(m->members.table.cluster_id) != 0)
		snprintf(ret->cluster_id, sizeof(ret->cluster_id), CLUSTER_ID_FORMAT,
			 m->members.table.cluster_id);
	routes_status(m, &ret->placement);
	ret->rejected = m->rejected;
	ret->audit = m->audit.status;
	ret->offset = m->offsets.own;
	ret->syncs = m->offsets.syncs;
	memcpy(ret->last_rejection, m->last_rejection, sizeof(ret->last_rejection));
	describe_pause(m, ret);
	for (unsigned i = 0; i < m->addresses; i++) {
		if (is_shown(m, m->address[i]))
			describe_address(m, m->address[i], &ret->peer[ret->peer_count++]);
	}
	for (unsigned i = 0; i < m->peer_slots; i++) {
		const struct peer *peer = &m->peer[i];
		if (peer->node_id != 0 && !has_row(m, peer) && !member_is_removed(members_self(m)))
			describe_unlisted(m, peer, &ret->peer[ret->peer_count++]);
	}
	primary_describe(m, ret);
	consensus_describe(m, ret);
}

uint64_t mesh_link_bytes(const struct mesh *m)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < m->connections; i++) {
		const struct mesh_stream *s = m->connection[i];
		const struct peer_link *l = s->link;
		bytes += sizeof(*s) + s->in.buf.cap + s->out.buf.cap;
		if (l != NULL)
			bytes += sizeof(*l) + l->lanes.queue.buf.cap + l->lanes.incoming.cap +
				 l->inbox.held_bytes + l->transfer.chunks.buf.cap +
				 l->transfer.incoming.cap;
	}
	return bytes;
}
