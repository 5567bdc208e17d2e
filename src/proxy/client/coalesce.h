/* Taking requests in batches when many clients are at work. */
#ifndef BULKHEAD_PROXY_CLIENT_COALESCE_H
#define BULKHEAD_PROXY_CLIENT_COALESCE_H

#include <stdbool.h>

struct client;

/* Once, at the start: naps are to last as long as asked for, not up to 50 us longer. */
void coalesce_start(void);
/* The client has sent something; c->active_ms still tells when it did before. */
void coalesce_note(const struct client *c);
/* Tells the workers whether several clients are active. Call periodically. */
void coalesce_publish(void);
/* Instead of sleeping until something comes: naps for coalesce-usec and returns true, if so many
 * clients are at work that several requests will have come by then. */
bool coalesce_nap(void);
/* Returns true if 16 or more clients have sent something within the last 16 to 32 ms. */
bool coalesce_has_many_clients(void);

#endif
