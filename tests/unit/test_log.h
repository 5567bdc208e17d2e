/* A disk for tests of the log: it takes short writes, runs full, fails, and forgets what was not
 * synced. After a sync that failed it believes what it has not written to be clean, as Linux does.
 *
 * The power may fail at any of its steps: sim_fail_power_at(). Then the disk keeps what was synced,
 * and of the rest whatever it happened to have written: any sectors, and of each directory's
 * changes the first ones, as a journal has them. The test goes on unharmed until it looks for the
 * power, and calls sim_power_back().
 */
#ifndef BULKHEAD_TESTS_UNIT_TEST_LOG_H
#define BULKHEAD_TESTS_UNIT_TEST_LOG_H

#include <check.h>
#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/log/file.h"
#include "bulkhead/log/reader.h"

enum {
	SIM_FILES_MAX = 1024,
	SIM_FILE_BYTES = 1 << 21,
	SIM_SECTOR = 512,
	SIM_SECTORS = SIM_FILE_BYTES / SIM_SECTOR,
	SIM_FD = 1000,
	SIM_DIRECTORY_FD = 900, /* + shard */
};

/* In its shard's directory. */
struct sim_name {
	enum sim_kind { SIM_REMOVED, SIM_LOG, SIM_CHECKPOINT, SIM_NEW_CHECKPOINT } kind;
	uint64_t number;
};

struct sim_file {
	uint32_t shard;
	struct sim_name name, disk_name;
	uint64_t size, disk_size;
	bool is_emptied; /* not on the disk yet */
	bool is_dirty[SIM_SECTORS];
	uint8_t now[SIM_FILE_BYTES], disk[SIM_FILE_BYTES];
};

/* Of a directory; not on the disk yet. */
struct sim_change {
	struct sim_file *file;
	struct sim_name before;
	bool is_first_half; /* the next one happens at the same time */
	bool is_removal;
};

static struct {
	struct sim_file *file[SIM_FILES_MAX];
	unsigned count;
	uint64_t seed;
	struct rng rng;
	struct sim_change change[SIM_FILES_MAX];
	unsigned changes;
	unsigned short_writes, full, write_errors, sync_errors; /* per thousand */
	uint64_t steps, fails_at;                               /* 0: it does not */
	unsigned reads;
	bool is_off;
	void (*on_off)(void);
} sim;

static inline bool sim_happens(unsigned per_thousand)
{
	return per_thousand > 0 && rng_below(&sim.rng, 1000) < per_thousand;
}

static inline struct sim_file *sim_of(int fd)
{
	ck_assert_int_ge(fd, SIM_FD);
	ck_assert_int_lt(fd, SIM_FD + (int)sim.count);
	return sim.file[fd - SIM_FD];
}

/* ---- power ---- */

static inline void sim_write_sector(struct sim_file *f, unsigned sector)
{
	uint64_t begin = (uint64_t)sector * SIM_SECTOR, end = begin + SIM_SECTOR;
	memcpy(f->disk + begin, f->now + begin, SIM_SECTOR);
	if (end > f->size)
		end = f->size;
	if (f->disk_size < end)
		f->disk_size = end;
}

/* Some of what is dirty, or all of it, reaches the disk. */
static inline void sim_write_back(struct sim_file *f, bool all)
{
	if (f->is_emptied && !all && rng_below(&sim.rng, 2)) {
		memset(f->is_dirty, 0, sizeof(f->is_dirty));
		return;
	}
	if (f->is_emptied) {
		memset(f->disk, 0, f->disk_size);
		f->disk_size = 0;
		f->is_emptied = false;
	}
	for (unsigned s = 0; s * SIM_SECTOR < f->size; s++) {
		if (f->is_dirty[s] && (all || rng_below(&sim.rng, 2)))
			sim_write_sector(f, s);
		f->is_dirty[s] = false;
	}
}

/* Then what had it before is gone: a directory has each name once. */
static inline bool sim_is_taken(const struct sim_file *f, const struct sim_name *name)
{
	for (unsigned i = 0; i < sim.count; i++) {
		const struct sim_file *other = sim.file[i];
		if (other != f && other->shard == f->shard && other->disk_name.kind == name->kind &&
		    other->disk_name.number == name->number)
			return true;
	}
	return false;
}

/* The last changes of each directory are lost. To be hard on who relies on it, a removal may be on
 * the disk before what came before it. */
static inline void sim_lose_names(void)
{
	uint64_t kept = 0;
	for (unsigned i = 0; i < sim.count; i++)
		sim.file[i]->disk_name = sim.file[i]->name;
	for (unsigned i = sim.changes; i-- > 0;) {
		const struct sim_change *c = &sim.change[i];
		if (c->is_removal && (rng_below(&sim.rng, 2) || sim_is_taken(c->file, &c->before)))
			continue;
		if (!c->is_first_half && !c->is_removal && rng_below(&sim.rng, 2))
			kept |= 1ull << c->file->shard;
		if (c->is_removal || !(kept >> c->file->shard & 1))
			c->file->disk_name = c->before;
	}
}

