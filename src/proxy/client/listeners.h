/* Decides when this proxy accepts connections (ADR 118). Nothing blocks. */
#ifndef BULKHEAD_PROXY_CLIENT_LISTENERS_H
#define BULKHEAD_PROXY_CLIENT_LISTENERS_H

#include "proxy.h"

/* Call after accept_start(). */
void listeners_start(void);
void listeners_stop(void);
void listeners_follow(const struct control_balance *next);
/* Call after control messages: the plan, the settings or another proxy's flags may have changed. */
void listeners_review(void);
/* Call at least once a second. */
void listeners_cron(void);

#endif
