/* What INFO says about Redis replicas and their stream (ADR 123). */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/feed/reader.h"
#include "info-local.h"

static struct feed_status look_at_feed(const struct node_view *view, struct feed_node *ret)
{
	*ret = (struct feed_node){ view->shards, view->proxies, view->shard_count,
				   view->proxy_count };
	return feed_status(ret);
}

void info_redis_replicas(const struct info *i)
{
	struct feed_node node;
	const struct feed_status feed = look_at_feed(i->node, &node);
	struct feed_replica r;
	struct buf rows = { 0 };
	unsigned count = 0;
	for (unsigned at = 0; feed_next_replica(&node, &at, &r);) {
		if (feed_is_following(&r, &feed))
			buf_printf(&rows,
				   "slave%u:ip=%s,port=%u,state=%s,offset=%" PRIu64 ",lag=%" PRIu64
				   "\r\n",
				   count++, r.host, r.port, feed_state_name(&r),
				   r.state == FEED_ONLINE ? r.offset : 0,
				   (clock_mono_ms() - r.heard_ms) / 1000);
	}
	info_number(i, "connected_slaves", count);
	buf_append(i->out, rows.data, rows.len);
	buf_free(&rows);
}

void info_stream(const struct info *i)
{
	struct feed_node node;
	const struct feed_status feed = look_at_feed(i->node, &node);
	const bool has_feed = feed.id != 0;
	const uint64_t held = has_feed ? feed_held_bytes(&node, NULL) : 0;
	const uint64_t history = held < feed.offset ? held : feed.offset;
	char replid[FEED_REPLID_SIZE];
	struct feed_parent parent;
	struct feed_cursor cut;
	const bool has_parent =
		!i->node->settings->replicaof[0] && feed_find_parent(&node, &parent, &cut);
	feed_replid(feed.id, replid);
	info_line(i, "master_replid", "%.40s",
		  has_feed ? replid : (const char *)i->node->clock->run_id);
	if (has_parent)
		info_line(i, "master_replid2", "%s", parent.history.replid);
	else
		info_line(i, "master_replid2", "%040d", 0);
	info_number(i, "master_repl_offset",
		    has_feed ? feed.offset : i->node->clock->follower.offset);
	info_line(i, "second_repl_offset", "%" PRId64,
		  has_parent ? (int64_t)parent.history.offset + 1 : -1);
	info_number(i, "repl_backlog_active", has_feed);
	info_number(i, "repl_backlog_size", has_feed ? i->node->settings->repl_backlog_size : 0);
	info_number(i, "repl_backlog_first_byte_offset", feed.offset - history + has_feed);
	info_number(i, "repl_backlog_histlen", history);
}

struct feed_memory info_feed_memory(const struct node_view *view)
{
	struct feed_node node;
	const uint64_t held = look_at_feed(view, &node).id != 0 ? feed_held_bytes(&node, NULL) : 0;
	const uint64_t size = view->settings->repl_backlog_size;
	const uint64_t backlog = held < size ? held : size;
	return (struct feed_memory){ backlog, held - backlog };
}

void info_feed(const struct info *i)
{
	struct feed_node node;
	const struct feed_status status = look_at_feed(i->node, &node);
	struct feed_replica r;
	unsigned count = 0;
	char name[32], replid[FEED_REPLID_SIZE] = "";
	for (unsigned at = 0; feed_next_replica(&node, &at, &r);) {
		if (!feed_is_following(&r, &status))
			continue;
		const uint64_t offset = r.state == FEED_ONLINE ? r.offset : 0;
		snprintf(name, sizeof(name), "redis_replica%u", count++);
		info_line(i, name,
			  "ip=%s,port=%u,state=%s,offset=%" PRIu64 ",lag_bytes=%" PRIu64
			  ",lag_ms=%" PRIu64,
			  r.host, r.port, feed_state_name(&r), offset,
			  status.offset > offset ? status.offset - offset : 0, r.lag_ms);
	}
	info_number(i, "redis_replicas", count);
	if (status.id != 0)
		feed_replid(status.id, replid);
	info_line(i, "redis_replid", "%s", replid);
	info_number(i, "redis_repl_offset", status.offset);
	info_number(i, "redis_repl_buffer_bytes", feed_held_bytes(&node, NULL));
}
