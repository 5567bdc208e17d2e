/* What the files of `bulkheadctl shadow` share. */
#ifndef BULKHEAD_CTL_SHADOW_SHADOW_LOCAL_H
#define BULKHEAD_CTL_SHADOW_SHADOW_LOCAL_H

#include <ev.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/list.h"
#include "bulkhead/command/table.h"
#include "bulkhead/resp/parser.h"
#include "bulkhead/resp/writer.h"

/* ---- call.c ---- */
/* A command of the application, from its arrival until the secondary's reply has been compared. */

enum call_trait {
	/* how replies are compared; the default is exactly */
	CALL_UNORDERED = 1 << 0,
	CALL_PAIRS = 1 << 1,   /* unordered pairs */
	CALL_FLOATS = 1 << 2,  /* strings may be numbers, which versions format differently */
	CALL_SECONDS = 1 << 3, /* integers are times */
	CALL_MILLISECONDS = 1 << 4,
	CALL_ANY_REPLY = 1 << 5, /* only success or failure */
	/* what the reply depends on, apart from its keys */
	CALL_KEYSPACE = 1 << 6,
	CALL_SUBSCRIBERS = 1 << 7,
	/* what it does */
	CALL_WRITES = 1 << 8,
	CALL_OVERWRITES = 1 << 9,     /* the result does not depend on the old value */
	CALL_UNPREDICTABLE = 1 << 10, /* may write different data on each server */
	CALL_BARRIER = 1 << 11,       /* affects other connections without naming keys */
	CALL_SUBSCRIBES = 1 << 12,    /* or unsubscribes; one reply per channel */
	CALL_CONNECTION = 1 << 13,    /* changes the connection's state */
	CALL_SECRET = 1 << 14,
	CALL_SKIPPED = 1 << 15, /* never mirrored */
	CALL_OPAQUE = 1 << 16,  /* replies cannot be matched to requests after it */
};

/* What a new connection needs before it can run a call. */
struct connection_state {
	int64_t db;
	bool is_resp3;
	uint32_t epoch; /* changes when a CALL_CONNECTION was not mirrored */
};

struct call {
	struct list node;
	struct list parts; /* of EXEC: the queued commands */
	struct mirror_link *link;
	uint32_t session;
	const struct command *cmd; /* NULL: Bulkhead does not know it */
	unsigned traits;
	struct connection_state state;
	uint64_t sent_tick, sent_ms; /* to the primary */
	uint64_t expires_ms;         /* when one of its keys expires; 0: unknown */
	bool is_uncertain;           /* the servers may disagree without a fault */
	bool holds_keys;             /* in the mirror's order */
	struct buf request;          /* for the secondary */
	struct buf expected;         /* the reply that it should give */
	size_t bytes;                /* of memory, without the buffers */
	uint32_t argc, key_count;
	uint64_t *keys; /* hashes */
	struct arg argv[];
};

/* Copies the arguments. */
struct call *call_create(const struct resp_arg *argv, size_t argc, uint32_t session);
/* With its parts. It must be in no list. */
void call_destroy(struct call *c);

static inline struct call *call_first(const struct list *calls)
{
	return list_empty(calls) ? NULL : list_container(calls->next, struct call, node);
}

static inline bool call_is(const struct call *c, enum command_id id)
{
	return c->cmd && c->cmd->id == id;
}

/* In any case; false if there is no such argument. */
bool call_arg_is(const struct call *c, uint32_t i, const char *word);
/* The first argument from `from` on that is this word; 0 if there is none. */
uint32_t call_find_arg(const struct call *c, uint32_t from, const char *word);

/* rules.c */
unsigned call_traits(const struct call *c);
/* Monotonic time at which the keys that it writes expire; 0 if it sets no TTL. */
uint64_t call_deadline_ms(const struct call *c);

/* rewrite.c. Given the primary's reply, fills in `request` and `expected` so that the secondary
 * ends up with the same data. False if the call is not to be mirrored. */
