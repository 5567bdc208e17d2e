/* Client sessions: finding, suspending, waking and closing them. */
#ifndef BULKHEAD_PROXY_SESSION_SESSION_H
#define BULKHEAD_PROXY_SESSION_SESSION_H

#include "proxy.h"

/* Makes a new client known, and starts reading its socket. */
void client_register(struct client *c);
/* The client of this proxy, or NULL. */
struct client *client_find(uint64_t id);
/* The same for an id that a user has given. */
struct client *client_find_public(uint64_t public_id);
/* Returns a new id. Ids are unique over the node: the slot lies in the low bits. */
uint64_t client_next_id(void);
/* Closes the connection and frees it once no callback uses it: at the end of the turn. Replies that
 * have not been written are lost, so use ending.h unless they cannot be kept or completed. */
void client_close(struct client *c);
/* Like client_close(), but returns the open socket, which becomes the caller's. */
int client_detach(struct client *c);
/* Stops counting the client as connected. */
void client_uncount(struct client *c);
/* The client has closed its end while it waits for a reply. It may be gone, or it may still read,
 * so it is served on but no longer counts as connected. The node keeps at most maxclients such
 * connections, so this may close the oldest one. */
void client_note_hangup(struct client *c);
/* Closes the oldest such connection. Returns false if there is none. */
bool client_close_hung_up(void);
/* It will send no more; for clients that are not read. */
bool client_has_left(struct client *c);
/* Call when c's socket has not been read for a while. If c has hung up meanwhile, the rest of its
 * input counts as received before that, so that its pops take nothing that was pushed later. */
void client_note_unread(struct client *c);
/* Returns true if the client may use DEBUG. */
bool debug_is_allowed(const struct client *c);

/* ---- waiting ---- */

/* Returns true if nothing suspends the client. */
bool client_may_run(const struct client *c);
/* Parks the client until there may be what it waits for (c->waits_for). */
void client_park(struct client *c);
/* Ends the wait of a parked or paused client, without running its command. */
void client_dequeue(struct client *c);
/* Its command has found nothing, and waits for data: its departure matters from now on. */
void client_waits(struct client *c);
/* Queues a client that is no longer suspended. Its commands run before the loop reads or sleeps. */
void client_wake(struct client *c);
/* Completes a reply from pending_block(), and wakes its client. */
void client_unblock(struct pending *p);
/* Reads the socket only while the client can take input. */
void client_update_reader(struct client *c);
void client_want_writable(struct client *c, bool on);

/* ---- parsing again ---- */

/* Forgets what has been parsed of the next command, which has no big argument yet. */
void client_restart_parser(struct client *c);
/* Also returns to an earlier command that is still in the input buffer. The client continues there
 * when it has no request in flight. */
void client_rewind(struct client *c, size_t in_at, uint64_t total_commands);

/* ---- memory ---- */

size_t client_memory(const struct client *c);
/* The part of it that holds unprocessed input. */
size_t client_input_memory(const struct client *c);
/* A shard has answered c with so many bytes. */
void client_note_reply(struct client *c, size_t bytes);
/* Bytes of replies that c has not been sent. */
size_t client_owed(const struct client *c);
/* Returns the size of the large arguments of the command being received. */
size_t client_announced_bytes(const struct client *c);
/* Frees the large arguments that the parser still holds. */
void client_give_back_bigs(struct client *c);

#endif
