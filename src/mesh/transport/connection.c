/* Connections to peers: opening, timeouts, refusals and ending.
 *
 * Invariant: a connection ends once, and BYE with the cause is the last message that the peer
 * handles.
 */
#include "transport/transport.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "state/lookup.h"
#include "util/util.h"

enum { TIMEOUT_S = 5, TIMEOUT_US = TIMEOUT_S * 1000 * 1000 };
enum { REDIAL_MAX_US = 400 * 1000, REDIAL_REFUSED_US = 1000 * 1000 };

struct mesh_stream *connection_create(struct mesh *m, const char *address)
{
	struct mesh_stream *s = mem_calloc(1, sizeof(*s));
	s->opened_us = s->received_us = s->sent_us = m->now.mono_us;
	printable_copy_string(s->address, sizeof(s->address), address);
	m->connection[m->connections++] = s;
	return s;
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

static void schedule_redial(struct mesh *m, struct address *a, enum peer_bye kind)
{
	uint64_t backoff_us = num_min((uint64_t)a->failures++ * TICK_US, REDIAL_MAX_US);
	a->is_refused = kind == PEER_BYE_REFUSED || kind == PEER_BYE_REMOVED;
	bool is_hopeless = a->is_refused || address_is_of_removed(m, a);
	a->dial_us = m->now.mono_us + (is_hopeless ? REDIAL_REFUSED_US : TICK_US + backoff_us);
}

void connection_note_end(struct mesh *m, struct mesh_stream *s, enum peer_bye kind,
			 const char *cause)
{
	struct address *a = s->dialed;
	if (a != NULL)
		schedule_redial(m, a, kind);
	if (a != NULL && s->link != NULL && kind == PEER_BYE_FAILED && s->is_closing &&
	    holds_messages_for(m, s->link))
		a->dial_us = m->now.mono_us; /* the peer reshards, and its clients wait */
	bool is_removal = kind == PEER_BYE_REMOVED;
	if (kind == PEER_BYE_REDUNDANT || member_is_removed(&s->claim) ||
	    (is_removal && s->link != NULL))
		return;
	if (s->link != NULL)
		events_set_error(m, &s->link->peer->error, s, cause);
	else if (a != NULL && !address_is_of_removed(m, a))
		events_set_error(m, &a->error, s, cause);
	else if (a == NULL || is_removal)
		mesh_reject(m, s->address, cause);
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
	if (s->link != NULL)
		lanes_flush(s->link);
	if (s->phase != PHASE_DIALING) {
		size_t begin = peer_begin(&s->out.buf, PEER_BYE);
		wire_put_u8(&s->out.buf, kind);
		wire_put_bytes(&s->out.buf, slice_of_string(cause));
		wire_end_section(&s->out.buf, begin);
	}
	s->is_finished = true;
	connection_note_end(m, s, kind, cause);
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

/* Delay makes a clock look late, never early, so only the node that is behind can tell. */
bool connection_check_clock(struct mesh *m, struct mesh_stream *s, uint64_t wall_ms)
{
	/* Outside a step, m->now may be old. */
	if (wall_ms <= m->now.wall_ms + CLOCK_SKEW_MAX_MS || s->is_closing)
		return true;
	connection_end(m, s, PEER_BYE_REFUSED,
		       "the clock of node %u is about %" PRIu64
		       " s ahead of node %u (the limit is %d ms); synchronize the clocks",
		       s->remote.node_id, (wall_ms - m->now.wall_ms + 500) / 1000, m->self.node_id,
		       CLOCK_SKEW_MAX_MS);
	return false;
}

void connection_refuse_duplicate(struct mesh *m, struct mesh_stream *s)
{
	connection_end(m, s, PEER_BYE_REFUSED, "duplicate node-id %u: two running nodes use it",
		       s->remote.node_id);
}
