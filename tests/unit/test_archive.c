/* What an archive's manifest says, what is chosen for a restore, and what is cut off there. */
#include <check.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"

#include "../../src/libexec/archive/archive-local.h"

#define SESSION "0123456789abcdef"
#define NEXT_SESSION "fedcba9876543210"

static struct archived_checkpoint checkpoint(unsigned shard, uint64_t cut, uint64_t taken_ms)
{
	return (struct archived_checkpoint){ .shard = shard,
					     .cut = cut,
					     .bytes = 1000,
					     .log_at = cut - cut % 100,
					     .taken_ms = taken_ms,
					     .session = SESSION };
}

/* A server from its first day on, which is restored to an earlier state at 5000. */
static void fill(struct manifest *m)
{
	struct history *h = manifest_add(m, 2, 1000);
	struct archived_checkpoint c;

	h->reached_ms = 5000;
	for (unsigned i = 0; i < 2; i++) {
		h->begins_empty[i] = true;
		history_add_log(h, i, 0, 0, SESSION);
		history_add_log(h, i, 0, 300, SESSION);
		history_add_log(h, i, 300, 800, NEXT_SESSION);
		h->last[i] = (struct archived_frame){ 760, 77 + i, true };
	}
	c = checkpoint(0, 250, 2000);
	history_add_checkpoint(h, &c);
	c = checkpoint(1, 350, 2500);
	history_add_checkpoint(h, &c);
	c = checkpoint(0, 750, 4000);
	history_add_checkpoint(h, &c);
	h = manifest_add(m, 1, 5000);
	h->reached_ms = 6000;
	history_add_log(h, 0, 400, 400, SESSION);
}

START_TEST(test_a_manifest_is_read_as_it_was_written)
{
	struct manifest m = { 0 }, again;
	struct buf first = { 0 }, second = { 0 };

	fill(&m);
	manifest_write(&m, &first);
	ck_assert_ptr_null(manifest_read(&again, first.data, first.len));
	manifest_write(&again, &second);
	ck_assert_uint_eq(first.len, second.len);
	ck_assert_mem_eq(first.data, second.data, first.len);
	ck_assert_uint_eq(again.histories, 2);
	ck_assert_uint_eq(history_end(&again.history[0], 1), 800);
	ck_assert_str_eq(again.history[0].log[1].session, NEXT_SESSION);
	manifest_fini(&m);
	manifest_fini(&again);
	buf_free(&first);
	buf_free(&second);
}
END_TEST

START_TEST(test_a_damaged_manifest_is_refused)
{
	struct manifest m = { 0 }, again;
	struct buf text = { 0 };

	fill(&m);
	manifest_write(&m, &text);
	for (size_t n = 0; n < text.len; n++)
		ck_assert_ptr_nonnull(manifest_read(&again, text.data, n));
	for (size_t i = 0; i < text.len; i++) {
		text.data[i] ^= 1;
		ck_assert_ptr_nonnull(manifest_read(&again, text.data, text.len));
		text.data[i] ^= 1;
	}
	manifest_fini(&m);
	buf_free(&text);
}
END_TEST

START_TEST(test_the_history_of_a_time)
{
	struct manifest m = { 0 };
	struct archived_checkpoint c = checkpoint(0, 400, 6000);

	fill(&m);
	ck_assert_ptr_null(manifest_choose(&m, 999));
	ck_assert_ptr_eq(manifest_choose(&m, 1000), &m.history[0]);
	/* The second one has no state before its checkpoint. */
	ck_assert_ptr_eq(manifest_choose(&m, UINT64_MAX), &m.history[0]);
	history_add_checkpoint(&m.history[1], &c);
	ck_assert_ptr_eq(manifest_choose(&m, 5999), &m.history[0]);
	ck_assert_ptr_eq(manifest_choose(&m, 6000), &m.history[1]);
	ck_assert_ptr_eq(manifest_choose(&m, UINT64_MAX), &m.history[1]);
	ck_assert_ptr_null(history_checkpoint(&m.history[0], 0, 1999));
	ck_assert_uint_eq(history_checkpoint(&m.history[0], 0, 3999)->cut, 250);
	ck_assert_uint_eq(history_checkpoint(&m.history[0], 0, 4000)->cut, 750);
	manifest_fini(&m);
}
END_TEST

/* Started from the archive and with it at 5000, and given up again, while the first one goes on. */
START_TEST(test_a_server_that_was_tried_out)
{
	struct archived_checkpoint c = checkpoint(0, 400, 5000);
	struct manifest m = { 0 };

	fill(&m);
	history_add_checkpoint(&m.history[1], &c);
	ck_assert_uint_eq(manifest_first_needed(&m, 4500), 0);
	ck_assert_uint_eq(manifest_first_needed(&m, 7000), 1);
	m.history[0].reached_ms = 9000;
	ck_assert_ptr_eq(manifest_choose(&m, 5500), &m.history[1]);
	ck_assert_ptr_eq(manifest_choose(&m, 7000), &m.history[0]);
	ck_assert_ptr_eq(manifest_choose(&m, UINT64_MAX), &m.history[0]);
	ck_assert_uint_eq(manifest_first_needed(&m, 5500), 0);
	ck_assert_uint_eq(manifest_first_needed(&m, 7000), 0);
	manifest_fini(&m);
}
END_TEST

