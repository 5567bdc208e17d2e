/* Between the commands that cut the feed (ADR 123) and the worker that hosts them. */
#ifndef BULKHEAD_COMMAND_FEED_CUT_H
#define BULKHEAD_COMMAND_FEED_CUT_H

#include <stdbool.h>
#include <stdint.h>

/* What goes with a cut. The numbers are the arguments of shard_feed, and 0 means none. */
struct feed_order {
	int64_t new_id;    /* a new feed with this id starts first */
	int64_t next;      /* 1 + the offset at which it starts; that start then replaces the cut */
	int64_t follower;  /* the client that is to be the only writer from now on */
	bool is_of_export; /* an export shows the data as of this cut */
};

#endif
