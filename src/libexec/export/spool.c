/* All spools share one file, in blocks of one size. Freed blocks are reused, and the file is
 * truncated when all are free. A spool only saves time, so a failed write is no error. */
#include <errno.h>
#include <sys/param.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/log/file.h"
#include "export-local.h"

enum {
	BLOCK_BYTES_MIN = 4 << 10,
	BLOCK_BYTES_MAX = 512 << 10,
	CHECK_BLOCKS = 64, /* between two looks at the free space */
};

static struct {
	size_t block_bytes;
	uint64_t keep_free;
	uint32_t blocks;
	struct buf unused; /* block numbers */
} file;

void spool_configure(uint64_t buffer_bytes, uint64_t keep_free)
{
	file.block_bytes = BLOCK_BYTES_MAX;
	while (file.block_bytes > MAX(buffer_bytes, BLOCK_BYTES_MIN))
		file.block_bytes /= 2;
	file.keep_free = keep_free;
}

static bool take_block(uint32_t *ret)
{
	if (file.unused.len > 0) {
		file.unused.len -= sizeof(*ret);
		memcpy(ret, file.unused.data + file.unused.len, sizeof(*ret));
		return true;
	}
	if (file.blocks % CHECK_BLOCKS == 0 &&
	    (!temp_is_on_disk() || temp_room() <= file.keep_free))
		return false;
	*ret = file.blocks++;
	return true;
}

static off_t offset_of(uint32_t block)
{
	return (off_t)(block * file.block_bytes);
}

static void flush(struct spool *s)
{
	uint32_t block;
	if (take_block(&block)) {
		buf_append(&s->blocks, &block, sizeof(block));
		if (wal_write_all(&wal_disk, temp_fd(TEMP_SPOOL), s->tail.data, s->tail.len,
				  offset_of(block)) == 0) {
			s->bytes += s->tail.len;
			buf_clear(&s->tail);
			return;
		}
	}
	spool_fini(s); /* the others can use its blocks */
	s->has_failed = true;
}

void spool_append(struct spool *s, const void *bytes, size_t len)
{
	for (size_t at = 0, n; at < len && !s->has_failed; at += n) {
		n = MIN(len - at, file.block_bytes - s->tail.len);
		buf_append(&s->tail, (const char *)bytes + at, n);
		if (s->tail.len == file.block_bytes)
			flush(s);
	}
}

bool spool_finish(struct spool *s)
{
	if (s->tail.len > 0)
		flush(s);
	buf_free(&s->tail);
	return !s->has_failed;
}

void spool_read(const struct spool *s, size_t index, struct buf *out)
{
	uint32_t block;
	uint64_t got = 0;
	BH_ASSERT(index < s->blocks.len / sizeof(block));
	memcpy(&block, s->blocks.data + index * sizeof(block), sizeof(block));
	const size_t len = MIN(file.block_bytes, s->bytes - index * file.block_bytes);
	buf_reserve(out, len);
	const int err = wal_read_all(&wal_disk, temp_fd(TEMP_SPOOL), out->data + out->len, len,
				     offset_of(block), &got);
	if (err != 0 || got != len)
		fatal(EX_IOERR, "cannot read a temporary file: %s",
		      strerror(err != 0 ? -err : EIO));
	out->len += len;
}

void spool_fini(struct spool *s)
{
	buf_append(&file.unused, s->blocks.data, s->blocks.len);
	buf_free(&s->blocks);
	buf_free(&s->tail);
	*s = (struct spool){ 0 };
	if (file.blocks > 0 && file.unused.len / sizeof(uint32_t) == file.blocks) {
		temp_resize(TEMP_SPOOL, 0);
		buf_clear(&file.unused);
		file.blocks = 0;
	}
}
