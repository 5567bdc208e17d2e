/* For test_log.c: a node of shards without processes, its start from files, and what it must hold
 * afterwards. */
#ifndef BULKHEAD_TESTS_UNIT_TEST_LOG_NODE_H
#define BULKHEAD_TESTS_UNIT_TEST_LOG_NODE_H

#include "test_log.h"

#include <inttypes.h>
#include <stdio.h>

#include "../model/commands.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/log/buffer.h"
#include "bulkhead/log/recovery.h"
#include "bulkhead/log/writer.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"

enum {
	SHARDS_MAX = 3,
	HISTORY_MAX = 4096,
	SEGMENT_BYTES = 600,
	FILL_STEP_BYTES = 150,
	SAVE_STEP_BYTES = 300,
};
#define ARENA_BYTES (256ull << 20)
#define NOW_MS 1700000000000ull

/* ---- a node of shards, without processes ---- */

struct positions {
	uint64_t of[SHARDS_MAX];
};

/* What the shard held when its log was so long. */
struct past {
	uint64_t lsn;
	uint8_t digest[KEYSPACE_DIGEST_BYTES];
	struct positions follows; /* the writes that precede that transaction lie before these */
};

/* The checkpoint that is made (worker/checkpoint/saver.c). */
enum save_state { SAVE_RESTS, SAVE_WAITS_FOR_LOG, SAVE_IS_NAMED, SAVE_REMOVES };

struct node_shard {
	struct harness h;
	struct wal wal;
	struct wal_writer writer;
	struct wal_peers peers;
	struct commands commands;
	char tag[16]; /* of keys that are this shard's */
	struct past past[HISTORY_MAX];
	unsigned past_count;
	uint64_t told;            /* clients know of everything before it */
	struct positions arrived; /* what was acknowledged when its requests arrived */
	struct wal_found live;    /* its sections since the start */
	enum save_state save;
	uint64_t cut, number; /* of the checkpoint, with the section that follows it */
};

static struct node_shard node[SHARDS_MAX];
static unsigned shards;
static unsigned save_once_in; /* so many turns */
static bool is_serving;
/* Those over several shards since the last start. */
static struct operation {
	uint64_t key, shards;
} operations[HISTORY_MAX];
static unsigned operation_count;
static uint64_t ticket;
static struct positions acknowledged;

static uint64_t below(uint64_t n)
{
	return rng_below(&sim.rng, n);
}

static struct log_words *log_of(struct node_shard *n)
{
	return &n->h.sh.page->log;
}

static const struct log_words *words_of(void *arg, unsigned shard)
{
	(void)arg;
	return log_of(&node[shard]);
}

static void remember(struct node_shard *n)
{
	struct past *p = &n->past[n->past_count++];
	ck_assert_uint_lt(n->past_count, HISTORY_MAX);
	p->lsn = log_of(n)->end;
	p->follows = n->past_count > 1 && p[-1].lsn < p->lsn ? n->arrived : (struct positions){ 0 };
	keyspace_digest(&n->h.sh, KEYSPACE_ALL_DBS, p->digest);
}

static void settle(struct node_shard *n)
{
	if (below(2))
		wal_seal_needs(&n->wal.sectioner);
	(void)wal_settle(n->h.sh.page, &n->peers, wal_needs_met(&n->wal.sectioner, 0));
}

static void take_requests(struct node_shard *n)
{
	n->arrived = acknowledged;
	wal_note_arrival(&n->wal.sectioner);
}

/* As with appendfsync everysec. */
static void reply(struct node_shard *n)
{
	wal_hand_over(log_of(n), log_of(n)->end, log_of(n)->last_key);
	wal_release(log_of(n), UINT64_MAX);
	acknowledged.of[n - node] = log_of(n)->end;
}

/* As the worker and its thread do, in one. */
static void write_some(struct node_shard *n, bool with_sync)
{
	if (n->writer.spare.fd < 0)
		n->writer.spare = sim_next(n->writer.shard);
	wal_hand_over(log_of(n), log_of(n)->end, log_of(n)->last_key);
	if (wal_write_committed(&n->writer) == 0 && with_sync)
		(void)wal_sync(&n->writer);
	settle(n);
}

