/* Answers SCRIPT LOAD of a text that all shards already keep. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_LOADED_H
#define BULKHEAD_PROXY_ROUTING_LOADED_H

#include "proxy.h"

/* Returns true if this proxy has loaded `text` and no script was dropped since. */
bool loaded_has(const struct arg *text);

/* Replies to c's SCRIPT LOAD of such a text. Returns false if the shards must run the command. */
bool loaded_answer(struct client *c, const struct arg *text);

/* Call after routing c's SCRIPT LOAD, with the scripts_epoch() from before it was routed.
 * Remembers the text once the shards have accepted it. */
void loaded_expect(struct client *c, const struct arg *text, uint64_t epoch);

#endif
