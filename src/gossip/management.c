/* Carries the messages of mesh/management.h between the mesh and the supervisor. */
#include "bulkhead/mesh/management.h"
#include "bulkhead/ipc/procfd.h"
#include "gossip.h"

_Static_assert((int)DEFINITION_BATCH_BYTES_MAX <= CONTROL_PAYLOAD_MAX, "fits a message");

void management_take(struct gossip *g, const struct control_message *msg)
{
	struct wire in = wire_of((struct slice){ msg->payload, msg->head.len });
	if (msg->head.type == CONTROL_DEFINITIONS) {
		mesh_put_definitions(g->mesh, wire_take(&in, in.left));
	} else if (msg->head.type == CONTROL_USERS_SENT) {
		mesh_note_users_sent(g->mesh, wire_u64(&in));
	} else {
		const unsigned to = (unsigned)wire_word(&in, sizeof(uint32_t));
		mesh_send_admin(g->mesh, to, wire_take(&in, in.left));
	}
}

static void deliver(void *arg, uint32_t from, struct slice message)
{
	const struct gossip *g = arg;
	(void)control_send(PROCFD_CONTROL, g->generation, CONTROL_PEER_ADMIN, &from, sizeof(from),
			   message.ptr, message.len, -1);
}

/* What a full socket refuses is repeated: a definition by the mesh, a request by bulkheadctl. */
void management_pass(struct gossip *g)
{
	static struct buf batch;
	mesh_deliver_admin(g->mesh, deliver, g);
	if (mesh_take_definitions(g->mesh, &batch))
		(void)control_send(PROCFD_CONTROL, g->generation, CONTROL_DEFINITIONS, batch.data,
				   batch.len, NULL, 0, -1);
}
