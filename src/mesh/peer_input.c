/* Splits the bytes from a peer into messages, and passes each to its module.
 *
 * Invariant: only HELLO, RULE, WELCOME and BYE are accepted before the handshake is complete. A
 * malformed or oversized message ends the connection.
 */
#include "mesh-local.h"

#include <inttypes.h>

#include "audit/audit.h"
#include "consensus/consensus.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "primary/primary.h"
#include "sync/sync.h"
#include "sync/causal/causal.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"
#include "util/util.h"

static void on_bye(struct mesh *m, struct mesh_stream *s, struct wire *in)
{
	unsigned kind = wire_u8(in);
	struct slice text = wire_bytes(in);
	if (!wire_require(in, kind <= PEER_BYE_REMOVED))
		return;
	char cause[MESH_ERROR_SIZE] = "closed by the peer: ";
	size_t len = strlen(cause);
	printable_copy(cause + len, sizeof(cause) - len, text);
	s->is_finished = true;
	if (kind == PEER_BYE_REMOVED && s->phase >= PHASE_IDENTIFIED)
		members_on_removed(m);
	connection_note_end(m, s, kind, cause);
}

static void on_other_message(struct mesh *m, struct peer_link *l, unsigned type, struct wire *in)
{
	if (type >= PEER_ELECTION_STATE && type <= PEER_ACCEPTED)
		consensus_on_message(m, l, type, in);
	else if (type == PEER_PRIMARY)
		announce_on_primary(m, l, in);
	else if (type == PEER_OWNERSHIP)
		ownership_on_announcement(m, l, in);
	else if (type == PEER_HOSTNAME)
		ownership_on_hostname(l, in);
	else if (type == PEER_RELEASE)
		release_on_release(l, in);
	else if (type == PEER_RELEASED)
		release_on_released(m, l, in);
	else if (type == PEER_LOAD)
		load_on_rates(l, in);
	else if (type == PEER_CUT_GET)
		peer_cuts_on_request(m, &l->cut, in);
	else if (type == PEER_CUT_VECTORS)
		peer_cuts_on_answer(m, l, in);
	else if (type == PEER_DATA_SIZE)
		l->sizes.theirs = wire_varint(in);
	else if (type == PEER_WISH)
		forms_on_wish(&l->forms, in);
	else if (type == PEER_LEASE)
		quorum_on_lease(m, l, in);
	else if (type == PEER_OFFSET)
		offsets_on_offset(m, l, in);
	else if (type == PEER_RECEIVED)
		flow_on_received(m, l, in);
	else if (type == PEER_CULPRITS)
		culprits_on_report(m, l, in);
	else if (type == PEER_ACK_PACE)
		ack_on_pace(l, in);
	else if (type == PEER_SYNC)
		ack_on_sync(m, l, in);
	else if (type == PEER_BARRIER_ASK)
		read_barrier_on_ask(m, l, in);
	else if (type == PEER_BARRIER)
		read_barrier_on_answer(m, l, in);
	else if (type == PEER_DEFINITIONS_ASK)
		definition_acks_on_ask(l, in);
	else if (type == PEER_DEFINITIONS_HELD)
		definition_acks_on_answer(m, l, in);
	else if (type == PEER_SUBSCRIBERS)
		subscribers_on_peer_counts(m, l, in);
	else if (type == PEER_ACCESSES)
		accesses_on_peer_reads(m, in);
	else if (type == PEER_ACCESSES_GET)
		accesses_on_peer_get(m, l, in);
	else if (type == PEER_ACCESSES_COPY)
		accesses_on_peer_copy(m, l, in);
	else if (type == PEER_DEFINITION)
		definitions_on_peer_notice(m, l, wire_u8(in), in);
	else if (type == PEER_ADMIN)
		management_on_admin(m, l, in);
	else if (type == PEER_DIFF_QUERY)
		transfer_on_query(m, l, in);
	else if (type == PEER_DIFF_ANSWER)
		copy_on_answer(m, l, in);
	else if (type == PEER_AUDIT)
		audit_relay_on_request(m, l->peer->node_id, in);
	else if (wire_require(in, type == PEER_AUDITED))
		audit_on_answer(m, l->peer->node_id, in);
}

