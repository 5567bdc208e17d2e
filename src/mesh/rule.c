/* Compares placement rules in the handshake, and decides which node adopts the other's (ADR 117).
 *
 * Nodes that have reached one rule in different steps hold the moved keys under different origins,
 * and a merge would keep both copies. So two nodes with common writes are refused if each has a
 * relocation that the other lacks, unless none of those moved a key. In strong mode the replica's
 * data is replaced instead.
 *
 * Invariant: both ends of a link have the same rule. At most one end of a connection adopts,
 * because both decide by the claims that were sent.
 */
#include "mesh-local.h"

#include "bulkhead/crdt/delta.h"
#include "bulkhead/crdt/relocate.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "transport/transport.h"

static bool has_keys(const struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (shardpage_sum(m->channel[i].page, m->channel[i].page->keys) > 0)
			return true;
	}
	return false;
}

/* A relocation is in all partitions, so one worker's report is enough. */
static bool knows_relocations(const struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (m->channel[i].has_reported)
			return true;
	}
	return false;
}

/* Finds none if they cannot double a key. */
static void find_relocations(const struct mesh *m, struct vector *ret)
{
	ret->count = 0;
	if (m->consensus != NULL || (channels_have_reported(m) && !has_keys(m)))
		return;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *v = stored_get(&m->partition[p].applied);
		for (const struct span *s = v->span; s < v->span + v->count; s++) {
			if (span_is_relocation(s))
				(void)vector_add(ret, s);
		}
	}
}

static enum peer_claim own_claim(const struct mesh *m)
{
	const bool is_alone = members_count(m) <= 1;
	if (!m->may_adopt_rule)
		return PEER_CLAIM_FIXED;
	if (!channels_have_reported(m))
		return PEER_CLAIM_LOADING;
	if (has_keys(m))
		return is_alone ? PEER_CLAIM_OWN_KEYS : PEER_CLAIM_FIXED;
	return is_alone ? PEER_CLAIM_NEW : m->links == 0 ? PEER_CLAIM_MEMBER : PEER_CLAIM_CONNECTED;
}

static void offer(struct mesh *m, struct mesh_stream *s)
{
	const enum peer_claim claim = own_claim(m);
	const char *text = colocate_current.text;
	if (claim != s->rule.own_claim) {
		struct vector relocations;
		find_relocations(m, &relocations);
		m->has_blind_offers |= !knows_relocations(m);
		const size_t begin = peer_begin(&s->out.buf, PEER_RULE);
		wire_put_u8(&s->out.buf, claim);
		wire_put_bytes(&s->out.buf, slice_of_string(text));
		wire_put_vector(&s->out.buf, &relocations);
		wire_end_section(&s->out.buf, begin);
	}
	s->rule.own_claim = claim;
}

static bool shares_writes(const struct nodeset *a, const struct nodeset *b)
{
	uint64_t common = 0;
	for (size_t i = 0; i < sizeof(a->word) / sizeof(*a->word); i++)
		common |= a->word[i] & b->word[i];
	return common != 0;
}

/* Returns true if `a` has moved keys in a relocation that `b` lacks, and lacks one of `b`. */
static bool has_diverged(const struct vector *a, const struct vector *b)
{
	for (const struct span *s = a->span; s < a->span + a->count; s++) {
		if (relocation_has_keys(s) && !vector_covers_span(b, s))
			return !vector_includes(a, b);
	}
	return false;
}

void rule_on_offer(const struct mesh *m, struct mesh_stream *s, struct wire *in)
{
	const unsigned claim = wire_u8(in);
	const struct slice text = wire_bytes(in);
	struct colocate_rule rule;
	struct vector own, theirs;
	if (!wire_vector(in, &theirs) ||
	    !wire_require(in,
			  claim >= PEER_CLAIM_LOADING && claim <= PEER_CLAIM_FIXED &&
				  colocate_parse((const char *)text.ptr, text.len, &rule, NULL)))
		return;
	find_relocations(m, &own);
	s->rule.would_double = (has_diverged(&own, &theirs) || has_diverged(&theirs, &own)) &&
			       shares_writes(&m->origins.seen, &s->origins.seen);
	s->rule.claim = claim;
	memcpy(s->rule.value, rule.value, sizeof(rule.value));
}

