#include "routing/throttle.h"

#include "bulkhead/changes/prefix_filter.h"
#include "bulkhead/ipc/searchpage.h"

enum { KEYS_MAX = 16 };      /* a command with more counts as writing an indexed one */
enum { LEASE_MS = 1000 };    /* a stopped search process holds no write for longer */
enum { WRITE_BYTES = 1024 }; /* assumed for a request in flight */

#define POLL_SECONDS 0.001

static bool is_on;
static uint64_t lead_bytes = UINT64_MAX;
static struct ev_timer timer;

static void wake(struct ev_loop *loop, struct ev_timer *t, int events)
{
	(void)loop;
	(void)t;
	(void)events;
}

/* Returns how far the data may grow until the indexes have caught up, and so taken their memory. */
static uint64_t lead_left(void)
{
	const uint64_t limit = proxy.search->data_bytes_max;
	uint64_t bytes = 0;
	if (limit == 0 || proxy.mono_ms > proxy.search->beat_ms + LEASE_MS)
		return UINT64_MAX;
	for (unsigned i = 0; i < proxy.shard_count; i++)
		bytes += proxy.shards[i].page->usage.data_bytes;
	return limit > bytes ? limit - bytes : 0;
}

bool throttle_step(void)
{
	const bool was_on = is_on;
	const bool has_indexes = proxy.shards[0].page->search.index_count > 0;
	lead_bytes = has_indexes ? lead_left() : UINT64_MAX;
	is_on = lead_bytes == 0;
	for (unsigned i = 0; has_indexes && i < proxy.shard_count; i++) {
		if (proxy.shards[i].page->search.throttled_until_ms > proxy.mono_ms)
			is_on = true;
	}
	if (is_on && !was_on) {
		ev_timer_init(&timer, wake, POLL_SECONDS, POLL_SECONDS);
		ev_timer_start(proxy.loop, &timer);
	} else if (!is_on && was_on) {
		ev_timer_stop(proxy.loop, &timer);
	}
	return !is_on && was_on;
}

bool throttle_is_on(void)
{
	return is_on;
}

static bool may_write_document(const struct command *cmd)
{
	if (cmd->flags & CMD_SCRIPT)
		return true;
	return (cmd->flags & CMD_WRITE) && (cmd->acl & (ACL_HASH | ACL_JSON | ACL_KEYSPACE));
}

bool throttle_limits_pipeline(const struct client *c, const struct command *cmd)
{
	return (uint64_t)c->pending_count * WRITE_BYTES > lead_bytes && may_write_document(cmd);
}

static void check_keys(const struct command *cmd, uint32_t argc, const struct arg *argv,
		       void *is_indexed)
{
	struct key_ref keys[KEYS_MAX];
	if (!may_write_document(cmd))
		return;
	const int count = command_keys(cmd, argc, argv, keys, KEYS_MAX);
	bool found = count > KEYS_MAX || (count == 0 && (cmd->flags & CMD_SCRIPT));
	for (int i = 0; i < count && !found; i++)
		found = prefix_filter_covers(&shardpage_changes(proxy.shards[0].page)->prefixes,
					     argv[keys[i].index]);
	*(bool *)is_indexed |= found;
}

bool throttle_holds(const struct admit_request *r)
{
	bool is_indexed = false;
	if (is_on && (r->flags & (CMD_WRITE | CMD_MAY_REPLICATE)))
		r->each(r->source, check_keys, &is_indexed);
	return is_indexed;
}