START_TEST(test_what_is_not_needed_any_more)
{
	struct manifest m = { 0 }, old = { 0 };

	fill(&m);
	manifest_prune(&m, 0, 3000, &old);
	/* Shard 0 begins with the object that has position 250, shard 1 with that of 350. */
	ck_assert_uint_eq(old.history[0].checkpoints, 0);
	ck_assert_uint_eq(old.history[0].logs, 2);
	ck_assert_uint_eq(m.history[0].log[0].from, 200);
	ck_assert(manifest_choose(&m, 3000) == &m.history[0]);
	ck_assert(!history_has(&m.history[0], 1500));
	manifest_fini(&old);
	manifest_prune(&m, 0, 4500, &old);
	ck_assert_uint_eq(old.history[0].checkpoints, 1);
	ck_assert_uint_eq(history_end(&m.history[0], 0), 800);
	ck_assert_uint_eq(history_end(&m.history[0], 1), 800);
	manifest_fini(&old);
	manifest_prune(&m, 1, 9000, &old);
	ck_assert_uint_eq(m.histories, 1);
	ck_assert_uint_eq(m.history[0].shards, 1);
	ck_assert_uint_eq(old.histories, 2);
	manifest_fini(&old);
	manifest_fini(&m);
}
END_TEST

/* ---- cutting -------------------------------------------------------------------------------- */

enum { SHARDS = 3, OPERATIONS = 60 };

/* Logs of operations over several shards and of one; where each of the first ends in each log. */
struct world {
	struct buf log[SHARDS];
	uint64_t end[OPERATIONS][SHARDS]; /* 0: it takes no part */
	uint64_t time_ms[OPERATIONS];
};

static void add_frame(struct buf *log, uint64_t ms, uint64_t key, uint64_t shards)
{
	static const struct wal_frame empty;
	struct effect e = { .kind = EFFECT_KEY_REMOVE,
			    .key = (const uint8_t *)"k",
			    .key_len = 1,
			    .partition = (uint16_t)(key_slot((const uint8_t *)"k", 1) >> 6),
			    .stamp = (ms - TX_STAMP_EPOCH_MS) << TX_STAMP_MS_SHIFT };
	struct buf frame = { 0 };

	buf_append(&frame, &empty, sizeof(empty));
	effect_encode(&e, &frame);
	wal_frame_close(&frame, 0, key, shards, 0);
	wal_frame_set_checksum(frame.data, frame.len, NULL, 0, log->len);
	buf_append(log, frame.data, frame.len);
	buf_free(&frame);
}

static void make_world(struct world *w, struct rng *rng)
{
	uint64_t ms = TX_STAMP_EPOCH_MS + 1000;

	for (unsigned i = 0; i < OPERATIONS; i++) {
		uint64_t shards = 1 + rng_below(rng, (1 << SHARDS) - 1);

		w->time_ms[i] = ms;
		for (unsigned s = 0; s < SHARDS; s++) {
			if (!(shards >> s & 1))
				continue;
			/* They do not run it in the same moment. */
			add_frame(&w->log[s], ms + rng_below(rng, 3), i + 1, shards);
			w->end[i][s] = w->log[s].len;
		}
		ms += 3;
	}
}

/* The logs as files that end somewhere. */
static void open_logs(const struct world *w, struct rng *rng, struct restored *logs)
{
	for (unsigned s = 0; s < SHARDS; s++) {
		char name[] = "/tmp/test_archive.XXXXXX";
		uint64_t ends = 0;
		unsigned last = (unsigned)rng_below(rng, OPERATIONS);

		for (unsigned i = 0; i <= last; i++)
			ends = w->end[i][s] ? w->end[i][s] : ends;
		logs[s] = (struct restored){ .shard = s, .shards = SHARDS, .limit = ends };
		logs[s].fd = mkstemp(name);
		ck_assert_int_ge(logs[s].fd, 0);
		unlink(name);
		ck_assert_int_eq(wal_write_all(&wal_disk, logs[s].fd, w->log[s].data, ends,
					       WAL_FRAMES_AT),
				 0);
	}
}