static void wait_for_writer(struct wal *wal)
{
	write_some((struct node_shard *)(void *)((char *)wal - offsetof(struct node_shard, wal)),
		   false);
}

/* So small that values soon have many blocks. */
static void set_limits(struct shard *sh)
{
	sh->limits.hash_listpack_entries = 3;
	sh->limits.set_intset_entries = 3;
	sh->limits.set_listpack_entries = 4;
	sh->limits.zset_listpack_entries = 3;
	sh->limits.list_listpack_size = 2;
	sh->limits.stream_node_entries = 2;
	sh->maxmemory_samples = 5;
}

static void open_shard(struct node_shard *n)
{
	unsigned index = (unsigned)(n - node);
	harness_open_bytes(&n->h, index, shards, ARENA_BYTES);
	set_limits(&n->h.sh);
	n->h.now_ms = n->h.sh.now_ms = NOW_MS;
	n->peers = (struct wal_peers){ index, shards, words_of, NULL };
	n->writer = (struct wal_writer){ .page = n->h.sh.page,
					 .io = &sim_io,
					 .shard = index,
					 .shards = shards,
					 .segment_bytes = SEGMENT_BYTES,
					 .fill_bytes = below(3) * FILL_STEP_BYTES,
					 .dir_fd = SIM_DIRECTORY_FD + (int)index,
					 .file.fd = -1,
					 .spare.fd = -1 };
	n->save = SAVE_RESTS;
	log_of(n)->number = 1;
}

static void choose_tag(struct node_shard *n)
{
	struct key k;
	for (unsigned i = 0;; i++) {
		int len = snprintf(n->tag, sizeof(n->tag), "{%u}", i);
		key_init(&k, n->tag, (size_t)len);
		if (partition_shard(k.partition, shards) == (unsigned)(n - node))
			return;
	}
}

/* Nobody is told anything before all shards have begun. */
static void note_told(void)
{
	for (unsigned i = 0; i < shards && is_serving; i++)
		node[i].told = log_of(&node[i])->stable;
}

/* SEED of the environment, or that one. */
static uint64_t first_seed(uint64_t seed)
{
	const char *given = getenv("SEED");
	return given ? strtoull(given, NULL, 10) : seed;
}

/* An empty disk. */
static void open_node(uint64_t seed, uint64_t count)
{
	sim_open(seed);
	sim.on_off = note_told;
	sim.seed = seed;
	shards = (unsigned)count;
	save_once_in = 40;
	operation_count = 0;
	for (unsigned i = 0; i < count; i++) {
		struct node_shard *n = &node[i];
		rng_seed(&n->commands.rng, seed * SHARDS_MAX + i);
		n->commands.on = &n->h;
		n->commands.tag = n->tag;
		choose_tag(n);
		open_shard(n);
		n->told = 0;
		n->past_count = 0;
		remember(n);
		harness_close(&n->h);
	}
}

static void end_node(void)
{
	for (unsigned i = 0; i < shards; i++) {
		buf_free(&node[i].commands.payload);
		wal_found_fini(&node[i].live);
		node[i].live = (struct wal_found){ 0 };
	}
}

/* ---- a start from files, as worker/wal/log_load.c does it ---- */

struct start {
	uint32_t shard;
	struct wal_files files;
	struct wal_index index;
	struct wal_found found;
	struct wal_end end;
	uint64_t limit;
	const char *refused; /* why */
};

static void load_checkpoint(struct node_shard *n, struct start *s)
{
	uint64_t first, number, before = UINT64_MAX;
	while (sim_range(s->shard, SIM_CHECKPOINT, before, &first, &number), number > 0) {
		struct sim_file *f = sim_find(s->shard, SIM_CHECKPOINT, number);
		struct checkpoint_file file = { .io = &sim_io, .fd = sim_fd(f), .size = f->size };
		struct checkpoint_reader r;
		checkpoint_reader_init(&r, &n->h.sh);
		if (checkpoint_load(&r, &file) == CHECKPOINT_COMPLETE) {
			s->files.base = r.facts.cut;
			s->files.operation = r.facts.operation;
			s->files.first = number;
			return;
		}
		harness_close(&n->h);
		open_shard(n);
		before = number;
	}
}

