/* Between the commands that cut the feed (ADR 123) and the worker that hosts them. */
#ifndef BULKHEAD_COMMAND_FEED_CUT_H
#define BULKHEAD_COMMAND_FEED_CUT_H

#include <stdint.h>

/* In place of a new id for the host's cut_feed(): an export shows the data as of this cut. */
#define FEED_CUT_OF_EXPORT UINT64_MAX

#endif
