#include "changes.h"

const struct open_snapshot *snapshot_log_oldest(const struct snapshot_log *log)
{
	return log->open.len > 0 ? (const void *)log->open.data : NULL;
}

const struct open_snapshot *snapshot_log_find(const struct snapshot_log *log, uint64_t id)
{
	const struct open_snapshot *all = (const void *)log->open.data;
	for (size_t i = log->open.len / sizeof(*all); i-- > 0;) {
		if (all[i].id == id)
			return &all[i];
	}
	return NULL;
}

void snapshot_log_trim(struct snapshot_log *log)
{
	const struct open_snapshot *oldest = snapshot_log_oldest(log);
	if (oldest == NULL) {
		snapshot_log_clear(log);
	} else if (oldest->position - log->base > log->records.len / 2) {
		buf_consume(&log->records, oldest->position - log->base);
		log->base = oldest->position;
	}
}

void snapshot_log_clear(struct snapshot_log *log)
{
	log->base = snapshot_log_end(log);
	buf_free(&log->open);
	buf_free(&log->records);
}