void rule_step(struct mesh *m)
{
	if (!m->has_blind_offers || !knows_relocations(m))
		return;
	struct vector relocations;
	find_relocations(m, &relocations);
	m->has_blind_offers = false;
	for (unsigned i = 0; i < m->connections && relocations.count > 0; i++) {
		if (m->connection[i]->phase >= PHASE_HELLO_SENT)
			connection_end(m, m->connection[i], PEER_BYE_FAILED,
				       "node %u reconnects to compare changes of colocate",
				       m->self.node_id);
	}
}

struct side {
	enum peer_claim claim;
	unsigned node_id;
	uint64_t cluster_id;
	const struct origins *origins;
};

static bool adopts(const struct side *node, const struct side *from)
{
	const bool is_from_cluster =
		from->cluster_id != 0 || node->origins->merge_data || from->origins->merge_data;
	if (node->claim < PEER_CLAIM_OWN_KEYS && from->claim < PEER_CLAIM_OWN_KEYS &&
	    (node->cluster_id == 0) != (from->cluster_id == 0))
		return node->cluster_id == 0;
	if (node->claim == PEER_CLAIM_FIXED || node->claim > from->claim ||
	    (node->claim == from->claim && node->node_id < from->node_id))
		return false;
	/* An old backup of the cluster's data would bring the keys that move a second time. */
	if (node->claim == PEER_CLAIM_OWN_KEYS)
		return is_from_cluster &&
		       !shares_writes(&node->origins->seen, &from->origins->seen);
	return is_from_cluster || node->cluster_id == 0;
}

static void resolve_difference(struct mesh *m, struct mesh_stream *s)
{
	const struct side own = { s->rule.own_claim, m->self.node_id,
				  cluster_id_in_force(m->members.table.cluster_id), &m->origins };
	const struct side peer = { s->rule.claim, s->remote.node_id, s->cluster_id, &s->origins };
	const struct side *adopter = adopts(&own, &peer)   ? &own
				     : adopts(&peer, &own) ? &peer
							   : NULL;
	if (adopter == &own) {
		memcpy(m->rule_to_adopt, s->rule.value, sizeof(m->rule_to_adopt));
		catch_up_refuse_clients(m);
	}
	if (adopter != NULL)
		connection_end(m, s, PEER_BYE_FAILED,
			       "node %u restarts to adopt its peer's colocate rule",
			       adopter->node_id);
	else
		connection_end(
			m, s, PEER_BYE_REFUSED,
			"colocate is '%.48s' on node %u and '%.48s' on node %u; set the same "
			"on all nodes (none with cluster mode)",
			colocate_current.value, own.node_id, s->rule.value, peer.node_id);
}

static bool check_relocations(struct mesh *m, struct mesh_stream *s)
{
	if (s->rule.would_double)
		connection_end(m, s, PEER_BYE_REFUSED,
			       "nodes %u and %u changed colocate in different ways, so lists would "
			       "double; stop the one that differs from the other members, rename "
			       "its wal directory and start it",
			       m->self.node_id, s->remote.node_id);
	return !s->rule.would_double;
}

void rule_note_peer(struct mesh *m, const struct mesh_stream *s, const char *value)
{
	struct peer *peer = members_peer(m, s->remote.node_id);
	if (peer != NULL)
		peer->has_other_rule = strcmp(value, colocate_current.value) != 0;
}

bool rule_check(struct mesh *m, struct mesh_stream *s)
{
	struct rule_exchange *x = &s->rule;
	if (x->own_claim == PEER_CLAIM_NONE)
		offer(m, s);
	if (x->claim == PEER_CLAIM_NONE || m->rule_to_adopt[0] != '\0')
		return false;
	rule_note_peer(m, s, x->value);
	if (strcmp(x->value, colocate_current.value) == 0)
		return check_relocations(m, s);
	if (x->own_claim == PEER_CLAIM_LOADING)
		offer(m, s);
	if (x->own_claim != PEER_CLAIM_LOADING && x->claim != PEER_CLAIM_LOADING &&
	    origins_check(m, s))
		resolve_difference(m, s);
	return false;
}

const char *mesh_rule_to_adopt(const struct mesh *m)
{
	return m->rule_to_adopt[0] != '\0' ? m->rule_to_adopt : NULL;
}
