/* Requests that were sent to a shard before its script became slow. */
#ifndef BULKHEAD_PROXY_ROUTING_BUSY_H
#define BULKHEAD_PROXY_ROUTING_BUSY_H

struct pending;

/* From the cron: answers those requests with an error. */
void busy_cron(void);

/* Returns the error `busy`, from scripts_busy(), in the form for p's command. Valid until the next
 * call. */
const char *busy_error(const struct pending *p, const char *busy);

#endif
