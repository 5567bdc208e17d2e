/* Answers to the clients of bulkheadctl's socket, and the audit log. No function blocks. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_H
#define BULKHEAD_SUPERVISOR_ADMIN_H

#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/audit.h"

struct admin_client;

/* A client may go away whenever the event loop runs, so a command that answers later keeps the id
 * instead of the pointer. Ids begin at 1 and are never reused. */
uint64_t admin_id(const struct admin_client *client);
/* Returns the client with this id, or NULL if it is gone. */
struct admin_client *admin_find(uint64_t id);

/* Answers. Text of any length is split at line ends. After admin_end() a client gets nothing
 * more. */
void admin_out(struct admin_client *client, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));
void admin_err(struct admin_client *client, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));
void admin_text(struct admin_client *client, const struct buf *text);
void admin_end(struct admin_client *client, int code);
/* admin_err() and admin_end() in one. */
void admin_fail(struct admin_client *client, int code, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));

/* The reload that this client asked for is decided; `error` NULL: done. An id of 0 or of a
 * client that is gone is ignored. */
void admin_reload_done(uint64_t client, const char *error, const struct buf *warnings);

/* The same for another change of the settings. */
void admin_change_done(uint64_t client, const char *error);

/* Returns the set of operations (operation.h) that run for clients. */
uint32_t admin_operations(void);

/* Records an event of this process in the audit log, if there is one, with the present time. */
void audit_log_add(struct audit_event *event);

#endif
