/* Passes a request of mesh/unsent.h to the supervisor, one piece at a time. */
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/ipc/procfd.h"
#include "gossip.h"

enum {
	PIECE_BYTES = CONTROL_PAYLOAD_MAX - sizeof(struct control_unsent),
	RETRY_US = 1000 * 1000,
};

static struct {
	struct control_unsent next;
	bool awaits_answer;
	uint64_t retry_us;
} transfer;

void unsent_pass(struct gossip *g)
{
	struct control_unsent *next = &transfer.next;
	struct slice request;
	const uint64_t number = mesh_unsent_request(g->mesh, &request);
	if (number == 0 || transfer.awaits_answer || g->now.mono_us < transfer.retry_us)
		return;
	if (number != next->number)
		*next = (struct control_unsent){ number, 0, request.len };
	const uint64_t left = request.len - next->offset;
	transfer.awaits_answer = control_send(PROCFD_CONTROL, g->generation, CONTROL_UNSENT, next,
					      sizeof(*next), request.ptr + next->offset,
					      left < PIECE_BYTES ? left : PIECE_BYTES, -1) == 0;
}

void unsent_on_answer(struct gossip *g, const struct control_message *msg)
{
	memcpy(&transfer.next, msg->payload, sizeof(transfer.next));
	transfer.awaits_answer = false;
	if (transfer.next.offset == transfer.next.total)
		mesh_unsent_saved(g->mesh, transfer.next.number);
	else if (transfer.next.offset == 0)
		transfer.retry_us = g->now.mono_us + RETRY_US;
}
