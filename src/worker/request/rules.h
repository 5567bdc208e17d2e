/* The ACL rules that come with a request. */
#ifndef BULKHEAD_WORKER_REQUEST_RULES_H
#define BULKHEAD_WORKER_REQUEST_RULES_H

#include "worker.h"

/* Who the user is whose name and rules are this text, and what it may do, valid until the
 * next call. False: it is none. */
bool rules_read(struct worker *w, const void *text, uint32_t len, struct permissions *ret);

#endif
