/* Both sides send HELLO. The node with the higher id then sends WELCOME, and the other answers with
 * WELCOME on one connection only, so both keep the same one when they dial each other.
 *
 * Invariant: a link is created only after both sides have sent WELCOME, and it replaces any earlier
 * link to that node.
 */
#include "mesh-local.h"

#include <inttypes.h>

#include "membership/membership.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

enum {
	WORKERS_WAIT_US = 1000 * 1000,
	/* Input on the old connection this long after a new HELLO shows that its sender lives. */
	RIVAL_PROOF_US = 500 * 1000,
};

static unsigned consistency_bits(const struct mesh *m)
{
	return (m->causal != NULL ? PEER_HELLO_CAUSAL : 0) |
	       (m->consensus != NULL ? PEER_HELLO_STRONG : 0);
}

static void send_hello(const struct mesh *m, struct mesh_stream *s)
{
	struct buf *out = &s->out.buf;
	size_t begin = peer_begin(out, PEER_HELLO);
	wire_put_u64(out, PEER_MAGIC);
	wire_put_varint(out, m->members.table.protocol);
	wire_put_bytes(out, slice_of_string(m->cluster_name));
	wire_put_varint(out, m->self.node_id);
	wire_put_u64(out, m->self.instance);
	wire_put_varint(out, m->self.recoveries);
	wire_put_u64(out, m->now.wall_ms);
	wire_put_u8(out, m->self.shards);
	wire_put_u8(out, m->ownership.factor | consistency_bits(m));
	origins_put(m, out);
	members_put_hello(m, out);
	wire_put_u64(out, cluster_id_in_force(m->members.table.cluster_id));
	wire_end_section(out, begin);
	s->phase = PHASE_HELLO_SENT;
}

static const char *consistency_name(uint64_t bits)
{
	return bits & PEER_HELLO_STRONG ? "strong" : bits != 0 ? "causal" : "eventual";
}

/* Both nodes give the same text. */
static void refuse_consistency(struct mesh *m, struct mesh_stream *s, unsigned theirs)
{
	const unsigned own = consistency_bits(m);
	if ((theirs & PEER_HELLO_STRONG) && s->dialed != NULL)
		catch_up_note_strong_seed(m);
	connection_end(
		m, s, PEER_BYE_REFUSED,
		"consistency is %s on node %u and %s on node %u; set the same mode on every node",
		consistency_name(num_max(own, theirs)),
		own > theirs ? m->self.node_id : s->remote.node_id,
		consistency_name(num_min(own, theirs)),
		own > theirs ? s->remote.node_id : m->self.node_id);
}

static bool check_cluster(struct mesh *m, struct mesh_stream *s, struct wire *in)
{
	(void)wire_require(in, wire_u64(in) == PEER_MAGIC);
	uint64_t version = wire_varint(in);
	if (!in->is_bad && (version < PEER_VERSION_OLDEST || version > m->members.protocol_max)) {
		connection_end(m, s, PEER_BYE_REFUSED,
			       "unsupported peer protocol version %" PRIu64
			       ": node %u speaks version %u",
			       version, m->self.node_id, m->members.protocol_max);
		return false;
	}
	s->protocol = (unsigned)version;
	struct slice name = wire_bytes(in);
	if (!in->is_bad && !slice_equals(name, slice_of_string(m->cluster_name))) {
		char text[MESH_NAME_SIZE];
		printable_copy(text, sizeof(text), name);
		connection_end(m, s, PEER_BYE_REFUSED,
			       "foreign cluster '%s': node %u belongs to cluster '%s'", text,
			       m->self.node_id, m->cluster_name);
		return false;
	}
	return !in->is_bad;
}

