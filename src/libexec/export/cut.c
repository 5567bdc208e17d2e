/* A stopped server's logs may end in the middle of an operation over several shards. What a start
 * would cut off is left out here, and what it would complete is, by the same rules (log/parts.h,
 * log/escrow.h). */
#include <errno.h>
#include <inttypes.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/redo.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/crdt/replica.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/names.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "export-local.h"

/* Every shard has its first file before one of them gets a frame. */
static void refuse_lost(const struct source *sources, unsigned n, uint64_t longest)
{
	for (unsigned i = 0; i < n && longest > 0; i++) {
		if (sources[i].index.count == 0)
			fatal(EX_DATAERR,
			      "the files in " LOG_DIR
			      "/shard-%u are missing, but other shards have data",
			      i);
	}
}

struct recorder {
	struct effect_sink sink;
	struct copy copy;
};

/* To where a rollback takes them back. */
static void record(struct effect_sink *sink, const struct effect *e)
{
	effect_encode(e, &((struct recorder *)(void *)sink)->copy.sh.journal.frame);
}

/* Writes of a cluster's member need dots, under a life of their own. NULL for standalone data. */
static struct replica *start_replica(struct shard *sh, unsigned shards)
{
	const struct replica_config config = { .node_id = sh->arena->root->member.node_id,
					       .shards = shards,
					       .backlog_bytes = BACKLOG_BYTES_MIN };
	return config.node_id != 0 ? replica_create(sh, &config) : NULL;
}

/* Commands need all of their shard, so it lies in temporary files if there are any. Only their
 * effects are kept. */
static void redo(struct source *s, unsigned shards, const struct escrow *e, uint64_t after)
{
	static struct recorder r = { .sink.emit = record };
	struct shard *sh = &r.copy.sh;
	struct escrow_part part;
	const void *commands;
	size_t at = 0;
	copy_begin_large(&r.copy, s->shard, source_bytes(s) + e->parts.len);
	copy_add(&r.copy, s, 0, BH_PARTITIONS - 1);
	sh->sink = &r.sink;
	struct replica *replica = start_replica(sh, shards);
	sh->now_ms = e->head.made_ms;
	while ((commands = escrow_next(e, s->shard, after, &at, &part))) {
		tx_begin(sh);
		const char *why = redo_run(sh, shards, commands, part.bytes);
		if (why)
			log_error("shard %u: omitting its part of cross-shard transaction "
				  "%" PRIu64 ": %s",
				  s->shard, part.key, why);
		tx_prepare(sh);
		buf_append(&s->redone, sh->journal.frame.data, sh->journal.frame.len);
		tx_commit(sh);
	}
	replica_destroy(replica);
	copy_end(&r.copy);
}

/* The log has its operations up to this key when it is cut at the limit. */
static uint64_t key_before(const struct wal_found *found, uint64_t limit)
{
	for (size_t i = 0; i < found->count; i++) {
		if (found->part[i].begin >= limit)
			return found->part[i].key - 1;
	}
	return found->last_key;
}

void cut_logs(struct source *sources, unsigned n, int escrow_fd)
{
	struct escrow escrow;
	int err = escrow_read(escrow_fd, true, &escrow);
	if (err != 0)
		fatal(EX_DATAERR, LOG_DIR "/" ESCROW_NAME " cannot be used: %s",
		      err == -EBADMSG ? "it is corrupt" : strerror(-err));
	struct wal_found *found = mem_calloc(n, sizeof(*found));
	uint64_t *limit = mem_calloc(n, sizeof(*limit)), longest = 0;
	for (unsigned i = 0; i < n; i++) {
		struct source *s = &sources[i];
		if (s->index.count > 0 && s->index.segment[s->index.count - 1].shards != n)
			fatal(EX_DATAERR, "the WAL was written with %u shards, but there are %u",
			      s->index.segment[s->index.count - 1].shards, n);
		if (s->index.emptied != 0)
			fatal(EX_DATAERR, LOG_DIR "/shard-%u/%012" PRIu64 ".log has been emptied",
			      i, s->index.emptied);
		found[i].last_key = s->facts.operation;
		struct wal_end end = wal_survey(&s->files, &s->index, &found[i]);
		source_check_end(s, &end, NULL);
		if (!escrow_fits(&escrow, i, found[i].last_key))
			fatal(EX_DATAERR, "the WAL of shard %u has lost records that were synced",
			      i);
		escrow_spare(&escrow, i, &found[i]);
		if (end.lsn > longest)
			longest = end.lsn;
	}
	refuse_lost(sources, n, longest);
	wal_judge_all(found, n, limit);
	for (unsigned i = 0; i < n; i++) {
		sources[i].limit = limit[i];
		uint64_t key = key_before(&found[i], limit[i]);
		if (key < escrow.head.owed[i])
			redo(&sources[i], n, &escrow, key);
		wal_found_fini(&found[i]);
	}
	buf_free(&escrow.parts);
	mem_free(found);
	mem_free(limit);
}
