/* What a worker does at a cold start, in memory of our own: an arena and a page like its. */
#include <inttypes.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/log/names.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tx.h"
#include "export-local.h"

/* Address space, of which only what is stored takes memory. A value of little more than
 * ARENA_SMALL_MAX takes six times its size. */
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
	c->is_paged = false;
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

void copy_begin_paged(struct copy *c, unsigned shard)
{
	c->space = ARENA_BYTES_MAX;
	void *page = temp_map(TEMP_PAGE, BH_SHARDPAGE_BASE + shard * BH_SHARDPAGE_STRIDE,
			      SHARDPAGE_BYTES);
	void *memory = temp_map(TEMP_ARENA, BH_ARENA_BASE + shard * BH_ARENA_STRIDE, c->space);
	copy_format(c, shard, page, memory);
	c->is_paged = true;
}

void copy_begin_large(struct copy *c, unsigned shard, uint64_t file_bytes)
{
	if (temp_is_on_disk())
		copy_begin_paged(c, shard);
	else
		copy_begin(c, shard, file_bytes);
}

struct loading {
	struct copy *copy;
	unsigned first, last;
	copy_scan_fn *fn; /* may be NULL */
	void *arg;
	bool is_stopped; /* by fn */
	struct checkpoint_file file;
	const char *why; /* a frame was refused */
};

static void observe(void *arg, const struct stored_effect *stored)
{
	struct loading *ld = arg;
	ld->is_stopped = ld->is_stopped || !ld->fn(ld->arg, stored);
}

static void before_block(void *arg, uint64_t at)
{
	struct loading *ld = arg;
	(void)at;
	ld->file.is_full = ld->is_stopped;
}

static void load_checkpoint(struct loading *ld, const struct source *s)
{
	struct checkpoint_reader r;
	ld->file = s->file;
	ld->file.before_block = before_block;
	ld->file.arg = ld;
	checkpoint_reader_init(&r, &ld->copy->sh);
	r.first = ld->first;
	r.last = ld->last;
	r.observe = ld->fn != NULL ? observe : NULL;
	r.arg = ld;
	enum checkpoint_read state = checkpoint_load(&r, &ld->file);
	if (state == CHECKPOINT_COMPLETE &&
	    (r.facts.shard != s->shard || (!s->is_snapshot && r.facts.cut != s->facts.cut)))
		r.why = "it belongs to another shard";
	else if (state == CHECKPOINT_COMPLETE || ld->is_stopped)
		return;
	else if (state == CHECKPOINT_NO_ROOM)
		r.why = "its data does not fit into memory";
	if (s->is_snapshot)
		fatal(EX_DATAERR, "the snapshot of shard %u is corrupt at offset %" PRIu64 ": %s",
		      s->shard, ld->file.at, r.why);
	fatal(EX_DATAERR,
	      LOG_DIR "/shard-%u/%012" PRIu64 CHECKPOINT_SUFFIX " is corrupt at offset %" PRIu64
		      ": %s",
	      s->shard, s->checkpoint, ld->file.at, r.why);
}

/* Returns true if the frame must be applied although no partition is loaded: it has an effect on
 * the whole shard, or a malformed one to report. */
static bool observe_frame(struct loading *ld, const struct wal_view *frame)
{
	bool is_for_all = false;
	for (size_t at = 0, len; at < frame->payload_bytes && !ld->is_stopped; at += len) {
		struct effect e;
		len = effect_decode(frame->payload + at, frame->payload_bytes - at, &e);
		if (len == 0)
			return true;
		is_for_all |= e.partition == EFFECT_ALL_PARTITIONS;
		observe(ld, &(struct stored_effect){ &e, frame->payload + at, len, 0,
						     BH_PARTITIONS - 1 });
	}
	return is_for_all;
}

static bool apply(void *arg, const struct wal_view *frame)
{
	struct loading *ld = arg;
	if (ld->fn == NULL || observe_frame(ld, frame))
		ld->why = wal_apply(&ld->copy->sh, frame, ld->first, ld->last);
	return !ld->why && !ld->is_stopped;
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

static void load(struct loading *ld, const struct source *s)
{
	struct copy *c = ld->copy;
	struct wal_end end;
	const struct cluster_member *member = &c->sh.arena->root->member, earlier = *member;
	set_member(&c->sh, (struct cluster_member){ 0 });
	forget_libraries(&c->sh);
	if (s->checkpoint != 0 || s->is_snapshot)
		load_checkpoint(ld, s);
	if (s->is_snapshot || ld->is_stopped)
		return;
	wal_read_segments(&s->files, &s->index, 0, s->limit, apply, ld, &end);
	if (ld->is_stopped)
		return;
	source_check_end(s, &end, ld->why);
	const struct wal_view redone = { .payload = (const uint8_t *)s->redone.data,
					 .payload_bytes = s->redone.len };
	if (s->redone.len > 0 && !apply(ld, &redone) && ld->why)
		panic("what shard %u owed: %s", s->shard, ld->why);
	if (c->sources++ > 0)
		set_member(&c->sh, replicated_join_members(earlier, *member));
}

void copy_add(struct copy *c, const struct source *s, unsigned first, unsigned last)
{
	load(&(struct loading){ .copy = c, .first = first, .last = last }, s);
}

bool copy_scan(struct copy *c, const struct source *s, copy_scan_fn *fn, void *arg)
{
	struct loading ld = {
		.copy = c, .first = BH_PARTITIONS, .last = BH_PARTITIONS - 1, .fn = fn, .arg = arg
	};
	load(&ld, s);
	return !ld.is_stopped;
}

void copy_scan_checkpoint(struct copy *c, const struct source *s, copy_scan_fn *fn, void *arg)
{
	struct loading ld = {
		.copy = c, .first = BH_PARTITIONS, .last = BH_PARTITIONS - 1, .fn = fn, .arg = arg
	};
	if (s->checkpoint != 0)
		load_checkpoint(&ld, s);
}

struct walk {
	void (*visit)(void *arg, unsigned db, const struct entry *e);
	void *arg;
	unsigned db;
};

static void visit_entry(void *item, void *arg)
{
	const struct walk *w = arg;
	w->visit(w->arg, w->db, item);
}

void copy_each_key(const struct shard *sh,
		   void (*visit)(void *arg, unsigned db, const struct entry *e), void *arg)
{
	for (struct walk w = { visit, arg, 0 }; w.db < shardpage_dbs(sh->page); w.db++) {
		for (unsigned p = 0; p < BH_PARTITIONS && sh->page->keys[w.db] > 0; p++) {
			const struct keyspace *ks = keyspace_at(sh, w.db, p);
			uint64_t cursor = 0;
			do {
				cursor = ks ? dict_scan(&ks->keys, cursor, visit_entry, &w) : 0;
			} while (cursor != 0);
		}
	}
}

void copy_end(struct copy *c)
{
	region_unmap(c->sh.arena, c->space);
	region_unmap(c->sh.page, SHARDPAGE_BYTES);
	tx_fini(&c->sh);
	if (c->is_paged) {
		temp_resize(TEMP_ARENA, 0);
		temp_resize(TEMP_PAGE, 0);
	}
}
