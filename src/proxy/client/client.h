/* Client connections: reading, parsing, parking and closing. */
#ifndef BULKHEAD_PROXY_CLIENT_CLIENT_H
#define BULKHEAD_PROXY_CLIENT_CLIENT_H

#include "proxy.h"

/* Takes over the socket and the session. */
struct client *client_create(const struct accepted *connection);
/* The client of this proxy, or NULL. */
struct client *client_find(uint64_t id);
/* Closes the connection and frees it once no callback uses it: at the end of the turn. */
void client_close(struct client *c);
/* Its command has found nothing, and waits for data: its departure matters from now on. */
void client_waits(struct client *c);
/* It will send no more; for clients that are not read. */
bool client_has_left(struct client *c);
/* After the loop has looked at the sockets: reads those that have something, or the first of them;
 * the others stay in proxy.readable. */
void client_read_some(void);
/* Reads and runs as many complete commands as it may. */
void client_process(struct client *c);
/* Continues a client that waits for replies, if it has them. False: it does not, or not for
 * these. */
bool client_continue(struct client *c);
/* Frees the clients that were closed; at the end of a turn. */
void client_free_closed(void);
/* Parks the client until there may be what it waits for (c->waits_for). */
void client_park(struct client *c);
/* A shard has answered c with so many bytes. */
void client_note_reply(struct client *c, size_t bytes);
/* Continues a parked client. */
void client_resume(struct client *c);
/* Continues clients that wait for room in that shard's ring or in the slab, one after the other
 * until there is none. */
void client_resume_parked(unsigned what);
/* The same for everything that clients wait for, at leisure. */
void client_parked_cron(void);
/* Once a turn: continues clients that gave way to others. True if there were any. */
bool client_turns_step(void);
size_t client_memory(const struct client *c);
/* The part of it that holds unprocessed input. */
size_t client_input_memory(const struct client *c);

#endif
