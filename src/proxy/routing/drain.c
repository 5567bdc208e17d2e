#include "routing/drain.h"

#include <string.h>

#include "routing/batch.h"
#include "routing/group.h"
#include "routing/quiet.h"
#include "routing/shards.h"
#include "session/pause.h"

/* Where each request ring ended when the pause began. */
static uint64_t ends[BH_SHARDS_MAX];

/* A repeated question is empty, and changes nothing. */
static void take_order(const uint8_t *question, size_t len)
{
	struct pause_order order;
	if (len != sizeof(order))
		return;
	memcpy(&order, question, sizeof(order));
	if (order.mode > PAUSE_MIGRATE_END)
		return;
	group_publish();
	batch_publish();
	quiet_wake_all();
	for (unsigned s = 0; s < proxy.shard_count; s++)
		ends[s] = proxy.shards[s].writer.tail;
	pause_apply(&order);
}

/* A shard that is held or past shard-timeout-ms does not count: it may never return. */
static bool is_drained(void)
{
	for (unsigned s = 0; s < proxy.shard_count && pause_holds(CMD_WRITE); s++) {
		struct shard_link *l = &proxy.shards[s];
		(void)request_writer_refresh(&l->writer, 0);
		if (l->in_flight > 0 && l->writer.consumed < ends[s] && !shards_absence(s))
			return false;
	}
	return true;
}

void drain_answer(unsigned from, const uint8_t *question, size_t len, struct buf *out)
{
	(void)from;
	take_order(question, len);
	if (!is_drained())
		buf_append_str(out, "draining");
}

bool drain_is_complete(const struct relay_result *r)
{
	take_order(r->question, r->question_len);
	for (unsigned i = 0; i < r->answer_count; i++) {
		if (r->answers[i].len > 0)
			return false;
	}
	return is_drained();
}
