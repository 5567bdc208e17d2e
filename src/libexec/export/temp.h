/* The exporter's temporary files. They have no names, so they vanish with the process. On a disk
 * their pages are page cache, which the kernel reclaims and node-memory does not count. */
#ifndef BULKHEAD_LIBEXEC_EXPORT_TEMP_H
#define BULKHEAD_LIBEXEC_EXPORT_TEMP_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

/* ---- temp.c ---- */

enum { TEMP_HEAP_BLOCKS = 8 };
enum temp_file {
	TEMP_SPOOL,
	TEMP_ARENA,
	TEMP_PAGE,
	TEMP_HEAP, /* one for each block */
	TEMP__COUNT = TEMP_HEAP + TEMP_HEAP_BLOCKS
};

/* Creates all files, before the sandbox forbids it: in `dir` (which may be NULL), in the temporary
 * directory, or in up to `spare_memory` bytes. `data_bytes` is the size of the sources. */
void temp_open(const char *dir, uint64_t data_bytes, uint64_t spare_memory);
int temp_fd(enum temp_file file);
bool temp_is_on_disk(void);
/* Returns the bytes by which the files may still grow. */
uint64_t temp_room(void);
/* Ends the process with a message that names the place. */
_Noreturn void temp_exhausted(void);
/* Sets the length of a sparse file; 0 releases its space. */
void temp_resize(enum temp_file file, uint64_t bytes);
/* Extends an empty file and maps it like region_map(). */
void *temp_map(enum temp_file file, uint64_t address, uint64_t bytes);

/* ---- temp_heap.c ---- */

/* From now on, heap blocks that are large for a budget of `memory` bytes are temporary files. */
void temp_heap_install(uint64_t memory);

/* ---- spool.c ---- */

/* A byte sequence in TEMP_SPOOL that is written once and then read. All zeros is an empty one. */
struct spool {
	struct buf blocks; /* their numbers, as uint32_t */
	struct buf tail;   /* not written yet */
	uint64_t bytes;
	bool has_failed;
};

/* Each spool buffers about `buffer_bytes`. Together they leave `keep_free` bytes of the disk. */
void spool_configure(uint64_t buffer_bytes, uint64_t keep_free);
void spool_append(struct spool *s, const void *bytes, size_t len);
/* Ends the writing. Returns false, with the spool empty, if the disk did not take all of it. */
bool spool_finish(struct spool *s);
/* Appends the spool's block of this index to `out`. */
void spool_read(const struct spool *s, size_t index, struct buf *out);
void spool_fini(struct spool *s);

#endif
