/*
 * The slot table. Everything that happens to a role arrives here as an event; policy.c decides,
 * this file carries it out and tells those who wait for the outcome: proxies (SHARD_STATE),
 * operators (restart.c), the shutdown, the banner.
 */
#include "process/process-local.h"

#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/shardpage.h"

enum { GOSSIP_STOP_MS = 3 * GOSSIP_DRAIN_MS }; /* STOP to SIGKILL */

const char *role_slot_name(enum role role, uint32_t index)
{
	static char text[48];

	snprintf(text, sizeof(text), "%s %u", role_name(role), index);
	return text;
}

const char *slot_name(const struct slot *slot)
{
	return role_slot_name(slot->role, slot->index);
}

const char *slot_label(const struct slot *slot)
{
	static char text[96];

	snprintf(text, sizeof(text), "%s %u (pid %d, generation %u)", role_name(slot->role),
		 slot->index, (int)slot->pid, slot->generation);
	return text;
}

static void on_timer(struct ev_loop *loop, ev_timer *w, int events)
{
	struct slot *slot = w->data;
	char why[SLOT_REASON_MAX] = "";

	(void)loop;
	(void)events;
	switch (slot->policy.state) {
	case SLOT_STARTING:
		snprintf(why, sizeof(why), "it did not send HELLO within %d ms", HELLO_MS);
		break;
	case SLOT_LOADING:
		snprintf(why, sizeof(why), "it is not ready after %d ms", READY_MS);
		break;
	case SLOT_DRAINING:
		if (!role_is_essential(slot->role)) {
			log_warn("%s did not stop in time; sending SIGKILL", slot_label(slot));
			slot_event(slot, SLOT_IN_THE_WAY);
			return;
		}
		log_warn("%s did not stop in time; sending SIGTERM", slot_label(slot));
		break;
	case SLOT_STOPPING:
		log_warn("%s is still running after %d ms; sending SIGKILL", slot_label(slot),
			 KILL_MS);
		break;
	default:
		break;
	}
	if (why[0]) {
		log_error("%s: %s", slot_label(slot), why);
		snprintf(slot->reason, sizeof(slot->reason), "%s", why);
	}
	slot_event(slot, SLOT_TIMER);
}

static void slot_init(struct slot *slot, struct supervisor *sup, enum role role, uint32_t index)
{
	*slot = (struct slot){ .sup = sup,
			       .role = role,
			       .index = index,
			       .pidfd = -1,
			       .crashpage_fd = -1,
			       .start = { .mode = START_FRESH } };
	policy_init(&slot->policy);
	ev_init(&slot->timer, on_timer);
	slot->timer.data = slot;
	sup->slot_hooks->init(slot);
}

void roles_init(struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.shards; i++)
		slot_init(&sup->worker[i], sup, ROLE_WORKER, i);
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		slot_init(&sup->proxy[i], sup, ROLE_PROXY, i);
	slot_init(&sup->gossip, sup, ROLE_GOSSIP, 0);
	slot_init(&sup->search, sup, ROLE_SEARCH, 0);
}

/* A slot that was used before keeps its generation and its count of deaths. */
void roles_renew_workers(struct supervisor *sup, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct slot *worker = &sup->worker[i];

		if (!worker->sup)
			slot_init(worker, sup, ROLE_WORKER, i);
		BH_ASSERT(worker->policy.state == SLOT_DOWN);
		worker->start = (struct policy_start){ .mode = START_WARM };
		worker->died_ns = worker->paused_ns = 0;
		worker->announced.down_since_ms = clock_mono_ms();
	}
}

void roles_start(struct supervisor *sup)
{
	struct slot *slot;

	slots_each(slot, i, sup) slot_event(slot, SLOT_START);
}

static uint32_t peer_wait_left_ms(const struct supervisor *sup)
{
	const uint64_t now_ms = clock_mono_ms(), until_ms = sup->node.clock_page->shutdown.until_ms;

	if (until_ms <= now_ms)
		return 0;
	return until_ms - now_ms < INT32_MAX ? (uint32_t)(until_ms - now_ms) : INT32_MAX;
}

