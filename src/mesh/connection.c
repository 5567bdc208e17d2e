/* Connections to peers: lifetime, framing, dispatch and timeouts. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "core.h"

enum { TIMEOUT_S = 5, TIMEOUT_US = TIMEOUT_S * 1000 * 1000 };

struct mesh_stream *connection_create(struct mesh *m, const char *address)
{
	struct mesh_stream *s = mem_calloc(1, sizeof(*s));
	s->opened_us = s->received_us = s->sent_us = m->now.mono_us;
	status_copy_string(s->address, sizeof(s->address), address);
	m->connection[m->connections++] = s;
	return s;
}

void connection_destroy(struct mesh *m, struct mesh_stream *s)
{
	if (s->link != NULL)
		link_destroy(m, s->link);
	if (s->dialed != NULL)
		s->dialed->stream = NULL;
	unsigned i = 0;
	while (m->connection[i] != s)
		i++;
	m->connection[i] = m->connection[--m->connections];
	fifo_free(&s->in);
	fifo_free(&s->out);
	mem_free(s);
}

struct mesh_stream *mesh_accept(struct mesh *m, const char *remote_address)
{
	unsigned inbound = 0;
	for (unsigned i = 0; i < m->connections; i++)
		inbound += m->connection[i]->is_inbound;
	if (inbound == MESH_CONNECTIONS_MAX - MESH_PEERS_MAX ||
	    m->connections == MESH_CONNECTIONS_MAX) {
		mesh_reject(m, remote_address, "too many peer connections");
		return NULL;
	}
	struct mesh_stream *s = connection_create(m, remote_address);
	s->is_inbound = true;
	mesh_connected(m, s);
	return s;
}

void mesh_connected(struct mesh *m, struct mesh_stream *s)
{
	s->phase = PHASE_CONNECTED;
	s->opened_us = m->now.mono_us;
}

void connection_end(struct mesh *m, struct mesh_stream *s, enum peer_bye kind, const char *fmt, ...)
{
	if (s->is_finished)
		return;
	char cause[MESH_ERROR_SIZE];
	va_list args;
	va_start(args, fmt);
	vsnprintf(cause, sizeof(cause), fmt, args);
	va_end(args);
	if (s->phase != PHASE_DIALING) {
		size_t begin = peer_begin(&s->out.buf, PEER_BYE);
		wire_put_u8(&s->out.buf, kind);
		wire_put_bytes(&s->out.buf,
			       (struct slice){ (const uint8_t *)cause, strlen(cause) });
		wire_end_section(&s->out.buf, begin);
	}
	s->is_finished = true;
	members_note_end(m, s, kind, cause);
}

void link_create(struct mesh *m, struct mesh_stream *s, struct peer *peer)
{
	struct peer_link *l = mem_calloc(1, sizeof(*l));
	l->stream = s;
	l->peer = peer;
	memset(peer->applied, 0, sizeof(peer->applied)); /* it may have lost writes */
	l->inbox.progress_us = m->now.mono_us;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (stored_get(&m->partition[p].applied)->count > 0)
			partset_add(&l->report.changed, p);
	}
	l->ack.changed = l->report.changed;
	push_open(m, l);
	causal_open_link(m, l);
	ownership_open(m, l);
	s->link = peer->link = m->link[m->links++] = l;
	m->acked_version++;
}

void link_destroy(struct mesh *m, struct peer_link *l)
{
	members_note_unlink(l);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (m->partition[p].repair.source == l)
			repair_cancel(m, p);
		fifo_free(&l->inbox.held[p]);
		stored_free(&l->push.theirs[p]);
		stored_free(&l->release.request[p].vector);
		stored_free(&l->report.latest[p]);
		stored_free(&l->report.target[p].vector);
	}
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (m->channel[i].dump.link == l)
			m->channel[i].dump.link = NULL;
	}
	causal_close_link(m, l);
	fifo_free(&l->transfer.chunks);
	buf_free(&l->transfer.incoming);
	unsigned i = 0;
	while (m->link[i] != l)
		i++;
	m->link[i] = m->link[--m->links];
	l->stream->link = l->peer->link = NULL;
	m->acked_version++;
	mem_free(l);
}

