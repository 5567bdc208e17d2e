/*
 * A role increments a counter in its crash page once per turn of its loop, at least several times a
 * second. A counter that stands still means a role that serves nobody, unless the role has
 * announced that it is idle. That excuses it for a second.
 *
 * Standing still is counted in ticks of this process, each of at most two tick lengths: when the
 * whole machine or control group was frozen for a minute, nobody is found guilty of that minute.
 *
 * A worker that a signal or a debugger has stopped will not resume by itself, and its unsynced
 * writes hold up the other shards, so it is replaced after worker-frozen-ms. One that is busy or
 * waits for a CPU is never in that state, and gets the much longer worker-stall-ms.
 */
#include "process/process-local.h"

#include <stdio.h>

#include "bulkhead/base/log.h"
#include "bulkhead/net/ticker.h"
#include "bulkhead/supervisor/proc.h"

/* Closing the control socket without exiting: the role cannot be told anything any more. */
static void check_channel(struct slot *slot, uint32_t elapsed_ms)
{
	if (!slot->channel.is_eof)
		return;
	slot->eof_ms += elapsed_ms;
	if (slot->eof_ms >= EOF_GRACE_MS && slot->policy.state != SLOT_STOPPING)
		slot_violation(slot, "it closed its control socket and did not exit");
}

static bool is_expected_to_beat(const struct slot *slot)
{
	return slot->is_granted && slot->policy.state != SLOT_STOPPING;
}

/* What may take long without a turn of the loop: giving an arena back to the kernel before a
 * cold start, and whatever a role declares. A value that is no phase counts as none. */
static bool is_long_work(uint32_t phase)
{
	return phase == CRASH_PHASE_STARTING || phase == CRASH_PHASE_LOADING ||
	       phase == CRASH_PHASE_BUSY;
}

/* By a signal or a debugger: then what it was running is not to blame. */
static bool is_stopped(const struct slot *slot)
{
	char state = proc_state(slot->pid);

	return state == 'T' || state == 't';
}

static void check_frozen(struct slot *slot, bool has_beaten, uint32_t elapsed_ms)
{
	const uint32_t limit_ms = (uint32_t)slot->sup->node.settings.worker_frozen_ms;
	const bool was_frozen = slot->is_frozen;

	slot->is_frozen = !has_beaten && is_stopped(slot);
	slot->frozen_ms = was_frozen && slot->is_frozen ? slot->frozen_ms + elapsed_ms : 0;
	if ((slot->role != ROLE_WORKER && slot->role != ROLE_SEARCH) || limit_ms == 0 ||
	    slot->frozen_ms < limit_ms)
		return;
	snprintf(slot->reason, sizeof(slot->reason), "frozen by a signal or a debugger for %u ms",
		 slot->frozen_ms);
	log_error("%s: %s (worker-frozen-ms): SIGKILL", slot_label(slot), slot->reason);
	slot->was_halted = true;
	slot->frozen_ms = 0;
	slot_event(slot, SLOT_IN_THE_WAY);
}

static void check_beat(struct slot *slot, bool has_beaten, uint32_t elapsed_ms)
{
	const struct settings *s = &slot->sup->node.settings;
	uint32_t phase = atomic_load_explicit(&slot->crashpage->phase, memory_order_relaxed);
	uint64_t limit_ms = (uint64_t)s->worker_stall_ms;

	if (has_beaten) {
		if (slot->is_warned)
			log_info("%s: heartbeat resumed after %u ms", slot_label(slot),
				 slot->still_ms);
		slot->still_ms = 0;
		slot->is_warned = false;
		return;
	}
	slot->still_ms += elapsed_ms;
	if (is_long_work(phase))
		limit_ms *= BUSY_FACTOR;
	if (slot->still_ms >= limit_ms) {
		snprintf(slot->reason, sizeof(slot->reason), "no heartbeat for %u ms",
			 slot->still_ms);
		log_error("%s: no heartbeat for %u ms; sending SIGABRT", slot_label(slot),
			  slot->still_ms);
		slot->was_stalled = true;
		slot->was_halted = is_stopped(slot);
		slot_event(slot, SLOT_STALLED);
		return;
	}
	if (!slot->is_warned && slot->still_ms >= (uint32_t)s->worker_stall_warn_ms) {
		slot->is_warned = true;
		log_warn("%s: no heartbeat for %u ms%s; it will be killed at %llu ms",
			 slot_label(slot), slot->still_ms,
			 is_long_work(phase) ? " (in a long operation)" : "",
			 (unsigned long long)limit_ms);
	}
}

/* Other shards wait for a stopped worker, so it gets the test that also finds a debugger. */
static bool is_asleep(struct slot *slot, uint32_t elapsed_ms)
{
	if (!atomic_load_explicit(&slot->crashpage->is_idle, memory_order_relaxed) ||
	    slot->still_ms != 0 || slot->idle_ms > TICKER_IDLE_MS)
		return false;
	slot->idle_ms += elapsed_ms;
	if (slot->role != ROLE_WORKER)
		return !proc_is_stopped_by_signal(slot->pid);
	const char state = proc_state(slot->pid);

	return state == 'S' || state == 'R' || state == '?';
}

static void check(struct slot *slot, uint32_t elapsed_ms)
{
	const uint64_t beat =
		atomic_load_explicit(&slot->crashpage->heartbeat, memory_order_relaxed);
	const bool has_beaten = beat != slot->beat || is_asleep(slot, elapsed_ms);

	if (beat != slot->beat)
		slot->idle_ms = 0;
	slot->beat = beat;
	check_channel(slot, elapsed_ms);
	check_frozen(slot, has_beaten, elapsed_ms);
	if (is_expected_to_beat(slot))
		check_beat(slot, has_beaten, elapsed_ms);
	if (slot->role == ROLE_WORKER)
		roles_announce_shard(slot);
	if (slot->pid != 0 && (!has_beaten || slot->crashpage->panicked != 0))
		early_exit_check_stuck(slot);
}

void heartbeat_tick(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	const uint32_t elapsed_ms = node->tick_ms < 2 * TICK_MS ? node->tick_ms : 2 * TICK_MS;
	struct slot *slot;

	slots_each(slot, i, sup)
	{
		if (slot->pid != 0)
			check(slot, elapsed_ms);
	}
}
