/* Connects the feed for Redis replicas (feed/writer.h) to the worker. */
#ifndef BULKHEAD_WORKER_REQUEST_FEED_HOST_H
#define BULKHEAD_WORKER_REQUEST_FEED_HOST_H

struct worker;

/* Call it after the WAL is attached, and before the first change to the data. */
void feed_host_start(struct worker *w);
void feed_host_tick(void);

#endif
