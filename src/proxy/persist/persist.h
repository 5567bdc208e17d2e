/* The interface of src/proxy/persist, with a section for each file. */
#ifndef BULKHEAD_PROXY_PERSIST_PERSIST_H
#define BULKHEAD_PROXY_PERSIST_PERSIST_H

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/list.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/migrate.h"
#include "bulkhead/resp/writer.h"
#include "reply/output.h"

struct client;

/* ---- export.c ---- */

/* RDB files of a running server (ADR 22): for SYNC and PSYNC, and for the setting rdb-on-save.
 *
 *   ask the supervisor → an exporter, ready → one operation over all shards tells where their logs
 *   end: one point in time → when the logs are written up to there: the order → the file
 *
 * The client gets the bytes as they come, no faster than it reads them. There is one export at a
 * time on a node; others wait for it, but not for ever.
 */

/* Sends c an RDB file, with `greeting` in front of it, and ends the connection; or an error. c has
 * nothing in flight, and runs no other command meanwhile. `flags`: enum export_flag. */
void export_begin(struct client *c, uint32_t flags, const char *greeting);

struct export_observer {
	/* The file's point in time is fixed. It is sent after export_proceed(). */
	void (*instant)(struct client *c, bool is_snapshot);
	void (*bytes)(struct client *c, const struct buf *bytes);
	/* `error` is NULL if the exporter has ended, perhaps before its file was complete. */
	void (*end)(struct client *c, const char *error);
};

/* Like export_begin(), but the observer answers c and decides what becomes of its connection. All
 * calls must pass the same observer. */
void export_begin_for_replica(struct client *c, uint32_t flags, const struct export_observer *o);
void export_proceed(void);

/* c goes away. */
void export_forget(const struct client *c);

/* From the supervisor: the exporter. Takes over msg->fd. */
void export_given(struct control_message *msg);
/* Or an error; false: it belongs to somebody else's request. */
bool export_refused(const struct control_message *msg);

/* Once a turn: reads on when the client has taken enough. */
void export_step(void);
/* From the proxy's timer: begins what has waited, and what rdb-on-save asks for. */
void export_cron(void);

/* ---- migrate.c ---- */

/* MIGRATE: keys go to another server, without holding anybody up. See migrate.c. */

struct migrate_wish {
	struct migrate_order order;
	int64_t db;                        /* of the other server */
	const struct arg *user, *password; /* NULL: none */
	bool copies, replaces;
	const struct arg *keys;
	uint32_t count;
};

/* Runs the command of c, who gets the reply when it is done; the wish is copied. By its handler. */
void migrate_begin(struct client *c, const struct migrate_wish *wish);

/* The supervisor's answers; false: this one is to somebody else. */
void migrate_given(struct control_message *msg);
bool migrate_refused(const struct control_message *msg);

/* Once a turn. */
void migrate_step(void);
/* Gives up those of clients that have left, unless they get on. From the proxy's timer. */
void migrate_cron(void);

/* ---- migrator.c ---- */

/* Connections to other servers, by migrators (ipc/migrate.h, ADR 25). One that is not needed any
 * more is kept for a while: to start a process takes longer than most keys. */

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

/* ---- snapshot.c ---- */

/* The proxy's part in a save without a WAL (ADR 37). */

/* CONTROL_SNAPSHOT_CUT: sends the cut to all shards if it can. The supervisor repeats the order. */
void snapshot_send_cut(const struct control_message *msg);

#endif
