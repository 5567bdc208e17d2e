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
/* Returns a number other than 0 if the shard's worker rests, and has no request of this proxy. */
uint32_t quiet_resting(unsigned shard);
/* Call with that number after submitting a record. If it returns true, the worker will run the
 * record before it changes any key. Otherwise the worker is woken. */
bool quiet_is_resting(unsigned shard, uint32_t resting);
/* These wake workers in this turn: one; or those that have quiet requests of any proxy. */
void quiet_wake(unsigned shard);
void quiet_wake_all(void);

#endif
