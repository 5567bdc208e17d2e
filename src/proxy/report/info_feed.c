#include "report/info_feed.h"

#include <inttypes.h>
#include <stdio.h>

#include "routing/feed_node.h"

void info_feed(const struct info *i)
{
	const struct feed_status status = feed_status(feed_node());
	struct feed_replica r;
	unsigned count = 0;
	char name[32];
	for (unsigned at = 0; feed_next_replica(feed_node(), &at, &r);) {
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
	info_number(i, "redis_repl_offset", status.offset);
	info_number(i, "redis_repl_buffer_bytes", feed_held_bytes(feed_node(), NULL));
}
