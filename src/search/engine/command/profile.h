/* FT.PROFILE runs another command, and adds the time of its phases and iterators to the reply. The
 * whole node appears as one shard. */
#ifndef BULKHEAD_SEARCH_ENGINE_COMMAND_PROFILE_H
#define BULKHEAD_SEARCH_ENGINE_COMMAND_PROFILE_H

#include "command/request.h"

/* Turns the call of FT.PROFILE into that of its command. Returns false if it has set the error. */
bool profile_unwrap(struct search_call *call, struct search_error *error);
/* Appends the reply of FT.SEARCH or FT.AGGREGATE, followed by its profile. */
void profile_finish(struct search_request *r, struct buf *out);
/* Appends the profile of FT.HYBRID, whose two matches have found these hits. */
void profile_write_hybrid(struct search_request *r, const struct hits *text,
			  const struct hits *vector, struct buf *out);

#endif
