/* Reading the log's files: frame by frame, and all of them in order. Trusts nothing that they hold.
 * Blocks on the disk. Any process.
 */
#ifndef BULKHEAD_LOG_READER_H
#define BULKHEAD_LOG_READER_H

#include "bulkhead/base/buf.h"
#include "bulkhead/log/file.h"
#include "bulkhead/log/frame.h"

struct wal_reader {
	const struct wal_io *io;
	struct wal_file file;
	uint64_t lsn;   /* of the next frame */
	uint64_t limit; /* nothing is read from there on */
	/* Frames that say the log was final up to less than this are taken for none. */
	uint64_t stable_min;
	struct buf data;
	uint64_t done; /* bytes of `data` that lie before the next frame */
	int error;     /* errno of WAL_UNREADABLE */
};

enum wal_next {
	WAL_FRAME,
	WAL_LIMIT,      /* the limit or the end of the file, and a frame ended there */
	WAL_BAD_FRAME,  /* what stands there is no valid frame, or crosses the limit */
	WAL_UNREADABLE, /* the disk refuses */
};

/* From the position on; the file stays the caller's. */
void wal_reader_init(struct wal_reader *r, const struct wal_io *io, const struct wal_file *file,
		     uint64_t lsn, uint64_t limit);
void wal_reader_fini(struct wal_reader *r);
/* *ret is good until the next call. */
enum wal_next wal_read_next(struct wal_reader *r, struct wal_view *ret);
/* Copies the next frame, which lies before the limit, to its place in `to`, in bounded memory.
 * Returns 0 or a negative errno: -EIO if it is corrupt, and may then be in `to` all the same. */
int wal_copy_next(struct wal_reader *r, const struct wal_file *to);

/* ---- all of them ---- */

struct wal_files {
	const struct wal_io *io;
	uint32_t shard;
	uint64_t first, last; /* numbers; first > last: there are none */
	/* What lies before `base`, the cut of a checkpoint, is in that, and was final. `operation`:
	 * key of the last operation over several shards in there. 0: there is no checkpoint. */
	uint64_t base, operation;
	/* A descriptor that the caller closes, or a negative errno. */
	int (*open)(void *arg, uint64_t number);
	void *arg;
};

enum wal_verdict {
	WAL_WHOLE,   /* read to the end, or to the limit */
	WAL_TORN,    /* the end was being written when the machine stopped: nobody was told of it */
	WAL_DAMAGED, /* what is missing was final once */
	WAL_REFUSED, /* a frame was not taken */
	WAL_NO_DISK, /* `error` */
};

/* How reading ended. */
struct wal_end {
	enum wal_verdict verdict;
	uint64_t begin;  /* position from which on there were frames, or might be */
	uint64_t lsn;    /* behind the last good one */
	uint64_t stable; /* the farthest that any frame or mark says */
	uint64_t key;    /* of the last operation over several shards before that end */
	uint64_t number; /* where it stopped: the file, and the place in it */
	uint64_t offset;
	int error;
};

/* The segments that count, oldest first. One that was begun at an earlier position than its
 * predecessors takes their place from there on: the log was cut. Those that end before the base do
 * not count any more. */
struct wal_index {
	struct wal_segment {
		uint64_t number, begin;
		uint64_t stable; /* by the mark */
		uint32_t shards; /* of the node that wrote it */
	} * segment;
	size_t count;
	struct log_point complete; /* by the newest file: wal_write_complete() */
	bool is_first_damaged; /* the head of the first file */
	uint64_t emptied;   /* number of an empty file behind them that is not the last; 0: none */
	struct wal_end end; /* other than WAL_WHOLE: why they cannot be used */
};
void wal_find_segments(const struct wal_files *files, struct wal_index *ret);
void wal_index_fini(struct wal_index *index);

/* Calls fn for every frame from the segment, and the base, on and below `limit`, oldest first, as
 * long as it returns true. What a killed process wrote last may be read from the kernel's memory
 * and not be on the disk yet: wal_begin(). */
typedef bool wal_frame_fn(void *arg, const struct wal_view *frame);
void wal_read_segments(const struct wal_files *files, const struct wal_index *index, size_t from,
		       uint64_t limit, wal_frame_fn *fn, void *arg, struct wal_end *ret);

#endif
