/* The state of sync/subscribers.c. */
#ifndef BULKHEAD_MESH_STATE_SUBSCRIBERS_H
#define BULKHEAD_MESH_STATE_SUBSCRIBERS_H

#include "bulkhead/store/channel_counts.h"

struct subscribers {
	bool is_on;
	struct channel_counts own;    /* read by the links */
	struct channel_counts remote; /* the sum over all links; read by the worker channels */
	uint64_t link_bytes;          /* in the tables of all links */
};

struct link_subscribers {
	struct channel_counts theirs;
	struct channel_reader reader;
};

struct channel_subscribers {
	bool is_asked;
	struct channel_reader reader;
};

#endif