static void on_link_message(struct mesh *m, struct peer_link *l, unsigned type, struct wire *in)
{
	switch (type) {
	case PEER_ORIGINS:
		origins_read(in, &l->stream->origins);
		if (!in->is_bad && origins_check(m, l->stream))
			origins_adopt(m, &l->stream->origins);
		break;
	case PEER_MEMBERS:
		members_on_rows(m, l, in);
		break;
	case PEER_REACH:
		reach_on_reach(m, l, in);
		break;
	case PEER_DURABLE_ASK:
		durable_on_ask(m, l, in);
		break;
	case PEER_DURABLE:
		durable_on_answer(l, in);
		break;
	case PEER_REPORT:
		report_on_report(m, l, in);
		break;
	case PEER_BATCH:
		batching_note_deltas(m, l);
		if (wire_require(in, flow_admits_input(l)))
			inbox_on_batch(m, l, in);
		break;
	case PEER_ACK:
		ack_on_ack(l, in);
		break;
	case PEER_PULL:
		push_on_pull(l, in);
		break;
	case PEER_REPLAY_BEGIN:
	case PEER_REPLAY_END:
		repair_on_replay(m, l, type, in);
		break;
	case PEER_STATE_GET:
	case PEER_COPY_GET:
	case PEER_COPY_ACK:
	case PEER_COPY_END:
		transfer_on_request(m, l, type, in);
		break;
	case PEER_PIECE:
		copy_on_piece(m, l, in);
		break;
	case PEER_STATE_CHUNK:
		transfer_on_chunk(m, l, in);
		break;
	case PEER_STATE_REFUSED:
		transfer_on_refused(m, l, in);
		break;
	case PEER_HOLD:
		messages_on_hold(m, l, in);
		break;
	case PEER_CUT:
		causal_on_cut(m, l, in);
		break;
	case PEER_CUT_ASK:
		causal_on_ask(l, in);
		break;
	case PEER_LIBRARY:
		definitions_on_peer_notice(m, l, DEFINITION_LIBRARY, in);
		break;
	default:
		on_other_message(m, l, type, in);
	}
}

static void on_message(struct mesh *m, struct mesh_stream *s, struct slice message)
{
	struct wire in = wire_of(message);
	unsigned type = wire_u8(&in);
	if (type != PEER_REPORT && type != PEER_LEASE && type != PEER_RECEIVED && type != PEER_LOAD)
		idle_note_activity(m);
	if (type == PEER_BYE)
		on_bye(m, s, &in);
	else if (s->link != NULL)
		on_link_message(m, s->link, type, &in);
	else if (type == PEER_HELLO && s->phase == PHASE_HELLO_SENT)
		handshake_on_hello(m, s, &in);
	else if (type == PEER_RULE && s->phase == PHASE_IDENTIFIED)
		rule_on_offer(m, s, &in);
	else if (wire_require(&in, type == PEER_WELCOME && s->phase >= PHASE_IDENTIFIED))
		s->is_welcomed = true;

	if (!wire_require(&in, in.left == 0))
		connection_end(m, s, PEER_BYE_FAILED, "malformed message of type %u", type);
	else if (s->link == NULL)
		handshake_step(m, s);
}

static void on_fragment(struct mesh *m, struct mesh_stream *s, struct slice fragment)
{
	struct wire in = wire_of(fragment);
	struct buf message;
	(void)wire_u8(&in);
	if (lanes_on_fragment(s->link, &in, &message)) {
		on_message(m, s, slice_of_buf(&message));
		buf_free(&message);
	} else if (in.is_bad) {
		connection_end(m, s, PEER_BYE_FAILED, "malformed or oversized fragment");
	}
}

void peer_input_read(struct mesh *m, struct mesh_stream *s)
{
	while (!s->is_finished && s->phase >= PHASE_HELLO_SENT &&
	       !vetting_holds_input(m, s->link)) {
		struct wire in = wire_of(fifo_bytes(&s->in));
		uint64_t len = wire_word(&in, sizeof(uint32_t));
		uint64_t limit = s->link != NULL ? PEER_MESSAGE_MAX : PEER_HANDSHAKE_MAX;
		if (len > limit) {
			connection_end(m, s, PEER_BYE_FAILED,
				       "oversized message: %" PRIu64
				       " bytes, the limit is %" PRIu64,
				       len, limit);
			return;
		}
		struct slice message = wire_take(&in, len);
		if (in.is_bad)
			return;
		if (s->link != NULL && len > 0 && message.ptr[0] == PEER_FRAGMENT)
			on_fragment(m, s, message);
		else
			on_message(m, s, message);
		fifo_consume(&s->in, sizeof(uint32_t) + len);
	}
}