static inline void sim_fail_power(void)
{
	if (sim.is_off)
		return;
	for (unsigned i = 0; i < sim.count; i++)
		sim_write_back(sim.file[i], false);
	sim_lose_names();
	sim.is_off = true;
	if (sim.on_off)
		sim.on_off();
}

/* At the so many-th step from now; 0: never. */
static inline void sim_fail_power_at(uint64_t step)
{
	sim.fails_at = step > 0 ? sim.steps + step : 0;
}

static inline void sim_power_back(void)
{
	ck_assert(sim.is_off);
	for (unsigned i = 0; i < sim.count; i++) {
		struct sim_file *f = sim.file[i];
		uint64_t used = f->size > f->disk_size ? f->size : f->disk_size;
		memcpy(f->now, f->disk, used);
		memset(f->is_dirty, 0, sizeof(f->is_dirty));
		f->is_emptied = false;
		f->size = f->disk_size;
		f->name = f->disk_name;
	}
	sim.changes = 0;
	sim.is_off = false;
}

static inline void sim_step(void)
{
	if (++sim.steps == sim.fails_at)
		sim_fail_power();
}

/* ---- files ---- */

static ssize_t sim_pread(int fd, void *p, size_t n, off_t at)
{
	const struct sim_file *f = sim_of(fd);
	sim.reads++;
	if ((uint64_t)at >= f->size)
		return 0;
	if (n > f->size - (uint64_t)at)
		n = f->size - (uint64_t)at;
	memcpy(p, f->now + at, n);
	return (ssize_t)n;
}

static ssize_t sim_pwrite(int fd, const void *p, size_t n, off_t at)
{
	struct sim_file *f = sim_of(fd);
	if (sim_happens(sim.write_errors) || sim_happens(sim.full)) {
		errno = sim.write_errors ? EIO : ENOSPC;
		return -1;
	}
	if (n > 1 && sim_happens(sim.short_writes))
		n = 1 + rng_below(&sim.rng, n - 1);
	ck_assert_uint_le((uint64_t)at + n, SIM_FILE_BYTES);
	memcpy(f->now + at, p, n);
	for (uint64_t s = (uint64_t)at / SIM_SECTOR; s <= ((uint64_t)at + n - 1) / SIM_SECTOR; s++)
		f->is_dirty[s] = true;
	if (f->size < (uint64_t)at + n)
		f->size = (uint64_t)at + n;
	sim_step(); /* some of it may be there */
	return (ssize_t)n;
}

static int sim_sync(int fd)
{
	sim_step();
	bool fails = sim_happens(sim.sync_errors);
	if (!sim.is_off)
		sim_write_back(sim_of(fd), !fails);
	errno = EIO;
	return fails ? -1 : 0;
}

static int sim_close(int fd)
{
	(void)sim_of(fd);
	return 0;
}

static int sim_truncate(int fd, off_t size)
{
	struct sim_file *f = sim_of(fd);
	ck_assert_int_eq(size, 0);
	memset(f->now, 0, f->size);
	memset(f->is_dirty, 0, sizeof(f->is_dirty));
	f->size = 0;
	f->is_emptied = true;
	sim_step();
	return 0;
}

/* ---- directories ---- */

static int sim_sync_directory(int fd)
{
	unsigned left = 0;
	sim_step();
	errno = EIO;
	if (sim_happens(sim.sync_errors))
		return -1;
	for (unsigned i = 0; i < sim.changes; i++) {
		if (sim.change[i].file->shard != (uint32_t)fd - SIM_DIRECTORY_FD)
			sim.change[left++] = sim.change[i];
	}
	sim.changes = left;
	return 0;
}

static const struct wal_io sim_io = { sim_pread,          sim_pwrite, sim_sync,
				      sim_sync_directory, sim_close,  sim_truncate };

/* An empty disk. The memory of an earlier one is used again. */
static inline void sim_open(uint64_t seed)
{
	for (unsigned i = 0; i < sim.count; i++) {
		struct sim_file *f = sim.file[i];
		uint64_t used = f->size > f->disk_size ? f->size : f->disk_size;
		memset(f->now, 0, used);
		memset(f->disk, 0, used);
		memset(f, 0, offsetof(struct sim_file, now));
	}
	memset((char *)&sim + offsetof(typeof(sim), count), 0,
	       sizeof(sim) - offsetof(typeof(sim), count));
	rng_seed(&sim.rng, seed);
}

static inline void sim_end(void)
{
	for (unsigned i = 0; i < SIM_FILES_MAX; i++)
		mem_free(sim.file[i]);
}

static inline void sim_rename(struct sim_file *f, enum sim_kind kind, uint64_t number)
{
	ck_assert_uint_lt(sim.changes, SIM_FILES_MAX);
	sim.change[sim.changes++] = (struct sim_change){ .file = f,
							 .before = f->name,
							 .is_removal = kind == SIM_REMOVED };
	f->name = (struct sim_name){ kind, number };
}

