/* MONITOR: every command that any proxy runs, as a line to every MONITOR client of any proxy. */
#ifndef BULKHEAD_PROXY_PUBSUB_MONITOR_H
#define BULKHEAD_PROXY_PUBSUB_MONITOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"
#include "proxy.h"

struct client;

enum {
	MONITOR_BACKLOG_BYTES = 1 << 20, /* lines that wait for one other proxy; more are dropped */
};

/* Appends the `n` bytes at `p` in double quotes, as MONITOR shows them: backslash and quote
 * escaped, \n \r \t \a \b by name, everything that is not printable ASCII as \xhh. */
void quote_append(struct buf *out, const void *p, size_t n);

enum { MONITOR_LINE_BYTES = 16 << 20 }; /* what does not fit a line is left out of it */

/* The line about one command: "+seconds.micros [db address] \"cmd\" \"arg\" …\r\n". */
void monitor_line(struct buf *out, uint64_t now_us, unsigned db, const char *peer, uint32_t argc,
		  const struct arg *argv);

/* Is the command shown when it is sent? */
static inline bool monitor_shows(const struct command *cmd)
{
	return (cmd->flags & CMD_SCRIPT) || !(cmd->flags & (CMD_SKIP_MONITOR | CMD_ADMIN));
}

/* A command that a script has called: payload of a REPLY_CALLED. */
void monitor_take_called(const uint8_t *payload, size_t len);

/* Makes c a MONITOR client, which is counted, but sees nothing yet: the other proxies have to be
 * told. */
void monitor_attach(struct client *c);
/* From now on c sees what is run. */
void monitor_begin(struct client *c);
/* c is no MONITOR client any more. */
void monitor_detach(struct client *c);

/* Looks again at which proxies have MONITOR clients; also from the timer, for a proxy may have
 * died. */
void monitor_recount(void);

/* Messages; see relay.c. */
void monitor_answer_recount(const struct relay_question *q);
void monitor_take_text(const struct relay_question *q);
void monitor_text_taken(const struct relay_question *q);
void monitor_peer_started(unsigned slot);

/* Tells every MONITOR client about a command that has been run or sent to its shards. */
void monitor_feed(const struct client *c, const struct command *cmd, uint32_t argc,
		  const struct arg *argv);

#endif
