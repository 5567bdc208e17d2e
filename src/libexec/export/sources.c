#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/rule.h"
#include "export-local.h"

static _Noreturn void refuse(const struct source *s, uint64_t number, const char *suffix,
			     const char *why)
{
	fatal(EX_DATAERR, LOG_DIR "/shard-%u/%012" PRIu64 "%s %s", s->shard, number, suffix, why);
}

static int must_open(const struct source *s, uint64_t number, const char *suffix)
{
	char name[LOG_NAME_BYTES];
	log_file_name(name, number, suffix);
	int fd = openat(s->dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY);
	if (fd < 0)
		fatal(EX_NOINPUT, "cannot open " LOG_DIR "/shard-%u/%s: %m", s->shard, name);
	return fd;
}

static struct log_inventory must_list(const struct source *s)
{
	struct log_inventory there;
	int err = log_take_inventory(s->dir, UINT64_MAX, &there);
	if (err != 0)
		fatal(EX_NOINPUT, "cannot read " LOG_DIR "/shard-%u: %s", s->shard, strerror(-err));
	return there;
}

void source_open(struct source *s, int dir_fd, unsigned shard, bool is_running)
{
	char name[LOG_NAME_BYTES];
	*s = (struct source){
		.shard = shard, .is_running = is_running, .file.fd = -1, .limit = UINT64_MAX
	};
	log_shard_dir(name, shard);
	s->dir = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	if (s->dir < 0)
		fatal(EX_NOINPUT, "cannot open %s: %m", name);
	/* A worker that outlived its supervisor still writes the log's end. */
	if (!is_running && flock(s->dir, LOCK_EX) != 0)
		fatal(EX_OSERR, "cannot lock %s: %m", name);
	s->checkpoint = must_list(s).checkpoint_last;
	if (s->checkpoint == 0)
		return;
	int err = checkpoint_file_init(&s->file, &wal_disk,
				       must_open(s, s->checkpoint, CHECKPOINT_SUFFIX));
	if (err != 0)
		refuse(s, s->checkpoint, CHECKPOINT_SUFFIX, strerror(-err));
	if (!checkpoint_peek(&s->file, &s->facts))
		refuse(s, s->checkpoint, CHECKPOINT_SUFFIX, "is corrupt: it is truncated");
}

void source_open_snapshot(struct source *s, unsigned shard)
{
	static struct control_message msg;
	*s = (struct source){ .shard = shard, .is_snapshot = true };
	if (control_recv(EXPORT_HOLD_FD, &msg) != 1 || msg.head.type != CONTROL_SNAPSHOT)
		fatal(EX_NOINPUT, "the snapshot of shard %u was not passed by bulkheadd", shard);
	int err = checkpoint_file_init(&s->file, &wal_disk, msg.fd);
	if (err != 0)
		fatal(EX_NOINPUT, "cannot read the snapshot of shard %u: %s", shard,
		      strerror(-err));
	(void)wal_use_rule_of_checkpoint(msg.fd);
}

static int open_again(void *arg, uint64_t number)
{
	const struct source *s = arg;
	int fd = fcntl(s->log[number - s->files.first], F_DUPFD_CLOEXEC, 0);
	return fd < 0 ? -errno : fd;
}

void source_open_log(struct source *s)
{
	struct log_inventory there = must_list(s);
	s->files = (struct wal_files){
		.io = &wal_disk,
		.shard = s->shard,
		.first = s->checkpoint != 0 ? s->checkpoint : there.log_first,
		.last = there.log_last,
		.base = s->facts.cut,
		.operation = s->facts.operation,
		.open = open_again,
		.arg = s,
	};
	if (s->files.first == 0)
		s->files.first = 1; /* there is none */
	size_t n = s->files.last >= s->files.first ? s->files.last - s->files.first + 1 : 0;
	s->log = mem_calloc(n + 1, sizeof(*s->log));
	for (size_t i = 0; i < n; i++) {
		struct stat st = { 0 };
		s->log[i] = must_open(s, s->files.first + i, LOG_SUFFIX);
		(void)fstat(s->log[i], &st);
		s->log_bytes += (uint64_t)st.st_size;
	}
	wal_find_segments(&s->files, &s->index);
	if (!s->is_running)
		source_add_mirror(s);
	(void)flock(s->dir, LOCK_UN); /* what is open stays readable */
	if (s->index.end.verdict != WAL_WHOLE)
		source_check_end(s, &s->index.end, NULL);
	if (s->index.count > 0 ? s->index.segment[0].begin > s->files.base : s->files.base > 0)
		fatal(EX_DATAERR, "the oldest WAL files of shard %u are missing", s->shard);
}

uint64_t source_bytes(const struct source *s)
{
	return s->file.size + s->log_bytes + s->redone.len;
}

void source_check_end(const struct source *s, const struct wal_end *end, const char *why)
{
	bool is_short = s->limit != UINT64_MAX && end->lsn != s->limit;
	if (end->verdict == WAL_NO_DISK)
		refuse(s, end->number, LOG_SUFFIX, strerror(end->error));
	if (end->verdict == WAL_DAMAGED || end->verdict == WAL_REFUSED || is_short)
		fatal(EX_DATAERR,
		      LOG_DIR "/shard-%u/%012" PRIu64 ".log is corrupt at offset %" PRIu64 ": %s",
		      s->shard, end->number, end->offset,
		      why ? why : "checksum mismatch or missing data");
}