static const char *judge_end(const struct wal_end *end)
{
	switch (end->verdict) {
	case WAL_WHOLE:
	case WAL_TORN:
		return NULL;
	case WAL_DAMAGED:
		return "the log is damaged";
	case WAL_REFUSED:
		return "a frame does not fit";
	case WAL_NO_DISK:
		return "a file is missing";
	}
	return "?";
}

static void survey(struct node_shard *n, struct start *s)
{
	s->shard = n->writer.shard;
	s->files = sim_files(&s->shard);
	load_checkpoint(n, s);
	wal_find_segments(&s->files, &s->index);
	bool is_there = s->index.count > 0;
	s->found.last_key = s->files.operation;
	s->end = wal_survey(&s->files, &s->index, &s->found);
	s->refused = judge_end(s->index.end.verdict != WAL_WHOLE ? &s->index.end : &s->end);
	if (is_there ? s->index.segment[0].begin > s->files.base : s->files.base > 0)
		s->refused = "the log does not reach back to the checkpoint";
}

/* The shards decide in any order what they keep. */
static void judge_all(struct start *start)
{
	bool is_done[SHARDS_MAX] = { false };
	unsigned left = shards, rounds = 0;
	while (left > 0) {
		unsigned i = (unsigned)below(shards);
		struct log_words *log = log_of(&node[i]);
		/* Few, however many operations there are: workers sleep between them. */
		ck_assert_uint_lt(rounds++, 200);
		if (is_done[i])
			continue;
		wal_tell_found(log, &start[i].found);
		if (wal_judge(log, &start[i].found, &node[i].peers, &start[i].limit) != WAL_JUDGED)
			continue;
		is_done[i] = true;
		left--;
	}
}

static bool apply(void *arg, const struct wal_view *frame)
{
	struct node_shard *n = arg;
	return wal_apply(&n->h.sh, frame, 0, BH_PARTITIONS - 1) == NULL;
}

static void load_log(struct node_shard *n, struct start *s)
{
	struct wal_file last = { .fd = -1 };
	wal_read_segments(&s->files, &s->index, 0, s->limit, apply, n, &s->end);
	s->refused = judge_end(&s->end);
	for (size_t k = 0; k < s->index.count; k++) {
		if (s->index.segment[k].number == s->end.number)
			last = (struct wal_file){ sim_open_file(&s->shard, s->end.number),
						  s->end.number, s->index.segment[k].begin };
	}
	wal_begin(&n->writer, &last, &s->end);
	tx_check_reset(&n->h.sh);
}

/* ---- what must be there ---- */

/* The log must end in a state that the shard had, not before what clients were told of. */
static void check_shard(struct node_shard *n)
{
	uint8_t digest[KEYSPACE_DIGEST_BYTES];
	uint64_t lsn = log_of(n)->end;
	ck_assert_msg(lsn >= n->told,
		      "seed %" PRIu64 ": clients of shard %u were told of %" PRIu64
		      ", there is %" PRIu64,
		      sim.seed, n->writer.shard, n->told, lsn);
	harness_verify(&n->h);
	ck_assert_uint_eq(lazyfree_pending(&n->h.sh), 0);
	keyspace_digest(&n->h.sh, KEYSPACE_ALL_DBS, digest);
	for (unsigned i = n->past_count; i-- > 0;) {
		if (n->past[i].lsn != lsn)
			continue;
		ck_assert_msg(memcmp(n->past[i].digest, digest, sizeof(digest)) == 0,
			      "seed %" PRIu64 ": shard %u holds something else", sim.seed,
			      n->writer.shard);
		return;
	}
	ck_abort_msg("seed %" PRIu64 ": the log of shard %u ends where no transaction ended",
		     sim.seed, n->writer.shard);
}

