/* One file of the log, frame by frame. */
#include "bulkhead/log/reader.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/hash.h"

enum { READ_CHUNK = 1 << 20 };

void wal_reader_init(struct wal_reader *r, const struct wal_io *io, const struct wal_file *file,
		     uint64_t lsn, uint64_t limit)
{
	*r = (struct wal_reader){ .io = io, .file = *file, .lsn = lsn, .limit = limit };
}

void wal_reader_fini(struct wal_reader *r)
{
	buf_free(&r->data);
}

/* Has `n` bytes from the next frame on in memory, or as many as the file has. */
static uint64_t fill(struct wal_reader *r, uint64_t n)
{
	uint64_t have = r->data.len - r->done, got = 0;
	if (have >= n)
		return have;
	uint64_t want = n - have > READ_CHUNK ? n - have : READ_CHUNK;
	if (have > 0)
		memmove(r->data.data, r->data.data + r->done, have);
	r->data.len = have;
	r->done = 0;
	buf_reserve(&r->data, want);
	r->error = -wal_read_all(r->io, r->file.fd, r->data.data + have, want,
				 wal_offset(&r->file, r->lsn) + (off_t)have, &got);
	r->data.len += got;
	return r->data.len;
}

/* No memory is taken for a length that is none. */
static bool is_in_file(struct wal_reader *r, uint64_t bytes)
{
	uint8_t last;
	uint64_t got = 0;
	if (bytes <= READ_CHUNK)
		return true;
	r->error = -wal_read_all(r->io, r->file.fd, &last, 1,
				 wal_offset(&r->file, r->lsn) + (off_t)bytes - 1, &got);
	return got == 1;
}

enum wal_next wal_read_next(struct wal_reader *r, struct wal_view *ret)
{
	struct wal_frame head;
	if (r->lsn >= r->limit)
		return WAL_LIMIT;
	uint64_t have = fill(r, sizeof(head));
	if (r->error != 0)
		return WAL_UNREADABLE;
	if (have == 0)
		return WAL_LIMIT;
	if (have < sizeof(head))
		return WAL_BAD_FRAME;
	memcpy(&head, r->data.data + r->done, sizeof(head));
	uint64_t bytes = wal_frame_bytes(head.bytes);
	const uint64_t stable = wal_frame_stable(&head);
	if (stable > r->lsn || stable < r->stable_min || bytes > r->limit - r->lsn ||
	    !is_in_file(r, bytes))
		return r->error != 0 ? WAL_UNREADABLE : WAL_BAD_FRAME;
	have = fill(r, bytes);
	if (r->error != 0)
		return WAL_UNREADABLE;
	if (!wal_frame_read(r->data.data + r->done, have, r->lsn, ret))
		return WAL_BAD_FRAME;
	r->lsn += bytes;
	r->done += bytes;
	return WAL_FRAME;
}

/* ---- copying ---- */

/* Passes the frame through the buffer in pieces. */
static int copy_long_frame(struct wal_reader *r, const struct wal_file *to, struct wal_frame head)
{
	const uint64_t begin = r->lsn, end = begin + wal_frame_bytes(head.bytes);
	uint32_t crc = crc32c(0, &begin, sizeof(begin));
	while (r->lsn < end) {
		const uint64_t have = fill(r, MIN(end - r->lsn, (uint64_t)READ_CHUNK));
		const uint64_t n = MIN(have, end - r->lsn);
		const char *piece = r->data.data + r->done;
		const size_t skipped = r->lsn == begin ? sizeof(head.crc) : 0;
		if (r->error != 0 || n == 0)
			return r->error != 0 ? -r->error : -EIO;
		const int err = wal_write_all(r->io, to->fd, piece, n, wal_offset(to, r->lsn));
		if (err != 0)
			return err;
		crc = crc32c(crc, piece + skipped, n - skipped);
		r->lsn += n;
		r->done += n;
	}
	return crc == head.crc ? 0 : -EIO;
}

int wal_copy_next(struct wal_reader *r, const struct wal_file *to)
{
	struct wal_frame head = { 0 };
	struct wal_view v;
	if (fill(r, sizeof(head)) >= sizeof(head))
		memcpy(&head, r->data.data + r->done, sizeof(head));
	const uint64_t bytes = wal_frame_bytes(head.bytes);
	if (r->error == 0 && bytes > READ_CHUNK && bytes <= r->limit - r->lsn)
		return copy_long_frame(r, to, head);
	if (r->error != 0 || wal_read_next(r, &v) != WAL_FRAME)
		return r->error != 0 ? -r->error : -EIO;
	return wal_write_all(r->io, to->fd, v.payload - sizeof(head), v.bytes,
			     wal_offset(to, v.lsn));
}
