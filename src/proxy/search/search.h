/* The interface of src/proxy/search, with a section for each file. */
#ifndef BULKHEAD_PROXY_SEARCH_SEARCH_H
#define BULKHEAD_PROXY_SEARCH_SEARCH_H

#include "proxy.h"

/* ---- drop.c ---- */

/* Dropping an index with its keys, on a member in cluster mode (ADR 133). */

/* Like route(), for a command that drop_index_deletes_keys() accepts. With several primaries, the
 * client is parked with WAIT_FOR_BARRIER until this node has their writes. */
enum dispatch_result drop_route(struct client *c, const struct command *cmd, uint32_t argc,
				const struct arg *argv);

/* ---- followers.c ---- */

/* The searches that follow one in a pipeline share its round trip (ADR 203). */

typedef void search_encode_fn(struct buf *out, const struct client *c, const struct command *cmd,
			      uint32_t argc, const struct arg *argv);

/* For c's running FT.SEARCH: appends the payloads of those of the same index that its input has
 * next, each as a section. */
void followers_find(struct buf *out, const struct client *c, struct arg index,
		    search_encode_fn *encode);
/* Takes over the replies to the first of these, as c's search is answered. */
void followers_keep(const struct client *c, struct arg payloads, struct buf *replies);
/* Returns true if it has answered c's running command, which has this payload. */
bool followers_answer(struct client *c, struct arg payload);
/* Drops the replies that their clients have not come for, once they have run. */
void followers_forget(void);

/* ---- requests.c ---- */

/* Requests that the search process answers (ADR 129). */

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
