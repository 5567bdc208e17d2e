/* The first chunk of BF.SCANDUMP and BF.LOADCHUNK, in Redis' format: a head, then a record for each
 * layer. */
#ifndef BULKHEAD_TYPES_BLOOM_RDB_SCANDUMP_H
#define BULKHEAD_TYPES_BLOOM_RDB_SCANDUMP_H

#include "types/bloom/store/bloom.h"

void bloom_scandump_write(const struct filter *f, struct buf *out);
/* The same for the filter as it was before its first item. */
void bloom_scandump_write_empty(const struct filter *f, struct buf *out);
/* Returns the bytes of all bitmaps, or 0 if the chunk is malformed. */
uint64_t bloom_scandump_check(const uint8_t *chunk, size_t len);
/* Creates the filter of a well-formed chunk, with no bit set. */
void bloom_scandump_load(struct filter_editor *ed, const uint8_t *chunk);

#endif
