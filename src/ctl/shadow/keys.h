/*
 * What is known about keys, in a fixed table indexed by their hash.
 *
 * A relay cannot see in which order the primary ran two calls that were in flight together. If both
 * write a key, the secondary may get the other order, and the key is *uncertain* until it is
 * overwritten. So is a key whose write was not mirrored.
 */
#ifndef BULKHEAD_CTL_SHADOW_KEYS_H
#define BULKHEAD_CTL_SHADOW_KEYS_H

#include "shadow/call.h"

void keys_init(void);

/* The call has been sent to the primary. */
void keys_begin(struct call *c);
/* It has been answered, or never will be. Sets is_uncertain and expires_ms. */
void keys_end(struct call *c, bool has_succeeded);
/* Its writes, and those of its parts, may differ on the secondary. */
void keys_make_uncertain(const struct call *c);
/* Has one of its keys become uncertain, by now? */
bool keys_are_uncertain(const struct call *c);

/* Order on the secondary: a call waits while another connection's unanswered call holds one of its
 * keys, unless both only read. These include the call's parts. */
bool keys_can_hold(const struct call *c);
void keys_hold(const struct call *c);
void keys_release(const struct call *c);

#endif
