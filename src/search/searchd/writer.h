/* Changes an index. These run without the mutex, and each returns within milliseconds unless one
 * document takes longer. */
#ifndef BULKHEAD_SEARCH_SEARCHD_WRITER_H
#define BULKHEAD_SEARCH_SEARCHD_WRITER_H

#include "index.h"

enum {
	/* A complete index takes such a batch even on a full node, which accepts few writes. */
	EXEMPT_BYTES = 64 << 10,
	SLOWEST_BYTES_PER_MS = 100,
};

/* Returns the memory that a byte of a document usually takes in such an index. */
uint32_t writer_expansion(const struct schema *schema);
/* Applies changes of the batch, up to the next boundary at most. */
void writer_apply(struct index_writer *w);
/* Indexes the deferred documents that find memory now. */
void writer_apply_deferred(struct index_writer *w);
/* Returns the percentage of node-memory up to which the index may grow. */
unsigned writer_line(const struct index_state *state);
/* Removes keys and fields that have expired by w->state.expired_ms. */
void writer_expire(struct index_writer *w);
/* Frees everything, which takes time in proportion to the index. */
void writer_discard(struct index_writer *w);
/* Frees a queue, of which the changes from `at` on were not applied. */
void writer_free_changes(struct buf *changes, size_t at);

#endif
