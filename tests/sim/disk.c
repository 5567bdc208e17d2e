/* A shard's files: a real checkpoint, and the effects since. Recovery happens at the moment of the
 * crash, so that the checks can always ask a node what it has. */
#include "bulkhead/effect/effect.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "file.h"
#include "primary.h"
#include "strong.h"

#define ARENA_BYTES (256ull << 20)

static struct log_words *log_of(const struct worker *w)
{
	return &w->h.sh.page->log;
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	effect_encode(e, &((struct worker *)(void *)sink)->h.sh.journal.frame);
}

static void append(struct shard *sh)
{
	struct worker *w = (void *)((char *)sh - offsetof(struct worker, h.sh));
	struct log_words *log = log_of(w);
	struct buf *wal = &w->disk.wal;
	if (sh->journal.frame.len == 0)
		return;
	if (sh->journal.shards != 0 || (primary_keeps_prefixes() && !w->is_loading))
		lower(&w->disk.cross_shard_lsn, log->end);
	wal->len = log->end - w->disk.first_lsn; /* drops a frame that was rolled back */
	size_t begin = wire_begin_section(wal);
	buf_append(wal, sh->journal.frame.data, sh->journal.frame.len);
	wire_end_section(wal, begin);
	tx_touch_quiet(sh, &log->end, sizeof(log->end));
	log->end = w->disk.first_lsn + wal->len;
}

/* Returns the shard's place in the address space. The nodes of a large cluster have one shard each,
 * and their arenas skip the places of the shardpages. */
static unsigned place_of(const struct node *n, unsigned shard)
{
	const unsigned first_taken = (BH_SHARDPAGE_BASE - BH_ARENA_BASE) / BH_ARENA_STRIDE;
	if (sim.nodes * SHARDS_MAX <= BH_SHARDS_MAX)
		return n->index * SHARDS_MAX + shard;
	BH_ASSERT(shard == 0);
	return n->index < first_taken ? n->index : n->index + 2;
}

static void open_shard(struct node *n, unsigned shard)
{
	struct worker *w = &n->worker[shard];
	harness_open_bytes(&w->h, place_of(n, shard), NODES_MAX + 2, ARENA_BYTES);
	w->h.sh.index = shard;
	w->h.shards = n->shards;
	w->node = n;
	(void)worker_enter(w);
}

static void attach_wal(struct worker *w)
{
	struct log_words *log = log_of(w);
	log->number = 1;
	log->written = log->stable = log->end = w->disk.first_lsn + w->disk.wal.len;
	tx_check_reset(&w->h.sh);
	w->disk.cross_shard_lsn = NEVER;
	w->sink.emit = emit;
	w->h.sh.sink = &w->sink;
	w->h.sh.journal.append = append;
	w->received_checked = w->stable_checked = 0;
}

void disk_format(struct node *n)
{
	for (unsigned i = 0; i < n->shards; i++) {
		open_shard(n, i);
		attach_wal(&n->worker[i]);
	}
}

void disk_close(struct node *n)
{
	file_close(n);
	EACH_WORKER (w, n) {
		harness_close(&w->h);
		buf_free(&w->disk.checkpoint);
		buf_free(&w->disk.wal);
	}
}

bool disk_is_between_parts(const struct node *n)
{
	bool differ = false;
	for (unsigned i = 0; i < n->shards; i++) {
		const struct round_words *own = &n->worker[i].h.sh.page->round;
		for (unsigned k = 0; k < n->shards && own->logged < own->staged; k++)
			differ |= n->worker[k].h.sh.page->round.logged == own->staged;
	}
	return differ || n->cross.shards != 0;
}

void disk_fsync(struct node *n)
{
	if (disk_is_between_parts(n)) {
		n->fsync_us = sim.now_us + (sim.is_strong ? 2 : 20) * MS;
		return;
	}
	n->fsync_us = NEVER;
	EACH_WORKER (w, n) {
		log_of(w)->written = log_of(w)->stable = log_of(w)->end;
		w->disk.cross_shard_lsn = NEVER;
	}
}

void disk_checkpoint(struct node *n)
{
	BH_ASSERT(!disk_is_between_parts(n));
	disk_fsync(n);
	EACH_WORKER (w, n) {
		struct checkpoint *c = checkpoint_begin(&worker_enter(w)->sh, n->shards);
		enum checkpoint_state state = CHECKPOINT_GOES_ON;
		buf_clear(&w->disk.checkpoint);
		buf_clear(&w->disk.wal);
		w->disk.first_lsn = log_of(w)->end;
		while (state == CHECKPOINT_GOES_ON)
			state = checkpoint_step(c, w->disk.first_lsn, CHECKPOINT_FOLLOW_BYTES,
						CHECKPOINT_BLOCK_BYTES, &w->disk.checkpoint);
		BH_ASSERT(state == CHECKPOINT_DONE);
		checkpoint_end(c);
	}
}

static void load_checkpoint(struct worker *w, const struct buf *file)
{
	struct checkpoint_reader reader;
	checkpoint_reader_init(&reader, &w->h.sh);
	reader.first = partition_first(w->h.sh.index, w->h.shards);
	reader.last = partition_first(w->h.sh.index + 1, w->h.shards) - 1;
	for (size_t at = 0, used = 0; at < file->len; at += used) {
		enum checkpoint_read result =
			checkpoint_read(&reader, file->data + at, file->len - at, &used);
		sim_require(result == CHECKPOINT_READ || result == CHECKPOINT_COMPLETE,
			    "a checkpoint does not load: %s", reader.why ? reader.why : "");
	}
}

