/*
 * A connection to a server, as its client. Requests are written one after the other without waiting
 * for replies, which are read whenever there are some; so neither side can stand still for the
 * other. A refused request is one loss.
 *
 * When nothing more can come of it (the connection broke, the memory is full) `failure` is set, and
 * everything that follows is ignored.
 */
#ifndef BULKHEAD_CTL_CLIENT_H
#define BULKHEAD_CTL_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/resp/writer.h"
#include "losses.h"
#include "replay.h"

enum {
	CLIENT_PENDING_MAX = 4096, /* requests without a reply */
	CLIENT_NAME_BYTES = 40,    /* that are remembered of a key */
};

/* What a request is about, for when it fails. */
enum client_about {
	ABOUT_KEY,
	ABOUT_KEY_IF_ABSENT, /* the same, and the reply 0 says that the key exists */
	ABOUT_COMMAND,       /* of the name */
	ABOUT_LIBRARY,
	ABOUT_NOTHING,   /* it does not fail, or it does not matter */
	ABOUT_ATTEMPT,   /* see client_sent_attempt() */
	ABOUT_ANSWER,    /* client_call() waits for it */
	ABOUT_FORWARDED, /* its reply is appended to `answer` */
};

struct client_request {
	enum client_about about;
	uint32_t db;
	uint64_t position; /* in what is imported: behind it */
	uint64_t begin;    /* the bytes of all requests before it */
	bool *is_refused;  /* of an attempt */
	uint32_t name_len;
	char name[CLIENT_NAME_BYTES]; /* its first bytes */
};

/* Lets a client continue on the next primary of a cluster (ipc/import.h). */
struct client_follower {
	/* Returns a connection to a primary that has exactly the executed requests, or NULL.
	 * Without this function, a handover fails the client and leaves `has_stepped_down` set. */
	struct client *(*find_successor)(void *arg);
	void (*on_wait)(void *arg); /* called at least once a second while the client waits */
	void *arg;                  /* NULL: the client stays with its server */
};

/* Answers the requests of a client that has no connection of its own. */
struct client_router {
	/* Appends a reply to the client's `in` for each request, or fails the client. */
	void (*route)(void *arg, const struct buf *requests);
	void (*destroy)(void *arg);
	void *arg; /* NULL: there is no router */
};

struct client {
	int fd;
	struct tls_session *tls; /* NULL: plain; destroyed with the client */
	struct losses *losses;   /* only a client that imports needs it */
	struct buf out; /* requests that wait to be sent; append to it, then client_sent() */
	struct buf in, answer;
	struct resp_skipper skipper;
	uint64_t sent, answered; /* requests */
	uint64_t applied;        /* position of the last one that was answered */
	uint64_t refused_keys;
	uint64_t kept_keys;              /* of those, because they exist; only with `keeps_keys` */
	bool keeps_keys;                 /* a key that exists is no loss */
	uint64_t taken_bytes;            /* from `out`, or past it */
	uint64_t request_bytes;          /* of all complete requests */
	int timeout_ms;                  /* for any progress; -1: none */
	char failure[256];               /* "": none */
	bool needs_all_slots;            /* MOVED is a failure, not one loss */
	struct client_follower follower; /* set it in database 0, with all requests answered */
	struct client_router router;
	struct replay replay;  /* with a follower */
	bool has_stepped_down; /* the server has; nothing more comes from it */
	bool is_lost;          /* in a cluster: starting over may cure the failure */
	struct client_request requests[CLIENT_PENDING_MAX];
};

/* Connects within 10 s to "host:port", "[address]:port" or "/path"; the descriptor blocks. On
 * failure it returns -1 and says why in `error`. */
int client_connect(const char *address, char *error, size_t error_size);

/* Takes over a connected socket, and its TLS session or NULL. */
struct client *client_adopt(int fd, struct tls_session *tls);
void client_close(struct client *c);

/* Both fail the client, unless it has failed already. The second sets `is_lost`. */
void client_fail(struct client *c, const char *why);
void client_lose(struct client *c, const char *why);

/* Writes a command's name. Returns where its `argument_count` arguments must follow. */
struct buf *client_begin(struct client *c, const char *name, uint64_t argument_count);
/* Bytes of the request that is being written, without a copy if there are many. */
void client_put(struct client *c, const void *bytes, size_t n);

/* The request that was written to `out` is complete. `name` may be NULL. */
void client_sent(struct client *c, enum client_about about, uint32_t db, uint64_t position,
		 const void *name, size_t name_len);

/* The same for a request whose refusal, by an error or the reply 0, is no loss but sets
 * *is_refused. Returns its number for client_await(). */
uint64_t client_sent_attempt(struct client *c, bool *is_refused);
/* Waits until the first `count` requests are answered. */
void client_await(struct client *c, uint64_t count);

/* Sends what waits and takes the replies that are there; waits for nothing. */
void client_flush(struct client *c);

/* Sends everything and waits until all is answered. */
void client_finish(struct client *c);

/* Writes a command whose reply will replace `answer`. */
void client_ask(struct client *c, uint32_t argc, const char *const *argv);

/* Sends a command and returns its reply as it came, valid until the next call; NULL after a
 * failure. Everything before is finished first. */
const struct buf *client_call_args(struct client *c, uint32_t argc, const char *const *argv);

/* The same for a command of words separated by blanks. */
const struct buf *client_call(struct client *c, const char *words);

/* Returns the client's failure, or the error in `answer` without its '-' and its line end, or NULL
 * if there is neither. The text is valid until the next call. */
const char *client_error(const struct client *c);
/* Returns true if the client has not failed, and `answer` is an error that begins like this. */
bool client_has_error(const struct client *c, const char *start);

/* A setting's value, "" if there is none. */
const char *client_setting(struct client *c, const char *name, char *value, size_t size);

/* A number in a section of INFO; 0 if there is none. */
uint64_t client_info(struct client *c, const char *section, const char *name);
/* The same from a reply that is in `answer` already. */
uint64_t client_info_field(struct client *c, const char *name);

#endif
