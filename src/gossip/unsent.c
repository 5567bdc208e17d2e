/* Passes the text of mesh/unsent.h to the supervisor, and fetches the tags of its files, one piece
 * at a time. */
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/ipc/procfd.h"
#include "gossip.h"

enum {
	PIECE_BYTES = CONTROL_PAYLOAD_MAX - sizeof(struct control_unsent),
	RETRY_US = 1000 * 1000,
};

static struct {
	struct control_unsent next, next_tags;
	bool awaits_answer, awaits_tags;
	uint64_t retry_us;
} transfer;

static void ask_for_tags(const struct gossip *g)
{
	struct control_unsent *next = &transfer.next_tags;
	struct slice terms;
	const uint64_t number = mesh_unsent_wants_tags(g->mesh, &terms);
	if (number == 0 || transfer.awaits_tags)
		return;
	if (number != next->number)
		*next = (struct control_unsent){ .number = number };
	transfer.awaits_tags = control_send(PROCFD_CONTROL, g->generation, CONTROL_UNSENT, next,
					    sizeof(*next), terms.ptr, terms.len, -1) == 0;
}

static void on_tags(struct gossip *g, const struct control_message *msg)
{
	struct control_unsent *next = &transfer.next_tags;
	const struct slice tags = { msg->payload + sizeof(*next), msg->head.len - sizeof(*next) };
	memcpy(next, msg->payload, sizeof(*next));
	transfer.awaits_tags = false;
	mesh_unsent_recall(g->mesh, next->number, tags, next->offset == 0);
}

void unsent_pass(struct gossip *g)
{
	struct control_unsent *next = &transfer.next;
	struct slice text;
	const uint64_t number = mesh_unsent_text(g->mesh, &text);
	ask_for_tags(g);
	if (number == 0 || transfer.awaits_answer || g->now.mono_us < transfer.retry_us)
		return;
	if (number != next->number)
		*next = (struct control_unsent){ number, 0, text.len };
	const uint64_t left = text.len - next->offset;
	transfer.awaits_answer = control_send(PROCFD_CONTROL, g->generation, CONTROL_UNSENT, next,
					      sizeof(*next), text.ptr + next->offset,
					      left < PIECE_BYTES ? left : PIECE_BYTES, -1) == 0;
}

void unsent_on_answer(struct gossip *g, const struct control_message *msg)
{
	struct control_unsent head;
	memcpy(&head, msg->payload, sizeof(head));
	if (head.total == 0) {
		on_tags(g, msg);
		return;
	}
	transfer.next = head;
	transfer.awaits_answer = false;
	if (transfer.next.offset == transfer.next.total)
		mesh_unsent_saved(g->mesh, transfer.next.number);
	else if (transfer.next.offset == 0)
		transfer.retry_us = g->now.mono_us + RETRY_US;
}
