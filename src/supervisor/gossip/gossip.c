/* What the gossip role needs besides its slot: a socket to each worker, and the dialer. */
#include "supervisor.h"

#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"

static uint32_t dialer_generation; /* of the gossip process that has the dialer's socket */

static void connect_worker(struct slot *gossip, struct slot *worker)
{
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
		log_warn("cannot connect worker %u to gossip: %m", worker->index);
		return;
	}
	channel_send(&worker->channel, CONTROL_CHANNEL, &worker->index, sizeof(uint32_t), pair[0]);
	channel_send(&gossip->channel, CONTROL_CHANNEL, &worker->index, sizeof(uint32_t), pair[1]);
	close(pair[0]);
	close(pair[1]);
	worker->gossip_generation = gossip->generation;
}

static bool is_dialer_wanted(const struct service *s)
{
	return supervisor_of(s->node)->gossip.policy.state == SLOT_UP;
}

static int start_dialer(const struct service *s)
{
	struct slot *gossip = &supervisor_of(s->node)->gossip;
	int link;
	const int err =
		service_spawn(s->node, s->id, &(struct launch){ .in = FD_LINK, .ret_link = &link });

	dialer_generation = gossip->generation;
	if (err == 0) {
		channel_send(&gossip->channel, CONTROL_DIALER, NULL, 0, link);
		close(link);
	}
	return err;
}

static void on_dialer_exit(const struct service *s)
{
	if (s->exit_code != 0 && !s->was_asked)
		log_warn("the dialer ended with %s; starting another", service_ending(s));
}

const struct service_calls dialer_calls = { .is_wanted = is_dialer_wanted,
					    .start = start_dialer,
					    .on_exit = on_dialer_exit };

void gossip_reconcile(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	/* Peers must not get half of a former master's data before an operator accepts it. */
	const bool is_whole = !sup->node.clock_page->follower.is_partial;

	if (sup->gossip.policy.state != SLOT_UP)
		return;
	for (uint32_t i = 0; i < sup->node.shards && is_whole; i++) {
		struct slot *worker = &sup->worker[i];

		if (worker->policy.state == SLOT_UP &&
		    worker->gossip_generation != sup->gossip.generation)
			connect_worker(&sup->gossip, worker);
	}
	if (dialer_generation != sup->gossip.generation)
		service_restart(SERVICE_DIALER, true);
}

enum mesh_catch_up gossip_catch_up(const struct node *node)
{
	if (!node->has_gossip)
		return MESH_CAUGHT_UP;
	return gossippage_catch_up(node->gossip_page, node->clock_page, &node->settings,
				   clock_mono_ms());
}