static void recover(struct worker *w)
{
	load_checkpoint(w, &w->disk.checkpoint);
	tx_begin(&w->h.sh);
	for (struct wire wal = wire_of(slice_of_buf(&w->disk.wal)); wal.left > 0;) {
		for (struct wire frame = wire_of(wire_section(&wal)); frame.left > 0;) {
			struct effect e;
			size_t used = effect_decode(frame.at, frame.left, &e);
			sim_require(used > 0 && effect_apply(&w->h.sh, &e),
				    "the WAL does not replay");
			(void)wire_take(&frame, used);
		}
	}
	tx_commit(&w->h.sh);
	attach_wal(w);
}

/* A torn frame is cut off, and so is every cross-shard transaction that is not durable. With a sole
 * primary the last fsync stands for the cut that recovery finds. */
static void damage(struct worker *w, enum loss loss)
{
	struct disk *d = &w->disk;
	uint64_t stable = log_of(w)->stable, end = log_of(w)->end;
	if (loss == LOSE_TAIL) {
		end = one_in(2) ? stable : stable + below(end - stable + 1);
		lower(&end, d->cross_shard_lsn);
	}
	uint64_t len = loss >= LOSE_WAL ? 0 : end - d->first_lsn;
	struct wire wal = wire_of((struct slice){ slice_of_buf(&d->wal).ptr, len });
	for (; !wal.is_bad; (void)wire_section(&wal))
		d->wal.len = len - wal.left;
	if (loss == LOSE_DISK)
		buf_clear(&d->checkpoint);
}

static void kill_all(struct node *n, uint64_t for_us)
{
	node_kill_gossip(n, for_us);
	EACH_WORKER (w, n)
		worker_kill(w, for_us);
	n->catch_up = MESH_SYNCING;
	n->catch_up_us = 0;
	n->cross.shards = 0;
	n->first_write = sim.writes;
}

void disk_power_off(struct node *n, enum loss loss, uint64_t for_us)
{
	for (unsigned i = 0; i < n->sockets; i++) {
		if (n->socket[i]->other != NULL && one_in(4))
			n->socket[i]->other->is_half_open = true;
	}
	kill_all(n, for_us);
	primary_note_power_off(n);
	if (sim.is_strong)
		strong_note_power_off(n);
	file_power_off(n, loss);
	n->members.is_copy |= loss == LOSE_WAL;
	if (loss == LOSE_DISK)
		membership_erase(n);
	for (unsigned i = 0; i < n->shards; i++) {
		damage(&n->worker[i], loss);
		harness_close(&n->worker[i].h);
		open_shard(n, i);
		recover(&n->worker[i]);
	}
	check_loss(n, loss);
}

/* As bulkhead-export does, from the old shards that had some of the worker's partitions. */
static void load_old_shards(struct worker *w, const struct buf *files, unsigned count)
{
	struct shard *sh = &w->h.sh;
	struct cluster_member joined = { 0 };
	for (unsigned i = 0, sources = 0; i < count; i++) {
		if (partition_first(i + 1, count) <= partition_first(sh->index, w->h.shards) ||
		    partition_first(i, count) >= partition_first(sh->index + 1, w->h.shards))
			continue;
		load_checkpoint(w, &files[i]);
		const struct cluster_member loaded = sh->arena->root->member;
		joined = sources++ > 0 ? replicated_join_members(joined, loaded) : loaded;
	}
	tx_begin(sh);
	mut_membership(sh, joined.membership, joined.node_id);
	mut_cut(sh, joined.cut, joined.is_partial);
	tx_commit(sh);
}

void disk_reshard(struct node *n, unsigned shards, uint64_t for_us)
{
	struct buf files[SHARDS_MAX] = { 0 };
	const unsigned old_shards = n->shards;
	disk_checkpoint(n);
	kill_all(n, for_us);
	primary_note_power_off(n);
	if (sim.is_strong)
		strong_note_power_off(n);
	for (unsigned i = 0; i < n->shards; i++) {
		files[i] = n->worker[i].disk.checkpoint;
		buf_init(&n->worker[i].disk.checkpoint);
	}
	disk_close(n);
	n->shards = shards;
	for (unsigned i = 0; i < shards; i++) {
		open_shard(n, i);
		load_old_shards(&n->worker[i], files, old_shards);
		attach_wal(&n->worker[i]);
		n->worker[i].resume_us = n->resume_us;
	}
	for (unsigned file = 0; file < SHARDS_MAX; file++)
		buf_free(&files[file]);
	disk_checkpoint(n);
	check_loss(n, LOSE_NOTHING);
}

void disk_reload(struct worker *w, enum loss loss, uint64_t for_us)
{
	struct shard *sh = &w->h.sh;
	worker_kill(w, for_us);
	damage(w, loss);
	w->has_lost_writes |= w->disk.first_lsn + w->disk.wal.len < log_of(w)->end;
	primaries.has_damaged_shard |= w->has_lost_writes;
	sh->sink = NULL;
	sh->journal.append = NULL;
	sh->page->arena_epoch++;
	tx_readers_stop(sh);
	BH_ASSERT(region_punch(sh->arena, 0, ARENA_BYTES) == 0);
	arena_format(sh, sh->arena, ARENA_BYTES);
	keyspace_format(sh);
	tx_readers_resume(sh);
	recover(w);
	check_loss(w->node, loss);
}
