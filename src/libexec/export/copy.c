/* What a worker does at a cold start, in memory of our own: an arena and a page like its. */
#include <inttypes.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/log/names.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tx.h"
#include "export-local.h"

/* Address space, of which only what is stored takes memory. A value of little more than
 * ARENA_SMALL_MAX takes eight times its size. */
#define SPACE_MIN (1ull << 30)
enum { SPACE_PER_BYTE = 16 };

static void *must_map(const char *name, uint64_t address, uint64_t bytes)
{
	int fd = region_create(name, bytes);
	void *memory = fd >= 0 ? region_map(fd, address, bytes, true) : NULL;
	if (!memory)
		fatal(EX_OSERR, "no memory for a copy of the data: %m");
	close(fd);
	return memory;
}

static uint64_t space_for(uint64_t file_bytes)
{
	uint64_t bytes = SPACE_MIN + file_bytes * SPACE_PER_BYTE;
	bytes -= bytes % ARENA_CHUNK_BYTES;
	return bytes < ARENA_BYTES_MAX ? bytes : ARENA_BYTES_MAX;
}

void copy_format(struct copy *c, unsigned shard, struct shardpage *page, void *memory)
{
	struct shard *sh = &c->sh;
	c->sources = 0;
	c->limit = 0;
	*sh = (struct shard){ .index = shard,
			      .page = page,
			      .now_ms = clock_real_ms(),
			      .limits = ENCODING_LIMITS_DEFAULT,
			      .rng_state = { 1 } };
	tx_readers_stop(sh);
	arena_format(sh, memory, c->space);
	keyspace_format(sh);
	tx_check_reset(sh);
	tx_readers_resume(sh);
}

void copy_begin(struct copy *c, unsigned shard, uint64_t file_bytes)
{
	c->space = space_for(file_bytes);
	void *page = must_map("export-page", BH_SHARDPAGE_BASE + shard * BH_SHARDPAGE_STRIDE,
			      SHARDPAGE_BYTES);
	void *memory = must_map("export-arena", BH_ARENA_BASE + shard * BH_ARENA_STRIDE, c->space);
	copy_format(c, shard, page, memory);
}

static bool is_full(const struct copy *c)
{
	return c->limit != 0 && arena_used_bytes(&c->sh) > c->limit;
}

struct loading {
	const struct copy *copy;
	struct checkpoint_file *file;
};

static void before_block(void *arg, uint64_t at)
{
	const struct loading *ld = arg;
	(void)at;
	ld->file->is_full = is_full(ld->copy);
}

static bool load_checkpoint(struct copy *c, const struct source *s, unsigned first, unsigned last)
{
	struct checkpoint_file file = s->file;
	struct loading ld = { c, &file };
	struct checkpoint_reader r;
	file.before_block = before_block;
	file.arg = &ld;
	checkpoint_reader_init(&r, &c->sh);
	r.first = first;
	r.last = last;
	enum checkpoint_read state = checkpoint_load(&r, &file);
	if (state == CHECKPOINT_COMPLETE &&
	    (r.facts.shard != s->shard || (!s->is_snapshot && r.facts.cut != s->facts.cut)))
		r.why = "it belongs to another shard";
	else if (state == CHECKPOINT_COMPLETE || file.is_full)
		return !file.is_full;
	else if (state == CHECKPOINT_NO_ROOM)
		r.why = "its data does not fit into memory";
	if (s->is_snapshot)
		fatal(EX_DATAERR, "the snapshot of shard %u is corrupt at offset %" PRIu64 ": %s",
		      s->shard, file.at, r.why);
	fatal(EX_DATAERR,
	      LOG_DIR "/shard-%u/%012" PRIu64 CHECKPOINT_SUFFIX " is corrupt at offset %" PRIu64
		      ": %s",
	      s->shard, s->checkpoint, file.at, r.why);
}

struct applying {
	struct copy *copy;
	unsigned first, last;
	const char *why;
};

static bool apply(void *arg, const struct wal_view *frame)
{
	struct applying *a = arg;
	a->why = wal_apply(&a->copy->sh, frame, a->first, a->last);
	return !a->why && !is_full(a->copy);
}

/* Every shard knows all of them, and tells how it came to that from the begin. */
static void forget_libraries(struct shard *sh)
{
	tx_begin(sh);
	libraries_flush(sh);
	tx_commit(sh);
}

static void set_member(struct shard *sh, struct cluster_member member)
{
	tx_begin(sh);
	mut_membership(sh, member.membership, member.node_id);
	mut_cut(sh, member.cut, member.is_partial);
	tx_commit(sh);
}

bool copy_add(struct copy *c, const struct source *s, unsigned first, unsigned last)
{
	struct applying a = { .copy = c, .first = first, .last = last };
	struct wal_end end;
	const struct cluster_member *member = &c->sh.arena->root->member, earlier = *member;
	set_member(&c->sh, (struct cluster_member){ 0 });
	forget_libraries(&c->sh);
	if ((s->checkpoint != 0 || s->is_snapshot) && !load_checkpoint(c, s, first, last))
		return false;
	if (s->is_snapshot)
		return true;
	wal_read_segments(&s->files, &s->index, 0, s->limit, apply, &a, &end);
	if (is_full(c))
		return false;
	source_check_end(s, &end, a.why);
	const struct wal_view redone = { .payload = (const uint8_t *)s->redone.data,
					 .payload_bytes = s->redone.len };
	if (s->redone.len > 0 && !apply(&a, &redone) && a.why)
		panic("what shard %u owed: %s", s->shard, a.why);
	if (c->sources++ > 0)
		set_member(&c->sh, replicated_join_members(earlier, *member));
	return true;
}

void copy_end(struct copy *c)
{
	region_unmap(c->sh.arena, c->space);
	region_unmap(c->sh.page, SHARDPAGE_BYTES);
	tx_fini(&c->sh);
}
