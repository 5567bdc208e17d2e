/* No client depends on this file: without a plan the proxies still accept connections, and one
 * whose message is dropped stays where it was. A proxypage that lies only causes needless moves. */
#include "balance/balancer.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/machine.h"

#include "balance/cpu_time.h"
#include "balance/packing.h"

enum {
	SAMPLE_MS_MIN = 150, /* the kernel reports idle time in steps of 10 ms */
	CPUS_PER_POOL_PROXY = 4,
};

static struct {
	struct packing packing;
	struct control_balance sent[BH_PROXIES_MAX]; /* without the orders */
	uint32_t cpus, elapsed_ms;
	/* Counters at the last sample; 0: not read. */
	uint64_t proxy_us[BH_PROXIES_MAX], polled_us[BH_PROXIES_MAX], node_us, idle_us;
} state;

static bool is_up(const struct slot *proxy)
{
	return proxy->policy.state == SLOT_UP && !proxy->is_frozen && !proxy->is_warned;
}

static bool is_wanted(const struct supervisor *sup)
{
	return sup->node.proxies > 1 && sup->node.settings.proxy_balance != PROXY_BALANCE_SPREAD;
}

static uint32_t cpus(void)
{
	if (state.cpus == 0)
		state.cpus = machine_cpus();
	return state.cpus;
}

/* ---- measuring ---- */

/* Stores a counter's new value, and returns its rate in thousandths of a CPU. */
static uint32_t rate(uint64_t *last_us, uint64_t now_us)
{
	const uint64_t us = *last_us != 0 && now_us > *last_us ? now_us - *last_us : 0;

	*last_us = now_us;
	return (uint32_t)MIN(us / state.elapsed_ms, UINT32_MAX);
}

/* Under a cgroup's quota, the host has idle CPUs that the node may not use. */
static uint32_t measure_spare_cpu(struct supervisor *sup)
{
	const uint32_t quota = cpus() * BALANCE_ALL;
	const uint32_t idle = rate(&state.idle_us, cpu_time_idle_us());
	uint64_t node_us = 0;
	struct slot *slot;

	slots_each(slot, i, sup)
	{
		node_us += cpu_time_used_us(slot->pid);
	}
	const uint32_t used = rate(&state.node_us, node_us), left = quota - MIN(quota, used);

	return state.idle_us != 0 ? MIN(idle, left) : left;
}

static struct packing_proxy measure_proxy(const struct slot *proxy)
{
	const uint32_t i = proxy->index;
	const struct proxypage *page = proxy->sup->node.proxy_page[i];
	const uint32_t used = rate(&state.proxy_us[i], cpu_time_used_us(proxy->pid));
	const uint32_t polled = rate(&state.polled_us[i], page->balance.polled_ns / 1000);

	return (struct packing_proxy){ .is_up = is_up(proxy),
				       .has_clients = page->stats.connected_clients > 0,
				       .has_room = page->balance.flags & BALANCE_TAKES_MOVED,
				       .load = used - MIN(used, polled) };
}

static void measure(struct supervisor *sup, struct packing_sample *ret)
{
	uint32_t load = 0;

	*ret = (struct packing_sample){ .elapsed_ms = state.elapsed_ms };
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		ret->proxy[i] = measure_proxy(&sup->proxy[i]);
		load += ret->proxy[i].load;
	}
	if (load > PACKING_LIGHT_LOAD)
		ret->spare_cpu = measure_spare_cpu(sup);
	else
		state.idle_us = state.node_us = 0;
	state.elapsed_ms = 0;
}

/* ---- telling ---- */

/* Wakes only the proxies that have an order or an outdated plan. */
static void announce(struct supervisor *sup, const struct balance_order orders[BH_PROXIES_MAX])
{
	struct control_balance plan = { .width = MAX(state.packing.width, 1) };

	plan.pool_width = MAX(plan.width, cpus() / CPUS_PER_POOL_PROXY);
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		plan.down |= (uint32_t)!is_up(&sup->proxy[i]) << i;
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		struct control_balance msg = plan;

		msg.order = orders[i];
		if (!is_up(&sup->proxy[i]) || memcmp(&msg, &state.sent[i], sizeof(msg)) == 0)
			continue;
		state.sent[i] = plan;
		channel_send(&sup->proxy[i].channel, CONTROL_BALANCE, &msg, sizeof(msg), -1);
	}
}

void balancer_tick(struct supervisor *sup, uint32_t elapsed_ms)
{
	struct balance_order orders[BH_PROXIES_MAX];
	struct packing_sample sample;

	if (!is_wanted(sup)) {
		memset(&state, 0, sizeof(state));
		return;
	}
	state.elapsed_ms += elapsed_ms;
	if (state.elapsed_ms < SAMPLE_MS_MIN)
		return;
	measure(sup, &sample);
	packing_step(&state.packing, &sample, orders);
	if (sup->node.settings.proxy_balance == PROXY_BALANCE_ROTATE) {
		for (uint32_t i = 0; i < sup->node.proxies; i++)
			orders[i] =
				(struct balance_order){ (i + 1) % sup->node.proxies, BALANCE_ALL };
	}
	announce(sup, orders);
}

void balancer_greet(struct slot *proxy)
{
	static const struct balance_order none[BH_PROXIES_MAX];

	state.sent[proxy->index] = (struct control_balance){ 0 };
	if (is_wanted(proxy->sup))
		announce(proxy->sup, none);
}

void balancer_on_transfer(struct slot *proxy, const struct control_message *msg)
{
	struct control_transfer head = *(const struct control_transfer *)(const void *)msg->payload;
	const struct supervisor *sup = proxy->sup;

	if (msg->fd < 0 || head.to_slot >= sup->node.proxies || head.to_slot == proxy->index)
		return;
	const struct slot *target = &sup->proxy[head.to_slot];

	head.from_slot = proxy->index;
	/* It must not overtake a queued change of the users. */
	if (is_up(target) && target->channel.queued == 0)
		(void)control_send(target->channel.fd, target->generation, CONTROL_TRANSFER, &head,
				   sizeof(head), msg->payload + sizeof(head),
				   msg->head.len - sizeof(head), msg->fd);
}
