/* The process stays, so TLS sessions do too. So does the request segment, whose slab may hold
 * arguments that are still arriving; it has a ring for every possible shard.
 *
 * Each step is a barrier for all proxies, because one proxy's writes serve the blocked clients and
 * subscribers of the others (tests/model/reshard.pml).
 *
 * Invariant: when the shards are replaced, there is no loan, and no pending reply of theirs.
 */
#include "handover/handover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/reshard.h"
#include "client/client.h"
#include "direct.h"
#include "drain.h"
#include "holds.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "receive.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "search/search.h"
#include "session/session.h"

enum { PAUSED = HELD_NEW | HELD_TAKEN_BACK };

static struct control_reshard order;
static bool is_echo_due;

/* The old arenas, at other addresses. */
static struct {
	void *base[BH_SHARDS_MAX];
	uint64_t bytes;
	unsigned count;
} retired;

static void hold(unsigned held)
{
	hold_set(HOLD_RESHARD, held, HOLD_UNTIL_ENDED);
}

static void each_client(void (*visit)(struct client *c))
{
	list_each_safe (it, &proxy.clients)
		visit(list_container(it, struct client, all));
}

/* ---- replacing the shards ---- */

static void release_arenas(void)
{
	for (; retired.count > 0; retired.count--)
		region_unmap(retired.base[retired.count - 1], retired.bytes);
}

static void unmap_shards(void)
{
	BH_ASSERT(holds_stop(HELD_RINGS));
	while (receive_replies()) /* the last messages */
		;
	BH_ASSERT(proxy.in_flight == 0 && loans_are_returned());
	scripts_forget_shards();
	undeclared_forget();
	searches_disconnect(); /* that process knows only the old shards */
	release_arenas();
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		struct shard_link *l = &proxy.shards[s];
		retired.bytes = l->view.bytes;
		retired.base[s] =
			region_move_aside((void *)(uintptr_t)l->view.arena, l->view.bytes);
		region_unmap((void *)(uintptr_t)l->page, SHARDPAGE_BYTES);
		region_unmap((void *)(uintptr_t)l->replies, l->replies_bytes);
		(void)region_punch(l->writer.bytes, 0, l->writer.size);
		memset(&proxy.requests->ring[s], 0, sizeof(proxy.requests->ring[s]));
		close(l->bell.fd);
		buf_free(&l->sample);
		*l = (struct shard_link){ 0 };
	}
	retired.count = proxy.shard_count;
	proxy.shard_count = 0;
	proxy.bells_due = 0;
}

static void reroute_client(struct client *c)
{
	if (c->wait == WAIT_PARKED)
		client_dequeue(c);
	mem_free(c->push_marks);
	c->push_marks = NULL;
	c->busy_shards = c->message_shards = c->syncing_shards = c->last_shards = 0;
	c->write_shards = 0;
	c->written_shards = 0; /* the new files are durable */
	transaction_reroute(c);
}

static void attach_shards(const char *rule)
{
	snprintf(proxy.settings.colocate, sizeof(proxy.settings.colocate), "%s", rule);
	colocate_use(rule);
	proxy.settings.shards = (int)proxy.shard_count;
	shards_start();
	accept_reserve_descriptors((int)proxy.shard_count - (int)retired.count);
	for (unsigned s = 0; s < proxy.shard_count; s++)
		proxy.shards[s].told_epoch = proxy.shards[s].page->arena_epoch;
	hold(PAUSED);
	each_client(reroute_client);
	audience_reroute();
	audience_step();   /* before the workers start, and so before a peer's first write */
	invalid_all(true); /* the new shards do not know who has read what */
}

/* ---- resuming ---- */

static int compare_arrivals(const void *a, const void *b)
{
	const uint64_t x = (*(struct client *const *)a)->suspended->arrival;
	const uint64_t y = (*(struct client *const *)b)->suspended->arrival;
	return (x > y) - (x < y);
}

static void wake_blocked_clients(void)
{
	struct client **clients = mem_calloc(proxy.client_count + 1, sizeof(*clients));
	size_t count = 0;
	list_each (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (blocked_is_suspended(c))
			clients[count++] = c;
	}
	qsort(clients, count, sizeof(*clients), compare_arrivals);
	for (size_t i = 0; i < count; i++)
		client_wake(clients[i]);
	mem_free(clients);
}

/* ---- orders ---- */

void reshard_told(const struct control_message *msg)
{
	order = *(const struct control_reshard *)(const void *)msg->payload;
	is_echo_due = order.step != RESHARD_RESUME && order.step != RESHARD_RELEASE;
	switch (order.step) {
	case RESHARD_PAUSE:
		hold(PAUSED);
		direct_flush_samples();
		break;
	case RESHARD_DETACH:
		each_client(blocked_suspend);
		break;
	case RESHARD_UNMAP:
		unmap_shards();
		break;
	case RESHARD_ATTACH:
		attach_shards((const char *)msg->payload + sizeof(order));
		break;
	case RESHARD_RESTORE:
		if (proxy.gossip != NULL && primary_step()) /* the new gossip has ended the lease */
			client_parked_cron();
		hold(HELD_NEW);
		wake_blocked_clients();
		break;
	case RESHARD_RESUME:
		hold(0);
		each_client(client_wake);
		break;
	case RESHARD_RELEASE:
		release_arenas();
		break;
	default:
		panic("unknown step %u of a reshard", order.step);
	}
}

bool reshard_is_attaching(void)
{
	return order.step == RESHARD_UNMAP;
}

void reshard_step(void)
{
	if (!is_echo_due)
		return;
	if (order.step != RESHARD_ATTACH &&
	    !drain(order.step == RESHARD_DETACH ? DRAIN_SHARDS : DRAIN_TO_BLOCKED))
		return;
	if (order.step == RESHARD_DETACH)
		hold(PAUSED | HELD_RINGS);
	is_echo_due = control_send(PROCFD_CONTROL, proxy.generation, CONTROL_RESHARD, &order,
				   sizeof(order), NULL, 0, -1) != 0;
}
