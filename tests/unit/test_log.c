/* The log: frames, files on a disk that fails, checkpoints, and the machine's end at any step.
 *
 * A node of one to three shards, without processes, runs random commands of all types, some of them
 * as operations over several shards, and saves checkpoints meanwhile. Its end comes as the death of
 * all processes, or as a power failure at any step of the disk (test_log.h). Then it starts again
 * from the files, and each shard must hold exactly what it held after some transaction, none of
 * which clients were told of missing, of each operation over several shards everything or nothing,
 * and with each write all that precede it (log/cut.h).
 *
 * A failure prints the seed; SEED and ROUNDS of the environment run it again.
 *
 * It must be able to fail: a build for fault tests breaks each rule once, and some seed must tell.
 */
#include "test_log_node.h"

#include "test_child.h"

/* The proof that each changed byte was touched takes its time. */
#ifdef BH_UNDO_CHECK
enum { SEEDS = 30 };
#else
enum { SEEDS = 100 };
#endif

/* ---- histories ---- */

static void live(uint64_t steps)
{
	for (uint64_t i = 0; i < steps && !sim.is_off; i++) {
		struct node_shard *n = &node[below(shards)];
		go_on_saving(n);
		switch (below(4)) {
		case 0:
			write_some(n, below(2));
			break;
		case 1:
			if (shards > 1)
				change_several();
			break;
		default:
			change_alone(n);
		}
	}
}

/* `errors`: per thousand. */
static void set_errors(unsigned errors)
{
	sim.short_writes = 100;
	sim.sync_errors = errors;
	sim.write_errors = sim.full = 0;
	if (below(2))
		sim.write_errors = errors;
	else
		sim.full = errors;
}

static void run_history(uint64_t seed, uint64_t count, unsigned errors)
{
	open_node(seed, count);
	for (unsigned life = 0; life < 4; life++) {
		set_errors(errors);
		if (below(2))
			sim_fail_power_at(1 + below(400));
		start_well();
		live(below(150));
		end_life(below(4) != 0);
	}
	set_errors(0);
	start_well();
	end_life(false);
	end_node();
}

/* The same short history again and again, until it ends before the power fails. */
static void fail_at_steps(uint64_t seed, uint64_t apart)
{
	bool has_failed = true;
	for (uint64_t step = 1 + seed % apart; has_failed; step += apart) {
		open_node(seed, 1 + seed % SHARDS_MAX);
		save_once_in = 8;
		if (seed % 2) {
			start_well();
			live(20);
			end_life(false); /* what is left may be in memory only */
		}
		sim_fail_power_at(step);
		start_well();
		live(12);
		has_failed = sim.is_off;
		end_life(true);
		start_well();
		end_life(false);
		end_node();
	}
}

/* Of an operation that was published before any reply. */
static void run_part(unsigned shard, uint64_t key, uint64_t mask)
{
	tx_begin(&node[shard].h.sh);
	commit_part(&node[shard], key, mask, false);
	write_some(&node[shard], true);
}

/* Two shards run an operation after the third has replied behind a later one, which stays
 * incomplete. The first start truncates what their sections need, and the second finds it gone. */
static void start_twice_after_a_lag(uint64_t seed)
{
	open_node(seed, 3);
	start_well();
	run_part(2, 2 << 8, 05);
	reply(&node[2]);
	run_part(0, 1 << 8, 03);
	run_part(1, 1 << 8, 03);
	for (unsigned life = 0; life < 2; life++) {
		end_life(false);
		start_well();
	}
	ck_assert(log_of(&node[0])->last_key != 0 && log_of(&node[2])->last_key == 0);
	end_life(false);
	end_node();
}