static struct policy_limits limits_for(const struct slot *slot)
{
	const struct settings *s = &slot->sup->node.settings;

	if (!role_is_essential(slot->role))
		return (struct policy_limits){ .hello_ms = HELLO_MS,
					       .ready_ms = READY_MS,
					       .restart_ms = GOSSIP_STOP_MS,
					       .shutdown_ms = GOSSIP_STOP_MS +
							      peer_wait_left_ms(slot->sup),
					       .kill_ms = KILL_MS };
	return (struct policy_limits){
		.hello_ms = HELLO_MS,
		/* How long it takes to read the log depends on the data. */
		.ready_ms = slot->role == ROLE_WORKER &&
					    (policy_is_recovery(slot->start) || s->appendonly)
				    ? 0
				    : READY_MS,
		.restart_ms = (uint32_t)s->restart_deadline_ms,
		.shutdown_ms = (uint32_t)s->shutdown_deadline_ms,
		.kill_ms = KILL_MS,
	};
}

/* By pidfd, so a recycled process id is never hit. */
static void send_signal(struct slot *slot, int sig)
{
	BH_ASSERT(slot->pidfd >= 0);
	if (syscall(SYS_pidfd_send_signal, slot->pidfd, sig, NULL, 0u) != 0)
		log_debug("signal %d to %s: %m", sig, slot_label(slot));
}

static void start_process(struct slot *slot)
{
	int err = slot->sup->slot_hooks->spawn(slot);

	if (err == 0)
		return;
	snprintf(slot->reason, sizeof(slot->reason), "cannot start: %s", strerror(-err));
	log_error("%s %s", slot_name(slot), slot->reason);
	slot_event(slot, SLOT_SPAWN_FAILED);
}

static void perform(struct slot *slot, const struct policy_step *step)
{
	spawn_set_timer(slot->sup->node.loop, &slot->timer, step);
	if (step->actions & SLOT_DO_ASK) {
		slot->asked_ns = clock_mono_ns();
		channel_send(&slot->channel, CONTROL_STOP, NULL, 0, -1);
	}
	if (step->actions & SLOT_DO_TERM)
		send_signal(slot, SIGTERM);
	if (step->actions & SLOT_DO_ABORT)
		send_signal(slot, SIGABRT);
	if (step->actions & SLOT_DO_KILL)
		send_signal(slot, SIGKILL);
	if (step->actions & SLOT_DO_GREET)
		slot->sup->slot_hooks->greet(slot);
	if (step->actions & SLOT_DO_SPAWN)
		start_process(slot);
}

/* As of the last tick. */
static enum heartbeat_state heartbeat_state_of(const struct slot *slot)
{
	if (slot->is_frozen)
		return HEARTBEAT_FROZEN;
	return slot->is_warned ? HEARTBEAT_STALLED : HEARTBEAT_OK;
}

struct control_shard_state roles_shard_state(const struct slot *worker)
{
	struct control_shard_state state = { .shard = worker->index,
					     .generation = worker->generation,
					     .down_since_ms = worker->announced.down_since_ms,
					     .heartbeat = heartbeat_state_of(worker) };

	/* Proxies also see a shard as held while it is being copied from the peers. */
	if (worker->policy.state == SLOT_HELD ||
	    clockpage_is_repairing(worker->sup->node.clock_page, worker->index)) {
		state.state = SHARD_HELD;
		return state;
	}
	/* A draining worker still works; one that was signalled does not. */
	if (worker->policy.state == SLOT_STOPPING || !worker->is_granted)
		state.state = SHARD_DOWN;
	else
		state.state = worker->ready_ns != 0 ? SHARD_UP : SHARD_LOADING;
	return state;
}

void roles_announce_shard(struct slot *worker)
{
	struct control_shard_state now = roles_shard_state(worker);

	if (now.state == worker->announced.state &&
	    now.generation == worker->announced.generation &&
	    now.heartbeat == worker->announced.heartbeat)
		return;
	if (worker->announced.state == SHARD_UP || now.down_since_ms == 0)
		now.down_since_ms = clock_mono_ms();
	worker->announced = now;
	roles_broadcast(&worker->sup->node, ROLE_PROXY, CONTROL_SHARD_STATE, &now, sizeof(now));
}

