/* Chooses the shards for scripts that use keys which they do not declare (ADR 14). A wrong choice
 * only costs a retry. Proxy; nothing blocks. `argv` is an EVAL, EVALSHA or FCALL. */
#ifndef BULKHEAD_PROXY_ROUTING_UNDECLARED_H
#define BULKHEAD_PROXY_ROUTING_UNDECLARED_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/arg.h"

/* An attempt that was rolled back because it needed another shard. */
struct undeclared_miss {
	struct arg key;  /* empty if it is unknown */
	uint64_t tried;  /* the shards of the attempt */
	uint64_t needed; /* those of the retry */
	uint32_t usec;
	bool has_aborted_group;
};

/* Returns the shards for a call whose declared keys are on `declared`. 0: any one will do. */
uint64_t undeclared_shards(uint32_t argc, const struct arg *argv, uint64_t declared);

void undeclared_note_miss(uint32_t argc, const struct arg *argv, const struct undeclared_miss *m);

/* After a reshard, the earlier misses say nothing about the shards. */
void undeclared_forget(void);

#endif
