/* The searches that follow one in a pipeline share its round trip (ADR 203). */
#ifndef BULKHEAD_PROXY_SEARCH_FOLLOWERS_H
#define BULKHEAD_PROXY_SEARCH_FOLLOWERS_H

#include "proxy.h"

typedef void search_encode_fn(struct buf *out, const struct client *c, const struct command *cmd,
			      uint32_t argc, const struct arg *argv);

/* For c's running FT.SEARCH: appends the payloads of those of the same index that its input has
 * next, each as a section. */
void followers_find(struct buf *out, const struct client *c, struct arg index,
		    search_encode_fn *encode);
/* Takes over the replies to the first of these, as c's search is answered. */
void followers_keep(const struct client *c, struct arg payloads, struct buf *replies);
/* Returns true if it has answered c's running command, which has this payload. */
bool followers_answer(struct client *c, struct arg payload);
/* Drops the replies that their clients have not come for, once they have run. */
void followers_forget(void);

#endif
