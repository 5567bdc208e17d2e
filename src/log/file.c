/* Segments of the log: heads, marks, and whole reads and writes. */
#include "bulkhead/log/file.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/ipc/shardpage.h"

const struct wal_io wal_disk = { pread, pwrite, fdatasync, fsync, close, ftruncate };

int wal_write_all(const struct wal_io *io, int fd, const void *p, uint64_t n, off_t at)
{
	const uint8_t *from = p;
	while (n > 0) {
		ssize_t done = io->pwrite(fd, from, n, at);
		if (done < 0 && errno == EINTR)
			continue;
		if (done <= 0)
			return done < 0 ? -errno : -EIO;
		from += done;
		at += done;
		n -= (uint64_t)done;
	}
	return 0;
}

int wal_read_all(const struct wal_io *io, int fd, void *p, uint64_t n, off_t at, uint64_t *ret)
{
	uint8_t *to = p;
	uint64_t got = 0;
	while (got < n) {
		ssize_t done = io->pread(fd, to + got, n - got, at + (off_t)got);
		if (done < 0 && errno == EINTR)
			continue;
		if (done < 0)
			return -errno;
		if (done == 0)
			break;
		got += (uint64_t)done;
	}
	*ret = got;
	return 0;
}

bool wal_head_is_whole(const struct wal_head *head)
{
	return head->magic == WAL_MAGIC &&
	       head->crc == crc32c(0, head, offsetof(struct wal_head, crc));
}

static struct wal_head head_of(const struct wal_file *f, uint32_t shard, uint32_t shards)
{
	const uint32_t rule_len = (uint32_t)strlen(colocate_current.text);
	struct wal_head head = { .magic = WAL_MAGIC,
				 .version = WAL_VERSION,
				 .shard = shard,
				 .shards = shards,
				 .rule_len = rule_len,
				 .number = f->number,
				 .begin = f->begin,
				 .rule_crc = crc32c(0, colocate_current.text, rule_len) };
	head.crc = crc32c(0, &head, offsetof(struct wal_head, crc));
	return head;
}

int wal_write_rule(const struct wal_io *io, const struct wal_file *f)
{
	_Static_assert(WAL_RULE_AT + COLOCATE_TEXT_SIZE <= WAL_FRAMES_AT, "before the frames");
	const char *text = colocate_current.text;
	return wal_write_all(io, f->fd, text, strlen(text), WAL_RULE_AT);
}

int wal_write_head(const struct wal_io *io, const struct wal_file *f, uint32_t shard,
		   uint32_t shards)
{
	const struct wal_head head = head_of(f, shard, shards);
	return wal_write_all(io, f->fd, &head, sizeof(head), 0);
}

int wal_write_mark(const struct wal_io *io, const struct wal_file *f, uint64_t stable,
		   uint32_t salt)
{
	struct wal_mark mark = { .stable = stable, .salt = salt };
	mark.crc = crc32c(0, &mark, offsetof(struct wal_mark, crc));
	return wal_write_all(io, f->fd, &mark, sizeof(mark), WAL_MARK_AT);
}

int wal_write_complete(const struct wal_io *io, const struct wal_file *f,
		       const struct log_point *point)
{
	struct wal_complete record = { .key = point->key, .count = point->count };
	record.crc = crc32c(0, &record, offsetof(struct wal_complete, crc));
	return wal_write_all(io, f->fd, &record, sizeof(record), WAL_COMPLETE_AT);
}

int wal_read_complete(const struct wal_io *io, const struct wal_file *f, struct log_point *ret)
{
	struct wal_complete record = { 0 };
	uint64_t got;
	const int err = wal_read_all(io, f->fd, &record, sizeof(record), WAL_COMPLETE_AT, &got);
	if (err == 0 && record.crc == crc32c(0, &record, offsetof(struct wal_complete, crc)))
		*ret = (struct log_point){ record.key, record.count };
	return err;
}

static bool is_mark_whole(const struct wal_mark *mark)
{
	return mark->crc == crc32c(0, mark, offsetof(struct wal_mark, crc));
}

int wal_read_salt(const struct wal_io *io, const struct wal_file *f, uint32_t *ret)
{
	struct wal_mark mark = { 0 };
	uint64_t got = 0;
	const int err = wal_read_all(io, f->fd, &mark, sizeof(mark), WAL_MARK_AT, &got);
	*ret = is_mark_whole(&mark) ? mark.salt : 0;
	return err;
}

int wal_read_head(const struct wal_io *io, struct wal_file *f, uint32_t shard,
		  enum wal_head_state *ret, uint32_t *ret_shards, uint64_t *ret_stable)
{
	uint8_t bytes[WAL_MARK_AT + sizeof(struct wal_mark)] = { 0 };
	struct wal_head head;
	struct wal_mark mark;
	uint64_t got = 0;
	int err = wal_read_all(io, f->fd, bytes, sizeof(bytes), 0, &got);
	if (err != 0)
		return err;
	memcpy(&head, bytes, sizeof(head));
	memcpy(&mark, bytes + WAL_MARK_AT, sizeof(mark));
	const struct wal_head own = head_of(f, shard, head.shards);
	bool is_ours = head.version >= 1 && head.version <= own.version &&
		       head.rule_crc == own.rule_crc && head.shard == shard &&
		       head.number == f->number;
	if (wal_head_is_whole(&head))
		*ret = is_ours ? WAL_HEAD_GOOD : WAL_HEAD_FOREIGN;
	else /* the first write to a file is at the mark or after it */
		*ret = got <= WAL_MARK_AT ? WAL_HEAD_NONE : WAL_HEAD_BAD;
	f->begin = head.begin;
	*ret_shards = head.shards;
	*ret_stable = is_mark_whole(&mark) ? mark.stable : 0;
	return 0;
}
