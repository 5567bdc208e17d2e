/* Decides whether a reply of the secondary is a difference, and counts it. */
#ifndef BULKHEAD_CTL_SHADOW_JUDGE_H
#define BULKHEAD_CTL_SHADOW_JUDGE_H

#include "shadow/call.h"

/* For EXEC, each part is judged by its element of the reply; the parts are consumed. */
void judge_reply(struct call *c, const char *reply, size_t len);

/* Subscriptions have changed on one of the servers, at a slightly different time on the other. */
void judge_note_subscription(void);
/* The secondary lacks subscriptions for good. */
void judge_note_lost_subscriptions(void);

#endif
