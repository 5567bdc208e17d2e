#include "routing/routing.h"

#include <sys/param.h>

#include "bulkhead/base/pools.h"
#include "bulkhead/search/changes/prefix_filter.h"
#include "bulkhead/ipc/searchpage.h"

enum { KEYS_MAX = 16 };          /* a command with more counts as writing an indexed one */
enum { LEASE_MS = 5000 };        /* a stopped search process holds no write for longer */
enum { WRITE_BYTES = 1024 };     /* assumed for a request in flight */
enum { LARGE_BYTES = 64 << 10 }; /* a smaller write fits above the line at which data stops */

#define POLL_SECONDS 0.001

static bool is_on, has_indexes;
static bool holds_all;                 /* otherwise only the keys of lagging indexes */
static uint64_t held_version;          /* of those, at the last step */
static uint64_t first_ms, first_limit; /* from when the first index appeared */
static uint64_t lead_bytes = UINT64_MAX;
static struct ev_timer timer;

static uint64_t data_bytes(void)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < proxy.shard_count; i++)
		bytes += proxy.shards[i].page->usage.data_bytes;
	return bytes;
}

/* It includes the headroom, which is there for such documents. */
static uint64_t room_below(unsigned percent)
{
	const uint64_t reserved = proxy.search->reserved_bytes,
		       headroom = proxy.search->headroom_bytes;
	const int64_t room = node_memory_room(&proxy.clock->memory, percent) -
			     (int64_t)(reserved - MIN(reserved, headroom));
	return room > 0 ? (uint64_t)room : 0;
}

/* Limits the data until the search process has started. */
static void set_first_limit(void)
{
	const uint64_t bytes = data_bytes(), limit = proxy.settings.maxmemory;
	uint64_t room = room_below(NODE_TIGHT_PERCENT);
	if (limit != 0)
		room = MIN(room, limit - MIN(limit, bytes));
	first_limit = bytes + room / SEARCH_LEAD_FACTOR / SEARCH_SUFFIX_EXPANSION;
	first_ms = proxy.mono_ms;
}

/* Returns how far the data may grow until the indexes have caught up, and so taken their memory. */
static uint64_t lead_left(void)
{
	const uint64_t published = proxy.search->data_bytes_max;
	if (proxy.mono_ms > (published != 0 ? proxy.search->beat_ms : first_ms) + LEASE_MS)
		return UINT64_MAX;
	const uint64_t limit = published != 0 ? published : first_limit, bytes = data_bytes();
	return limit > bytes ? limit - bytes : 0;
}

bool throttle_step(void)
{
	const bool was_on = is_on, held_all = holds_all, had_indexes = has_indexes;
	const uint64_t version = held_version;
	has_indexes = SEARCH_IS_BUILT && proxy.shards[0].page->search.index_count > 0;
	if (has_indexes && !had_indexes)
		set_first_limit();
	lead_bytes = has_indexes ? lead_left() : UINT64_MAX;
	holds_all = lead_bytes == 0;
	for (unsigned i = 0; has_indexes && i < proxy.shard_count; i++) {
		if (proxy.shards[i].page->search.throttled_until_ms > proxy.mono_ms)
			holds_all = true;
	}
	is_on = holds_all || (has_indexes && proxy.search->held_until_ms > proxy.mono_ms);
	if (is_on)
		held_version = proxy.search->held_version;
	if (is_on && !was_on) {
		ev_timer_init(&timer, proxy_only_wake, POLL_SECONDS, POLL_SECONDS);
		ev_timer_start(proxy.loop, &timer);
	} else if (!is_on && was_on) {
		ev_timer_stop(proxy.loop, &timer);
	}
	return was_on && !holds_all && (held_all || !is_on || held_version != version);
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

/* It is empty until the search process has first fetched changes. */
static const struct prefix_filter *prefixes(void)
{
	return &shardpage_changes(proxy.shards[0].page)->prefixes;
}

/* Returns true if the command may write a document whose key passes the test. */
static bool writes_key(const struct command *cmd, uint32_t argc, const struct arg *argv,
		       bool (*test)(struct arg key))
{
	struct key_ref keys[KEYS_MAX];
	if (!may_write_document(cmd))
		return false;
	const int count = command_keys(cmd, argc, argv, keys, KEYS_MAX);
	bool found = count > KEYS_MAX || (count == 0 && (cmd->flags & CMD_SCRIPT));
	for (int i = 0; i < count && !found; i++)
		found = test(argv[keys[i].index]);
	return found;
}

static bool is_indexed(struct arg key)
{
	return prefix_filter_covers(prefixes(), key);
}

static bool is_of_lagging_index(struct arg key)
{
	return prefix_bits_cover(proxy.search->held_lengths, proxy.search->held_bits,
				 SEARCHPAGE_HELD_BITS, key);
}

bool throttle_refuses(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv)
{
	if (!has_indexes || c->db != 0 || !(cmd->flags & CMD_DENYOOM) ||
	    !(cmd->acl & (ACL_HASH | ACL_JSON)))
		return false;
	const uint64_t factor = SEARCH_COPIES + MAX(proxy.search->expansion, SEARCH_EXPANSION);
	uint64_t bytes = 0;
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].len;
	/* A document beyond the pool's limit is stored without being indexed. */
	return bytes > LARGE_BYTES && bytes * factor > room_below(NODE_RECOVERY_PERCENT) &&
	       bytes <= pool_limit(POOL_SEARCH_COPIES, proxy.clock->memory.limit) &&
	       writes_key(cmd, argc, argv, is_indexed);
}

static void check_command(const struct command *cmd, uint32_t argc, const struct arg *argv,
			  void *is_held)
{
	if (prefixes()->lengths == 0)
		*(bool *)is_held |= may_write_document(cmd);
	else
		*(bool *)is_held |=
			writes_key(cmd, argc, argv, holds_all ? is_indexed : is_of_lagging_index);
}

bool throttle_holds(const struct admit_request *r)
{
	bool is_held = false;
	if (is_on && (r->flags & (CMD_WRITE | CMD_MAY_REPLICATE)))
		r->each(r->source, check_command, &is_held);
	return is_held;
}
