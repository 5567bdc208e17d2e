#include "gossip/gossip.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"

#include "process/spawn.h"

enum { DIALER_RETRY_MS = 1000 };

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

static bool is_dialer_outdated(const struct supervisor *sup)
{
	return sup->dialer.gossip_generation != sup->gossip.generation;
}

static void on_dialer_death(void *owner, const siginfo_t *info)
{
	struct supervisor *sup = owner;

	if (info->si_status != 0 && !is_dialer_outdated(sup))
		log_warn("the dialer ended with %s %d; starting another",
			 info->si_code == CLD_EXITED ? "exit code" : "signal", info->si_status);
	gossip_reconcile(sup);
}

/* Returns 0 or a negative errno. */
static int start_dialer(struct supervisor *sup)
{
	struct dialer *d = &sup->dialer;
	char *argv[] = { (char *)"bulkhead-dialer", NULL };
	struct helper helper = { .argv = argv, .out = STDOUT_FILENO, .hold = STDERR_FILENO };
	int pair[2], err;

	d->gossip_generation = sup->gossip.generation;
	d->started_ms = clock_mono_ms();
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	io_set_nonblock(pair[0], true);
	helper.in = pair[1];
	d->child = (struct child){ .owner = sup,
				   .on_death = on_dialer_death,
				   .memory = CHILD_MEMORY_PRIVATE };
	err = child_start(sup, &d->child, &helper);
	if (err == 0)
		channel_send(&sup->gossip.channel, CONTROL_DIALER, NULL, 0, pair[0]);
	close(pair[0]);
	close(pair[1]);
	return err;
}

static void reconcile_dialer(struct supervisor *sup)
{
	const struct dialer *d = &sup->dialer;
	bool is_outdated = is_dialer_outdated(sup);
	int err = 0;

	if (d->child.pid != 0 && is_outdated)
		child_signal(&d->child, SIGKILL);
	else if (d->child.pid == 0 &&
		 (is_outdated || clock_mono_ms() - d->started_ms >= DIALER_RETRY_MS))
		err = start_dialer(sup);
	if (err != 0)
		log_error("cannot start bulkhead-dialer: %s", strerror(-err));
}

void gossip_reconcile(struct supervisor *sup)
{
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
	reconcile_dialer(sup);
}

enum mesh_catch_up gossip_catch_up(const struct node *node)
{
	if (!node->has_gossip)
		return MESH_CAUGHT_UP;
	return gossippage_catch_up(node->gossip_page, node->clock_page, &node->settings,
				   clock_mono_ms());
}

void gossip_stop_dialer(struct supervisor *sup)
{
	child_stop(&sup->dialer.child);
}
