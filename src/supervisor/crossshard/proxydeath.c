/*
 * Proxy death. The dead generation's bakery page is frozen: its `intent` tells from which ticket on
 * its multis are void. Every worker must learn that before a new generation writes to the page, and
 * must work off the dead generation's ring before the ring's memory goes.
 *
 *   reaped ──> PROXY_DEAD to live workers ──> all acknowledged: the next generation may go
 *                   │                         (a worker that is down is told with its segments)
 *                   └──> RING_DRAINED from every shard: the request segment is closed
 *
 * A slot has BH_RING_GENERATIONS request segments, and a shard that is down drains none. So that it
 * does not use them all up, a ring to which the shard never attached counts as drained: it holds no
 * cross-shard transaction, and none of its requests was answered (ADR 40).
 */
#include "crossshard/crossshard-local.h"

#include <unistd.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/link.h"

#include "process/process-local.h"
#include "shm/shm-local.h"

static uint64_t all_shards(const struct supervisor *sup)
{
	return sup->node.shards == 64 ? UINT64_MAX : ((uint64_t)1 << sup->node.shards) - 1;
}

static void note_drained(struct slot *worker, uint32_t proxy, struct request_generation *req)
{
	req->drained |= (uint64_t)1 << worker->index;
	if (req->drained != all_shards(worker->sup))
		return;
	log_info("proxy %u: every shard has drained the requests of generation %llu", proxy,
		 (unsigned long long)req->generation);
	segments_drop_requests(worker->sup, proxy, req);
}

static bool was_attached(const struct slot *worker, uint32_t proxy, uint64_t generation)
{
	const size_t index = generation % BH_RING_GENERATIONS;
	const size_t offset = offsetof(struct reply_segment, ring[proxy][index].generation);
	uint64_t attached;

	return pread(worker->sup->segments.shard[worker->index].replies_ro, &attached,
		     sizeof(attached), (off_t)offset) != sizeof(attached) ||
	       attached == generation;
}

void proxydeath_discard_unattached(struct slot *worker)
{
	struct supervisor *sup = worker->sup;

	BH_ASSERT(!worker->is_granted);
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++) {
			struct request_generation *req = &sup->segments.proxy[i].requests[g];

			if (req->is_dead && !was_attached(worker, i, req->generation))
				note_drained(worker, i, req);
		}
	}
}

static bool will_be_drained(const struct supervisor *sup, const struct request_generation *req)
{
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (!(req->drained >> i & 1) && sup->worker[i].policy.state != SLOT_UP)
			return false;
	}
	return true;
}

uint32_t proxydeath_next_generation(const struct slot *proxy)
{
	const struct request_generation *requests =
		proxy->sup->segments.proxy[proxy->index].requests;
	const uint32_t first = proxy->generation + 1;

	for (uint32_t g = first; g != first + BH_RING_GENERATIONS; g++) {
		if (requests[g % BH_RING_GENERATIONS].generation == 0)
			return g;
	}
	for (uint32_t g = first; g != first + BH_RING_GENERATIONS; g++) {
		if (will_be_drained(proxy->sup, &requests[g % BH_RING_GENERATIONS]))
			return g;
	}
	return first;
}

void proxydeath_begin(struct slot *proxy)
{
	struct supervisor *sup = proxy->sup;
	struct proxy_segments *p = &sup->segments.proxy[proxy->index];
	struct request_generation *req = segments_live_requests(proxy);
	struct control_proxy_dead msg;

	BH_ASSERT(req && !req->is_dead && proxy->pid == 0);
	req->is_dead = true;
	req->void_from = atomic_load_explicit(&sup->node.proxy_page[proxy->index]->intent,
					      memory_order_acquire);
	msg = (struct control_proxy_dead){ .slot = proxy->index,
					   .generation = req->generation,
					   .void_from = req->void_from };
	segments_note_death(sup, proxy->index, req);
	tickets_repair(sup, proxy->index);
	/* Only live workers count; whoever owed an answer to an earlier death owes one to this. */
	p->awaited = 0;
	p->dead_generation = req->generation;
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		struct slot *worker = &sup->worker[i];

		if (!worker->is_granted)
			continue;
		channel_send(&worker->channel, CONTROL_PROXY_DEAD, &msg, sizeof(msg), -1);
		p->awaited |= (uint64_t)1 << i;
	}
	if (req->void_from != 0)
		log_warn("proxy %u died while publishing ticket %llu: that cross-shard "
			 "transaction is aborted",
			 proxy->index, (unsigned long long)req->void_from);
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (!sup->worker[i].is_granted)
			proxydeath_discard_unattached(&sup->worker[i]);
	}
}

/* Validates what a worker says about a proxy's generation; NULL: it is about nothing we know. */
static struct request_generation *named_by(struct slot *worker,
					   const struct control_proxy_dead *msg)
{
	struct request_generation *req;

	if (msg->slot >= worker->sup->node.proxies) {
		slot_violation(worker, "it referred to a nonexistent proxy");
		return NULL;
	}
	req = segments_requests(worker->sup, msg->slot, msg->generation);
	if (!req || !req->is_dead) {
		log_debug("%s reports proxy %u generation %llu as drained, but it is still running",
			  slot_label(worker), msg->slot, (unsigned long long)msg->generation);
		return NULL;
	}
	return req;
}

/* The worker knows of this death. It answers in order, so the newest death's answer covers all
 * before. */
static void note_answer(struct slot *worker, const struct control_proxy_dead *msg)
{
	struct proxy_segments *p = &worker->sup->segments.proxy[msg->slot];

	if (msg->generation == p->dead_generation && !FAULT_BREAKS("proxydeath.answer"))
		p->awaited &= ~((uint64_t)1 << worker->index);
}

void proxydeath_take_answer(struct slot *worker, const struct control_message *msg)
{
	const struct control_proxy_dead *about = (const void *)msg->payload;
	struct request_generation *req = named_by(worker, about);

	if (!req)
		return;
	/* Who has drained the ring has read PROXY_DEAD, in whatever order it says so. */
	note_answer(worker, about);
	if (msg->head.type == CONTROL_RING_DRAINED)
		note_drained(worker, about->slot, req);
	worker->sup->node.hooks->retry_handshakes(&worker->sup->node);
}

void proxydeath_worker_gone(struct slot *worker)
{
	for (uint32_t i = 0; i < worker->sup->node.proxies; i++)
		worker->sup->segments.proxy[i].awaited &= ~((uint64_t)1 << worker->index);
	proxydeath_discard_unattached(worker);
	worker->sup->node.hooks->retry_handshakes(&worker->sup->node);
}

bool proxydeath_is_awaited(const struct slot *proxy)
{
	return proxy->sup->segments.proxy[proxy->index].awaited != 0;
}
