/* No client depends on this file: without a plan the proxies still accept connections, and one
 * whose message is dropped stays where it was. A proxypage that lies only causes needless moves. */
#include <ctype.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/machine.h"

#include "balance/packing.h"
#include "jobs-local.h"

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

static bool is_up(const struct node *node, uint32_t index)
{
	const struct role_status proxy = role_status(node, ROLE_PROXY, index);

	return proxy.state == SLOT_UP && proxy.heartbeat == HEARTBEAT_OK;
}

static bool is_wanted(const struct node *node)
{
	return node->proxies > 1 && node->settings.proxy_balance != PROXY_BALANCE_SPREAD;
}

static uint32_t cpus(void)
{
	if (state.cpus == 0)
		state.cpus = machine_cpus();
	return state.cpus;
}

/* ---- measuring ---- */

enum { LINE_BYTES = 256 };

/* The numbers of a line "cpuN ..." in /proc/stat. */
enum { CPU, USER, NICE, SYSTEM, IDLE, IOWAIT, COLUMNS };

/* Returns the time that all threads of the process have run, or 0 if there is no such process. */
static uint64_t cpu_time_used_us(pid_t pid)
{
	struct timespec t;
	clockid_t id;

	if (pid <= 0 || clock_getcpuclockid(pid, &id) != 0 || clock_gettime(id, &t) != 0)
		return 0;
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* Returns the idle time of the CPUs that this process may run on, or 0 if /proc does not tell. */
static uint64_t cpu_time_idle_us(void)
{
	cpu_set_t allowed;
	const bool has_mask = sched_getaffinity(0, sizeof(allowed), &allowed) == 0;
	FILE *file = fopen("/proc/stat", "re");
	char line[LINE_BYTES];
	uint64_t ticks = 0;

	if (!file)
		return 0;
	while (fgets(line, sizeof(line), file) && strncmp(line, "cpu", 3) == 0) {
		uint64_t column[COLUMNS];
		char *at = line + 3;

		if (!isdigit((unsigned char)*at))
			continue; /* the sum of all CPUs */
		for (unsigned i = 0; i < COLUMNS; i++)
			column[i] = strtoull(at, &at, 10);
		if (!has_mask || CPU_ISSET(column[CPU], &allowed))
			ticks += column[IDLE] + column[IOWAIT];
	}
	fclose(file);
	return ticks * (1000000 / (uint64_t)sysconf(_SC_CLK_TCK));
}

/* Stores a counter's new value, and returns its rate in thousandths of a CPU. */
static uint32_t rate(uint64_t *last_us, uint64_t now_us)
{
	const uint64_t us = *last_us != 0 && now_us > *last_us ? now_us - *last_us : 0;

	*last_us = now_us;
	return (uint32_t)MIN(us / state.elapsed_ms, UINT32_MAX);
}

/* Under a cgroup's quota, the host has idle CPUs that the node may not use. */
static uint32_t measure_spare_cpu(const struct node *node)
{
	const uint32_t quota = cpus() * BALANCE_ALL;
	const uint32_t idle = rate(&state.idle_us, cpu_time_idle_us());
	uint64_t node_us = 0;
	struct role_status slot;

	roles_each(slot, i, node)
	{
		node_us += cpu_time_used_us(slot.pid);
	}
	const uint32_t used = rate(&state.node_us, node_us), left = quota - MIN(quota, used);

	return state.idle_us != 0 ? MIN(idle, left) : left;
}

static struct packing_proxy measure_proxy(const struct node *node, uint32_t i)
{
	const struct proxypage *page = node->proxy_page[i];
	const uint32_t used =
		rate(&state.proxy_us[i], cpu_time_used_us(role_status(node, ROLE_PROXY, i).pid));
	const uint32_t polled = rate(&state.polled_us[i], page->balance.polled_ns / 1000);

	return (struct packing_proxy){ .is_up = is_up(node, i),
				       .has_clients = page->stats.connected_clients > 0,
				       .has_room = page->balance.flags & BALANCE_TAKES_MOVED,
				       .load = used - MIN(used, polled) };
}

static void measure(const struct node *node, struct packing_sample *ret)
{
	uint32_t load = 0;

	*ret = (struct packing_sample){ .elapsed_ms = state.elapsed_ms };
	for (uint32_t i = 0; i < node->proxies; i++) {
		ret->proxy[i] = measure_proxy(node, i);
		load += ret->proxy[i].load;
	}
	if (load > PACKING_LIGHT_LOAD)
		ret->spare_cpu = measure_spare_cpu(node);
	else
		state.idle_us = state.node_us = 0;
	state.elapsed_ms = 0;
}

/* ---- telling ---- */

/* Wakes only the proxies that have an order or an outdated plan. */
static void announce(const struct node *node, const struct balance_order orders[BH_PROXIES_MAX])
{
	struct control_balance plan = { .width = MAX(state.packing.width, 1) };

	plan.pool_width = MAX(plan.width, cpus() / CPUS_PER_POOL_PROXY);
	for (uint32_t i = 0; i < node->proxies; i++)
		plan.down |= (uint32_t)!is_up(node, i) << i;
	for (uint32_t i = 0; i < node->proxies; i++) {
		struct control_balance msg = plan;

		msg.order = orders[i];
		if (!is_up(node, i) || memcmp(&msg, &state.sent[i], sizeof(msg)) == 0)
			continue;
		state.sent[i] = plan;
		role_send(node, ROLE_PROXY, i, CONTROL_BALANCE, &msg, sizeof(msg), -1);
	}
}

void balancer_tick(const struct node *node)
{
	struct balance_order orders[BH_PROXIES_MAX];
	struct packing_sample sample;

	if (!is_wanted(node)) {
		memset(&state, 0, sizeof(state));
		return;
	}
	state.elapsed_ms += node->tick_ms;
	if (state.elapsed_ms < SAMPLE_MS_MIN)
		return;
	measure(node, &sample);
	packing_step(&state.packing, &sample, orders);
	if (node->settings.proxy_balance == PROXY_BALANCE_ROTATE) {
		for (uint32_t i = 0; i < node->proxies; i++)
			orders[i] = (struct balance_order){ (i + 1) % node->proxies, BALANCE_ALL };
	}
	announce(node, orders);
}

void balancer_greet(const struct node *node, uint32_t proxy)
{
	static const struct balance_order none[BH_PROXIES_MAX];

	state.sent[proxy] = (struct control_balance){ 0 };
	if (is_wanted(node))
		announce(node, none);
}

void balancer_on_transfer(const struct node *node, const struct role_status *from,
			  const struct control_message *msg)
{
	struct control_transfer head = *(const struct control_transfer *)(const void *)msg->payload;

	if (msg->fd < 0 || head.to_slot >= node->proxies || head.to_slot == from->index)
		return;
	const struct channel *target = role_channel(node, ROLE_PROXY, head.to_slot);

	head.from_slot = from->index;
	/* It must not overtake a queued change of the users. */
	if (is_up(node, head.to_slot) && target->queued == 0)
		(void)control_send(target->fd, target->generation, CONTROL_TRANSFER, &head,
				   sizeof(head), msg->payload + sizeof(head),
				   msg->head.len - sizeof(head), msg->fd);
}
