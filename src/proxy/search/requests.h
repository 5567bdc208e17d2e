/* Requests that the search process answers (ADR 129). */
#ifndef BULKHEAD_PROXY_SEARCH_REQUESTS_H
#define BULKHEAD_PROXY_SEARCH_REQUESTS_H

#include "proxy.h"

/* Ends the overlays of a transaction's attempt, and their snapshot. */
void searches_forget_overlays(uint64_t id);
/* A snapshot hides the writes that arrive later, so its transaction needs the read barrier first.
 * Returns true if c now waits for one. Its last pending then gets OK or an error. */
bool searches_await_barrier(struct client *c);
/* Runs a command with TRAIT_SEARCHES. The client runs nothing else until it has the reply. */
void searches_run(struct client *c, enum command_id id, uint32_t argc, const struct arg *argv);
/* Takes over the socket to a new search process, which gets all unanswered requests. */
void searches_connect(int fd);
/* Closes it. The requests wait for the next process. */
void searches_disconnect(void);
/* Sends what is queued. Call it before the loop sleeps. */
void searches_step(void);
void searches_cron(void);
/* Returns how long a request waits for a process or node that does not answer. */
uint64_t searches_patience_ms(void);

/* Returns the number of unanswered requests. Each has a pending that no shard knows. */
uint64_t searches_count(void);
/* Returns true if such a request is all that the client waits for. */
bool searches_is_awaited(const struct client *c);
/* For a handover: turns the client's search back into input, if it can be repeated. */
void searches_suspend(struct client *c);
/* Fails all requests, because the proxy cannot wait for them. */
void searches_interrupt(void);

#endif
