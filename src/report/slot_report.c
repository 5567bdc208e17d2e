#include "slot_report.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/fault.h"

#include "process/roles.h"
#include "search_report.h"

const char *slot_report_state(const struct slot *slot)
{
	const enum heartbeat_state heartbeat = heartbeat_state_of(slot);

	if (heartbeat == HEARTBEAT_FROZEN && slot->policy.state != SLOT_STOPPING)
		return "frozen";
	if (heartbeat == HEARTBEAT_STALLED && slot->policy.state == SLOT_UP)
		return "stalled";
	if (slot->policy.state == SLOT_UP && slot_is_repairing(slot))
		return slot_state_name(SLOT_LOADING);
	return slot_state_name(slot->policy.state);
}

bool slot_report_is_up(const struct slot *slot)
{
	return slot->policy.state == SLOT_UP &&
	       (heartbeat_state_of(slot) == HEARTBEAT_OK || FAULT_BREAKS("health.heartbeat")) &&
	       !slot_is_repairing(slot);
}

static int wal_error(const struct slot *slot)
{
	return slot->role == ROLE_WORKER ? shard_figures_read(slot->sup, slot->index).wal_error : 0;
}

int slot_report_awaited_disk(const struct slot *slot)
{
	if (slot->role != ROLE_WORKER || slot->policy.state != SLOT_LOADING || slot->log == 0)
		return 0;
	return (int)node_shard_page(&slot->sup->node, slot->index)->log.error;
}

uint32_t slot_report_request_segments(const struct slot *proxy)
{
	uint32_t n = 0;

	for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++)
		n += proxy->sup->segments.proxy[proxy->index].requests[g].generation != 0;
	return n;
}

bool slot_report_is_loading(const struct slot *slot, uint32_t *ret_thousandths)
{
	if (slot->policy.state != SLOT_LOADING || !slot->is_granted ||
	    atomic_load_explicit(&slot->crashpage->phase, memory_order_relaxed) !=
		    CRASH_PHASE_LOADING)
		return false;
	*ret_thousandths = atomic_load_explicit(&slot->crashpage->progress, memory_order_relaxed);
	return true;
}

void slot_report_note(const struct slot *slot, char *dst, size_t size)
{
	const int error = wal_error(slot), awaited = slot_report_awaited_disk(slot);
	uint32_t done;

	dst[0] = '\0';
	if (slot->is_frozen)
		snprintf(dst, size, "stopped by a signal or a debugger");
	else if (awaited != 0)
		snprintf(dst, size, "waiting for the disk, the WAL cannot be written: %s",
			 strerror(awaited));
	else if (slot_report_is_loading(slot, &done))
		snprintf(dst, size, "loading: %u.%u %%", done / 10, done % 10);
	else if (slot->policy.state != SLOT_UP && slot->reason[0])
		snprintf(dst, size, "%s", slot->reason);
	else if (slot->is_warned)
		snprintf(dst, size, "no heartbeat for %u ms", slot->still_ms);
	else if (error != 0)
		snprintf(dst, size, "rejects writes, WAL not durable: %s", strerror(error));
	else if (slot_is_repairing(slot))
		snprintf(dst, size, "its files were damaged; copying its data from the peers");
	else if (slot->role == ROLE_SEARCH && slot->policy.state == SLOT_UP)
		search_report_note(slot->sup, dst, size);
	else if (slot->role == ROLE_PROXY && slot_report_request_segments(slot) > 1)
		snprintf(dst, size, "%u earlier generations not drained",
			 slot_report_request_segments(slot) - 1);
}
