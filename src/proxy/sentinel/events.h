/* Tells the subscribers of sentinel-port what has changed in the cluster. */
#ifndef BULKHEAD_PROXY_SENTINEL_EVENTS_H
#define BULKHEAD_PROXY_SENTINEL_EVENTS_H

/* Once a turn, if the port is open. */
void events_step(void);

#endif
