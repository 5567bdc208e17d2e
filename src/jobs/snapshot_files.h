/* The temporary files of a snapshot, one per shard. Workers write them and the exporter reads
 * them. No function blocks. */
#ifndef BULKHEAD_JOBS_SNAPSHOT_FILES_H
#define BULKHEAD_JOBS_SNAPSHOT_FILES_H

#include "supervisor.h"

/* In the order in which an export tries them. */
enum snapshot_place {
	SNAPSHOT_IN_DATA_DIR,
	SNAPSHOT_IN_MEMORY,
	SNAPSHOT_IN_TMPDIR, /* $TMPDIR, or /var/tmp */
};

struct snapshot_files {
	enum snapshot_place place;
	uint32_t count; /* of `fd`; 0: they are not open */
	int fd[BH_SHARDS_MAX];
	struct snapshot_creation *creation; /* NULL: none is under way */
};

/* Returns a directory's name, or "memory". */
const char *snapshot_files_where(const struct supervisor *sup, enum snapshot_place place);

/* Creates the files in files->place, and checks that it accepts writes. Calls `done` once, from the
 * event loop, with 0 or a negative errno. A `timeout_ms` of 0 waits for the disk without limit. */
void snapshot_files_create(struct supervisor *sup, struct snapshot_files *files,
			   uint32_t timeout_ms, void (*done)(struct supervisor *sup, int err));

/* Removes the files, or cancels their creation without a call of `done`. */
void snapshot_files_close(const struct supervisor *sup, struct snapshot_files *files);

/* At start: removes those of an interrupted save. */
void snapshot_files_remove_stale(const struct supervisor *sup);

/* Returns a socket with one CONTROL_SNAPSHOT message per file, or a negative errno. */
int snapshot_files_pack(const struct snapshot_files *files);

/* Returns the bytes of memory that the files take. */
uint64_t snapshot_files_memory(const struct snapshot_files *files);

#endif
