#include "bulkhead/log/rule.h"

#include <fcntl.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/file.h"
#include "bulkhead/log/names.h"
#include "checkpoint-local.h"

static bool use_text(int fd, off_t at, size_t len, uint32_t crc)
{
	char text[COLOCATE_TEXT_SIZE];
	struct colocate_rule rule;
	if (len >= sizeof(text) || pread(fd, text, len, at) != (ssize_t)len ||
	    crc32c(0, text, len) != crc || !colocate_parse(text, len, &rule, NULL))
		return false;
	colocate_use(rule.text);
	return true;
}

static bool use_rule_of_segment(int fd)
{
	struct wal_head head;
	return pread(fd, &head, sizeof(head), 0) == sizeof(head) && wal_head_is_whole(&head) &&
	       use_text(fd, WAL_RULE_AT, head.rule_len, head.rule_crc);
}

bool wal_use_rule_of_checkpoint(int fd)
{
	struct checkpoint_head first;
	return pread(fd, &first, sizeof(first), 0) == sizeof(first) &&
	       first.begin.magic == CHECKPOINT_MAGIC && first.note.bytes >= sizeof(first.begin) &&
	       use_text(fd, sizeof(first), first.note.bytes - sizeof(first.begin),
			first.begin.rule_crc);
}

static bool use_file(int shard_fd, uint64_t number, const char *suffix, bool (*use)(int fd))
{
	char name[LOG_NAME_BYTES];
	log_file_name(name, number, suffix);
	const int fd = log_open_name(shard_fd, name, O_RDONLY | O_NONBLOCK);
	if (fd < 0)
		return false;
	const bool is_found = use(fd);
	close(fd);
	return is_found;
}

bool wal_use_rule_of_shard(int shard_fd)
{
	enum { FILES_MAX = 1024 }; /* a stray file may have any number */
	struct log_inventory there;
	if (log_take_inventory(shard_fd, UINT64_MAX, &there) != 0)
		return false;
	for (uint64_t i = 0; i <= there.log_last - there.log_first && i < FILES_MAX; i++) {
		if (use_file(shard_fd, there.log_last - i, LOG_SUFFIX, use_rule_of_segment))
			return true;
	}
	return use_file(shard_fd, there.checkpoint_last, CHECKPOINT_SUFFIX,
			wal_use_rule_of_checkpoint);
}

bool wal_use_rule(int dir_fd)
{
	const unsigned shards = log_count_shards(dir_fd);
	char value[COLOCATE_TEXT_SIZE] = "", name[LOG_NAME_BYTES];
	for (unsigned i = 0; i < shards; i++) {
		log_shard_dir(name, i);
		const int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (fd < 0)
			continue;
		const bool is_found = wal_use_rule_of_shard(fd);
		close(fd);
		if (!is_found)
			continue;
		if (value[0] != '\0' && strcmp(value, colocate_current.value) != 0)
			fatal(EX_CONFIG,
			      "%s was written with colocate '%s', but the shards before it with "
			      "'%s'; restore all shards from the same backup",
			      name, colocate_current.value, value);
		memcpy(value, colocate_current.value, sizeof(value));
	}
	return value[0] != '\0';
}
