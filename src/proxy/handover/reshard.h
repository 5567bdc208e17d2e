/* The proxy's part in an online reshard: it keeps its clients and changes its shards
 * (ipc/reshard.h). */
#ifndef BULKHEAD_PROXY_HANDOVER_RESHARD_H
#define BULKHEAD_PROXY_HANDOVER_RESHARD_H

#include "proxy.h"

/* CONTROL_RESHARD. Between RESHARD_UNMAP and RESHARD_ATTACH the proxy has no shards, so the caller
 * must do nothing but read control messages. */
void reshard_told(const struct control_message *msg);
bool reshard_is_attaching(void);

/* In each iteration, after the replies were taken: answers the order once it is done. */
void reshard_step(void);

#endif
