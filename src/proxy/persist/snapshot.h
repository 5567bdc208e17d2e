/* The proxy's part in a save without a WAL (ADR 37). */
#ifndef BULKHEAD_PROXY_PERSIST_SNAPSHOT_H
#define BULKHEAD_PROXY_PERSIST_SNAPSHOT_H

#include "bulkhead/ipc/control.h"

/* CONTROL_SNAPSHOT_CUT: sends the cut to all shards if it can. The supervisor repeats the order. */
void snapshot_send_cut(const struct control_message *msg);

#endif
