/* The limits are polled, because neither version of cgroups announces a change.
 *
 * The kernel counts an OOM kill before it sends the signal, but does not tell the victim's parent.
 * So each death by SIGKILL takes one count that no other death has taken. A count that nobody takes
 * for a while was for another process of the cgroup. Only reports depend on that guess. */

#include "bulkhead/supervisor/cgroup.h"

#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"

enum { POLL_MS = 1000, DEATH_MS = 10000 }; /* a large process takes seconds to exit */

static struct machine_memory memory;
static struct oom_kills kills;
static uint64_t untaken_kills, counted_ms;

static void read_again(void)
{
	const uint64_t read_ms = clock_mono_ms();
	struct machine_memory now;

	if (!machine_read_memory(&now) && memory.bytes != 0)
		return;
	if (memory.bytes == 0)
		memory = now;
	if (now.bytes != memory.bytes)
		log_warn("memory: the limit of the cgroup or machine has changed from %" PRIu64
			 " to %" PRIu64 " MiB",
			 memory.bytes >> 20, now.bytes >> 20);
	if (read_ms - counted_ms > DEATH_MS)
		untaken_kills = 0;
	if (now.oom_kills > memory.oom_kills) {
		untaken_kills += now.oom_kills - memory.oom_kills;
		counted_ms = read_ms;
	}
	memory = now;
}

bool cgroup_tick(void)
{
	static uint64_t due_ms;

	if (clock_mono_ms() < due_ms)
		return false;
	due_ms = clock_mono_ms() + POLL_MS;
	read_again();
	return true;
}

const struct machine_memory *cgroup_memory(void)
{
	if (memory.bytes == 0)
		read_again();
	return &memory;
}

uint64_t cgroup_node_limit(uint64_t setting)
{
	const uint64_t most = cgroup_memory()->with_swap_bytes;

	return setting < most ? setting : most;
}

bool cgroup_take_oom_kill(const char *victim)
{
	read_again();
	if (untaken_kills == 0)
		return false;
	untaken_kills--;
	kills.count++;
	kills.last_ms = clock_mono_ms();
	snprintf(kills.victim, sizeof(kills.victim), "%s", victim);
	return true;
}

const struct oom_kills *cgroup_oom_kills(void)
{
	return &kills;
}
