/* Asking the supervisor and the other proxies on behalf of a client, who is blocked until the
 * answer.
 *
 *   relay_ask()      a question to all other proxies; every one answers with bytes of any length
 *   relay_tell()     a notice to them, which nobody answers
 *   relay_request()  a request to the supervisor, answered by CONTROL_RESULT
 *
 * A client waits at most RELAY_PATIENCE_MS for proxies; those that did not answer are then left
 * out. A proxy that fell silent is not waited for again until something is heard from it.
 */
#ifndef BULKHEAD_PROXY_CONTROL_RELAY_H
#define BULKHEAD_PROXY_CONTROL_RELAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/control.h"
#include "proxy.h"

enum {
	RELAY_CHUNK_BYTES = 60 << 10,     /* of one message */
	RELAY_PATIENCE_MS = 5000,         /* as the supervisor has with a change of settings */
	RELAY_STOPPING_MS = 500,          /* instead, while this proxy stops */
	RELAY_RESULT_PATIENCE_MS = 10000, /* the supervisor waits for every role itself */
	RELAY_QUESTIONS_MAX = 1024,
	RELAY_REQUESTS_MAX = 256,
};

enum relay_kind {
	RELAY_HELLO = 1,     /* notice: the sender has started */
	RELAY_HERE,          /* notice: the answer to it; or the sender's balance flags changed */
	RELAY_MONITOR_TEXT,  /* notice: lines for MONITOR clients */
	RELAY_MONITOR_TAKEN, /* notice: the lines have been taken over */
	RELAY_MONITORS,      /* question: count the MONITOR clients again */
	RELAY_PAUSE,         /* question: begin or end a pause */
	RELAY_CLIENT_LIST,
	RELAY_CLIENT_KILL,
	RELAY_CLIENT_FIND,
	RELAY_CLIENT_UNBLOCK,
	RELAY_SLOWLOG_GET,
	RELAY_SLOWLOG_LEN,
	RELAY_SLOWLOG_RESET,
	RELAY_ACL_LOG_GET,
	RELAY_ACL_LOG_RESET,
	RELAY_LATENCY_EVENTS,
	RELAY_LATENCY_RESET,
	RELAY_STATS_RESET,
	RELAY_KIND_COUNT,
};

/* The features that handle other proxies' messages; main() sets proxy.relay_hooks. */
struct relay_hooks {
	void (*answers[RELAY_KIND_COUNT])(const struct relay_question *q);
	/* A new proxy has started in that slot. */
	void (*peer_started)(unsigned slot);
	/* Keeps clients from moving between proxies until that monotonic time, or the next call. */
	void (*forbid_moves)(uint64_t until_ms);
};

/* What came back. */
struct relay_result {
	struct client *client; /* who asked; NULL: the connection is gone meanwhile */
	enum relay_kind kind;
	const uint8_t *question;
	size_t question_len;
	const struct buf *answers; /* one for each proxy that answered in time */
	unsigned answer_count;
	struct buf *reply; /* to the client, in protocol version `resp` */
	int resp;
};

/* Adds up the answers that are a u64. */
uint64_t relay_sum(const struct relay_result *r);
/* At the asking proxy, once: does this proxy's own part and writes the reply. Must not run other
 * clients' commands. */
typedef void (*relay_done_fn)(const struct relay_result *r);

/* Called by a command's handler, as the last thing it does. With no other proxy `done` runs at
 * once. */
void relay_ask(struct client *c, enum relay_kind kind, const void *question, size_t len,
	       relay_done_fn done);
/* The same if the answers are empty, and this proxy ends by doing what the others have done. The
 * reply is OK. */
void relay_apply(struct client *c, enum relay_kind kind, const void *question, size_t len);
/* Like relay_ask(), for a question of any length. Other proxies get its first `sent_len` bytes,
 * at most RELAY_CHUNK_BYTES, and `done` gets all of it. */
void relay_ask_part(struct client *c, enum relay_kind kind, const void *question, size_t len,
		    size_t sent_len, relay_done_fn done);
/* Like relay_ask(), but `done` runs only when `is_complete` accepts the answers. Until then the
 * question is repeated every few milliseconds, without its bytes. */
typedef bool (*relay_check_fn)(const struct relay_result *r);
void relay_ask_until(struct client *c, enum relay_kind kind, const void *question, size_t len,
		     relay_check_fn is_complete, relay_done_fn done);

/* To one slot, or to all others with UINT32_MAX; at most RELAY_CHUNK_BYTES. False: the way is full.
 */
bool relay_tell(uint32_t slot, enum relay_kind kind, const void *bytes, size_t len);

/* SETTINGS_SET, SETTINGS_REWRITE or USERS with `tail` bytes; the client gets +OK, or the reply or
 * error that came back. */
void relay_request(struct client *c, enum control_type type, const void *tail, size_t tail_len);
/* The same for commands that have been counted and have their pendings. It blocks no client. */
void relay_request_for(struct pending *const *pendings, unsigned count, enum control_type type,
		       const void *tail, size_t tail_len);

/* The set of slots that questions go to, and its restoration after a handover. */
uint32_t relay_peers(void);
void relay_expect(uint32_t slots);

/* Announces this proxy to the others. Once, when it starts. */
void relay_start(void);
/* Returns true in strong mode while no majority has this node's last change of users. */
bool relay_has_uncommitted_users(void);
/* Once per iteration of the event loop. Passes on the results that have waited for a majority. */
void relay_step(void);
/* Gives up on answers that are late. Called from the proxy's timer. */
void relay_cron(void);

void relay_message(const struct control_message *msg);
void relay_result(const struct control_message *msg);

#endif
