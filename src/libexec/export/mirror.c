/* A killed server's last writes may be only in its mirrors. Recovery writes them to the WAL files.
 * An export changes no file, so its reads lay those frames over the files' contents instead. */
#include "bulkhead/log/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/log/names.h"
#include "export-local.h"

static struct overlay {
	struct stat file;
	struct wal_rescued rescued;
} overlays[BH_SHARDS_MAX];
static unsigned overlay_count;

static const struct wal_rescued *find_overlay(int fd)
{
	struct stat st;
	if (fstat(fd, &st) != 0)
		return NULL;
	for (unsigned i = 0; i < overlay_count; i++) {
		if (overlays[i].file.st_dev == st.st_dev && overlays[i].file.st_ino == st.st_ino)
			return &overlays[i].rescued;
	}
	return NULL;
}

/* A read ends at each edge of the overlay, and its caller asks again. */
static ssize_t read_overlaid(int fd, void *to, size_t bytes, off_t at)
{
	const struct wal_rescued *over = find_overlay(fd);
	if (over == NULL || at >= over->offset + (off_t)over->frames.len)
		return pread(fd, to, bytes, at);
	if (at < over->offset)
		return pread(fd, to, MIN(bytes, (size_t)(over->offset - at)), at);
	const size_t skipped = (size_t)(at - over->offset);
	bytes = MIN(bytes, over->frames.len - skipped);
	memcpy(to, over->frames.data + skipped, bytes);
	return (ssize_t)bytes;
}

void source_add_mirror(struct source *s)
{
	static const struct wal_io overlaid_disk = { .pread = read_overlaid, .close = close };
	struct overlay new = { 0 };
	const int fd = log_open_name(s->dir, MIRROR_NAME, O_RDONLY);
	int err = fd < 0 ? fd : wal_mirror_read(fd, &s->files, &s->index, &new.rescued);
	if (fd >= 0)
		close(fd);
	if (new.rescued.frames.len > 0 &&
	    fstat(s->log[new.rescued.number - s->files.first], &new.file) != 0)
		err = -errno;
	if (err != 0 && err != -ENOENT)
		log_warn("cannot read " LOG_DIR "/shard-%u/" MIRROR_NAME ": %s; if the server was "
			 "killed, its last writes may be missing",
			 s->shard, strerror(-err));
	if (err != 0 || new.rescued.frames.len == 0) {
		buf_free(&new.rescued.frames);
		return;
	}
	overlays[overlay_count++] = new;
	s->files.io = &overlaid_disk;
	s->log_bytes += new.rescued.frames.len;
}