void roles_broadcast(const struct node *node, enum role role, enum control_type type,
		     const void *payload, size_t len)
{
	struct slot *slot;

	slots_each(slot, i, supervisor_of(node))
	{
		if (slot->role == role && slot->is_granted)
			channel_send(&slot->channel, type, payload, len, -1);
	}
}

static void report_trouble(struct slot *slot, const struct policy_step *step)
{
	if (slot->policy.state == SLOT_BACKOFF)
		log_warn("%s: next start in %u ms", slot_name(slot), step->timer_ms);
	else if (slot->policy.state == SLOT_HELD)
		log_error("%s is held: %s; if that can be fixed while the server runs, "
			  "do so and run: bulkheadctl restart %s",
			  slot_name(slot), slot->reason, slot_name(slot));
	else
		return;
	slot->sup->slot_hooks->trouble(slot);
}

void slot_event(struct slot *slot, enum slot_event event)
{
	struct policy_limits limits = limits_for(slot);
	enum slot_state old = slot->policy.state;
	struct policy_step step = policy_next(&slot->policy, event, &limits, clock_mono_ms(),
					      (uint32_t)rng_u64(&slot->sup->rng));

	log_debug("%s: %s: %s -> %s", slot_name(slot), slot_event_name(event), slot_state_name(old),
		  slot_state_name(slot->policy.state));
	if (step.is_ignored)
		return;
	report_trouble(slot, &step);
	perform(slot, &step);

	if (slot->role == ROLE_WORKER)
		roles_announce_shard(slot);
	slot->sup->slot_hooks->changed(slot);
}

static void assert_slot(const struct slot *slot)
{
	const enum slot_state state = slot->policy.state;
	const bool has_process = slot->pid != 0;

	/* The policy knows of every process, and can signal it. */
	BH_ASSERT(has_process == policy_is_live(state));
	BH_ASSERT(has_process == (slot->pidfd >= 0));
	/* A process passes HELLO, GO and READY in this order, and inherits none of them. */
	BH_ASSERT(!slot->is_granted || (has_process && state != SLOT_STARTING));
	BH_ASSERT(slot->ready_ns == 0 || slot->is_granted);
	BH_ASSERT(state != SLOT_UP || slot->ready_ns != 0);
	/* These states end without an operator. */
	if (state == SLOT_STARTING || state == SLOT_DRAINING || state == SLOT_STOPPING ||
	    state == SLOT_BACKOFF)
		BH_ASSERT(ev_is_active(&slot->timer) || ev_is_pending(&slot->timer));
}

static void assert_proxy(const struct slot *proxy)
{
	const struct supervisor *sup = proxy->sup;
	const uint64_t awaited = sup->segments.proxy[proxy->index].awaited;

	/* It gets its page once all workers know of its predecessor's death (PROTOCOLS 3). */
	BH_ASSERT(!proxy->is_granted || awaited == 0);
	/* It waits only for workers that can answer. */
	for (uint64_t left = awaited; left != 0; left &= left - 1)
		BH_ASSERT(sup->worker[__builtin_ctzll(left)].is_granted);
	/* In a shutdown or an upgrade, none runs once the other roles begin to stop. */
	BH_ASSERT(!sup->are_proxies_gone || proxy->policy.state == SLOT_DOWN);
}

void roles_assert_slots(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	struct slot *slot;

	slots_each(slot, i, sup) assert_slot(slot);
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		assert_proxy(&sup->proxy[i]);
}

void slot_violation(struct slot *slot, const char *why)
{
	if (slot->policy.state == SLOT_STOPPING)
		return;
	log_error("%s: %s: SIGKILL", slot_label(slot), why);
	snprintf(slot->reason, sizeof(slot->reason), "%s", why);
	slot_event(slot, SLOT_VIOLATION);
}

static struct slot *slot_of(const struct node *node, enum role role, uint32_t index)
{
	struct supervisor *sup = supervisor_of(node);