struct peer_link *link_of_node(const struct mesh *m, unsigned node_id)
{
	const struct peer *peer = members_peer(m, node_id);
	return peer != NULL ? peer->link : NULL;
}

static void on_bye(struct mesh *m, struct mesh_stream *s, struct wire *in)
{
	unsigned kind = wire_u8(in);
	struct slice text = wire_bytes(in);
	if (!wire_require(in, kind <= PEER_BYE_REMOVED))
		return;
	char cause[MESH_ERROR_SIZE] = "closed by the peer: ";
	size_t len = strlen(cause);
	status_copy_text(cause + len, sizeof(cause) - len, text);
	s->is_finished = true;
	if (kind == PEER_BYE_REMOVED && s->phase >= PHASE_IDENTIFIED)
		members_on_removed(m);
	members_note_end(m, s, kind, cause);
}

static void on_audit_message(struct mesh *m, const struct peer_link *l, unsigned type,
			     struct wire *in)
{
	if (type == PEER_AUDIT)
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
	case PEER_HANDOVER:
		leave_on_handover(m, l, in);
		break;
	case PEER_HANDOVER_DURABLE:
		l->leave.confirmed = wire_varint(in);
		break;
	case PEER_REPORT:
		report_on_report(m, l, in);
		break;
	case PEER_BATCH:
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
		partset_add(&l->transfer.wanted, wire_u8(in));
		break;
	case PEER_STATE_CHUNK:
		transfer_on_chunk(m, l, in);
		break;
	case PEER_STATE_REFUSED:
		transfer_on_refused(m, l, in);
		break;
	case PEER_CUT:
		causal_on_cut(l, in);
		break;
	case PEER_CUT_ASK:
		causal_on_ask(l, in);
		break;
	case PEER_OWNERSHIP:
		ownership_on_announcement(m, l, in);
		break;
	case PEER_RELEASE:
		release_on_release(l, in);
		break;
	case PEER_RELEASED:
		release_on_released(m, l, in);
		break;
	case PEER_LOAD:
		load_on_rates(l, in);
		break;
	default:
		on_audit_message(m, l, type, in);
	}
}

static void on_message(struct mesh *m, struct mesh_stream *s, struct slice message)
{
	struct wire in = wire_of(message);
	unsigned type = wire_u8(&in);
	if (type == PEER_BYE)
		on_bye(m, s, &in);
	else if (s->link != NULL)
		on_link_message(m, s->link, type, &in);
	else if (type == PEER_HELLO && s->phase == PHASE_HELLO_SENT)
		handshake_on_hello(m, s, &in);
	else if (wire_require(&in, type == PEER_WELCOME && s->phase >= PHASE_IDENTIFIED))
		s->is_welcomed = true;

	if (!wire_require(&in, in.left == 0))
		connection_end(m, s, PEER_BYE_FAILED, "malformed message of type %u", type);
	else if (s->link == NULL)
		handshake_step(m, s);
}

void connection_read(struct mesh *m, struct mesh_stream *s)
{
	while (!s->is_finished && s->phase >= PHASE_HELLO_SENT) {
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
		on_message(m, s, message);
		fifo_consume(&s->in, sizeof(uint32_t) + len);
	}
}

void connection_tick(struct mesh *m, struct mesh_stream *s)
{
	const char *cause = NULL;
	if (s->phase != PHASE_ESTABLISHED) {
		if (elapsed_us(m, s->opened_us) > TIMEOUT_US)
			cause = s->phase == PHASE_DIALING ? "no connection" : "no handshake";
	} else if (elapsed_us(m, s->sent_us) > TIMEOUT_US) {
		cause = "the peer has not read anything";
	} else if (elapsed_us(m, s->received_us) > TIMEOUT_US) {
		cause = "nothing received";
	}
	if (cause != NULL)
		connection_end(m, s, PEER_BYE_FAILED, "timed out: %s for %d s", cause, TIMEOUT_S);
}
