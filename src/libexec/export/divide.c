/* Another number of shards: each of the new ones loads its partitions from the files of the old
 * ones and writes a checkpoint, behind which its log will begin. One shard is loaded at a time.
 * With another placement rule, keys can move between any two, so all are.
 *
 * A shard can hold most of the data, and a restart under systemd keeps the old shards in memory
 * meanwhile. So unless the data is small, it is loaded into a mapped temporary file (ADR 137). */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/relocate.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/split.h"
#include "bulkhead/store/replicated.h"
#include "export-local.h"

enum { STEP_BYTES = 256 << 10, FIRST_FILE = 1 };

void divide_limit_memory(const char *dir, uint64_t file_bytes, uint64_t memory)
{
	if (file_bytes * MEMORY_PER_BYTE <= memory)
		return;
	temp_open(dir, file_bytes * MEMORY_PER_BYTE, UINT64_MAX);
	if (temp_is_on_disk())
		temp_heap_install(memory);
	else
		log_warn(
			"no disk has room for temporary files, so the data is rewritten in memory");
}

static void load(struct copy *c, const struct source *sources, unsigned n, unsigned shard,
		 unsigned shards)
{
	const struct shard_range overlap = split_overlap(shard, shards, n);
	uint64_t bytes = 0;
	for (unsigned i = 0; i < n; i++)
		bytes += source_bytes(&sources[i]);
	copy_begin_large(c, shard, bytes);
	for (unsigned i = overlap.first; i <= overlap.last; i++) {
		const struct partition_range share = split_share(i, n, shard, shards);
		copy_add(c, &sources[i], share.first, share.end - 1);
	}
}

static int write_checkpoint(struct shard *sh, unsigned shard, unsigned shards, int fd)
{
	struct buf out = { 0 };
	struct checkpoint *c = checkpoint_begin_share(sh, shard, shards);
	enum checkpoint_state state = CHECKPOINT_GOES_ON;
	int err = 0;
	while (state == CHECKPOINT_GOES_ON && err == 0) {
		state = checkpoint_step(c, WAL_FIRST_POSITION, CHECKPOINT_FOLLOW_BYTES, STEP_BYTES,
					&out);
		err = io_write_all(fd, out.data, out.len);
		buf_clear(&out);
	}
	checkpoint_end(c);
	buf_free(&out);
	return err;
}

static int create_file(int dir, const char *suffix)
{
	char name[LOG_NAME_BYTES];
	log_file_name(name, FIRST_FILE, suffix);
	int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	return fd >= 0 ? fd : -errno;
}

/* Without frames; but its position tells a start that a checkpoint has to be there. */
static int write_log(int dir, unsigned shard, unsigned shards)
{
	const struct wal_file f = { .fd = create_file(dir, LOG_SUFFIX),
				    .number = FIRST_FILE,
				    .begin = WAL_FIRST_POSITION };
	if (f.fd < 0)
		return f.fd;
	const int err = wal_write_rule(&wal_disk, &f);
	return io_sync_and_close(f.fd,
				 err != 0 ? err : wal_write_head(&wal_disk, &f, shard, shards));
}

int divide_create_files(int new_dir, unsigned shard, unsigned shards)
{
	char name[LOG_NAME_BYTES];
	snprintf(name, sizeof(name), "shard-%u", shard);
	int dir = openat(new_dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir < 0)
		return -errno;
	const int fd = create_file(dir, CHECKPOINT_SUFFIX);
	const int err = io_sync_and_close(dir, fd < 0 ? fd : write_log(dir, shard, shards));
	if (err != 0 && fd >= 0)
		close(fd);
	return err != 0 ? err : fd;
}

static int write_shard(struct shard *sh, unsigned shard, unsigned shards, int new_dir)
{
	const int fd = divide_create_files(new_dir, shard, shards);
	return fd < 0 ? fd : io_sync_and_close(fd, write_checkpoint(sh, shard, shards, fd));
}

static _Noreturn void give_up(int dir_fd, int err)
{
	(void)log_remove_new_dir(dir_fd);
	fatal(EX_CANTCREAT, "cannot write the resharded WALs: %s", strerror(-err));
}

/* What cannot work in the end is not begun. */
static void check_place(int dir_fd)
{
	const char *refusal = log_exchange_refusal(dir_fd);
	if (refusal != NULL)
		fatal(EX_CONFIG, "cannot reshard: %s", refusal);
}

/* Replaces the old files, unless writing the new ones has failed with `err`. */
static void install(int dir_fd, int err)
{
	if (err == 0)
		err = log_exchange_new_dir(dir_fd);
	if (err != 0)
		give_up(dir_fd, err);
	if (fsync(dir_fd) != 0)
		fatal(EX_IOERR, "cannot sync the data directory: %m");
	err = log_remove_new_dir(dir_fd); /* the old ones */
	if (err != 0)
		log_warn(LOG_NEW_DIR " cannot be removed: %s", strerror(-err));
}

void divide(int dir_fd, const struct source *sources, unsigned n, unsigned shards,
	    void (*prepare)(struct shard *sh))
{
	static struct copy copy;
	uint64_t begun_ms = clock_mono_ms(), keys = 0;
	check_place(dir_fd);
	int new_dir = log_make_new_dir(dir_fd, shards), err = new_dir < 0 ? new_dir : 0;
	for (unsigned i = 0; i < shards && err == 0; i++) {
		load(&copy, sources, n, i, shards);
		if (prepare != NULL)
			prepare(&copy.sh);
		keys += shardpage_sum(copy.sh.page, copy.sh.page->keys);
		err = write_shard(&copy.sh, i, shards, new_dir);
		copy_end(&copy);
	}
	install(dir_fd, err);
	log_info("resharded %" PRIu64 " keys from %u to %u shards in %" PRIu64 " ms", keys, n,
		 shards, clock_mono_ms() - begun_ms);
}

void divide_by_rule(int dir_fd, const struct source *sources, unsigned n, unsigned shards,
		    const char *rule, unsigned origin)
{
	static struct copy all;
	struct colocate_rule parsed;
	char reason[COLOCATE_REASON_SIZE];
	uint64_t begun_ms = clock_mono_ms(), moved = 0;
	if (!colocate_parse(rule, strlen(rule), &parsed, reason))
		fatal(EX_USAGE, "--colocate: %s", reason);
	check_place(dir_fd);
	load(&all, sources, n, 0, 1);
	if (origin == 0 && replicated_membership(&all.sh) != 0)
		fatal(EX_CONFIG, "the data belongs to a cluster member; set its node-id");
	colocate_use(rule);
	const enum refusal refusal = relocate_keys(&all.sh, origin, &moved);
	if (refusal != REFUSAL_NONE)
		fatal(EX_DATAERR, "cannot move the keys: %s", refusal_text(refusal));
	int new_dir = log_make_new_dir(dir_fd, shards), err = new_dir < 0 ? new_dir : 0;
	for (unsigned i = 0; i < shards && err == 0; i++)
		err = write_shard(&all.sh, i, shards, new_dir);
	install(dir_fd, err);
	log_info("moved %" PRIu64 " of %" PRIu64 " keys to other partitions in %" PRIu64 " ms",
		 moved, shardpage_sum(all.sh.page, all.sh.page->keys), clock_mono_ms() - begun_ms);
	copy_end(&all);
}
