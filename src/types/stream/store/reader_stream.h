/* Direct reads of a stream's positions. These are lookups in the sense of reader.h: their results
 * may be arbitrary until they are validated, and false means READ_ASK. */
#ifndef BULKHEAD_TYPES_STREAM_STORE_READER_STREAM_H
#define BULKHEAD_TYPES_STREAM_STORE_READER_STREAM_H

#include "bulkhead/store/reader.h"
#include "types/stream/store/stream.h"

/* Reads the number of entries, and the largest id that was ever added. False for other types. */
bool arena_read_stream(const struct read_entry *e, uint64_t *ret_length,
		       struct stream_id *ret_last);
/* Reads the last id that was delivered to the group. False unless it has this consumer. */
bool arena_read_group(const struct read_entry *e, struct stream_name group,
		      struct stream_name consumer, struct stream_id *ret_last);

#endif