/* Each operation is on all shards that took part, or on none: they have them in key order. */
static void check_operations(void)
{
	for (unsigned i = 0; i < operation_count; i++) {
		const struct operation *o = &operations[i];
		uint64_t there = 0;
		for (unsigned s = 0; s < shards; s++) {
			bool is_there = log_of(&node[s])->last_key >= o->key;
			there |= (uint64_t)is_there << s & o->shards;
		}
		ck_assert_msg(there == 0 || there == o->shards,
			      "seed %" PRIu64 ": an operation of shards %#" PRIx64
			      " is on %#" PRIx64 " only",
			      sim.seed, o->shards, there);
	}
}

static void check_prefix(const struct positions *cut)
{
	for (unsigned i = 0; i < shards; i++) {
		const struct past *p = node[i].past, *end = p + node[i].past_count;
		for (; p < end && p->lsn <= cut->of[i]; p++) {
			for (unsigned s = 0; s < shards; s++) {
				if (p->follows.of[s] > cut->of[s])
					ck_abort_msg("seed %" PRIu64 ": shard %u has a write that "
						     "follows one which shard %u lacks",
						     sim.seed, i, s);
			}
		}
	}
}

static void check_recovered_prefix(void)
{
	struct positions cut = { 0 };
	for (unsigned i = 0; i < shards; i++)
		cut.of[i] = log_of(&node[i])->end;
	check_prefix(&cut);
}

/* As a reader of the published words would, which gets the sections from the frames. */
static void check_live_cut(void)
{
	struct wal_live_cut live;
	struct positions cut = { 0 };
	wal_cut_take(&node[0].peers, NULL, &live);
	for (unsigned i = 0; i < shards; i++) {
		struct wal_found *seen = &node[i].live;
		while (seen->end < live.end[i]) {
			struct wal_view frame;
			const void *bytes;
			const uint64_t n =
				wal_piece(node[i].h.sh.page, NULL, seen->end, live.end[i], &bytes);
			if (!wal_frame_read(bytes, n, seen->end, &frame))
				return; /* a build with a tiny buffer has wrapped it */
			(void)wal_note_frame(seen, &frame);
		}
		cut.of[i] = wal_cut_position(&seen->sections, live.end[i], live.point);
		ck_assert(live.lagging != 0 || cut.of[i] >= acknowledged.of[i]);
	}
	check_prefix(&cut);
}

/* ---- the node's life ---- */

static void begin_logging(struct node_shard *n)
{
	const struct log_words *log = log_of(n);
	wal_sectioner_init(&n->wal.sectioner, log, &n->peers);
	wal_attach(&n->wal, &n->h.sh, wait_for_writer);
	while (n->writer.file.fd < 0 || n->writer.is_spoiled || log->synced != log->end)
		write_some(n, true);
}

/* From here on all of them are where they are now, whatever happens. */
static void begin_serving(void)
{
	for (unsigned i = 0; i < shards; i++) {
		log_of(&node[i])->is_complete = 1;
		settle(&node[i]);
		node[i].past_count = 0;
		node[i].arrived = (struct positions){ 0 };
		acknowledged.of[i] = log_of(&node[i])->end;
		wal_found_fini(&node[i].live);
		node[i].live = (struct wal_found){ .end = log_of(&node[i])->end };
		remember(&node[i]);
	}
	operation_count = 0;
	ticket = 0;
	is_serving = true;
}

