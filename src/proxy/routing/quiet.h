/* Requests that are queued without waking their worker (REQUEST_QUIET), because they matter only to
 * its later requests. It runs them first when something else wakes it. Proxy only; nothing blocks.
 */
#ifndef BULKHEAD_PROXY_ROUTING_QUIET_H
#define BULKHEAD_PROXY_ROUTING_QUIET_H

#include "proxy.h"

/* Publishes the quiet record just written. Wakes the worker only if much is queued. */
void quiet_submit(struct shard_link *l);
/* Call after l->in_flight has decreased. */
void quiet_note_reply(const struct shard_link *l);
/* Returns how many of the requests in flight are not expected to be answered soon. */
uint64_t quiet_in_flight(void);

/* Returns a number that changes whenever the shard's worker wakes up or goes to sleep. */
uint32_t quiet_epoch(unsigned shard);
/* Call after submitting a record that rests on data read after quiet_epoch(). If that data has
 * changed, the worker will run the record before it sleeps. */
void quiet_confirm(unsigned shard, uint32_t epoch);
/* These wake workers in this turn: one; or those that have quiet requests of any proxy. */
void quiet_wake(unsigned shard);
void quiet_wake_all(void);

#endif
