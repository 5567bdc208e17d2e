/* Compares placement rules in the handshake, and decides which node adopts the other's (ADR 117).
 *
 * A node that does not set PEER_HELLO_RULE, such as an older release, has the empty rule for good.
 *
 * Invariant: both ends of a link have the same rule. At most one end of a connection adopts,
 * because both decide by the claims that were sent.
 */
#include "rule.h"

#include "catch_up.h"
#include "membership/members.h"
#include "membership/origins.h"
#include "transport/channel.h"
#include "transport/connection.h"

static enum peer_claim own_claim(const struct mesh *m)
{
	const bool is_alone = members_count(m) <= 1;
	if (!m->may_adopt_rule)
		return PEER_CLAIM_FIXED;
	if (!channels_have_reported(m))
		return PEER_CLAIM_LOADING;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (shardpage_sum(m->channel[i].page, m->channel[i].page->keys) > 0)
			return is_alone ? PEER_CLAIM_OWN_KEYS : PEER_CLAIM_FIXED;
	}
	return is_alone ? PEER_CLAIM_NEW : m->links == 0 ? PEER_CLAIM_MEMBER : PEER_CLAIM_CONNECTED;
}

static bool exchanges_rules(const struct mesh *m, const struct mesh_stream *s)
{
	return (m->self.recoveries & s->remote.recoveries & PEER_HELLO_RULE) != 0;
}

static void offer(const struct mesh *m, struct mesh_stream *s)
{
	const enum peer_claim claim = own_claim(m);
	const char *text = colocate_current.text;
	if (claim != s->rule.own_claim && exchanges_rules(m, s)) {
		const size_t begin = peer_begin(&s->out.buf, PEER_RULE);
		wire_put_u8(&s->out.buf, claim);
		wire_put_bytes(&s->out.buf, (struct slice){ (const uint8_t *)text, strlen(text) });
		wire_end_section(&s->out.buf, begin);
	}
	s->rule.own_claim = claim;
}

void rule_on_offer(struct mesh_stream *s, struct wire *in)
{
	const unsigned claim = wire_u8(in);
	const struct slice text = wire_bytes(in);
	struct colocate_rule rule;
	if (!wire_require(in,
			  claim >= PEER_CLAIM_LOADING && claim <= PEER_CLAIM_FIXED &&
				  colocate_parse((const char *)text.ptr, text.len, &rule, NULL)))
		return;
	s->rule.claim = claim;
	memcpy(s->rule.value, rule.value, sizeof(rule.value));
}

static bool shares_writes(const struct nodeset *a, const struct nodeset *b)
{
	uint64_t common = 0;
	for (size_t i = 0; i < sizeof(a->word) / sizeof(*a->word); i++)
		common |= a->word[i] & b->word[i];
	return common != 0;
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
			"on all nodes (none with cluster mode or an older release)",
			colocate_current.value, own.node_id, s->rule.value, peer.node_id);
}

bool rule_check(struct mesh *m, struct mesh_stream *s)
{
	struct rule_exchange *x = &s->rule;
	if (x->own_claim == PEER_CLAIM_NONE)
		offer(m, s);
	/* If only this node lacks the flag, it is the peer that refuses. */
	if (!exchanges_rules(m, s)) {
		x->claim = PEER_CLAIM_FIXED;
		strcpy(x->value, COLOCATE_NONE);
	}
	if (x->claim == PEER_CLAIM_NONE || m->rule_to_adopt[0] != '\0')
		return false;
	if (strcmp(x->value, colocate_current.value) == 0)
		return true;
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