void handshake_on_hello(struct mesh *m, struct mesh_stream *s, struct wire *in)
{
	if (!check_cluster(m, s, in))
		return;
	uint64_t node_id = wire_varint(in);
	uint64_t instance = wire_u64(in);
	uint64_t recoveries = wire_varint(in);
	uint64_t wall_ms = wire_u64(in);
	unsigned shards = wire_u8(in);
	unsigned mode = wire_u8(in), consistency = mode & (PEER_HELLO_CAUSAL | PEER_HELLO_STRONG);
	unsigned factor = mode - consistency;
	origins_read(in, &s->origins);
	members_read_hello(s, in);
	s->cluster_id = s->protocol >= PEER_VERSION_3 ? wire_u64(in) : 0;
	if (!wire_require(in, node_id >= 1 && node_id <= NODE_ID_MAX && shards >= 1 &&
				      shards <= BH_SHARDS_MAX) ||
	    !cluster_id_check(m, s))
		return;
	s->remote = (struct identity){ (unsigned)node_id, shards, instance, recoveries };
	s->protocol_max =
		(unsigned)num_max(s->protocol,
				  PEER_VERSION_OLDEST + (recoveries >> PEER_HELLO_VERSION_SHIFT));
	s->phase = PHASE_IDENTIFIED;
	s->identified_us = m->now.mono_us;
	bool is_self = node_id == m->self.node_id && instance == m->self.instance;
	if (s->dialed != NULL)
		address_note_hello(m, s->dialed, &s->remote);
	catch_up_note_clock(m, s, wall_ms);
	if (factor != 0)
		rule_note_peer(m, s, COLOCATE_NONE);
	struct peer *peer = members_peer(m, s->remote.node_id);
	if (peer != NULL)
		peer->has_other_mode = mode != (m->ownership.factor | consistency_bits(m));
	if (is_self)
		connection_end(m, s, PEER_BYE_REDUNDANT, "connected to itself");
	else if (node_id == m->self.node_id)
		connection_refuse_duplicate(m, s);
	else if (consistency != consistency_bits(m))
		refuse_consistency(m, s, consistency);
	else if (factor != m->ownership.factor)
		connection_end(
			m, s, PEER_BYE_REFUSED,
			"replication-factor is %u on node %u and %u on node %u; set the same "
			"on all nodes",
			m->ownership.factor, m->self.node_id, factor, s->remote.node_id);
	else if (connection_check_clock(m, s, wall_ms))
		m->members.peer_clock = (struct peer_clock){ wall_ms, m->now.mono_us };
}

/* Returns true unless a link to the same node id is in the way. That link may be the remains of a
 * node that has restarted, so the new connection waits until it proves alive or falls silent. */
static bool outlasts_rival(struct mesh *m, struct mesh_stream *s, bool is_decider)
{
	const struct peer_link *l = link_of_node(m, s->remote.node_id);
	if (l == NULL || l->stream->is_finished)
		return true;
	const struct mesh_stream *rival = l->stream;
	bool is_same = rival->remote.instance == s->remote.instance;
	if (is_same && (!is_decider || s->remote.recoveries > rival->remote.recoveries))
		return true;
	if (rival->received_us < s->identified_us + RIVAL_PROOF_US)
		return elapsed_us(m, rival->received_us) > SILENCE_US;
	if (is_same)
		connection_end(m, s, PEER_BYE_REDUNDANT, "already connected");
	else
		connection_refuse_duplicate(m, s);
	return false;
}

static void send_welcome(struct mesh_stream *s)
{
	peer_put(&s->out.buf, PEER_WELCOME, (struct slice){ 0 });
	s->phase = PHASE_WELCOME_SENT;
}

static void establish(struct mesh *m, struct mesh_stream *s)
{
	if (!origins_check(m, s))
		return;
	struct peer_link *old = link_of_node(m, s->remote.node_id);
	if (old != NULL) {
		connection_end(m, old->stream, PEER_BYE_FAILED, "replaced by a new connection");
		link_destroy(m, old);
	}
	struct peer *peer = members_admit(m, s);
	if (peer == NULL) {
		connection_end(m, s, PEER_BYE_REFUSED, "node %u already has %d peers",
			       m->self.node_id, MESH_PEERS_MAX);
		return;
	}
	if (s->phase != PHASE_WELCOME_SENT)
		send_welcome(s);
	s->phase = PHASE_ESTABLISHED;
	origins_adopt(m, &s->origins);
	link_create(m, s, peer);
	events_forget_warnings(m);
	events_log(m, false, "peer %s: connected to node %u", s->address, peer->node_id);
}

void handshake_step(struct mesh *m, struct mesh_stream *s)
{
	if (s->is_finished)
		return;
	if (s->phase == PHASE_CONNECTED &&
	    (channels_have_reported(m) || elapsed_us(m, m->created_us) > WORKERS_WAIT_US))
		send_hello(m, s);
	if (s->phase < PHASE_IDENTIFIED || !cluster_id_check(m, s) || !members_check(m, s) ||
	    !version_check(m, s) || !rule_check(m, s))
		return;
	if (m->self.node_id < s->remote.node_id) {
		if (s->is_welcomed && outlasts_rival(m, s, true) && reach_check(m, s))
			establish(m, s);
		return;
	}
	if (s->phase == PHASE_IDENTIFIED && outlasts_rival(m, s, false) && reach_check(m, s) &&
	    origins_check(m, s))
		send_welcome(s);
	if (s->phase == PHASE_WELCOME_SENT && s->is_welcomed)
		establish(m, s);
}
