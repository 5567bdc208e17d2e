/* The log's files: segments, numbered without gaps. Each is a head, then frames, the first of which
 * has the position `begin`; a segment ends where the next one begins. What an offset holds follows
 * from its position alone, so writing it twice does no harm.
 *
 *   0      struct wal_head
 *   64     struct wal_mark: how far the log was final when nothing more was to be written
 *   80     struct wal_complete: the cut that the node started from
 *   128    the text of the placement rule (base/colocate.h)
 *   4096   frames
 *
 * All I/O goes through a table, so that tests can have a disk that fails and forgets.
 */
#ifndef BULKHEAD_LOG_FILE_H
#define BULKHEAD_LOG_FILE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define WAL_MAGIC 0x31676f6c70484275ull
/* Version 1 has no placement rule, and versions 1 and 2 have no sections. */
enum { WAL_VERSION = 3 };
enum { WAL_MARK_AT = 64, WAL_COMPLETE_AT = 80, WAL_RULE_AT = 128, WAL_FRAMES_AT = 4096 };
/* Of a log that begins behind a checkpoint. One that begins at 0 needs none. */
enum { WAL_FIRST_POSITION = 8 };

struct wal_head {
	uint64_t magic;
	uint32_t version, shard, shards, rule_len;
	uint64_t number, begin;
	uint32_t rule_crc;
	uint32_t crc; /* CRC-32C of everything before it */
};
_Static_assert(sizeof(struct wal_head) == 48, "part of files");

struct wal_mark {
	uint64_t stable;
	uint32_t salt; /* log/mirror.h; 0: none */
	uint32_t crc;  /* likewise */
};

struct wal_complete {
	uint64_t key, count;    /* of the point */
	uint32_t reserved, crc; /* likewise */
};

struct log_point;

/* As the system calls of these names: -1 with errno. */
struct wal_io {
	ssize_t (*pread)(int fd, void *p, size_t n, off_t at);
	ssize_t (*pwrite)(int fd, const void *p, size_t n, off_t at);
	int (*sync)(int fd);           /* fdatasync(2) */
	int (*sync_directory)(int fd); /* fsync(2): the other one may leave out names */
	int (*close)(int fd);
	int (*truncate)(int fd, off_t size); /* ftruncate(2) */
};
extern const struct wal_io wal_disk;

struct wal_file {
	int fd; /* -1: none */
	uint64_t number;
	uint64_t begin; /* unless it has no head yet */
};

static inline off_t wal_offset(const struct wal_file *f, uint64_t lsn)
{
	return (off_t)(lsn - f->begin + WAL_FRAMES_AT);
}

bool wal_head_is_whole(const struct wal_head *head);

/* All of these return 0 or a negative errno. */

int wal_write_all(const struct wal_io *io, int fd, const void *p, uint64_t n, off_t at);
/* Fewer bytes only at the end of the file: *ret. */
int wal_read_all(const struct wal_io *io, int fd, void *p, uint64_t n, off_t at, uint64_t *ret);

/* Writes the rule of this process. It must be durable by the time that the head takes effect. */
int wal_write_rule(const struct wal_io *io, const struct wal_file *f);
int wal_write_head(const struct wal_io *io, const struct wal_file *f, uint32_t shard,
		   uint32_t shards);
int wal_write_mark(const struct wal_io *io, const struct wal_file *f, uint64_t stable,
		   uint32_t salt);
/* Sets *ret to 0 if the file has no valid mark. */
int wal_read_salt(const struct wal_io *io, const struct wal_file *f, uint32_t *ret);
/* Records the point at which recovery has truncated the log (wal_reach.complete). It must be
 * durable by the time that the head takes effect. */
int wal_write_complete(const struct wal_io *io, const struct wal_file *f,
		       const struct log_point *point);
/* Leaves *ret alone if the file has none. */
int wal_read_complete(const struct wal_io *io, const struct wal_file *f, struct log_point *ret);

enum wal_head_state {
	WAL_HEAD_GOOD,
	WAL_HEAD_NONE,    /* the file is empty: a segment that was never begun */
	WAL_HEAD_BAD,     /* it was never finished, or is damaged */
	WAL_HEAD_FOREIGN, /* whole, but of another shard, place, version or placement rule */
};
/* Sets *ret_stable to what the mark says, 0 without one; and, good for a good head only, f->begin
 * and *ret_shards, of the node that wrote it. */
int wal_read_head(const struct wal_io *io, struct wal_file *f, uint32_t shard,
		  enum wal_head_state *ret, uint32_t *ret_shards, uint64_t *ret_stable);

#endif