/* False: some shard refuses, and the node is closed again. */
static bool start_node(const char **ret_why)
{
	struct start start[SHARDS_MAX] = { 0 };
	*ret_why = NULL;
	is_serving = false;
	for (unsigned i = 0; i < shards; i++) {
		open_shard(&node[i]);
		survey(&node[i], &start[i]);
		*ret_why = start[i].refused ? start[i].refused : *ret_why;
	}
	if (!*ret_why)
		judge_all(start);
	for (unsigned i = 0; i < shards; i++) {
		if (!*ret_why)
			load_log(&node[i], &start[i]);
		*ret_why = start[i].refused ? start[i].refused : *ret_why;
		wal_index_fini(&start[i].index);
		wal_found_fini(&start[i].found);
	}
	for (unsigned i = 0; i < shards && !*ret_why; i++)
		check_shard(&node[i]);
	if (!*ret_why) {
		check_operations();
		check_recovered_prefix();
		for (unsigned i = 0; i < shards; i++)
			begin_logging(&node[i]);
		if (!sim.is_off)
			begin_serving();
		return true;
	}
	for (unsigned i = 0; i < shards; i++)
		harness_close(&node[i].h);
	return false;
}

static void start_well(void)
{
	const char *why;
	if (!start_node(&why))
		ck_abort_msg("seed %" PRIu64 ": the start is refused: %s", sim.seed, why);
}

/* All processes die; or the power fails, if it has not done so already. */
static void end_life(bool with_power_loss)
{
	if (with_power_loss)
		sim_fail_power();
	if (!sim.is_off)
		note_told();
	for (unsigned i = 0; i < shards; i++)
		harness_close(&node[i].h);
	if (sim.is_off)
		sim_power_back();
}

/* ---- what it does ---- */

/* Any command of a shard, in the open transaction. */
static void change(struct node_shard *n)
{
	struct commands *c = &n->commands;
	const struct shapes *s = commands_any_row(c);
	struct tx_savepoint before = tx_save(&n->h.sh);
	commands_row_line(c, s);
	bool is_good = harness_in_tx(&n->h, &command_table[s->row], c->argc, c->argv);
	if (s->row == COMMAND_dump)
		commands_keep_payload(c);
	if (!is_good || below(12) == 0)
		tx_rollback_to(&n->h.sh, &before);
}

static void run_request(struct node_shard *n)
{
	n->h.now_ms += below(200);
	n->h.db = (unsigned)below(2);
	tx_begin(&n->h.sh);
	for (uint64_t i = below(3) + 1; i > 0; i--)
		change(n);
	if (below(12) == 0)
		tx_rollback(&n->h.sh);
	else
		tx_commit(&n->h.sh);
	remember(n);
}

static void change_alone(struct node_shard *n)
{
	if (below(4) != 0)
		take_requests(n);
	run_request(n);
	if (below(4) != 0)
		reply(n);
}

/* Commits the open transaction as the shard's part, or as the beginning of that in a batch. */
static void commit_part(struct node_shard *n, uint64_t key, uint64_t mask, bool begins_batch)
{
	struct shardpage *page = n->h.sh.page;
	n->h.sh.journal.key = key;
	n->h.sh.journal.shards = mask;
	n->wal.sectioner.begins_batch = begins_batch;
	tx_touch_quiet(&n->h.sh, &page->done, sizeof(page->done));
	page->done = begins_batch ? page->done : key;
	tx_commit(&n->h.sh);
	remember(n);
}

/* The requests of a pipeline. The first one follows those that `pipeline` names. */
static void run_batch(struct node_shard *n, uint64_t key, uint64_t mask, struct positions *pipeline)
{
	tx_begin(&n->h.sh);
	commit_part(n, key, mask, true);
	for (uint64_t i = below(3); i > 0; i--) {
		n->arrived = *pipeline;
		run_request(n);
		if (below(2))
			reply(n);
		if (below(4) == 0)
			write_some(n, below(2));
	}
}

/* A transaction or a batch over some shards. They do their parts one after the other, and first
 * run what had arrived before it. The others go on meanwhile. */