bool call_prepare(struct call *c, const char *reply, size_t len, bool is_queued);

/* ---- wire.c ---- */
/* Non-blocking sockets with buffered output. Only address_resolve() and address_connect() block. */

enum { ADDRESS_ERROR_MAX = 400, WIRE_READ_BYTES = 64 << 10 };

struct address {
	const char *text;
	struct sockaddr_storage socket;
	socklen_t len;
};

/* "HOST:PORT", "[ADDRESS]:PORT", "/PATH", or "PORT" on loopback. A redis:// prefix is allowed. */
bool address_resolve(struct address *a, const char *text, char error[ADDRESS_ERROR_MAX]);
/* Returns a blocking socket, or -1. If the host has several addresses, `a` becomes the one that
 * accepted. */
int address_connect(struct address *a, char error[ADDRESS_ERROR_MAX]);

struct wire {
	int fd; /* -1: closed */
	ev_io reader, writer;
	struct buf out;
	size_t sent; /* bytes of `out` */
	int error;   /* of a send; later output is discarded */
	void *owner;
	void (*on_input)(void *owner, char *bytes, size_t n); /* n == 0: the end; see `error` */
	void (*on_drained)(void *owner);                      /* may be NULL */
};

/* Set the callbacks first. They may close and free the wire. */
void wire_open(struct wire *w, int fd);
/* Starts to connect; output can be queued at once. Returns 0 or a negative errno. */
int wire_connect(struct wire *w, const struct address *to);
void wire_close(struct wire *w);
/* Like wire_close() for an open wire, but returns its socket, which becomes the caller's. */
int wire_detach(struct wire *w);

/* Sends as much of `out` as the socket takes, and the rest later. Runs no callback. */
void wire_flush(struct wire *w);
void wire_set_reading(struct wire *w, bool is_reading);

static inline size_t wire_backlog(const struct wire *w)
{
	return w->out.len - w->sent;
}

/* ---- compare.c: Comparison of replies. Every `reply` is one complete RESP value. ---- */

static inline bool reply_is_error(const char *reply)
{
	return reply[0] == '-' || reply[0] == '!';
}

/* Is it an error whose first word is `code`? */
bool reply_has_code(const char *reply, size_t len, const char *code);

/* Does `reply` mean the same as c->expected? Times may differ by `slack_ms`. Linear time. */
bool reply_matches(const struct call *c, const char *reply, size_t len, uint64_t slack_ms);

/* ---- replies.c ---- */
/* Splits a server's output into replies, and sets aside what answers no request. No I/O. */

struct replies {
	struct buf in; /* append to it */
	size_t used;
	struct resp_skipper skipper;
	int64_t channels, patterns, shard_channels; /* subscriptions */
	uint32_t confirmed;                         /* channels of the call that is answered */
	bool is_resp3;
};

enum reply_kind {
	REPLY_INCOMPLETE,
	REPLY_BAD,
	REPLY_MESSAGE, /* Pub/Sub */
	REPLY_OTHER,   /* another push, or a confirmation that is not the last */
	REPLY_ANSWER,
};

void replies_init(struct replies *r);
void replies_fini(struct replies *r);

/* `oldest` is the oldest unanswered call, or NULL. The reply is valid until the next call. */
enum reply_kind replies_next(struct replies *r, const struct call *oldest, const char **ret_reply,
			     size_t *ret_len);

static inline bool replies_are_subscribed(const struct replies *r)
{
	return r->channels + r->patterns + r->shard_channels > 0;
}

/* ---- keys.c ---- */
/*
 * What is known about keys, in a fixed table indexed by their hash.
 *
 * A relay cannot see in which order the primary ran two calls that were in flight together. If both
 * write a key, the secondary may get the other order, and the key is *uncertain* until it is
 * overwritten. So is a key whose write was not mirrored.
 */

