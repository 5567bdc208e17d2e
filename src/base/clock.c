#include "bulkhead/base/clock.h"

#include <time.h>

#include "bulkhead/base/panic.h"

#define NS_PER_S UINT64_C(1000000000)
#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_US UINT64_C(1000)
#define US_PER_S UINT64_C(1000000)

static struct timespec read_clock(clockid_t id)
{
	struct timespec ts;

	BH_ASSERT(clock_gettime(id, &ts) == 0);
	BH_ASSERT(ts.tv_sec >= 0);
	return ts;
}

/* Unlike CLOCK_MONOTONIC it runs through a suspend, as a lease must. */
uint64_t clock_mono_ns(void)
{
	struct timespec ts = read_clock(CLOCK_BOOTTIME);

	return (uint64_t)ts.tv_sec * NS_PER_S + (uint64_t)ts.tv_nsec;
}

static inline uint64_t read_ms(clockid_t id)
{
	struct timespec ts = read_clock(id);

	return (uint64_t)ts.tv_sec * (NS_PER_S / NS_PER_MS) + (uint32_t)ts.tv_nsec / NS_PER_MS;
}

uint64_t clock_mono_ms(void)
{
	return read_ms(CLOCK_BOOTTIME);
}

uint64_t clock_real_us(void)
{
	struct timespec ts = read_clock(CLOCK_REALTIME);

	return (uint64_t)ts.tv_sec * US_PER_S + (uint64_t)ts.tv_nsec / NS_PER_US;
}

uint64_t clock_real_ms(void)
{
	return read_ms(CLOCK_REALTIME);
}

uint64_t clock_thread_cpu_ns(void)
{
	struct timespec ts = read_clock(CLOCK_THREAD_CPUTIME_ID);

	return (uint64_t)ts.tv_sec * NS_PER_S + (uint64_t)ts.tv_nsec;
}
