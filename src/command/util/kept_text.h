/* Texts that an operation needs until its end. Those in an arena, of whatever shard, or in a
 * proxy's copy of a value stay readable until then. Others are the digits of numbers, and are
 * copied. */
#ifndef BULKHEAD_COMMAND_UTIL_KEPT_TEXT_H
#define BULKHEAD_COMMAND_UTIL_KEPT_TEXT_H

#include <stdbool.h>
#include <stdint.h>

struct exec;
struct kept_text_block;

struct kept_texts {
	struct kept_text_block *blocks; /* NULL: none yet */
};

/* `bytes`, or where their copy is: until kept_text_fini(). */
const uint8_t *kept_text(struct kept_texts *t, const void *bytes, uint64_t len);
/* Replaces *bytes, the expansion of a compressed value, by a copy that lasts as long. Returns false
 * if the command has been aborted for lack of memory. */
bool kept_copy(struct exec *x, struct kept_texts *t, const uint8_t **bytes, uint64_t len);
void kept_text_fini(struct kept_texts *t);

#endif
