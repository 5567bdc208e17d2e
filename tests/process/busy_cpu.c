/* For LD_PRELOAD: reports that the process has used a whole CPU ever since the machine started. */
#include <sys/resource.h>
#include <time.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int getrusage(__rusage_who_t who, struct rusage *usage)
{
	struct timespec now;

	(void)who;
	if (clock_gettime(CLOCK_MONOTONIC, &now) != 0)
		return -1;
	*usage = (struct rusage){ .ru_utime = { now.tv_sec, now.tv_nsec / 1000 } };
	return 0;
}
