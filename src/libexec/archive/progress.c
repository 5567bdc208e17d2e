/* The file has a fixed slot per shard: a head, then one byte per checkpoint piece. Only the same
 * machine reads it again, and one that is not understood only costs the resumption. */
#include "archive-local.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/log/names.h"

enum { SLOT_BYTES = 64 << 10, PIECES_AT = 512, PIECES_MAX = SLOT_BYTES - PIECES_AT };

struct slot_head {
	char checkpoint[OBJECT_NAME_MAX]; /* the name of its first piece, which is unique */
	struct wal_progress wal;
};

#define PROGRESS_NAME "restore-progress"

static off_t slot_at(unsigned shard)
{
	return (off_t)shard * SLOT_BYTES;
}

static void name_source(char name[OBJECT_NAME_MAX], const struct archived_checkpoint *c)
{
	memset(name, 0, OBJECT_NAME_MAX);
	if (c)
		name_checkpoint(name, c, 0);
	else
		snprintf(name, OBJECT_NAME_MAX, "none");
}

static bool open_existing(int dir_fd, unsigned shards, int *ret_new_dir, int *ret_fd)
{
	int dir = openat(dir_fd, LOG_NEW_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	int fd = dir < 0 ? -1 : openat(dir, PROGRESS_NAME, O_RDWR | O_CLOEXEC | O_NOFOLLOW);

	if (fd >= 0 && lseek(fd, 0, SEEK_END) == slot_at(shards)) {
		*ret_new_dir = dir;
		*ret_fd = fd;
		return true;
	}
	if (fd >= 0)
		close(fd);
	if (dir >= 0)
		close(dir);
	return false;
}

int progress_open(int dir_fd, unsigned shards, int *ret_new_dir, int *ret_fd)
{
	int dir, fd, err;

	if (open_existing(dir_fd, shards, ret_new_dir, ret_fd))
		return 0;
	dir = log_make_new_dir(dir_fd, shards);
	if (dir < 0)
		return dir;
	fd = openat(dir, PROGRESS_NAME, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd >= 0 && ftruncate(fd, slot_at(shards)) == 0) {
		*ret_new_dir = dir;
		*ret_fd = fd;
		return 0;
	}
	err = -errno;
	if (fd >= 0)
		close(fd);
	close(dir);
	return err;
}

int progress_remove(int new_dir, int fd)
{
	close(fd);
	return unlinkat(new_dir, PROGRESS_NAME, 0) == 0 && fsync(new_dir) == 0 ? 0 : -errno;
}

/* Two histories never share a session. */
static bool has_wal(const struct history *h, unsigned shard, const struct wal_progress *wal)
{
	for (size_t i = 0; i < h->logs; i++) {
		const struct archived_log *log = &h->log[i];

		if (log->shard == shard && log->from < wal->lsn && wal->lsn <= log->to &&
		    strncmp(log->session, wal->session, SESSION_BYTES) == 0)
			return true;
	}
	return false;
}

bool progress_can_resume(int fd, const struct history *h, unsigned shard,
			 const struct archived_checkpoint *c, uint64_t *ret_lsn)
{
	char wanted[OBJECT_NAME_MAX];
	struct slot_head head;

	name_source(wanted, c);
	if (pread(fd, &head, sizeof(head), slot_at(shard)) != sizeof(head) ||
	    memcmp(head.checkpoint, wanted, sizeof(wanted)) != 0 ||
	    (head.wal.lsn != 0 && !has_wal(h, shard, &head.wal)))
		return false;
	*ret_lsn = head.wal.lsn;
	return true;
}

int progress_reset(int fd, unsigned shard, const struct archived_checkpoint *c)
{
	static const char empty[SLOT_BYTES];
	char name[OBJECT_NAME_MAX];
	int err = wal_write_all(&wal_disk, fd, empty, sizeof(empty), slot_at(shard));

	if (err == 0 && fdatasync(fd) != 0)
		err = -errno;
	name_source(name, c);
	return err != 0 ? err : wal_write_all(&wal_disk, fd, name, sizeof(name), slot_at(shard));
}

/* Pieces beyond PIECES_MAX, about 1 TiB of a shard, are fetched again. */
bool progress_has_piece(int fd, unsigned shard, uint64_t n)
{
	char is_done = 0;

	return n < PIECES_MAX &&
	       pread(fd, &is_done, 1, slot_at(shard) + PIECES_AT + (off_t)n) == 1 && is_done;
}

int progress_add_piece(int fd, unsigned shard, uint64_t n)
{
	if (n >= PIECES_MAX)
		return 0;
	return wal_write_all(&wal_disk, fd, "\1", 1, slot_at(shard) + PIECES_AT + (off_t)n);
}

int progress_set_wal(int fd, unsigned shard, const struct wal_progress *wal)
{
	return wal_write_all(&wal_disk, fd, wal, sizeof(*wal),
			     slot_at(shard) + (off_t)offsetof(struct slot_head, wal));
}
