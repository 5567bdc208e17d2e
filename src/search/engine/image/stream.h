/* Writes or reads an image through one chunk of memory.
 *
 * After a failed transfer, writes are ignored and reads give only zeros. So a loader stops at the
 * next count, but must look at `has_failed` before it uses other values. */
#ifndef BULKHEAD_SEARCH_ENGINE_IMAGE_STREAM_H
#define BULKHEAD_SEARCH_ENGINE_IMAGE_STREAM_H

#include "bulkhead/search/engine/image.h"

struct stream {
	struct search_chunks chunks;
	unsigned part;
	struct buf chunk;
	size_t at;         /* of reading */
	struct buf string; /* the last one that was read */
	bool has_failed;
};

void stream_fini(struct stream *s);

void stream_put(struct stream *s, const void *bytes, size_t len);
void stream_put_number(struct stream *s, uint64_t number);
void stream_put_string(struct stream *s, struct arg string);
/* Stores the last chunk. */
void stream_flush(struct stream *s);

void stream_get(struct stream *s, void *bytes, size_t len);
uint64_t stream_get_number(struct stream *s);
/* The result is valid until the next call. */
struct arg stream_get_string(struct stream *s);

#endif
