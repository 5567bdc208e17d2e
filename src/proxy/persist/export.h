/* RDB files of a running server (ADR 22): for SYNC and PSYNC, and for the setting rdb-on-save.
 *
 *   ask the supervisor → an exporter, ready → one operation over all shards tells where their logs
 *   end: one point in time → when the logs are written up to there: the order → the file
 *
 * The client gets the bytes as they come, no faster than it reads them. There is one export at a
 * time on a node; others wait for it, but not for ever.
 */
#ifndef BULKHEAD_PROXY_PERSIST_EXPORT_H
#define BULKHEAD_PROXY_PERSIST_EXPORT_H

#include <stdbool.h>
#include <stdint.h>

struct buf;
struct client;
struct control_message;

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

#endif
