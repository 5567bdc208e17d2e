/* Chunks are appended in any order, so indexes are saved in parallel. An *extent* has a chunk's
 * place and checksum. The manifest has the extents of the images, and the file's head has that of
 * the manifest. The head is written last, and nothing is synced.
 *
 * Invariant: no byte is used before its checksum has matched one that the head vouches for. So a
 * torn file, or a mixture of two, counts as damaged. */
#include "images.h"

#include <errno.h>
#include <linux/magic.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/search/engine/image.h"
#include "searchd-local.h"

enum {
	FORMAT = 2,                 /* of this file, the manifest and changes_save() */
	FREE_BYTES_MIN = 128 << 20, /* of the disk, which the WAL may need */
};

struct extent {
	uint64_t offset, len, checksum;
	uint64_t part; /* of an image */
};

struct file_head {
	uint64_t version;
	struct extent manifest;
};

static struct file {
	int fd;
	bool is_in_memory;
	_Atomic uint64_t end;
} source = { .fd = -1 }, target = { .fd = -1 };

static void set_file(struct file *file, int fd, uint64_t end)
{
	struct statfs fs;
	file->is_in_memory = fstatfs(fd, &fs) == 0 && fs.f_type == TMPFS_MAGIC;
	file->end = end;
	file->fd = fd;
}

void images_set_source(int fd)
{
	struct stat st;
	set_file(&source, fd, fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0);
	heap_add_file(source.is_in_memory ? (int64_t)source.end : 0);
}

void images_set_target(int fd)
{
	set_file(&target, fd, sizeof(struct file_head));
}

void images_close_source(void)
{
	if (source.fd < 0)
		return;
	close(source.fd);
	source.fd = -1;
	heap_add_file(source.is_in_memory ? -(int64_t)source.end : 0);
}

static uint64_t version(void)
{
	return search_image_version() + FORMAT;
}

static uint64_t schema_hash(const struct search_index *engine)
{
	const struct arg stored = search_index_schema(engine)->stored;
	return hash_xxh3(stored.ptr, stored.len);
}

static bool write_at(const void *bytes, size_t len, uint64_t offset)
{
	errno = ENOSPC; /* for a short write */
	return pwrite(target.fd, bytes, len, (off_t)offset) == (ssize_t)len;
}

static bool append(const struct buf *bytes, struct extent *ret)
{
	*ret = (struct extent){ atomic_fetch_add(&target.end, bytes->len), bytes->len,
				.checksum = hash_xxh3(bytes->data, bytes->len) };
	return write_at(bytes->data, bytes->len, ret->offset);
}

static bool read_extent(struct extent e, struct buf *bytes)
{
	buf_clear(bytes);
	if (e.len > source.end)
		return false;
	buf_reserve(bytes, e.len);
	bytes->len = e.len;
	return pread(source.fd, bytes->data, e.len, (off_t)e.offset) == (ssize_t)e.len &&
	       hash_xxh3(bytes->data, e.len) == e.checksum;
}

/* ---- images ---- */

/* In memory, the file stays below the line at which keys are evicted or writes refused. On a disk,
 * it takes at most half of the free space. */
static bool take_room(size_t bytes)
{
	struct statfs fs;
	errno = target.is_in_memory ? ENOMEM : ENOSPC;
	if (!target.is_in_memory)
		return fstatfs(target.fd, &fs) == 0 &&
		       (uint64_t)fs.f_bavail * (uint64_t)fs.f_bsize >=
			       MAX(target.end, FREE_BYTES_MIN);
	if (heap_room(NODE_TIGHT_PERCENT) < bytes)
		return false;
	heap_add_file((int64_t)bytes);
	return true;
}

static bool store_chunk(void *extents_by_part, unsigned part, struct buf *chunk)
{
	static atomic_flag has_warned = ATOMIC_FLAG_INIT;
	struct extent e;
	if (take_room(chunk->len) && append(chunk, &e)) {
		e.part = part;
		buf_append((struct buf *)extents_by_part + part, &e, sizeof(e));
		return true;
	}
	if (!atomic_flag_test_and_set(&has_warned))
		log_warn("cannot save all indexes: %m; the next process builds the others anew");
	return false;
}

void images_save(const struct search_index *engine, struct image *ret)
{
	ret->head.schema_hash = schema_hash(engine);
	ret->head.index_bytes = search_index_statistics(engine).bytes;
	struct buf extents[SEARCH_IMAGE_PARTS] = { 0 };
	const struct search_chunks chunks = { store_chunk, extents, parts_run };
	const bool is_saved = target.fd >= 0 && search_image_save(engine, chunks);
	for (unsigned part = 0; part < SEARCH_IMAGE_PARTS; part++) {
		if (is_saved)
			buf_append(&ret->extents, extents[part].data, extents[part].len);
		buf_free(&extents[part]);
	}
}

struct reading {
	const struct extent *extents;
	size_t count, next[SEARCH_IMAGE_PARTS];
};

static bool fetch_chunk(void *reading, unsigned part, struct buf *chunk)
{
	struct reading *r = reading;
	while (r->next[part] < r->count) {
		const struct extent e = r->extents[r->next[part]++];
		if (e.part == part)
			return read_extent(e, chunk);
	}
	return false;
}

bool images_load(const struct image *image, struct search_index *engine)
{
	struct reading r = { (const void *)image->extents.data,
			     .count = image->extents.len / sizeof(struct extent) };
	return image->head.schema_hash == schema_hash(engine) &&
	       search_image_load(engine, (struct search_chunks){ fetch_chunk, &r, parts_run });
}

/* ---- the manifest ---- */

void images_put_manifest(const struct buf *manifest)
{
	struct file_head head = { .version = version() };
	if (target.fd >= 0 && append(manifest, &head.manifest))
		(void)write_at(&head, sizeof(head), 0);
}

bool images_get_manifest(struct buf *ret)
{
	struct file_head head;
	if (source.fd < 0 || pread(source.fd, &head, sizeof(head), 0) != (ssize_t)sizeof(head))
		return false;
	if (head.version == version() && read_extent(head.manifest, ret))
		return true;
	log_info("the saved indexes are incomplete or of another version; building them anew");
	return false;
}
