/* Finds the frames that the mirror has and the WAL files lack; the format is in the header. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "bulkhead/log/mirror.h"

enum { HEAD_BYTES = sizeof(struct wal_mirror_head) };

/* Advances *lsn, at which a frame begins, to the end of the file's valid frames or past `limit`.
 * Returns -ENODATA if the file ends before *lsn, as it may after a power failure. */
static int skip_written(const struct wal_io *io, const struct wal_file *file, uint64_t limit,
			uint64_t *lsn)
{
	struct wal_reader reader;
	struct wal_view frame;
	uint64_t got = 1;
	uint8_t last;
	if (*lsn > file->begin) {
		const int err =
			wal_read_all(io, file->fd, &last, 1, wal_offset(file, *lsn) - 1, &got);
		if (err != 0 || got == 0)
			return err != 0 ? err : -ENODATA;
	}
	wal_reader_init(&reader, io, file, *lsn, UINT64_MAX);
	while (reader.lsn < limit && wal_read_next(&reader, &frame) == WAL_FRAME)
		;
	*lsn = reader.lsn;
	const int err = -reader.error;
	wal_reader_fini(&reader);
	return err;
}

/* Removes the salt, and drops everything from the first invalid frame on. */
static void keep_valid(struct buf *frames, uint64_t lsn, uint32_t salt)
{
	struct wal_view frame;
	size_t at = 0;
	for (uint32_t crc; frames->len - at >= sizeof(crc); at += frame.bytes) {
		memcpy(&crc, frames->data + at, sizeof(crc));
		crc ^= salt;
		memcpy(frames->data + at, &crc, sizeof(crc));
		if (!wal_frame_read(frames->data + at, frames->len - at, lsn + at, &frame))
			break;
	}
	frames->len = at;
}

/* The mirror has room for the LSNs from `begin` to `end`. */
static int rescue(int fd, uint64_t begin, uint64_t end, const struct wal_io *io,
		  const struct wal_file *file, struct wal_rescued *ret)
{
	uint64_t lsn = MAX(begin, file->begin), got = 0;
	uint32_t salt = 0;
	int err = wal_read_salt(io, file, &salt);
	if (err != 0 || salt == 0)
		return err;
	err = skip_written(io, file, end, &lsn);
	if (err != 0 || lsn >= end)
		return err == -ENODATA ? 0 : err;
	buf_reserve(&ret->frames, end - lsn);
	err = wal_read_all(io, fd, ret->frames.data, end - lsn, (off_t)(HEAD_BYTES + lsn - begin),
			   &got);
	ret->frames.len = got;
	keep_valid(&ret->frames, lsn, salt);
	ret->number = file->number;
	ret->offset = wal_offset(file, lsn);
	return err;
}

int wal_mirror_read(int fd, const struct wal_files *files, const struct wal_index *index,
		    struct wal_rescued *ret)
{
	struct wal_mirror_head head = { 0 };
	struct stat st;
	uint64_t got = 0;
	*ret = (struct wal_rescued){ 0 };
	if (index->count == 0 || index->end.verdict != WAL_WHOLE)
		return 0;
	int err = fstat(fd, &st) == 0 ? wal_read_all(files->io, fd, &head, HEAD_BYTES, 0, &got)
				      : -errno;
	if (err != 0 || got < HEAD_BYTES || head.magic != WAL_MIRROR_MAGIC ||
	    head.begin > INT64_MAX / 2)
		return err;
	const struct wal_segment *newest = &index->segment[index->count - 1];
	const struct wal_file file = { .fd = files->open(files->arg, newest->number),
				       .number = newest->number,
				       .begin = newest->begin };
	if (file.fd < 0)
		return file.fd;
	const uint64_t room = MIN((uint64_t)st.st_size, WAL_MIRROR_BYTES_MAX) - HEAD_BYTES;
	err = rescue(fd, head.begin, head.begin + room, files->io, &file, ret);
	files->io->close(file.fd);
	return err;
}
