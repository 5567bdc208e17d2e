/* The copies of the workers' snapshot logs. A worker sends its news before each batch, so at a
 * boundary the copies cover all changes that the indexes have had. */
#include "reader/reader-local.h"

void reader_take_snapshots(struct worker_link *l, struct wire *message)
{
	struct snapshot_log *log = &l->snapshots;
	const struct slice open = wire_bytes(message);
	const uint64_t position = wire_u64(message);
	if (position != snapshot_log_end(log)) {
		snapshot_log_clear(log);
		log->base = position;
	}
	buf_clear(&log->open);
	buf_append(&log->open, open.ptr, open.len);
	buf_append(&log->records, message->at, message->left);
	snapshot_log_trim(log);
}

int64_t changes_snapshot_bytes(const struct changes_reader *r, uint64_t id)
{
	uint64_t bytes = 0;
	for (const struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		const struct open_snapshot *one = snapshot_log_find(&l->snapshots, id);
		if (one == NULL)
			return -1;
		bytes += snapshot_log_end(&l->snapshots) - one->position;
	}
	return (int64_t)bytes;
}

void changes_snapshot_read(const struct changes_reader *r, uint64_t id, uint64_t *taken_bytes,
			   struct buf *out)
{
	for (unsigned i = 0; i < r->shards; i++) {
		const struct snapshot_log *log = &r->links[i].snapshots;
		const uint64_t from = snapshot_log_find(log, id)->position + taken_bytes[i];
		if (from >= snapshot_log_end(log))
			continue;
		buf_append(out, snapshot_log_at(log, from), snapshot_log_end(log) - from);
		taken_bytes[i] += snapshot_log_end(log) - from;
	}
}

void changes_snapshot_close(struct changes_reader *r, uint64_t id)
{
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		if (l->fd < 0)
			continue;
		const size_t begin = begin_message(&l->out, CHANGES_RELEASE);
		wire_put_u64(&l->out, r->released_cut);
		wire_put_u64(&l->out, id);
		wire_end_section(&l->out, begin);
	}
}