static void change_several(void)
{
	uint64_t key = ++ticket << 8, mask = 0;
	const bool waits = below(2), is_batch = below(2);
	const struct positions published = acknowledged;
	struct positions pipeline = published;
	while (__builtin_popcountll(mask) < 2)
		mask |= 1ull << below(shards);
	ck_assert_uint_lt(operation_count, HISTORY_MAX);
	operations[operation_count++] =
		(struct operation){ log_of(&node[0])->key_base + key, mask };
	for (uint64_t left = mask; left != 0;) {
		const unsigned i = (unsigned)below(shards);
		struct node_shard *n = &node[i];
		if (!(left >> i & 1)) {
			if (below(3) == 0)
				change_alone(n);
			continue;
		}
		left &= ~(1ull << i);
		while (!wal_has_room_for_part(log_of(n)) && waits)
			write_some(n, true);
		wal_note_arrival(&n->wal.sectioner);
		n->arrived = published;
		if (below(3) == 0)
			run_request(n);
		if (is_batch)
			run_batch(n, key, mask, &pipeline);
		tx_begin(&n->h.sh);
		if (!is_batch && below(4))
			change(n);
		commit_part(n, key, mask, false);
		pipeline.of[i] = log_of(n)->end;
		if (below(2))
			reply(n);
		if (below(4) == 0)
			write_some(n, below(2));
		if (is_serving)
			check_live_cut();
	}
}

/* ---- checkpoints, as worker/checkpoint/saver.c makes them ---- */

/* While the data changes. False: the disk refuses. */
static bool copy_data(struct node_shard *n, int fd)
{
	struct checkpoint *c = checkpoint_begin(&n->h.sh, shards);
	enum checkpoint_state state = CHECKPOINT_GOES_ON;
	struct buf out = { 0 };
	off_t at = 0;
	int err = 0;
	while (err == 0 && state == CHECKPOINT_GOES_ON) {
		state = checkpoint_step(c, log_of(n)->end, CHECKPOINT_FOLLOW_BYTES,
					1 + below(SAVE_STEP_BYTES), &out);
		if (state == CHECKPOINT_GOES_ON && below(4) == 0)
			change_alone(n);
		if (state == CHECKPOINT_GOES_ON && below(8) == 0)
			write_some(n, true);
		if (state == CHECKPOINT_GOES_ON && out.len < 4096)
			continue;
		err = wal_write_all(&sim_io, fd, out.data, out.len, at);
		at += (off_t)out.len;
		buf_clear(&out);
	}
	checkpoint_end(c);
	buf_free(&out);
	return err == 0 && state == CHECKPOINT_DONE && sim_io.sync(fd) == 0;
}

static void save(struct node_shard *n)
{
	uint32_t shard = n->writer.shard;
	sim_drop_new(shard);
	n->writer.is_full = true; /* so that it covers the files before */
	write_some(n, true);
	bool is_written = copy_data(n, sim_fd(sim_make(shard, SIM_NEW_CHECKPOINT, 0)));
	if (shards > 1 && !FAULT_BREAKS("checkpoint.point")) {
		tx_begin(&n->h.sh);
		wal_force_section(&n->wal.sectioner);
		tx_commit(&n->h.sh);
		remember(n);
	}
	n->cut = log_of(n)->end;
	n->number = log_of(n)->file;
	if (is_written && n->number > 0)
		n->save = SAVE_WAITS_FOR_LOG;
	else
		sim_drop_new(shard);
}

static void go_on_saving(struct node_shard *n)
{
	uint32_t shard = n->writer.shard;
	switch (n->save) {
	case SAVE_RESTS:
		if (below(save_once_in) == 0)
			save(n);
		break;
	case SAVE_WAITS_FOR_LOG:
		if (!wal_is_final(log_of(n), n->cut))
			break;
		sim_keep_checkpoint(shard, n->number);
		n->save = SAVE_IS_NAMED;
		break;
	case SAVE_IS_NAMED:
		n->save = SAVE_REMOVES;
		if (FAULT_BREAKS("checkpoint.name") || sim_sync_directory(n->writer.dir_fd) == 0)
			break;
		sim_drop_new(shard);
		n->save = SAVE_RESTS;
		break;
	case SAVE_REMOVES:
		if (!sim_remove_covered(shard, n->number))
			n->save = SAVE_RESTS;
		break;
	}
}

#endif
