/* The part of `bulkheadctl hotkeys` that explains cross-shard requests. */
#ifndef BULKHEAD_REPORT_METRICS_CROSS_SHARD_REPORT_H
#define BULKHEAD_REPORT_METRICS_CROSS_SHARD_REPORT_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/key_samples.h"

struct cross_shard_query {
	const struct settings *settings;
	const struct key_samples *sets;
	unsigned set_count;
	uint64_t seconds, rows_max;
	bool is_json;
};

/* Appends a member to an open JSON object, or text, which is empty if no sample crossed shards. */
void cross_shard_report(const struct cross_shard_query *query, struct buf *out);

#endif
