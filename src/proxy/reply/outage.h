/* Errors that report an outage, and that some clients get as a closed connection instead.
 *
 * Redis has no such errors: when it fails, its connections close. Queue workers reconnect then, but
 * Celery exits at an error that it does not know. A closed connection promises no more than any of
 * these errors does.
 */
#ifndef BULKHEAD_PROXY_REPLY_OUTAGE_H
#define BULKHEAD_PROXY_REPLY_OUTAGE_H

#include "proxy.h"

/* Returns true if a client of this node finds the primary by connecting again. */
bool outage_clients_rediscover(void);

/* Takes the error that is c's next reply, without its '-'. If the connection is to end in its
 * place, sets c->is_muted; the end of the turn then ends it. `cmd` may be NULL. */
void outage_note_error(struct client *c, const struct command *cmd, const char *text, size_t len);

#endif
