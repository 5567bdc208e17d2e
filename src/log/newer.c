#include "bulkhead/log/newer.h"

#include <fcntl.h>
#include <stddef.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/file.h"
#include "bulkhead/log/names.h"
#include "checkpoint-local.h"

/* Both return the file's version if it is newer than ours and its checksum holds, and else 0. */

static uint32_t newer_wal(int fd)
{
	struct wal_head head;

	if (pread(fd, &head, sizeof(head), 0) != sizeof(head) || !wal_head_is_whole(&head))
		return 0;
	return head.version > WAL_VERSION ? head.version : 0;
}

static uint32_t newer_checkpoint(int fd)
{
	struct checkpoint_head first;
	const struct block_head *head = &first.head;
	uint8_t *block;
	bool is_whole;

	if (pread(fd, &first, sizeof(first), 0) != sizeof(first) ||
	    first.begin.magic != CHECKPOINT_MAGIC || first.begin.version <= CHECKPOINT_VERSION ||
	    head->bytes > BLOCK_BYTES_MAX)
		return 0;
	block = mem_alloc((size_t)head->bytes + 1);
	is_whole = pread(fd, block, head->bytes, sizeof(*head)) == head->bytes &&
		   head->crc ==
			   crc32c(crc32c(0, &head->bytes, sizeof(head->bytes)), block, head->bytes);
	mem_free(block);
	return is_whole ? first.begin.version : 0;
}

/* A file that cannot be read is for recovery to report. */
static void refuse_file(int shard_fd, const char *dir, const char *shard, uint64_t number,
			const char *suffix)
{
	char name[LOG_NAME_BYTES];
	uint32_t version;
	int fd;

	log_file_name(name, number, suffix);
	fd = log_open_name(shard_fd, name, O_RDONLY | O_NONBLOCK);
	if (fd < 0)
		return;
	version = strcmp(suffix, LOG_SUFFIX) == 0 ? newer_wal(fd) : newer_checkpoint(fd);
	close(fd);
	if (version != 0)
		fatal(EX_CONFIG,
		      "%s/%s/%s was written by a newer release than " PACKAGE_VERSION
		      " (format version %u). The file is intact: start that release again, and see "
		      "UPGRADING.md for the way back",
		      dir, shard, name, version);
}

void log_refuse_newer(int dir_fd, const char *dir)
{
	const unsigned shards = log_count_shards(dir_fd);

	for (unsigned i = 0; i < shards; i++) {
		struct log_inventory there;
		char shard[LOG_NAME_BYTES];
		int fd;

		log_shard_dir(shard, i);
		fd = log_open_name(dir_fd, shard, O_RDONLY | O_DIRECTORY);
		if (fd < 0)
			continue;
		if (log_take_inventory(fd, UINT64_MAX, &there) == 0) {
			refuse_file(fd, dir, shard, there.checkpoint_last, CHECKPOINT_SUFFIX);
			/* The last file may be an empty spare. */
			refuse_file(fd, dir, shard, there.log_last - 1, LOG_SUFFIX);
			refuse_file(fd, dir, shard, there.log_last, LOG_SUFFIX);
		}
		close(fd);
	}
}
