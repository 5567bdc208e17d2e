/* Connections to other servers, by migrators (ipc/migrate.h, ADR 25). One that is not needed any
 * more is kept for a while: to start a process takes longer than most keys. */
#ifndef BULKHEAD_PROXY_PERSIST_MIGRATOR_H
#define BULKHEAD_PROXY_PERSIST_MIGRATOR_H

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/list.h"
#include "bulkhead/resp/writer.h"
#include "reply/output.h"

struct migrator {
	struct list link; /* in idle ones */
	int fd;
	struct buf greeting; /* all that it was sent first: where it is connected, and as whom */
	struct output out;   /* commands; then migrator_send() */
	struct buf answer;
	bool is_answered; /* completely */
	bool is_gone;     /* it has ended, maybe instead of an answer */
	bool is_lost;     /* a shard has lost commands before all were sent */
	bool is_reused;
	struct resp_skipper skipper;
	ev_io reader, writer;
	uint64_t idle_ms;  /* since when */
	uint64_t moved_ms; /* when it has taken or given something last */
};

/* Takes over the socket of a new one, and the greeting, which is to be sent. */
struct migrator *migrator_create(int fd, struct buf *greeting);
/* One that was greeted in the same way, or NULL. */
struct migrator *migrator_reuse(const struct buf *greeting);
/* Sends `out`; the answer comes in later turns. */
void migrator_send(struct migrator *m);
/* It has answered everything: it may be reused. */
void migrator_keep(struct migrator *m);
void migrator_close(struct migrator *m);
/* Ends those that nobody has needed for long. From the proxy's timer. */
void migrator_cron(void);

#endif
