/* The proxy's events for the audit log (ADR 154). Without audit-log, all functions do nothing. None
 * blocks. */
#ifndef BULKHEAD_PROXY_ACL_AUDIT_H
#define BULKHEAD_PROXY_ACL_AUDIT_H

#include "acl/acl_log.h"

/* Records a failed login or a denial. `c` is NULL if the connection is gone. */
void audit_refusal(const struct client *c, const struct arg *user, const struct acl_event *event);
/* The same for BY and GET of SORT, which ACL LOG leaves out. */
void audit_refused_option(const struct client *c, const struct arg *user,
			  const struct command *cmd);

/* These enclose the execution of a command with TRAIT_AUDITED, which is recorded once it has its
 * reply. An attempt after which the client is parked needs no end. */
void audit_begin(const struct client *c, const struct command *cmd, uint32_t argc,
		 const struct arg *argv);
void audit_end(const struct client *c);

/* Returns true if the command, which has CMD_NO_AUTH, must wait for c's requests in flight. It may
 * change the user, to whom audit_from_shard() ascribes what they have run. */
bool audit_delays(const struct client *c, const struct command *cmd);

/* Takes a REPLY_AUDITED of p. */
void audit_from_shard(const struct pending *p, const uint8_t *payload, size_t len);

/* From the proxy's timer, and at its end: sends the summaries that are due. */
void audit_cron(void);

#endif
