/* CLIENT PAUSE: commands of all clients of all proxies are held for a while. */
#ifndef BULKHEAD_PROXY_SESSION_PAUSE_H
#define BULKHEAD_PROXY_SESSION_PAUSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct client;

enum pause_mode { PAUSE_NONE, PAUSE_WRITE, PAUSE_ALL };
/* Orders of a MIGRATE: to hold writes, and to end the pause that it has ordered until `until_ms`,
 * but for what clients have asked for. */
enum { PAUSE_MIGRATE = PAUSE_ALL + 1, PAUSE_MIGRATE_END };

/* Also the question RELAY_PAUSE. */
struct pause_order {
	uint32_t mode; /* enum pause_mode, or one of the above; PAUSE_NONE ends a pause */
	uint32_t pad;
	uint64_t until_ms; /* monotonic clock */
};

/* Goes on with the pause in which the slot's former generation ended, if there was one. Once, when
 * the proxy starts. */
void pause_start(void);

/* A second order while the first lasts can only make it longer and stricter, as in Redis. */
void pause_apply(const struct pause_order *order);

/* Follows the supervisor, which begins and ends the pause of a shutdown. Call it before commands
 * run. */
void pause_look(void);

/* Must a request with these flags (enum command_flag) wait? */
bool pause_holds(uint32_t flags);
/* Holds the client, whose command the parser keeps, until the pause is over. */
void pause_hold(struct client *c);
/* A held client goes away. */
void pause_forget(struct client *c);
/* From the timer: closes held clients that have left, for they are not read; what they wanted to
 * write must not happen long after. */
void pause_cron(void);

/* Returns the pause in effect; its mode is PAUSE_NONE if there is none. */
const struct pause_order *pause_current(void);

#endif
