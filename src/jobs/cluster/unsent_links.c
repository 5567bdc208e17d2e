/* Keeps the WAL of a node that is about to drop writes (ipc/unsent.h, tests/model/diverged.pml).
 *
 * Checkpoints and closed WAL files never change, so hard links keep them, at once and without
 * space. The open file would go on to get the replacement itself, so its durable part is copied.
 * That is little, because the worker has just been told to begin a new one.
 *
 * DIGESTS_NAME has the digest of each partition's last request. A node that crashes between two
 * replacements asks again for the remaining partitions, and would otherwise save their halves of
 * transactions a second time.
 *
 * Invariant: the directory has its name only when all of it is durable, and a digest is recorded
 * only after that.
 */
#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>
#include <sys/sendfile.h>

#include "bulkhead/base/io.h"
#include "bulkhead/ipc/unsent.h"
#include "bulkhead/log/file.h"
#include "bulkhead/mesh/unsent.h"

#include "jobs-local.h"

#define DIGESTS_NAME ".saved"

enum { DIRECTORY = O_RDONLY | O_DIRECTORY };

/* Returns a descriptor or a negative errno. The caller syncs the parent. */
static int make_directory(int parent, const char *name)
{
	if (mkdirat(parent, name, 0700) != 0 && errno != EEXIST)
		return -errno;
	return log_open_name(parent, name, DIRECTORY);
}

static int write_file(int dir, const char *name, const void *bytes, size_t len)
{
	const int fd = log_open_name(dir, name, O_WRONLY | O_CREAT);

	return fd < 0 ? fd : io_sync_and_close(fd, io_write_all(fd, bytes, len));
}

/* ---- the files of a shard ---- */

/* Copies at most `bytes`. A WAL file loses its mark, which may name frames beyond those. */
static int copy_file(int from_dir, int to_dir, const char *name, uint64_t bytes)
{
	const int from = log_open_name(from_dir, name, O_RDONLY);
	const int to = from < 0 ? from : log_open_name(to_dir, name, O_WRONLY | O_CREAT | O_EXCL);
	int err = MIN(to, 0);
	ssize_t n = 1;

	for (uint64_t done = 0; err == 0 && done < bytes && n > 0; done += (uint64_t)n) {
		n = TEMP_FAILURE_RETRY(sendfile(to, from, NULL, MIN(bytes - done, INT32_MAX)));
		err = n < 0 ? -errno : 0;
	}
	if (err == 0 && bytes != UINT64_MAX)
		err = wal_write_mark(&wal_disk, &(struct wal_file){ .fd = to }, 0, 0);
	if (from >= 0)
		close(from);
	return to < 0 ? err : io_sync_and_close(to, err);
}

/* The WAL may be on another file system, or on one without hard links. */
static int link_file(int from_dir, int to_dir, uint64_t number, const char *suffix)
{
	char name[LOG_NAME_BYTES];

	log_file_name(name, number, suffix);
	if (linkat(from_dir, name, to_dir, name, 0) == 0)
		return 0;
	if (errno != EXDEV && errno != EPERM && errno != EOPNOTSUPP)
		return -errno;
	return copy_file(from_dir, to_dir, name, UINT64_MAX);
}

/* Finds the last file that has been begun. Those after it are spares. */
static int find_open_file(int dir, const struct log_inventory *there, struct wal_file *ret)
{
	for (uint64_t number = there->log_last; number >= MAX(there->log_first, 1); number--) {
		struct wal_head head = { 0 };
		uint64_t got;
		const int fd = log_open_file(dir, number, O_RDONLY);
		const int err =
			fd < 0 ? fd : wal_read_all(&wal_disk, fd, &head, sizeof(head), 0, &got);

		if (fd >= 0)
			close(fd);
		*ret = (struct wal_file){ -1, number, head.begin };
		if (err != 0 || wal_head_is_whole(&head))
			return err;
	}
	return -ENOENT;
}

/* A checkpoint is installed only when the WAL is durable up to its cut, so `durable_lsn` is not
 * below that. */
static int link_files(int from, int to, uint64_t durable_lsn)
{
	char name[LOG_NAME_BYTES];
	struct log_inventory there;
	struct wal_file open_file;
	int err = log_take_inventory(from, UINT64_MAX, &there);

	if (err != 0 || (err = find_open_file(from, &there, &open_file)) != 0)
		return err;
	if (there.checkpoint_last != 0)
		err = link_file(from, to, there.checkpoint_last, CHECKPOINT_SUFFIX);
	for (uint64_t number = MAX(there.checkpoint_last, there.log_first);
	     number < open_file.number && err == 0; number++)
		err = link_file(from, to, number, LOG_SUFFIX);
	if (err != 0)
		return err;
	log_file_name(name, open_file.number, LOG_SUFFIX);
	return copy_file(from, to, name,
			 (uint64_t)wal_offset(&open_file, MAX(durable_lsn, open_file.begin)));
}

