/* For LD_PRELOAD: reports BULKHEAD_CPUS usable CPUs, so that `bulkheadd --check` prints its
 * defaults for a machine of that size. */
#include <sched.h>
#include <stdlib.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set)
{
	const char *count = getenv("BULKHEAD_CPUS");

	(void)pid;
	if (!count)
		abort();
	CPU_ZERO_S(size, set);
	for (size_t cpu = strtoul(count, NULL, 10); cpu > 0; cpu--)
		CPU_SET_S(cpu - 1, size, set);
	return 0;
}
