/* Figures of INFO in the form people read. */
#include <stdio.h>

#include "bulkhead/base/num.h"
#include "bulkhead/info/info.h"

const char *info_human(char dst[INFO_HUMAN_MAX], uint64_t bytes)
{
	static const char units[] = "KMGTP";
	double v = (double)bytes;
	int unit = -1;
	if (bytes < 1024) {
		snprintf(dst, INFO_HUMAN_MAX, "%lluB", (unsigned long long)bytes);
		return dst;
	}
	while (v >= 1024 && unit < (int)sizeof(units) - 2) {
		v /= 1024;
		unit++;
	}
	snprintf(dst, INFO_HUMAN_MAX, "%.2f%c", v, units[unit]);
	return dst;
}

void info_append_unsigned(struct buf *out, uint64_t v)
{
	char digits[NUM_I64_MAX];

	if (v > INT64_MAX)
		buf_printf(out, "%llu", (unsigned long long)v);
	else
		buf_append(out, digits, num_format_i64(digits, (int64_t)v));
}

uint64_t info_percentile(const uint64_t buckets[LATENCY_BUCKETS], double p)
{
	uint64_t calls = 0, sum = 0;
	for (unsigned b = 0; b < LATENCY_BUCKETS; b++)
		calls += buckets[b];
	for (unsigned b = 0; b < LATENCY_BUCKETS; b++) {
		sum += buckets[b];
		if (sum > 0 && (double)sum >= p / 100 * (double)calls)
			return latency_bucket_top(b);
	}
	return 0;
}
