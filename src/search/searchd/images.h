/* A file with images of indexes, and a manifest that names them (ADR 200). No function needs the
 * mutex, and any failure only costs time. */
#ifndef BULKHEAD_SEARCH_SEARCHD_IMAGES_H
#define BULKHEAD_SEARCH_SEARCHD_IMAGES_H

#include "bulkhead/search/engine/engine.h"

struct image {
	struct image_head {
		uint64_t schema_hash;
		uint64_t index_bytes; /* in memory */
		uint64_t expired_ms;  /* as in struct index_state */
		uint64_t is_whole;    /* 0: a scan must complete the index */
	} head;
	struct buf extents; /* of its chunks; empty: there is no image */
};

/* Each takes over a file: the predecessor's, or an empty one for the successor. */
void images_set_source(int fd);
void images_set_target(int fd);

/* These two take time in proportion to the index, and must not have the mutex. Several may run
 * at once. */
void images_save(const struct search_index *engine, struct image *ret);
/* Fills an empty index. Returns false if the image is damaged or has another schema. */
bool images_load(const struct image *image, struct search_index *engine);

void images_put_manifest(const struct buf *manifest);
/* Returns true if the source has an intact manifest of this version. */
bool images_get_manifest(struct buf *ret);
/* Frees the source. No image may be in use. */
void images_close_source(void);

#endif
