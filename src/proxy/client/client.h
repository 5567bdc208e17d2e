/* The interface of src/proxy/client, with a section for each file. */
#ifndef BULKHEAD_PROXY_CLIENT_CLIENT_H
#define BULKHEAD_PROXY_CLIENT_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/tls/session.h"
#include "proxy.h"

/* ---- client.c ---- */

/* Client connections: reading, parsing and running their commands. */

/* Takes over the socket and the session. */
struct client *client_create(const struct accepted *connection);
/* After the loop has looked at the sockets: reads those that have something, or the first of them;
 * the others stay in proxy.readable. */
void client_read_some(void);
/* Reads and runs as many complete commands as it may. */
void client_process(struct client *c);
/* Continues a client that waits for replies, if it has them. False: it does not, or not for
 * these. */
bool client_continue(struct client *c);
/* Runs the clients that client_wake() has queued, in that order. */
void client_run_woken(void);
/* Frees the clients that were closed; at the end of a turn. */
void client_free_closed(void);
/* Continues a parked client. */
void client_resume(struct client *c);
/* Continues clients that wait for room in that shard's ring or in the slab, one after the other
 * until there is none. */
void client_resume_parked(unsigned what);
/* The same for everything that clients wait for, at leisure. */
void client_parked_cron(void);
/* Times out the blocked commands that were taken back, whatever keeps them from running again. */
void client_deadline_cron(void);
/* Once a turn: continues clients that gave way to others. True if there were any. */
bool client_turns_step(void);

/* ---- accept.c ---- */

/* Accepting connections, and the limits on them. */

/* `inherited` of the open descriptors are connections. */
void accept_start(uint32_t inherited);
/* Accepts waiting connections; `port` is -1 for a Unix socket. Returns false if the rest must wait.
 * Without descriptors it turns clients away, unless it has a substitute: another able proxy. */
bool accept_some(int listener, int port, bool has_substitute);
bool accept_takes_tls(int port);
/* Returns how many more clients the open file limit allows. */
uint64_t accept_room(void);
/* Returns true if one more client fits. Frees the descriptors of clients that have hung up and of
 * lingering sockets, as necessary. */
bool accept_has_descriptor(void);
/* Makes a client of the connection, or closes it with an error: maxclients, protected-mode. */
void accept_admit(const struct accepted *connection);
/* Serves the socket, which comes from the supervisor, as a client with all permissions. */
void accept_loader(int fd);

/* The proxy holds so many more descriptors of its own than before, or fewer. */
void accept_reserve_descriptors(int more);
/* Before the first bytes of a connection are read. If a member's primary-port has relayed it,
 * replaces `peer` with the address of the client. */
void accept_take_origin(int fd, char *peer, size_t peer_size);

/* ---- client_eviction.c ---- */

/* maxmemory-clients: closes the clients with the largest buffers when all buffers together are too
 * large. */

/* Measures this proxy's clients and evicts while the limit is exceeded. From the timer. */
void client_eviction_cron(void);
/* Once a turn: closes clients whose buffers have just pushed the node over node-memory. */
void client_eviction_step(void);
/* Closes a client that is marked CLIENT_OVERFLOWED. */
void client_evict_overflowed(struct client *c);

/* ---- client_tls.c ---- */

/* Connections on tls-port, from accept(2) to the end of their handshake. */

/* Uses the bundle (base/credentials.h) for new connections. The first call must come before the
 * sandbox; without one, OpenSSL is never initialized. */
void client_tls_load(int bundle);

/* True if another handshake may begin; closes a stalled one if that makes room. All
 * handshakes together may use `descriptors`. */
bool client_tls_make_room(uint64_t descriptors);

/* Takes over the socket, and passes it to accept_admit() after a successful handshake. */
void client_tls_begin(const struct accepted *connection);

unsigned client_tls_handshakes(void);

/* Closes handshakes that have timed out. */
void client_tls_cron(void);

/* ---- client_write.c ---- */

/* Writing replies to client sockets, within the output buffer limits. */

void client_write_start(void);
/* The end of a turn: continues who waited for replies, writes, frees what was closed. */
void client_flush_all(void);
void client_on_writable(struct ev_loop *loop, struct ev_io *io, int events);
/* Closes clients that have been over their soft output limit for too long, whether or not there is
 * anything new to write to them. */
void client_output_cron(void);
/* Closes ending clients that do not take their replies. */
void client_ending_cron(void);

/* ---- coalesce.c ---- */

/* Taking requests in batches when many clients are at work. */

/* Once, at the start: naps are to last as long as asked for, not up to 50 us longer. */
void coalesce_start(void);
/* The client has sent something; c->active_ms still tells when it did before. */
void coalesce_note(const struct client *c);
/* Tells the workers whether several clients are active. Call periodically. */
void coalesce_publish(void);
/* Instead of sleeping until something comes: naps for coalesce-usec and returns true, if so many
 * clients are at work that several requests will have come by then. */
bool coalesce_nap(void);
/* Returns true if 16 or more clients have sent something within the last 16 to 32 ms. */
bool coalesce_has_many_clients(void);

/* ---- handshaker.c ---- */

/* The thread that runs the steps of TLS handshakes for the event loop (ADR 52). */

enum { HANDSHAKER_STEPS_MAX = 1024 };

/* From handshaker_submit() until the callback, the step, its session and its socket belong to the
 * thread. */
struct handshake_step {
	struct tls_session *session;
	uint64_t deadline_ms; /* monotonic; a later step is skipped, with TLS_WANT_READ */
	enum tls_status status;
};

/* Before the sandbox. The event loop calls `on_done` for each step, in order. */
void handshaker_start(void (*on_done)(struct handshake_step *step));

/* At most HANDSHAKER_STEPS_MAX may be outstanding. True if the step waits behind another one. */
bool handshaker_submit(struct handshake_step *step);

/* ---- hangups.c ---- */

/* Clients that have closed their end of a connection that the proxy is not reading. */

/* Passes them to client_note_hangup(), which may close clients. It looks at every client, so it
 * does nothing if it has just run. */
void hangups_find(void);

/* ---- listeners.c ---- */

/* Decides when this proxy accepts connections (ADR 118). Nothing blocks. */

/* Call after accept_start(). */
void listeners_start(void);
void listeners_stop(void);
void listeners_follow(const struct control_balance *next);
/* Call after control messages: the plan, the settings or another proxy's flags may have changed. */
void listeners_review(void);
/* Call at least once a second. */
void listeners_cron(void);

#endif
