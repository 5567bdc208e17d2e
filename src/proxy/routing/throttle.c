#include "routing/throttle.h"

#include "bulkhead/changes/prefix_filter.h"

enum { KEYS_MAX = 16 }; /* a command with more counts as writing an indexed one */

#define POLL_SECONDS 0.001

static bool is_on;
static struct ev_timer timer;

static void wake(struct ev_loop *loop, struct ev_timer *t, int events)
{
	(void)loop;
	(void)t;
	(void)events;
}

bool throttle_step(void)
{
	const bool was_on = is_on;
	const bool has_indexes = proxy.shards[0].page->search.index_count > 0;
	is_on = false;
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
