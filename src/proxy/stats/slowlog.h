/* The slow log: commands that took longer than slowlog-log-slower-than, newest last. Every proxy
 * keeps those of its own clients; SLOWLOG shows all of them as one list.
 */
#ifndef BULKHEAD_PROXY_STATS_SLOWLOG_H
#define BULKHEAD_PROXY_STATS_SLOWLOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/link_layout.h"
#include "proxy.h"

struct client;
struct pending;

struct slow_entry {
	uint64_t id;
	uint64_t time_us; /* wall clock */
	uint64_t usec;
	uint32_t max_len;        /* slowlog-max-len when it was added */
	const char *peer, *name; /* terminated */
	const uint8_t *line;
	size_t line_len;
};

/* Packs a command line, in the form of a REPLY_SLOW. */
void slow_pack(struct buf *out, uint32_t argc, const struct arg *argv);
/* Is this a packed command line? */
bool slow_is_valid(const uint8_t *line, size_t len);
/* Calls fn for each text that SLOWLOG GET shows, with Redis' "... (N more bytes)" and "... (N more
 * arguments)"; returns how many. fn may be NULL. */
uint32_t slow_texts(const uint8_t *line, size_t len, void (*fn)(void *arg, const char *, size_t),
		    void *arg);

/* Who sent a command whose client may be gone before it is answered; shared by its pendings. */
struct slow_sender;
struct slow_sender *slow_sender_create(const struct client *c);
struct slow_sender *slow_sender_ref(struct slow_sender *sender);
/* The name of its user, and its address; `sender` may be NULL. */
struct arg slow_sender_user(const struct slow_sender *sender);
const char *slow_sender_peer(const struct slow_sender *sender);
void slow_sender_unref(struct slow_sender *sender);

/* A command that this proxy has run itself. It is logged if it was slow. */
void slowlog_add(const struct client *c, uint64_t usec, const struct command *cmd, uint32_t argc,
		 const struct arg *argv);

/* One that it has begun: keeps what slowlog_several() needs when others have answered. */
void slowlog_keep(struct pending *p, const struct command *cmd, uint32_t argc,
		  const struct arg *argv);

/* Reads how many entries a SLOWLOG GET asks for. Returns false if its arguments are invalid. */
bool slowlog_parse_count(uint32_t argc, const struct arg *argv, uint64_t *ret);
/* Entries of this proxy and of others' answers, newest first, at most `max`. The result and what
 * its pointers mean is valid until the next call. */
size_t slowlog_collect(const struct buf *answers, unsigned n, uint64_t max,
		       const struct slow_entry **ret);
/* Their number, given the answers to RELAY_SLOWLOG_LEN. */
uint64_t slowlog_len(const struct buf *answers, unsigned n);

/* Messages; see relay.c. The question of GET is how many there may be, a u64. */
void slowlog_answer_get(const struct relay_question *q);
void slowlog_answer_len(const struct relay_question *q);
/* The question is the sender's exec_time_us. Later entries stay. */
void slowlog_answer_reset(const struct relay_question *q);

/* An entry from a shard, for the client that asked. */
void slowlog_from_shard(const struct pending *p, const struct reply_head *head,
			const uint8_t *payload);
/* All parts of p have answered. */
void slowlog_several(const struct pending *p);

#endif
