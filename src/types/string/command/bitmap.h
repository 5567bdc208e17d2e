/* What the commands on bitmaps share. */
#ifndef BULKHEAD_TYPES_STRING_COMMAND_BITMAP_H
#define BULKHEAD_TYPES_STRING_COMMAND_BITMAP_H

#include "types/common/command/handler.h"

/* Argument i as the place of a bit. With `may_count_fields` a "#" in front of it makes it count in
 * fields of `width` bits. Answers an error if it is none, or behind the longest string. */
bool bitmap_offset(struct exec *x, uint32_t i, unsigned width, bool may_count_fields,
		   uint64_t *ret);

/* May bits up to `last_bit` be written to the key, whose entry is `e` or NULL? Answers the error.
 * *ret_grows: the string will be longer than it is. */
bool bitmap_may_write(struct exec *x, const struct entry *e, uint64_t last_bit, bool *ret_grows);
/* After the last bit was written: the string has `last_bit`, whether or not that had to change. */
void bitmap_end_write(struct exec *x, const struct key *k, struct entry *e, uint64_t last_bit);

#endif
