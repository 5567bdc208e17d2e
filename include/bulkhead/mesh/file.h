/* The files of a state sync.
 *
 * The mesh does no I/O, so it asks its driver for one read or write at a time. The driver may take
 * any time for each, and keeps calling mesh_step() meanwhile. It leaves the files as they are for
 * the node's next mesh.
 */
#ifndef BULKHEAD_MESH_FILE_H
#define BULKHEAD_MESH_FILE_H

#include "bulkhead/base/buf.h"

#include <stdbool.h>
#include <stdint.h>

struct mesh;

#define REDO_FILE_NAME "bulkhead.redo"

enum mesh_file {
	MESH_FILE_OF_SYNC, /* the spool (ADR 143) */
	MESH_FILE_OF_REDO, /* what takes a replica to its next cut (ADR 171) */
	MESH_FILES
};

struct mesh_file_job {
	enum mesh_file file;
	enum {
		MESH_FILE_READ,  /* up to bytes.len, which the driver lowers at the file's end */
		MESH_FILE_WRITE, /* the bytes, after which the file ends */
		MESH_FILE_SYNC,  /* likewise, and then the whole file is made durable */
	} kind;
	uint64_t offset;
	struct buf bytes;
};

/* Says that the driver has the files. Before the first step. Without them, a replica cannot
 * keep its data during a state sync, or merge a large diff. */
void mesh_file_attach(struct mesh *m);
/* Returns the next job once, or NULL. The mesh does not touch it before mesh_file_done(), so
 * another thread may carry it out. */
struct mesh_file_job *mesh_file_take(struct mesh *m);
/* `error` is 0 or an errno. */
void mesh_file_done(struct mesh *m, int error);

#endif
