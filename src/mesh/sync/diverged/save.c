/* Has the writes of a request (mesh/unsent.h) made durable in the WAL, before the driver links it.
 *
 * Each worker also begins a new file. The driver can link only files that take no more frames, and
 * has to copy the open one.
 *
 * Invariant: the driver sees a request only after every shard's WAL is durable up to its writes.
 */
#include "sync/diverged/save.h"

#include "bulkhead/base/panic.h"
#include "transport/channel.h"

void save_request(struct unsent_save *s, struct buf *request, struct worker_channel *channel,
		  unsigned shards)
{
	BH_ASSERT(s->stage == SAVE_IDLE && s->request.len == 0 && request->len > 0);
	s->stage = SAVE_SYNCING;
	s->number++;
	s->request = *request;
	*request = (struct buf){ 0 };
	for (unsigned i = 0; i < shards; i++) {
		BH_ASSERT(channel[i].is_ready);
		s->lsn[i] = channel[i].vectors_lsn;
		channel_put(&channel[i], WORKER_CLOSE_WAL, (struct slice){ 0 });
	}
}

void save_await_wal(struct unsent_save *s, const struct worker_channel *channel, unsigned shards)
{
	BH_ASSERT(s->stage == SAVE_SYNCING);
	for (unsigned i = 0; i < shards; i++) {
		if (channel_durable_lsn(&channel[i]) < s->lsn[i])
			return;
	}
	s->stage = SAVE_LINKING;
}

void save_end(struct unsent_save *s)
{
	s->stage = SAVE_IDLE;
	buf_free(&s->request);
}
