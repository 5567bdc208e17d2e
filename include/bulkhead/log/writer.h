/* Writing the log buffer to the files. One thread of the worker does that, and touches nothing but
 * the buffer, its words and the files; all of it blocks on the disk. Failures are noted in the
 * words, where everybody sees them; whoever calls tries again later.
 *
 * After a failed fsync nobody knows what of the file is on the disk, and asking again would give a
 * wrong answer: the kernel has forgotten the failure. So the file is not written any more. The next
 * one begins where the last good sync ended, with a copy of what came after.
 *
 * Where each transaction waits for a sync, the file is filled with zeros ahead of the frames. Then
 * it has its length and its blocks already, and a sync writes the frames only; if not, the file
 * system has to write its journal as well, one file after the other.
 */
#ifndef BULKHEAD_LOG_WRITER_H
#define BULKHEAD_LOG_WRITER_H

#include "bulkhead/log/file.h"
#include "bulkhead/log/frame.h"

struct wal_writer {
	struct shardpage *page;
	const struct wal_io *io;
	uint32_t shard, shards;
	uint64_t segment_bytes;       /* from here on the next file is begun, if there is one */
	uint64_t fill_bytes;          /* zeros that are written ahead of the frames; 0: none */
	off_t filled;                 /* offset up to which the file has them */
	int dir_fd;                   /* of the files' directory */
	struct wal_file file;         /* written now; fd -1: the spare is to be begun first */
	struct wal_file spare;        /* empty; fd -1: none */
	const uint8_t *_Atomic spill; /* for wal_piece(); the main thread may set it late */
	uint64_t marked;
	bool is_spoiled; /* the file is not to be written any more */
	bool is_full;    /* the next sync goes on to the next file, however short this one is */
};

struct wal_end;
struct wal_files;
/* The log was read to this end, in this file; fd -1: there is none. What comes after `stable`, but
 * not before the file's begin, may not be on the disk, whatever a sync would say now: the next file
 * begins with a copy of it. Before anything is written, and outside of transactions. */
void wal_begin(struct wal_writer *w, const struct wal_file *file, const struct wal_end *end);
/* A predecessor was killed, and the log's words are as it left them. Goes on in the newest of these
 * files that was begun; they are opened for writing. 0; -ENODATA: there is none; or another
 * negative errno. */
int wal_resume_newest(struct wal_writer *w, const struct wal_files *files);

/* Writes what lies before `to`, which was committed. 0, or a negative errno. */
int wal_write(struct wal_writer *w, uint64_t to);
/* The same for all that was handed over. The next sync tells of its operations, by disk_key. */
int wal_write_committed(struct wal_writer *w);
/* Everything written is on the disk afterwards. May go on to the next file. 0, or a negative
 * errno. */
int wal_sync(struct wal_writer *w);
/* Nothing is to be written for a while: leaves a mark of how far the log is final. */
int wal_mark(struct wal_writer *w, uint64_t stable);

#endif