/* A checkpoint has an operation whose other part needs a write that a power failure loses. */
static void save_before_a_lag(uint64_t seed)
{
	open_node(seed, 3);
	start_well();
	operations[operation_count++] =
		(struct operation){ log_of(&node[0])->key_base + (1 << 8), 03 };
	run_part(0, 1 << 8, 03);
	save(&node[0]);
	for (uint64_t end = log_of(&node[2])->end; end == log_of(&node[2])->end;)
		change_alone(&node[2]);
	reply(&node[2]);
	run_part(1, 1 << 8, 03);
	while (node[0].save != SAVE_RESTS) {
		write_some(&node[0], true);
		go_on_saving(&node[0]);
	}
	end_life(true);
	start_well();
	end_life(false);
	end_node();
}

START_TEST(test_log_needs_may_reach_beyond_the_cut)
{
	for (uint64_t seed = 1; seed <= 5; seed++) {
		start_twice_after_a_lag(seed);
		save_before_a_lag(seed);
	}
	sim_end();
}
END_TEST

START_TEST(test_log_survives_power_loss)
{
	uint64_t first = first_seed(1);
	for (uint64_t seed = first; seed < first + test_rounds(SEEDS); seed++)
		run_history(seed, 1, 0);
	sim_end();
}
END_TEST

START_TEST(test_log_survives_a_failing_disk)
{
	uint64_t first = first_seed(1000000);
	for (uint64_t seed = first; seed < first + test_rounds(SEEDS); seed++)
		run_history(seed, 1, 100);
	sim_end();
}
END_TEST

START_TEST(test_log_keeps_operations_whole)
{
	uint64_t first = first_seed(2000000);
	for (uint64_t seed = first; seed < first + test_rounds(SEEDS); seed++)
		run_history(seed, 2 + seed % 2, seed % 3 ? 0 : 50);
	sim_end();
}
END_TEST

/* The short run has every eighth step of a seed, and leaves the others to the next ones. */
START_TEST(test_log_survives_power_loss_at_every_step)
{
	uint64_t first = first_seed(3000000), apart = test_is_long() ? 1 : 8;
	for (uint64_t seed = first; seed < first + test_rounds(2 * SEEDS); seed++)
		fail_at_steps(seed, apart);
	sim_end();
}
END_TEST

START_TEST(test_log_many_operations_are_judged_at_once)
{
	open_node(1, 2);
	start_well();
	for (unsigned i = 0; i < 400; i++) {
		change_several();
		write_some(&node[i % 2], false);
	}
	end_life(false);
	start_well();
	end_life(false);
	end_node();
	sim_end();
}
END_TEST

START_TEST(test_log_every_operation_waits_for_other_disks)
{
	struct wal_patience p = { 0 };
	open_node(1, 2);
	start_well();
	struct log_words *log = log_of(&node[0]);
	change_several();
	write_some(&node[0], true);
	wal_note_others_error(log, &node[0].peers, &p, true, 5);
	wal_note_others_error(log, &node[0].peers, &p, true, 5 + WAL_OVERDUE_MS);
	ck_assert(log->stable < log->end && log->others_error == ETIME);
	wal_keep(log, log->last_key);
	ck_assert_uint_eq(log->part_head, log->part_tail);
	end_life(false);
	end_node();
	sim_end();
}
END_TEST

START_TEST(test_log_needs_wait_for_other_disks)
{
	struct wal_patience p = { 0 };
	open_node(1, 2);
	start_well();
	struct log_words *log = log_of(&node[0]);
	for (unsigned i = 2; i-- > 0;) {
		take_requests(&node[i]);
		for (uint64_t end = log_of(&node[i])->end; end == log_of(&node[i])->end;)
			run_request(&node[i]);
		reply(&node[i]);
	}
	write_some(&node[0], true);
	wal_note_others_error(log, &node[0].peers, &p, true, 5);
	wal_note_others_error(log, &node[0].peers, &p, true, 5 + WAL_OVERDUE_MS);
	ck_assert(log->stable < log->end && log->others_error == ETIME);
	/* The other shard's thread syncs, and its worker is busy. */
	ck_assert(wal_write_committed(&node[1].writer) == 0 && wal_sync(&node[1].writer) == 0);
	settle(&node[0]);
	wal_note_others_error(log, &node[0].peers, &p, true, 6 + WAL_OVERDUE_MS);
	ck_assert(log->stable == log->end && log->others_error == 0);
	end_life(false);
	end_node();
	sim_end();
}
END_TEST

