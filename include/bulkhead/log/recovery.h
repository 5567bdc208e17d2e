/* The parts of a start from files that need no node around them: the worker loads its shard by
 * them, the exporter a copy of it. They block on the disk, and trust nothing that they read.
 */
#ifndef BULKHEAD_LOG_RECOVERY_H
#define BULKHEAD_LOG_RECOVERY_H

#include "bulkhead/log/checkpoint.h"
#include "bulkhead/log/parts.h"
#include "bulkhead/log/reader.h"

/* ---- a checkpoint's file ---- */

struct checkpoint_file {
	const struct wal_io *io;
	int fd; /* stays the caller's */
	/* Called before each block is read, with its offset; may be NULL. */
	void (*before_block)(void *arg, uint64_t at);
	void *arg;
	bool is_full; /* set by before_block to end the load with CHECKPOINT_NO_ROOM */
	uint64_t size;
	uint64_t at; /* offset of the block that reading has come to */
	int error;   /* errno of a disk that refuses; then the file counts as damaged */
};

/* 0 or a negative errno. */
int checkpoint_file_init(struct checkpoint_file *f, const struct wal_io *io, int fd);

/* Reads all of it into r's shard. CHECKPOINT_COMPLETE; or DAMAGED, with r->why, and NO_ROOM, and
 * then the shard holds a part of the data: discard it. */
enum checkpoint_read checkpoint_load(struct checkpoint_reader *r, struct checkpoint_file *f);

/* What the file's begin and end say. Nothing is checked until all of it has been read; false if it
 * does not look like one. */
bool checkpoint_peek(const struct checkpoint_file *f, struct checkpoint_facts *ret);

/* ---- frames ---- */

/* Applies the frame in a transaction of its own, as far as it concerns keys of these partitions.
 * NULL, or why it cannot be, a static text: then nothing of it has been. */
const char *wal_apply(struct shard *sh, const struct wal_view *frame, unsigned first_partition,
		      unsigned last_partition);

/* Like effect_apply() for an effect with EFFECT_ALL_PARTITIONS, but only on these partitions. */
bool wal_apply_to_all(struct shard *sh, const struct effect *e, unsigned first, unsigned last);

/* Adds the frame to `arg`, a struct wal_found. Returns true, so that wal_read_segments() goes
 * on. */
bool wal_note_frame(void *arg, const struct wal_view *frame);

/* Looks at the last files, as far back as the log was not final, and one frame at least; adds to
 * *found, in which last_key is set, what wal_judge() has to know. Returns where the log ends. */
struct wal_end wal_survey(const struct wal_files *files, const struct wal_index *index,
			  struct wal_found *found);

/* Returns true if the checkpoint in the file is of a cluster member. Reads only its beginning. */
bool checkpoint_is_of_member(int fd);

#endif
