/* Slows writes to indexed keys down to the speed of the search process, so that searches finish
 * during a bulk load (ADR 130). The workers decide that for all indexes together, and the search
 * process for each one. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_THROTTLE_H
#define BULKHEAD_PROXY_ROUTING_THROTTLE_H

#include "routing/admit.h"

/* Once per iteration of the event loop. Returns true if held clients should be tried again. */
bool throttle_step(void);
bool throttle_is_on(void);
/* Returns true if the command writes a document that is too large to index in the free memory. */
bool throttle_refuses(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv);
/* Returns true if the request has to wait. */
bool throttle_holds(const struct admit_request *r);
/* Returns true if the command should wait for the client's earlier replies, which show how much
 * memory is left for the indexes. */
bool throttle_limits_pipeline(const struct client *c, const struct command *cmd);

#endif