/* ---- damage ---- */

/* As log_stop() does it. */
static void stop_well(void)
{
	bool is_final = false;
	while (!is_final) {
		is_final = true;
		for (unsigned i = 0; i < shards; i++) {
			write_some(&node[i], true);
			is_final &= wal_is_final(log_of(&node[i]), log_of(&node[i])->end);
		}
	}
	for (unsigned i = 0; i < shards; i++)
		ck_assert_int_eq(wal_mark(&node[i].writer, log_of(&node[i])->stable), 0);
	end_life(below(2));
}

/* Of a file that there is; not of the void behind its head. */
static uint8_t *any_byte(void)
{
	for (;;) {
		struct sim_file *f = sim.file[below(sim.count)];
		uint8_t *byte = f->size > 0 ? &f->now[below(f->size)] : NULL;
		if (f->name.kind != SIM_REMOVED && byte && *byte != 0)
			return byte;
	}
}

/* How the log of the only shard ends, as a start finds it. */
static struct wal_end find_end(void)
{
	struct start s = { 0 };
	open_shard(&node[0]);
	survey(&node[0], &s);
	wal_index_fini(&s.index);
	wal_found_fini(&s.found);
	harness_close(&node[0].h);
	return s.end;
}

START_TEST(test_log_zeros_ahead_are_no_torn_write)
{
	open_node(1, 1);
	start_well();
	node[0].writer.fill_bytes = FILL_STEP_BYTES;
	node[0].writer.segment_bytes = 1 << 20; /* the frames stay in the last file */
	for (unsigned i = 0; i < 5; i++)
		change_alone(&node[0]);
	write_some(&node[0], true);
	struct sim_file *f = sim_find(0, SIM_LOG, node[0].writer.file.number);
	end_life(false);
	struct wal_end end = find_end();
	ck_assert_uint_gt(f->size, end.offset);
	ck_assert_int_eq(end.verdict, WAL_WHOLE);
	f->now[f->size - 1] = 1;
	ck_assert_int_eq(find_end().verdict, WAL_TORN);
	end_node();
	sim_end();
}
END_TEST

/* Like a large bitmap with few bits, of which each may be the length of a frame. */
START_TEST(test_log_torn_write_is_read_once)
{
	static const uint32_t sparse[4] = { [1] = 1 << 20 };
	open_node(1, 1);
	start_well();
	uint64_t number = node[0].writer.file.number;
	end_life(false);
	struct sim_file *f = sim_find(0, SIM_LOG, number);
	for (f->size = WAL_FRAMES_AT; f->size < SIM_FILE_BYTES; f->size += sizeof(sparse))
		memcpy(f->now + f->size, sparse, sizeof(sparse));
	sim.reads = 0;
	ck_assert_int_eq(find_end().verdict, WAL_TORN);
	ck_assert_uint_lt(sim.reads, 100);
	end_node();
	sim_end();
}
END_TEST

/* However many there should be, as where a file of another server was put there. */
START_TEST(test_log_missing_files_are_noticed)
{
	uint32_t shard = 0;
	struct wal_index index;
	sim_open(1);
	struct wal_files files = sim_files(&shard);
	files.last = 999999999999;
	wal_find_segments(&files, &index);
	ck_assert_int_eq(index.end.verdict, WAL_NO_DISK);
	wal_index_fini(&index);
}
END_TEST

static void write_frames(uint64_t count)
{
	while (count > 0) {
		uint64_t end = log_of(&node[0])->end;
		change_alone(&node[0]);
		write_some(&node[0], true);
		count -= log_of(&node[0])->end != end;
	}
}

