/* Passes a coordinator's requests to the local workers. A worker does a short piece of a scan at a
 * time; the pauses in between are made here, so they do not depend on the network.
 *
 * Invariant: each partition has at most one request under way; a newer one replaces it.
 */
#include "audit/audit.h"

#include <inttypes.h>

#include "bulkhead/base/log.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

enum { SCAN_PAUSE_US = 4000, WAIT_PAUSE_US = 20 * 1000, NAME_SIZE = 160 };

static void answer(struct mesh *m, unsigned asker, struct slice message)
{
	struct peer_link *l = link_of_node(m, asker);
	if (asker == m->self.node_id) {
		struct wire in = wire_of(message);
		audit_on_answer(m, asker, &in);
	} else if (l != NULL && link_has_room(l, PEER_MESSAGE_MAX)) {
		link_put(l, PEER_AUDITED, message);
	}
}

static void answer_with(struct mesh *m, unsigned asker, const struct audit_head *head,
			enum audit_result result)
{
	struct buf message = { 0 };
	wire_put_audit_head(&message, head);
	wire_put_u8(&message, result);
	answer(m, asker, slice_of_buf(&message));
	buf_free(&message);
}

static void finish(struct mesh *m, unsigned p)
{
	buf_free(&m->audit.relay[p].request);
	m->audit.relay[p].is_sent = false;
	partset_remove(&m->audit.relaying, p);
}

static void note_end(struct mesh *m, unsigned p, struct wire *in)
{
	struct mesh_audit_status *status = &m->audit.status;
	bool is_complete = wire_u8(in) != 0;
	uint64_t divergent = wire_varint(in), unrepaired = wire_varint(in);
	const struct slice report = wire_bytes(in);
	if (!wire_require(in, unrepaired <= divergent && divergent <= UINT32_MAX))
		return;
	if (is_complete) {
		status->audits++;
		status->last_ms = m->now.wall_ms;
		status->unrepaired += unrepaired - m->audit.unrepaired[p];
		m->audit.unrepaired[p] = unrepaired;
	}
	if (divergent == 0)
		return;
	status->divergences += divergent;
	printable_copy(status->last_divergence, sizeof(status->last_divergence), report);
	events_log(m, true,
		   "audit of partition %u: divergent keys: %" PRIu64 ", not repaired: %" PRIu64
		   "; %s",
		   p, divergent, unrepaired, log_user_data(status->last_divergence));
}

void audit_relay_on_request(struct mesh *m, unsigned node_id, struct wire *in)
{
	const struct slice request = { in->at, in->left };
	const struct audit_head head = wire_audit_head(in);
	struct audit_relay *relay = &m->audit.relay[head.partition];
	if (head.op == AUDIT_END)
		note_end(m, head.partition, in);
	(void)wire_take(in, in->left);
	if (in->is_bad)
		return;
	/* A repair saves the old value with a write, which a leaving node must not make. */
	if ((partset_has(&m->audit.relaying, head.partition) && relay->asker != node_id) ||
	    head.op == AUDIT_COPY ||
	    (head.op == AUDIT_PUT && members_self(m)->state != MEMBER_ACTIVE)) {
		answer_with(m, node_id, &head, AUDIT_FAILED);
		return;
	}
	relay->asker = node_id;
	relay->head = head;
	relay->due_us = 0;
	buf_clear(&relay->request);
	buf_append(&relay->request, request.ptr, request.len);
	partset_add(&m->audit.relaying, head.partition);
}

static void note_repair(struct mesh *m, struct wire fields)
{
	char name[NAME_SIZE];
	printable_copy(name, sizeof(name), wire_bytes(&fields));
	m->audit.status.repairs++;
	if (name[0] != '\0')
		events_log(m, true, "audit: replaced a key; its old value is saved as \"%s\"",
			   log_user_data(name));
}

void audit_relay_on_answer(struct mesh *m, const struct worker_channel *channel, struct wire *in)
{
	const struct slice message = { in->at, in->left };
	const struct audit_head head = wire_audit_head(in);
	struct audit_relay *relay = &m->audit.relay[head.partition];
	unsigned result = wire_u8(in);
	if (!wire_require(in, m->partition[head.partition].channel == channel))
		return;
	if (head.op == AUDIT_PUT && result == AUDIT_DONE)
		note_repair(m, *in);
	(void)wire_take(in, in->left);
	relay->is_sent = false;
	if (!partset_has(&m->audit.relaying, head.partition) || head.round != relay->head.round ||
	    head.op != relay->head.op)
		return;
	if (result == AUDIT_AGAIN) {
		relay->due_us =
			m->now.mono_us + (head.op == AUDIT_SUMS ? WAIT_PAUSE_US : SCAN_PAUSE_US);
		return;
	}
	if (head.op != AUDIT_END)
		answer(m, relay->asker, message);
	finish(m, head.partition);
}

void audit_relay_step(struct mesh *m)
{
	PARTSET_EACH (p, &m->audit.relaying) {
		struct audit_relay *relay = &m->audit.relay[p];
		struct worker_channel *channel = m->partition[p].channel;
		bool is_orphan =
			relay->asker != m->self.node_id && link_of_node(m, relay->asker) == NULL;
		if (!channel->is_ready || (is_orphan && !relay->is_sent)) {
			answer_with(m, relay->asker, &relay->head, AUDIT_FAILED);
			finish(m, p);
		} else if (m->now.mono_us < relay->due_us) {
			wake_in(m, relay->due_us - m->now.mono_us);
		} else if (!relay->is_sent) {
			channel_put(channel, WORKER_AUDIT, slice_of_buf(&relay->request));
			relay->is_sent = true;
		}
	}
}
