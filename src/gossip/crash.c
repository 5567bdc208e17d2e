/* What gossip does about crashed workers, its own node's and the peers' (ADR 125). */
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/mesh/culprits.h"
#include "gossip.h"

/* The kernel may close a dead worker's socket only after it has freed the page tables. */
void crash_close_workers(struct gossip *g)
{
	list_each_safe (it, &g->connections) {
		struct connection *c = list_container(it, struct connection, link);
		if (c->state == CONNECTION_WORKER && g->shardpages[c->shard]->is_recovering)
			connection_close(g, c, NULL);
	}
}

void crash_pass_culprits(struct gossip *g)
{
	const struct culprit *list;
	const size_t count = mesh_peer_culprits(g->mesh, &list);
	if (count > 0 && g->culprits_passed == 0 &&
	    control_send(PROCFD_CONTROL, g->generation, CONTROL_CULPRITS, list,
			 count * sizeof(*list), NULL, 0, -1) == 0)
		g->culprits_passed = count;
}

void crash_on_control(struct gossip *g, const struct control_message *msg)
{
	if (msg->head.type == CONTROL_CULPRITS) {
		mesh_set_culprits(g->mesh, (const void *)msg->payload,
				  msg->head.len / sizeof(struct culprit));
		return;
	}
	mesh_confirm_culprits(g->mesh, g->culprits_passed);
	g->culprits_passed = 0;
}
