/* ACL LOG: what users were denied, and failed logins. Every proxy keeps the events of its own
 * clients; ACL LOG shows all of them as one list. Equal events within a minute are one entry.
 */
#ifndef BULKHEAD_PROXY_ACL_ACL_LOG_H
#define BULKHEAD_PROXY_ACL_ACL_LOG_H

#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/link_layout.h"
#include "bulkhead/ipc/proxypage.h"

struct client;
struct pending;
struct relay_question;

enum acl_log_context { ACL_LOG_TOPLEVEL, ACL_LOG_MULTI, ACL_LOG_LUA };

struct acl_event {
	enum acl_log_reason reason;
	enum acl_log_context context;
	struct arg object; /* the command, key or channel */
};

struct acl_entry {
	uint64_t id, count;
	uint64_t created_ms, updated_ms; /* wall clock */
	uint32_t reason, context;
	struct arg object, user, client;
};

/* `c` NULL: the connection is gone. */
void acl_log_add(const struct client *c, const struct arg *user, const struct acl_event *e);
/* A REPLY_DENIED of a script of p's. */
void acl_log_from_shard(const struct pending *p, const struct reply_head *head,
			const uint8_t *payload);

/* This proxy's entries and others' answers to RELAY_ACL_LOG_GET, newest first. Result and what it
 * points to are valid until the next call. */
size_t acl_log_collect(const struct buf *answers, unsigned n, const struct acl_entry **ret);

/* Messages; see relay.c. */
void acl_log_answer_get(const struct relay_question *q);
void acl_log_answer_reset(const struct relay_question *q);

#endif
