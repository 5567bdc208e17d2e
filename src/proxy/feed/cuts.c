#include "feed/feed.h"

#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/mesh/page.h"
#include "holds.h"
#include "reply/reply.h"
#include "routing/routing.h"

/* A cut that serializes large values is followed by a pause of so many times its duration. */
enum { PAUSE_FACTOR = 4, PAUSE_MS_MAX = 1000, RETRY_MS = 100 };

static struct cuts cuts;
static bool is_in_flight;
static uint64_t next_ms;

const struct cuts *cuts_state(void)
{
	return &cuts;
}

/* The reply has the id and the position of each shard. */
bool cuts_read_cursor(const struct buf *reply, struct feed_cursor *cursor)
{
	uint64_t count, id;
	size_t at = 0;
	if (!merge_read_number(reply, &at, '*', &count) || count != 2ull * proxy.shard_count)
		return false;
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		if (!merge_read_number(reply, &at, ':', &id) ||
		    !merge_read_number(reply, &at, ':', &cursor->position[i]))
			return false;
		cursor->id = i == 0 || id == cursor->id ? id : 0;
	}
	return true;
}

static void on_reply(struct pending *p, void *arg)
{
	const uint64_t pause_ms = (uint64_t)p->usec / 1000 * PAUSE_FACTOR;
	const uint64_t id_now = feed_status(feed_node()).id;
	struct feed_cursor cursor = { 0 };
	(void)arg;
	is_in_flight = false;
	next_ms = proxy.mono_ms + RETRY_MS;
	/* Another proxy may have started a feed since, which this one must not replace. */
	if (!cuts_read_cursor(&p->reply, &cursor) || (id_now != 0 && id_now != cursor.id))
		return;
	next_ms = proxy.mono_ms + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
	cuts.last = feed_locate(feed_node(), &cursor) ? cursor : (struct feed_cursor){ 0 };
	cuts.last_ms = proxy.mono_ms;
	cuts.answered = cuts.sent;
}

/* A half-merged shard refuses a cut that the others make, which ends the feed. It announces the
 * merge first, and still makes the cuts that are on their way. */
static bool is_a_shard_merging(void)
{
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		if (gate_has(proxy.shards[i].page, GATE_HOLDING | GATE_MERGING))
			return true;
	}
	return false;
}

/* A cut would pass on data that the primary never had as a whole (ADR 171). */
static bool is_torn(void)
{
	return proxy.gossip != NULL && proxy.gossip->closed.since_ms != 0;
}

int64_t cuts_make_id(void)
{
	uint64_t id;
	rand_bytes(&id, sizeof(id));
	return (int64_t)(id >> 1 | 1);
}

/* Without an order, the shards make no cut. */
struct pending *cuts_send(const struct feed_order *order)
{
	const struct command *cmd = &command_table[COMMAND_shard_feed];
	const struct feed_order o = order != NULL ? *order : (struct feed_order){ 0 };
	const int64_t numbers[] = { o.new_id, o.next, o.follower };
	char digits[3][NUM_I64_MAX];
	struct arg argv[4] = { arg_of_text(cmd->name) };
	if (hold_is_on(HOLD_RESHARD) || is_a_shard_merging() || is_torn())
		return NULL;
	for (unsigned i = 0; i < 3; i++)
		argv[i + 1] = (struct arg){ (const uint8_t *)digits[i],
					    (uint32_t)num_format_i64(digits[i], numbers[i]) };
	struct pending *p = route_for_nobody(cmd, 0, order != NULL ? 4 : 1, argv);
	if (p != NULL)
		p->accepts_stale = true; /* a member that is not the primary can feed too */
	return p;
}

void cuts_request(enum cuts_request what)
{
	if (is_in_flight || proxy.mono_ms < next_ms)
		return;
	const struct feed_order order = { .new_id = what == CUTS_START ? cuts_make_id() : 0 };
	struct pending *p = cuts_send(what == CUTS_CONFIRM ? NULL : &order);
	if (p == NULL)
		return;
	p->on_done = on_reply;
	is_in_flight = true;
	cuts.sent++;
}