/* The file of this name, or NULL. */
static inline struct sim_file *sim_find(uint32_t shard, enum sim_kind kind, uint64_t number)
{
	for (unsigned i = 0; i < sim.count; i++) {
		struct sim_file *f = sim.file[i];
		if (f->shard == shard && f->name.kind == kind && f->name.number == number)
			return f;
	}
	return NULL;
}

static inline int sim_fd(const struct sim_file *f)
{
	for (unsigned i = 0; f && i < sim.count; i++) {
		if (sim.file[i] == f)
			return SIM_FD + (int)i;
	}
	return -ENOENT;
}

/* Numbers of the first and the last one below `before`; 0: there is none. */
static inline void sim_range(uint32_t shard, enum sim_kind kind, uint64_t before,
			     uint64_t *ret_first, uint64_t *ret_last)
{
	*ret_first = *ret_last = 0;
	for (unsigned i = 0; i < sim.count; i++) {
		const struct sim_file *f = sim.file[i];
		if (f->shard != shard || f->name.kind != kind || f->name.number >= before)
			continue;
		if (*ret_first == 0 || f->name.number < *ret_first)
			*ret_first = f->name.number;
		if (f->name.number > *ret_last)
			*ret_last = f->name.number;
	}
}

static inline struct sim_file *sim_make(uint32_t shard, enum sim_kind kind, uint64_t number)
{
	ck_assert_uint_lt(sim.count, SIM_FILES_MAX);
	if (!sim.file[sim.count])
		sim.file[sim.count] = mem_calloc(1, sizeof(struct sim_file));
	struct sim_file *f = sim.file[sim.count++];
	f->shard = shard;
	sim_rename(f, kind, number);
	sim_step();
	return f;
}

/* ---- what the supervisor does for a worker (jobs/wal/logfiles.c) ---- */

/* LOG_NEXT */
static inline struct wal_file sim_next(uint32_t shard)
{
	uint64_t first, last;
	sim_range(shard, SIM_LOG, UINT64_MAX, &first, &last);
	struct sim_file *f = last > 0 ? sim_find(shard, SIM_LOG, last) : NULL;
	if (!f || f->size > 0)
		f = sim_make(shard, SIM_LOG, last + 1);
	return (struct wal_file){ .fd = sim_fd(f), .number = f->name.number };
}

/* LOG_CHECKPOINT_DROP, and LOG_CHECKPOINT_NEW begins with it. */
static inline void sim_drop_new(uint32_t shard)
{
	struct sim_file *f = sim_find(shard, SIM_NEW_CHECKPOINT, 0);
	if (!f)
		return;
	sim_rename(f, SIM_REMOVED, 0);
	sim_step();
}

/* LOG_CHECKPOINT_KEEP */
static inline void sim_keep_checkpoint(uint32_t shard, uint64_t number)
{
	struct sim_file *old = sim_find(shard, SIM_CHECKPOINT, number);
	struct sim_file *f = sim_find(shard, SIM_NEW_CHECKPOINT, 0);
	ck_assert_ptr_nonnull(f);
	if (old) {
		sim_rename(old, SIM_NEW_CHECKPOINT, 0);
		sim.change[sim.changes - 1].is_first_half = true;
	}
	sim_rename(f, SIM_CHECKPOINT, number);
	sim_step();
}

/* LOG_REMOVE, one file at a time. False: there is nothing more to remove. */
static inline bool sim_remove_covered(uint32_t shard, uint64_t number)
{
	uint64_t first, last, log_first, log_last;
	struct sim_file *f = sim_find(shard, SIM_NEW_CHECKPOINT, 0);
	sim_range(shard, SIM_CHECKPOINT, UINT64_MAX, &first, &last);
	sim_range(shard, SIM_LOG, UINT64_MAX, &log_first, &log_last);
	if (!f && first != number)
		f = sim_find(shard, SIM_CHECKPOINT, first);
	else if (!f && last != number)
		f = sim_find(shard, SIM_CHECKPOINT, last);
	else if (!f && log_first < number && log_first > 0)
		f = sim_find(shard, SIM_LOG, log_first);
	if (!f)
		return false;
	sim_rename(f, SIM_REMOVED, 0);
	sim_step();
	return true;
}

static int sim_open_file(void *arg, uint64_t number)
{
	return sim_fd(sim_find(*(const uint32_t *)arg, SIM_LOG, number));
}

static inline struct wal_files sim_files(uint32_t *shard)
{
	struct wal_files files = {
		.io = &sim_io, .shard = *shard, .open = sim_open_file, .arg = shard
	};
	sim_range(*shard, SIM_LOG, UINT64_MAX, &files.first, &files.last);
	if (files.first == 0)
		files.first = 1;
	return files;
}

#endif