/* Wherever logs end and whatever the time, an operation is in all of its shards or in none. */
START_TEST(test_operations_are_whole)
{
	struct rng rng;

	for (unsigned seed = 0; seed < 300; seed++) {
		struct world w = { 0 };
		struct restored logs[SHARDS];
		uint64_t time_ms;
		unsigned kept = 0;

		rng_seed(&rng, seed);
		make_world(&w, &rng);
		open_logs(&w, &rng, logs);
		time_ms = seed % 2 ? UINT64_MAX : w.time_ms[rng_below(&rng, OPERATIONS)] + 1;
		restore_cut(logs, SHARDS, time_ms);
		for (unsigned i = 0; i < OPERATIONS; i++) {
			unsigned in = 0, all = 0;

			for (unsigned s = 0; s < SHARDS; s++) {
				all += w.end[i][s] != 0;
				in += w.end[i][s] != 0 && w.end[i][s] <= logs[s].limit;
			}
			ck_assert_msg(in == 0 || in == all, "seed %u: %u of %u have %u", seed, in,
				      all, i);
			ck_assert(in == 0 || w.time_ms[i] <= time_ms);
			kept += in > 0;
		}
		ck_assert(seed % 50 != 49 || kept > 0);
		for (unsigned s = 0; s < SHARDS; s++) {
			close(logs[s].fd);
			buf_free(&w.log[s]);
		}
	}
}
END_TEST

START_TEST(test_a_restore_reads_the_wal_of_a_whole_absence)
{
	struct manifest m = { 0 };
	struct history *h = manifest_add(&m, 1, 1);
	struct restore_request request = { .time_ms = UINT64_MAX };
	struct download d = { .request = &request, .history = h };

	h->reached_ms = 400;
	for (uint64_t ms = 100; ms <= 300; ms += 100)
		history_add_checkpoint(h,
				       &(struct archived_checkpoint){ .cut = ms, .taken_ms = ms });
	ck_assert_uint_eq(dropped_choose_checkpoint(&d, 0)->taken_ms, 300);
	d.absence = &(struct absence){ 250, 400 };
	ck_assert_uint_eq(dropped_choose_checkpoint(&d, 0)->taken_ms, 200);
	d.absence = &(struct absence){ 0, 400 };
	ck_assert_uint_eq(dropped_choose_checkpoint(&d, 0)->taken_ms, 100);
	request.accepts_loss = true;
	ck_assert_uint_eq(dropped_choose_checkpoint(&d, 0)->taken_ms, 300);
	manifest_fini(&m);
}
END_TEST

START_TEST(test_absences_are_merged_and_never_forgotten)
{
	struct manifest m = { 0 }, copy;
	struct history *h = manifest_add(&m, 1, 1);
	struct buf text = { 0 };

	h->node_id = 7;
	for (uint64_t i = 1; i <= 2 * ABSENCES_MAX; i++)
		history_add_absence(h, (struct absence){ i * i, i * i + 1 });
	history_add_absence(h, (struct absence){ 90000, 90010 });
	history_add_absence(h, (struct absence){ 89990, 90005 }); /* the clock was set back */
	manifest_write(&m, &text);
	ck_assert_ptr_null(manifest_read(&copy, text.data, text.len));
	h = copy.history;
	ck_assert(h->node_id == 7 && !h->is_partial && h->absences == ABSENCES_MAX);
	for (uint64_t i = 1; i <= 2 * ABSENCES_MAX; i++)
		ck_assert_ptr_nonnull(history_absence(h, i * i + 1));
	ck_assert(history_absence(h, 89991) && history_absence(h, 90010));
	ck_assert(!history_absence(h, 10002) && !history_absence(h, 89990) &&
		  !history_absence(h, 90011));
	buf_free(&text);
	manifest_fini(&m);
	manifest_fini(&copy);
}
END_TEST

START_TEST(test_the_regions_of_china_have_their_own_domain)
{
	char url[AWS_ENDPOINT_MAX];

	aws_default_endpoint("s3", "cn-northwest-1", url);
	ck_assert_str_eq(url, "https://s3.cn-northwest-1.amazonaws.com.cn");
	aws_default_endpoint("s3", "ca-central-1", url);
	ck_assert_str_eq(url, "https://s3.ca-central-1.amazonaws.com");
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("archive");
	TCase *tc = tcase_create("archive");
	SRunner *runner;
	int failed;

	tcase_set_timeout(tc, 60);
	tcase_add_test(tc, test_a_manifest_is_read_as_it_was_written);
	tcase_add_test(tc, test_a_damaged_manifest_is_refused);
	tcase_add_test(tc, test_the_history_of_a_time);
	tcase_add_test(tc, test_a_server_that_was_tried_out);
	tcase_add_test(tc, test_what_is_not_needed_any_more);
	tcase_add_test(tc, test_operations_are_whole);
	tcase_add_test(tc, test_a_restore_reads_the_wal_of_a_whole_absence);
	tcase_add_test(tc, test_absences_are_merged_and_never_forgotten);
	tcase_add_test(tc, test_the_regions_of_china_have_their_own_domain);
	suite_add_tcase(suite, tc);
	runner = srunner_create(suite);
	srunner_run_all(runner, CK_NORMAL);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? 0 : 1;
}
