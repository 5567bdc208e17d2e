/* The log of a shard that runs, read from its files while they are written.
 *
 * Only what is *final* is copied (log/parts.h): no recovery ever cuts it off, so what was copied
 * once stays true. The files themselves say how far that is: each frame does, and a file's mark.
 *
 * Archiver. Blocks on the disk.
 */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_TAIL_H
#define BULKHEAD_LIBEXEC_ARCHIVE_TAIL_H

#include "bulkhead/log/reader.h"
#include "manifest.h"

struct tail {
	unsigned shard;
	int dir;
	/* By the last look: */
	uint64_t final, end; /* final up to here; there are frames up to there */
	uint64_t last_ms;    /* wall clock of the newest of them; 0: not known */
	uint64_t key;        /* of the last operation over several shards in them; 0: not known */
	struct wal_files files;
	struct wal_index index;
};

enum tail_state {
	TAIL_GOOD,
	TAIL_LATER,   /* files change at this moment, or the disk refuses: look again */
	TAIL_ANOTHER, /* this log does not go on where the copy ends, or lacks what comes next */
};

/* Ends the process if there is no such directory. */
void tail_open(struct tail *t, int dir_fd, unsigned shard);

/* Looks at what there is behind `end`, where the copy ends with the frame *last. */
enum tail_state tail_look(struct tail *t, uint64_t end, const struct archived_frame *last);
/* TAIL_ANOTHER unless a frame of this log ends at the position, or a file begins. tail_look() takes
 * that for granted where it knows no last frame. Reads up to a whole file. */
enum tail_state tail_check_boundary(struct tail *t, uint64_t position);
/* What is copied next: from `end`, where there is something final, so many whole frames that they
 * have `bytes`, or all that are final. */
struct tail_round {
	uint64_t from, bytes;
	uint64_t to;
	uint64_t last_ms; /* wall clock of the last one; 0: not known */
	struct archived_frame last;
};
enum tail_state tail_choose(struct tail *t, uint64_t end, uint64_t bytes, struct tail_round *ret);
/* Appends the log's bytes from `from` on, at most `max` of them and none from `to` on, to `out`. 0
 * or a negative errno. */
int tail_read(const struct tail *t, uint64_t from, uint64_t to, uint64_t max, struct buf *out);
/* Number of the file that has the position; 0: none. */
uint64_t tail_file(const struct tail *t, uint64_t position);

/* Wall clock of the change that the frame tells of; 0: it does not say. */
uint64_t frame_time_ms(const struct wal_view *frame);

#endif
