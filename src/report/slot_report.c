#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"

#include "report-local.h"

const char *slot_report_wal_cause(int refusal)
{
	return refusal == ETIME ? "it waits for a shard that is slow or down" : strerror(refusal);
}

void format_age(uint64_t ms, char *dst, size_t size)
{
	uint64_t s = ms / 1000;

	if (s >= 86400)
		snprintf(dst, size, "%" PRIu64 "d %" PRIu64 "h", s / 86400, s % 86400 / 3600);
	else if (s >= 3600)
		snprintf(dst, size, "%" PRIu64 "h %" PRIu64 "m", s / 3600, s % 3600 / 60);
	else if (s >= 60)
		snprintf(dst, size, "%" PRIu64 "m %" PRIu64 "s", s / 60, s % 60);
	else
		snprintf(dst, size, "%" PRIu64 "s", s);
}

static bool is_repairing(const struct node *node, const struct role_status *slot)
{
	return slot->role == ROLE_WORKER && clockpage_is_repairing(node->clock_page, slot->index);
}

const char *slot_report_state(const struct node *node, const struct role_status *slot)
{
	if (slot->heartbeat == HEARTBEAT_FROZEN && slot->state != SLOT_STOPPING)
		return "frozen";
	if (slot->heartbeat == HEARTBEAT_STALLED && slot->state == SLOT_UP)
		return "stalled";
	if (slot->state == SLOT_UP && is_repairing(node, slot))
		return slot_state_name(SLOT_LOADING);
	return slot_state_name(slot->state);
}

bool slot_report_is_up(const struct node *node, const struct role_status *slot)
{
	return slot->state == SLOT_UP &&
	       (slot->heartbeat == HEARTBEAT_OK || FAULT_BREAKS("health.heartbeat")) &&
	       !is_repairing(node, slot);
}

uint64_t slot_report_up_ms(const struct role_status *slot)
{
	return slot->ready_ns == 0 ? 0 : (clock_mono_ns() - slot->ready_ns) / 1000000;
}

const char *slot_report_start(const struct role_status *slot)
{
	static const char *const names[] = { [START_FRESH] = "fresh",
					     [START_WARM] = "warm",
					     [START_COLD] = "cold",
					     [START_VERIFY] = "verify" };

	if (slot->role != ROLE_WORKER || slot->generation == 0)
		return "-";
	return slot->start_mode <= START_VERIFY ? names[slot->start_mode] : "?";
}

int slot_report_awaited_disk(const struct node *node, const struct role_status *slot)
{
	if (slot->role != ROLE_WORKER || slot->state != SLOT_LOADING || slot->log == 0)
		return 0;
	return (int)node_shard_page(node, slot->index)->log.error;
}

bool slot_report_is_loading(const struct role_status *slot, uint32_t *ret_thousandths)
{
	if (slot->state != SLOT_LOADING || !slot->is_granted ||
	    atomic_load_explicit(&slot->crashpage->phase, memory_order_relaxed) !=
		    CRASH_PHASE_LOADING)
		return false;
	*ret_thousandths = atomic_load_explicit(&slot->crashpage->progress, memory_order_relaxed);
	return true;
}

void slot_report_note(const struct node *node, const struct role_status *slot, char *dst,
		      size_t size)
{
	const int error = slot->role == ROLE_WORKER ? shard_wal_error(node, slot->index) : 0;
	const int awaited = slot_report_awaited_disk(node, slot);
	uint32_t done;

	dst[0] = '\0';
	if (slot->heartbeat == HEARTBEAT_FROZEN)
		snprintf(dst, size, "stopped by a signal or a debugger");
	else if (awaited != 0)
		snprintf(dst, size, "waiting for the disk, the WAL cannot be written: %s",
			 strerror(awaited));
	else if (slot_report_is_loading(slot, &done))
		snprintf(dst, size, "loading: %u.%u %%", done / 10, done % 10);
	else if (slot->state != SLOT_UP && slot->reason[0])
		snprintf(dst, size, "%s", slot->reason);
	else if (slot->heartbeat == HEARTBEAT_STALLED)
		snprintf(dst, size, "no heartbeat for %u ms", slot->still_ms);
	else if (error != 0)
		snprintf(dst, size, "rejects writes, WAL not durable: %s",
			 slot_report_wal_cause(error));
	else if (is_repairing(node, slot))
		snprintf(dst, size, "its files were damaged; copying its data from the peers");
	else if (slot->role == ROLE_SEARCH && slot->state == SLOT_UP)
		search_report_note(node, dst, size);
	else if (slot->request_segments > 1)
		snprintf(dst, size, "%u earlier generations not drained",
			 slot->request_segments - 1);
}