START_TEST(test_log_needs_one_file_however_long_the_disk_fails)
{
	open_node(1, 1);
	start_well();
	write_frames(1);
	unsigned files = sim.count;
	sim.sync_errors = 1000;
	write_frames(1);
	for (unsigned i = 0; i < 20; i++)
		write_some(&node[0], true);
	ck_assert_uint_le(sim.count, files + 1);
	sim.sync_errors = 0;
	write_frames(1);
	end_life(false);
	end_node();
	sim_end();
}
END_TEST

static bool go_on_writing(void *arg, const struct wal_view *frame)
{
	uint64_t *seen = arg;
	(void)frame;
	if (++*seen == 1)
		write_frames(3);
	return true;
}

/* The archiver reads what is being written: frames may stand now where there were zeros when it
 * looked. */
START_TEST(test_log_can_be_read_while_it_is_written)
{
	uint32_t shard = 0;
	uint64_t seen = 0;
	struct wal_files files;
	struct wal_index index;
	struct wal_end end;
	open_node(1, 1);
	start_well();
	node[0].writer.fill_bytes = 1 << 20;
	node[0].writer.segment_bytes = 1 << 20;
	write_frames(1);
	files = sim_files(&shard);
	wal_find_segments(&files, &index);
	wal_read_segments(&files, &index, 0, UINT64_MAX, go_on_writing, &seen, &end);
	ck_assert_uint_lt(end.lsn, log_of(&node[0])->end);
	ck_assert_int_eq(end.verdict, WAL_WHOLE);
	wal_index_fini(&index);
	end_life(false);
	end_node();
	sim_end();
}
END_TEST

/* One wrong bit in files that were complete either does no harm, or is noticed. */
START_TEST(test_log_damage_is_noticed)
{
	unsigned refused = 0;
	uint64_t first = first_seed(4000000);
	for (uint64_t seed = first; seed < first + test_rounds(SEEDS); seed++) {
		open_node(seed, 1 + seed % SHARDS_MAX);
		start_well();
		live(below(60));
		stop_well();
		for (unsigned i = 0; i < 8; i++) {
			const char *why;
			uint8_t *byte = any_byte(), bit = (uint8_t)(1 << below(8));
			const uint8_t wrong = *byte ^= bit;
			if (start_node(&why))
				stop_well();
			else
				refused++;
			*byte ^= *byte == wrong ? bit : 0; /* a start may have written it again */
		}
		start_well();
		end_life(false);
		end_node();
	}
	sim_end();
	ck_assert_uint_gt(refused, test_rounds(SEEDS));
}
END_TEST

#ifdef BH_FAULT
/* ---- a rule is broken ---- */

static const struct broken_rule {
	const char *name;
	unsigned shards, errors;
} rules[] = {
	{ "log.sync", 1, 0 },         /* answered before it is on the disk */
	{ "log.failed_sync", 1, 50 }, /* a sync that failed is asked for again */
	{ "log.directory", 1, 0 },    /* a file counts whose name may be lost */
	{ "log.checksum", 1, 0 },     /* a torn end is taken for frames */
	{ "log.cut", 1, 0 },          /* frames that the checkpoint has are applied again */
	{ "log.stamps", 1, 0 },       /* effects that are no newer than their key are left out */
	{ "log.told", 2, 0 },         /* answered before all shards have it on the disk */
	{ "log.kept", 2, 0 },         /* a start keeps the half of an operation */
	{ "log.complete", 3, 0 },     /* final here before others have it, in a start */
	{ "cut.needs", 2, 0 },        /* a log that has lost its tail is taken for idle */
	{ "cut.final", 2, 0 },        /* final before the others have what it follows */
	{ "cut.complete", 3, 0 },     /* a second start takes the first one's cut for a loss */
	{ "cut.lagging", 2, 0 },      /* a live cut has the half of an operation */
	{ "checkpoint.point", 3, 0 }, /* what a checkpoint follows is cut off */
	{ "checkpoint.final", 2, 0 }, /* it counts before the log is final up to its cut */
	{ "checkpoint.name", 1, 0 },  /* the log goes before the checkpoint's name is safe */
};
static const struct broken_rule *rule;
static uint64_t last_seed;

