#ifndef BULKHEAD_CRDT_CONVERT_H
#define BULKHEAD_CRDT_CONVERT_H

#include "replica-local.h"

/* Gives dots and metadata to all values of a plain partition that has none, in as many transactions
 * as that takes. The caller puts the dots into the vector. */
enum refusal convert_partition(struct replica *r, unsigned partition);
/* See replica_config.pause_conversion. */
enum refusal convert_pause(struct replica *r);

#endif