void keys_init(void);

/* The call has been sent to the primary. */
void keys_begin(struct call *c);
/* It has been answered, or never will be. Sets is_uncertain and expires_ms. */
void keys_end(struct call *c, bool has_succeeded);
/* Its writes, and those of its parts, may differ on the secondary. */
void keys_make_uncertain(const struct call *c);
/* Has one of its keys become uncertain, by now? */
bool keys_are_uncertain(const struct call *c);

/* Order on the secondary: a call waits while another connection's unanswered call holds one of its
 * keys, unless both only read. These include the call's parts. */
bool keys_can_hold(const struct call *c);
void keys_hold(const struct call *c);
void keys_release(const struct call *c);

/* ---- report.c: Counts of outcomes by command, with the first difference of each. ---- */

enum outcome {
	OUTCOME_SAME,
	OUTCOME_DIFFERENT,
	OUTCOME_INCONCLUSIVE, /* different, but concurrency or timing can explain it */
	OUTCOME_SKIPPED,      /* not mirrored, by rule */
	OUTCOME_DROPPED,      /* not mirrored or not answered: the secondary was slow or down */
	OUTCOME__COUNT,
};

/* Counts the call and its parts. */
void report_count(const struct call *c, enum outcome outcome);
/* Counts one call as different; `reply` is the secondary's. */
void report_difference(const struct call *c, const char *reply, size_t len);
void report_message(bool is_from_primary);

/* Differences of this command are inconclusive. False if there are too many unknown names. */
bool report_ignore(const char *command);

/* A line on standard error, unless writing it would block. */
void report_notice(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* To standard output. Returns the number of differences. */
uint64_t report_print(bool is_json);

/* ---- judge.c: Decides whether a reply of the secondary is a difference, and counts it. ---- */

/* For EXEC, each part is judged by its element of the reply; the parts are consumed. */
void judge_reply(struct call *c, const char *reply, size_t len);

/* Subscriptions have changed on one of the servers, at a slightly different time on the other. */
void judge_note_subscription(void);
/* The secondary lacks subscriptions for good. */
void judge_note_lost_subscriptions(void);

/* ---- mirror.c ---- */
/* Runs calls on the secondary, in the order of the primary's replies. Nothing here waits: a call
 * that cannot be queued or sent is dropped and counted. */

void mirror_init(const struct address *secondary, size_t queue_bytes_max, size_t sockets_max);

/* The counterpart of one client connection. It connects when it has a call to send. */
struct mirror_link *mirror_link_create(void);
/* No more calls follow; it is destroyed after the last one. */
void mirror_link_release(struct mirror_link *link);
/* Credentials with which it logs in whenever it connects; `password` NULL: none. */
void mirror_link_set_login(struct mirror_link *link, const struct arg *user,
			   const struct arg *password);

/* Takes over a prepared call. False if it was dropped. */
bool mirror_add(struct mirror_link *link, struct call *c);

bool mirror_is_idle(void);
/* Drops all calls, at the end. */
void mirror_abandon(void);

/* ---- tap.c ---- */
/* Watches the bytes of one relayed connection, pairs requests with the primary's replies, and hands
 * them to the mirror. It never affects the relay: what it cannot follow is only not mirrored. */

/* It holds at most `bytes_max` each of a partial request, a partial reply and unanswered calls. */
struct tap *tap_create(size_t bytes_max);
void tap_destroy(struct tap *t);

void tap_request_bytes(struct tap *t, const char *bytes, size_t n);
void tap_reply_bytes(struct tap *t, const char *bytes, size_t n);

/* ---- relay.c ---- */
/* Copies bytes between clients and the primary, unchanged and without waiting for the mirror. */

/* Starts listening. Returns 0 or a negative errno. */
int relay_open(const struct address *listen_at, const struct address *primary, size_t tap_bytes);
/* Closes the listener and all client connections. */
void relay_close(void);

#endif