static void run_seeds(void)
{
	for (uint64_t seed = 1; seed <= last_seed; seed++) {
		fprintf(stderr, " %" PRIu64, seed);
		start_twice_after_a_lag(seed);
		save_before_a_lag(seed);
		run_history(seed, rule->shards, rule->errors);
		fail_at_steps(seed, 8);
	}
}

static void run_with_broken_rule(void)
{
	setenv("BULKHEAD_BREAK", rule->name, 1);
	run_seeds();
}

/* And nobody complains about the same seeds when the rule holds. */
START_TEST(test_log_broken_rules_are_noticed)
{
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
		struct child c;
		rule = &rules[i];
		last_seed = 400;
		child_run(&c, run_with_broken_rule);
		const char *seed = strrchr(c.text, ' ');
		ck_assert_msg(c.status != 0 && seed, "nobody notices a broken %s", rule->name);
		last_seed = strtoull(seed, NULL, 10);
		printf("%s: noticed by seed %" PRIu64 "\n", rule->name, last_seed);
		child_run(&c, run_seeds);
		assert_exited(&c, 0);
	}
}
END_TEST
#endif

START_TEST(test_log_frame_is_valid_in_its_place_only)
{
	static const struct wal_frame empty;
	struct buf frame = { 0 };
	struct wal_view v;
	buf_append(&frame, &empty, sizeof(empty));
	buf_append_str(&frame, "some effects");
	wal_frame_close(&frame, 3000, 77, 5, 0);
	wal_frame_set_checksum(frame.data, frame.len, NULL, 0, 4000);
	ck_assert_uint_eq(frame.len % 8, 0);
	ck_assert(wal_frame_read(frame.data, frame.len, 4000, &v));
	ck_assert_uint_eq(v.bytes, frame.len);
	ck_assert_uint_eq(v.stable, 3000);
	ck_assert_uint_eq(v.key, 77);
	ck_assert_uint_eq(v.shards, 5);
	ck_assert_uint_eq(v.payload_bytes, strlen("some effects"));
	ck_assert_mem_eq(v.payload, "some effects", v.payload_bytes);
	ck_assert(!wal_frame_read(frame.data, frame.len, 4008, &v));
	ck_assert(!wal_frame_read(frame.data, frame.len - 8, 4000, &v));
	for (size_t bit = 0; bit < frame.len * 8; bit++) {
		frame.data[bit / 8] = (char)(frame.data[bit / 8] ^ 1 << bit % 8);
		ck_assert(!wal_frame_read(frame.data, frame.len, 4000, &v));
		frame.data[bit / 8] = (char)(frame.data[bit / 8] ^ 1 << bit % 8);
	}
	buf_free(&frame);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_log_frame_is_valid_in_its_place_only),
		TEST(test_log_zeros_ahead_are_no_torn_write),
		TEST(test_log_torn_write_is_read_once),
		TEST(test_log_missing_files_are_noticed),
		TEST(test_log_needs_one_file_however_long_the_disk_fails),
		TEST(test_log_many_operations_are_judged_at_once),
		TEST(test_log_every_operation_waits_for_other_disks),
		TEST(test_log_needs_wait_for_other_disks),
		TEST(test_log_needs_may_reach_beyond_the_cut),
		TEST(test_log_can_be_read_while_it_is_written),
		TEST_SLOW(test_log_survives_power_loss),
		TEST_SLOW(test_log_survives_a_failing_disk),
		TEST_SLOW(test_log_keeps_operations_whole),
		TEST_SLOW(test_log_survives_power_loss_at_every_step),
		TEST_SLOW(test_log_damage_is_noticed),
#ifdef BH_FAULT
		TEST_SLOW(test_log_broken_rules_are_noticed),
#endif
	};
	return RUN_TESTS("log", tests);
}
