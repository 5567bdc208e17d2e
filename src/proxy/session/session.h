/* The interface of src/proxy/session, with a section for each file. */
#ifndef BULKHEAD_PROXY_SESSION_SESSION_H
#define BULKHEAD_PROXY_SESSION_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proxy.h"

struct forecast;

/* ---- session.c ---- */

/* Client sessions: finding, suspending, waking and closing them. */

/* Makes a new client known, and starts reading its socket. */
void client_register(struct client *c);
/* The client of this proxy, or NULL. */
struct client *client_find(uint64_t id);
/* The same for an id that a user has given. */
struct client *client_find_public(uint64_t public_id);
/* Returns a new id. Ids are unique over the node: the slot lies in the low bits. */
uint64_t client_next_id(void);
/* Closes the connection and frees it once no callback uses it: at the end of the turn. Replies that
 * have not been written are lost, so use ending.c unless they cannot be kept or completed. */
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

/* ---- consumers.c ---- */

/* Lets workers see whether the client of a blocking pop is still connected (ipc/consumers.h). */

/* Takes over the slot's hangup set. Call it before entering the sandbox. */
void consumers_attach(int fd);
/* Call before c's blocking pop is sent. `has_waited`: it was blocked, and has been taken back. */
void consumers_note_pop(struct client *c, bool has_waited);
/* Call when c's command has found nothing. */
void consumers_note_waiting(const struct client *c);
/* Call before c's socket is closed or passed on. */
void consumers_remove(const struct client *c);

/* ---- ending.c ---- */

/* How a connection ends, whatever the cause (ADR 108).
 *
 *   open ──client_end()──► ending ──all replies written──► lingering ──► closed
 *
 * An ending client starts no command, and its input is discarded. Every command that has started is
 * answered, except in an outage (reply/outage.c). net/linger.h then keeps the socket until the
 * replies have arrived.
 *
 * If the client closes first, it stays open here until all its input has run.
 */

/* Begins to end the connection, and cancels a blocked command. Closes no client before it returns,
 * so a handler may still write its reply. */
void client_end(struct client *c);
/* Like client_end(), for a client that must be gone at once, as after CLIENT KILL: it is no longer
 * listed or counted, and gets no more messages. May close it. */
void client_dismiss(struct client *c);
/* Returns true if an ending client has taken no output for so long that it must be closed. */
bool client_is_overdue(const struct client *c);
/* Returns true if the reply is all that the command is for, and the client's socket has failed.
 * No output limit slows such a client down, so its reads could otherwise take minutes. */
bool client_skips(const struct client *c, const struct command *cmd);

/* ---- hooks ---- */

/* How the connection code calls the features that keep state per client. */

/* All members are required. None is called for an ordinary command of an ordinary client. */
struct client_hooks {
	/* Authenticates a new client, before its first read. */
	void (*open)(struct client *c);
	/* Cancels the blocked command of an ending client. */
	void (*recall)(struct client *c);
	/* Stops messages to a closing client, after its pending replies were abandoned. */
	void (*unsubscribe)(struct client *c);
	/* Detaches a closing client from the other features, after its arguments were freed. */
	void (*close)(struct client *c);
	/* Frees the features' state, just before the client itself. */
	void (*destroy)(struct client *c);
	/* Takes in the messages that the shards have published. It may close any client. */
	void (*take_messages)(void);
	/* Returns the bytes that the features hold for the client. */
	size_t (*memory)(const struct client *c);
	/* For CLIENT LIST: as replicas_held_bytes(). */
	size_t (*feed_bytes)(const struct client *c);
	/* Returns true if the pubsub output limit applies. Called only if c->pubsub is set. */
	bool (*is_subscriber)(const struct client *c);
	/* Returns true if the client's EXEC takes over the statistics of this command, which has
	 * run for `ns`. Called only if c->answering is set. */
	bool (*keeps_time)(const struct client *c, const struct command *cmd, uint64_t ns);
	/* For transactions: as in search/requests.c. */
	bool (*await_barrier)(struct client *c);
	void (*forget_overlays)(uint64_t id);
	/* For transactions: as in commands/forecast.c. */
	bool (*foresee)(struct forecast *f, const struct command *cmd, uint32_t argc,
			const struct arg *argv);
	void (*free_forecast)(struct forecast *f);
	/* For tracking: as in multi/transaction.h. */
	struct buf *(*early_invalidations)(const struct client *c);
};

/* ---- loader ---- */

/* The connection over which Redis files are loaded at startup (ADR 30), and over which a
 * replica gets its master's data (ADR 47). */

extern struct user loader_user;

/* Returns true while the load is incomplete. */
static inline bool loader_is_active(void)
{
	return atomic_load_explicit(&proxy.clock->import.is_loading, memory_order_acquire) ||
	       atomic_load_explicit(&proxy.clock->follower.is_partial, memory_order_acquire);
}

/* Returns true if the client must not see or change the dataset yet. REPLICAOF is the way out of a
 * full sync that cannot be completed. */
static inline bool loader_excludes(const struct client *c, const struct command *cmd)
{
	return loader_is_active() && c->user != &loader_user &&
	       !(cmd->traits & TRAIT_CONTROLS_LOADER);
}

/* ---- move.c ---- */

/* Long arguments on their way into the slab, a slice in each turn. */

enum { MOVE_SLICE_BYTES = 1 << 20 }; /* a command with less to copy does not wait */

/* A slab block of a request that has not been sent yet. */
struct move_block {
	uint32_t unit;
	uint32_t len;
	/* What a move copies into it. NULL if the contents are made anew for each attempt to send
	 * the request: such memory is gone while the client is parked. */
	const void *from;
	uint32_t copied; /* bytes of `from` that are in the block */
};

/* The waiting command of c, which is about to be parked for WAIT_FOR_MOVE, gets these slab blocks;
 * takes over the array. Each `from` must stay valid until the command is over. */
void move_begin(struct client *c, struct move_block *blocks, uint32_t count);

/* Ends c's move and gives its blocks to the caller, in their original order. Returns NULL if there
 * is none. */
struct move_block *move_take(struct client *c, uint32_t *ret_count);

/* The command is over, or its client: blocks that nobody took are given back. */
void move_end(struct client *c);

/* Once a turn: one slice, of the client that has waited longest for one. Returns that client if
 * its arguments are now complete, else NULL. */
struct client *moves_step(void);

/* ---- pause.c ---- */

/* CLIENT PAUSE: commands of all clients of all proxies are held for a while. */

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

/* ---- replicaof ---- */

/* Which clients may write while the server is a replica of a Redis (ADR 47). */

static inline bool replicaof_refuses_writes(void)
{
	return __builtin_expect(proxy.settings.replicaof[0] != '\0', 0) &&
	       proxy.settings.replica_read_only;
}

static inline bool replicaof_is_read_only(const struct client *c)
{
	return replicaof_refuses_writes() && c->user != &loader_user;
}

#endif
