/* The escrow's file; see the header. */
#include "bulkhead/log/escrow.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/file.h"
#include "bulkhead/log/names.h"

#define ESCROW_MAGIC 0x3163736570484275ull
#define NEW_NAME ESCROW_NAME ".new"

void escrow_add(struct escrow *e, const struct escrow_part *part, const void *commands)
{
	BH_ASSERT(part->shard < BH_SHARDS_MAX && part->key > e->head.owed[part->shard]);
	e->head.owed[part->shard] = part->key;
	buf_append(&e->parts, part, sizeof(*part));
	buf_append(&e->parts, commands, part->bytes);
}

const void *escrow_next(const struct escrow *e, unsigned shard, uint64_t after, size_t *at,
			struct escrow_part *ret)
{
	while (e->parts.len - *at >= sizeof(*ret) && !FAULT_BREAKS("escrow.redo")) {
		memcpy(ret, e->parts.data + *at, sizeof(*ret));
		size_t begin = *at + sizeof(*ret);
		if (ret->bytes > e->parts.len - begin)
			break;
		*at = begin + ret->bytes;
		if (ret->shard == shard && (ret->key > after || FAULT_BREAKS("escrow.once")))
			return e->parts.data + begin;
	}
	return NULL;
}

void escrow_spare(const struct escrow *e, unsigned shard, struct wal_found *found)
{
	size_t left = 0;
	for (size_t i = 0; i < found->count; i++) {
		const struct log_part *part = &found->part[i];
		/* A batch that the shard had begun gets its end from the escrow. */
		const uint64_t kept =
			part->key > found->last_key ? e->head.owed[shard] : e->head.kept[shard];
		if (part->key > kept || FAULT_BREAKS("escrow.kept"))
			found->part[left++] = *part;
	}
	found->count = left;
	if (!FAULT_BREAKS("escrow.kept"))
		found->floor =
			wal_point_max(found->floor, (struct log_point){ e->head.kept[shard], 0 });
}

static uint32_t head_crc(const struct escrow_head *head)
{
	return crc32c(0, head, offsetof(struct escrow_head, crc));
}

static uint32_t parts_crc(const struct escrow *e)
{
	return e->parts.len > 0 ? crc32c(0, e->parts.data, e->parts.len) : 0;
}

static int write_file(struct escrow *e, int fd)
{
	e->head.magic = ESCROW_MAGIC;
	e->head.bytes = e->parts.len;
	e->head.parts_crc = parts_crc(e);
	e->head.crc = head_crc(&e->head);
	int err = wal_write_all(&wal_disk, fd, &e->head, sizeof(e->head), 0);
	if (err == 0)
		err = wal_write_all(&wal_disk, fd, e->parts.data, e->parts.len, sizeof(e->head));
	return err == 0 && fdatasync(fd) != 0 ? -errno : err;
}

int escrow_save(struct escrow *e, int dir_fd)
{
	(void)unlinkat(dir_fd, NEW_NAME, 0);
	int fd = openat(dir_fd, NEW_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	int err = write_file(e, fd);
	close(fd);
	if (err == 0 && renameat(dir_fd, NEW_NAME, dir_fd, ESCROW_NAME) != 0)
		err = -errno;
	if (err != 0)
		(void)unlinkat(dir_fd, NEW_NAME, 0); /* the logs may need its room */
	else if (!FAULT_BREAKS("escrow.directory") && fsync(dir_fd) != 0)
		err = -errno;
	return err;
}

static int read_file(int fd, bool with_parts, struct escrow *e)
{
	struct escrow_head *head = &e->head;
	struct stat st;
	uint64_t got = 0;
	if (fstat(fd, &st) != 0)
		return -errno;
	int err = wal_read_all(&wal_disk, fd, head, sizeof(*head), 0, &got);
	if (err != 0)
		return err;
	if (got != sizeof(*head) || head->magic != ESCROW_MAGIC || head->crc != head_crc(head) ||
	    head->bytes != (uint64_t)st.st_size - sizeof(*head))
		return -EBADMSG;
	if (!with_parts)
		return 0;
	buf_reserve(&e->parts, head->bytes);
	err = wal_read_all(&wal_disk, fd, e->parts.data, head->bytes, sizeof(*head), &got);
	if (err != 0)
		return err;
	e->parts.len = got;
	return got == head->bytes && parts_crc(e) == head->parts_crc ? 0 : -EBADMSG;
}

int escrow_read(int fd, bool with_parts, struct escrow *ret)
{
	struct escrow e = { 0 };
	*ret = e;
	if (fd < 0)
		return fd == -ENOENT ? 0 : fd;
	int err = read_file(fd, with_parts, &e);
	close(fd);
	if (err == 0)
		*ret = e;
	else
		buf_free(&e.parts);
	return err;
}
