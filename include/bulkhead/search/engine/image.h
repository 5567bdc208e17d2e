/* An index as a few sequences of chunks, from which another process makes the same index without
 * analysing its documents again (ADR 200). It depends on no address and no hash seed.
 *
 * Loading trusts the bytes. The host must give back exactly the chunks that were saved, and only
 * with the same schema and search_image_version(). */
#ifndef BULKHEAD_SEARCH_ENGINE_IMAGE_H
#define BULKHEAD_SEARCH_ENGINE_IMAGE_H

#include "bulkhead/search/engine/engine.h"

enum { SEARCH_CHUNK_BYTES = 128 << 10, SEARCH_IMAGE_PARTS = 5 };

struct search_chunks {
	/* Stores a chunk of a part, or replaces it with the next. Returns false if it cannot. */
	bool (*transfer)(void *arg, unsigned part, struct buf *chunk);
	void *arg;
	/* Calls `run` with each number below `count`, in any order or in parallel. */
	void (*run_all)(void (*run)(void *arg, unsigned number), void *arg, unsigned count);
};

/* Covers the format, and the libraries that fold and stem words. It reads their code. */
uint64_t search_image_version(void);
/* Returns false if a transfer has failed. HNSW graphs are left out. */
bool search_image_save(const struct search_index *index, struct search_chunks chunks);
/* Fills an empty index. If a transfer fails, it returns false and leaves the index empty. */
bool search_image_load(struct search_index *index, struct search_chunks chunks);

#endif