	if (role_is_essential(role))
		return role == ROLE_PROXY ? &sup->proxy[index] : &sup->worker[index];
	BH_ASSERT(role == ROLE_GOSSIP || role == ROLE_SEARCH);
	return role == ROLE_GOSSIP ? &sup->gossip : &sup->search;
}

static uint32_t count_request_segments(const struct slot *slot)
{
	uint32_t n = 0;

	for (uint32_t g = 0; slot->role == ROLE_PROXY && g < BH_RING_GENERATIONS; g++)
		n += slot->sup->segments.proxy[slot->index].requests[g].generation != 0;
	return n;
}

struct role_status slot_status(const struct slot *slot)
{
	return (struct role_status){
		.role = slot->role,
		.index = slot->index,
		.state = slot->policy.state,
		.generation = slot->generation,
		.pid = slot->pid,
		.is_granted = slot->is_granted,
		.heartbeat = heartbeat_state_of(slot),
		.still_ms = slot->still_ms,
		.spawned_ns = slot->spawned_ns,
		.ready_ns = slot->ready_ns,
		.has_stuck = slot->early_exit.stuck_pid != 0 &&
			     service_has(SERVICE_UNREAPED, slot->early_exit.stuck_pid),
		.deaths = slot->deaths,
		.log = slot->log,
		.has_predecessor = slot->died_ns != 0,
		.is_closing = slot->policy.is_closing,
		.start_mode = slot->start.mode,
		.keys = slot->keys,
		.bytes = slot->bytes,
		.stale_messages = slot->stale_messages,
		.request_segments = count_request_segments(slot),
		.crashpage = slot->crashpage,
		.reason = slot->reason,
	};
}

struct role_status role_status(const struct node *node, enum role role, uint32_t index)
{
	return slot_status(slot_of(node, role, index));
}

bool role_status_at(const struct node *node, uint32_t position, struct role_status *ret)
{
	struct supervisor *sup = supervisor_of(node);

	if (position >= supervisor_slot_count(sup))
		return false;
	*ret = slot_status(supervisor_slot(sup, position));
	return true;
}

void role_send(const struct node *node, enum role role, uint32_t index, enum control_type type,
	       const void *payload, size_t len, int fd)
{
	channel_send(&slot_of(node, role, index)->channel, type, payload, len, fd);
}

void role_send_tail(const struct node *node, enum role role, uint32_t index, enum control_type type,
		    const void *payload, size_t len, const void *tail, size_t tail_len)
{
	channel_send_tail(&slot_of(node, role, index)->channel, type, payload, len, tail, tail_len,
			  -1);
}

void role_fail(const struct node *node, enum role role, uint32_t index, const char *why)
{
	slot_violation(slot_of(node, role, index), why);
}

bool roles_are(const struct node *node, enum role role, enum slot_state state)
{
	const struct slot *slot;

	slots_each(slot, i, supervisor_of(node))
	{
		if (slot->role == role && slot->policy.state != state)
			return false;
	}
	return true;
}

bool roles_are_serving(const struct node *node)
{
	return roles_are(node, ROLE_PROXY, SLOT_UP) && roles_are(node, ROLE_WORKER, SLOT_UP);
}

struct channel *role_channel(const struct node *node, enum role role, uint32_t index)
{
	return &slot_of(node, role, index)->channel;
}

void role_wake(const struct node *node, enum role role, uint32_t index)
{
	const struct segments *segments = &supervisor_of(node)->segments;

	doorbell_kick(role == ROLE_GOSSIP ? segments->gossip_bell : segments->shard[index].bell);
}

void worker_restart(const struct node *node, uint32_t shard, bool is_cold)
{
	struct slot *worker = slot_of(node, ROLE_WORKER, shard);

	if (is_cold)
		worker->start.mode = START_COLD;
	slot_event(worker, SLOT_RESTART);
}

void roles_announce_shards(const struct node *node)
{
	for (uint32_t i = 0; i < node->shards; i++)
		roles_announce_shard(slot_of(node, ROLE_WORKER, i));
}
