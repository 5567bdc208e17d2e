/* The first chunk of CF.SCANDUMP and CF.LOADCHUNK, in Redis' format:
 *
 *   items, buckets, deletes and layers, each a u64 | bucket size, iterations, expansion, each a u16
 */
#ifndef BULKHEAD_TYPES_CUCKOO_RDB_SCANDUMP_H
#define BULKHEAD_TYPES_CUCKOO_RDB_SCANDUMP_H

#include "types/cuckoo/store/cuckoo.h"

enum { CUCKOO_SCANDUMP_BYTES = 38 };

void cuckoo_scandump_write(const struct cuckoo_header *h, uint64_t layers, struct buf *out);
/* Returns the number of layers. Nothing is validated. */
uint64_t cuckoo_scandump_read(const uint8_t chunk[CUCKOO_SCANDUMP_BYTES],
			      struct cuckoo_header *ret);

#endif