static int link_shard(const struct unsent_links *links, int new_dir, unsigned shard)
{
	char name[LOG_NAME_BYTES];

	log_shard_dir(name, shard);
	const int from = log_open_name(links->dir_fd, name, DIRECTORY);

	if (from < 0)
		return from;
	const int to = make_directory(new_dir, name);
	const int err =
		to < 0 ? to
		       : io_sync_and_close(to, link_files(from, to, links->durable_lsn[shard]));

	close(from);
	return err;
}

/* ---- the directory ---- */

static int fill(const struct unsent_links *links, int new_dir, const struct buf *request)
{
	const int wal = make_directory(new_dir, LOG_DIR);
	int err = 0;

	if (wal < 0)
		return wal;
	for (unsigned i = 0; i < links->shards && err == 0; i++)
		err = link_shard(links, new_dir, i);
	err = io_sync_and_close(wal, err);
	return err != 0 ? err
			: write_file(new_dir, UNSENT_REQUEST_NAME, request->data, request->len);
}

static bool is_taken(int dir, const char *name)
{
	char file[LOG_NAME_BYTES + sizeof(UNSENT_SUFFIX)];

	snprintf(file, sizeof(file), "%s" UNSENT_SUFFIX, name);
	return faccessat(dir, name, F_OK, 0) == 0 || faccessat(dir, file, F_OK, 0) == 0;
}

static int make_links(struct unsent_links *links, int dir, uint64_t epoch,
		      const struct buf *request)
{
	char name[LOG_NAME_BYTES], new_name[LOG_NAME_BYTES + sizeof(".new")];

	snprintf(name, sizeof(name), "%" PRIu64, epoch);
	for (unsigned n = 2; is_taken(dir, name); n++)
		snprintf(name, sizeof(name), "%" PRIu64 "-%u", epoch, n);
	snprintf(new_name, sizeof(new_name), "%s.new", name);
	int err = log_remove_tree(dir, new_name);
	const int new_dir = err != 0 ? err : make_directory(dir, new_name);

	err = new_dir < 0 ? new_dir : io_sync_and_close(new_dir, fill(links, new_dir, request));
	if (err == 0 && renameat(dir, new_name, dir, name) != 0)
		err = -errno;
	if (err != 0) {
		(void)log_remove_tree(dir, new_name);
		return err;
	}
	memcpy(links->name, name, sizeof(name));
	return fsync(dir) == 0 && fsync(links->dir_fd) == 0 ? 0 : -errno;
}

/* ---- the digests ---- */

static void read_digests(int dir, uint64_t digest[BH_PARTITIONS])
{
	const int fd = log_open_name(dir, DIGESTS_NAME, O_RDONLY);
	uint64_t got;

	if (fd < 0)
		return;
	(void)wal_read_all(&wal_disk, fd, digest, BH_PARTITIONS * sizeof(*digest), 0, &got);
	close(fd);
}

/* The file is overwritten in place. A digest that is lost or torn only has writes saved twice. */
static int link_unsaved(struct unsent_links *links, int dir)
{
	struct wire in = wire_of(slice_of_buf(&links->request));
	uint64_t digest[BH_PARTITIONS] = { 0 };
	struct buf unsaved = { 0 };
	const uint64_t epoch = wire_varint(&in);
	bool has_news = false;

	read_digests(dir, digest);
	wire_put_varint(&unsaved, epoch);
	for (struct unsent_entry e; unsent_entry_next(&in, &e);) {
		if (e.digest != 0 && e.digest == digest[e.partition])
			continue;
		unsent_entry_put(&unsaved, &e);
		digest[e.partition] = e.digest;
		has_news = true;
	}
	const int err = in.is_bad  ? -EBADMSG
			: has_news ? make_links(links, dir, epoch, &unsaved)
				   : 0;

	buf_free(&unsaved);
	if (err == 0 && has_news)
		(void)write_file(dir, DIGESTS_NAME, digest, sizeof(digest));
	return err;
}

int unsent_links_make(struct unsent_links *links)
{
	if (mkdirat(links->dir_fd, UNSENT_DIR, 0700) != 0 && errno != EEXIST)
		return -errno;
	const int dir = openat(links->dir_fd, UNSENT_DIR, DIRECTORY | O_CLOEXEC);

	return dir < 0 ? -errno : io_sync_and_close(dir, link_unsaved(links, dir));
}
