/* The mirror and the WAL file together hold exactly the committed frames, and a stale or torn
 * mirror adds no wrong one. */
#include "bulkhead/log/mirror.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/log/buffer.h"
#include "bulkhead/log/writer.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "harness.h"
#include "test_base.h"

static struct harness h;
static struct wal wal;
static struct wal_writer writer;
static struct wal_mirror mirror;
static struct log_words *words;

static void on_commit(struct shard *sh)
{
	wal_mirror_update(&mirror, sh->page);
}

static void write_to(uint64_t lsn)
{
	ck_assert_int_eq(wal_write(&writer, lsn), 0);
}

/* Starts a history at LSN 0 in a new WAL file, as after a recovery that has kept nothing. */
static void begin_history(void)
{
	writer.spare = (struct wal_file){ .fd = memfd_create("wal", 0), .number = 1 };
	writer.dir_fd = writer.spare.fd;
	wal_begin(&writer, &(struct wal_file){ .fd = -1 }, &(struct wal_end){ 0 });
	tx_check_reset(&h.sh);
	ck_assert_int_eq(wal_sync(&writer), 0);
}

static void open_mirror(int fd)
{
	ck_assert_int_eq(wal_mirror_open(&mirror, fd, (uint64_t)lseek(fd, 0, SEEK_END)), 0);
}

static void begin(void)
{
	const int fd = memfd_create("mirror", 0);
	harness_open_bytes(&h, 0, 1, 64 << 20);
	wal = (struct wal){ 0 };
	wal_attach(&wal, &h.sh, NULL);
	h.sh.journal.on_commit = on_commit;
	words = &h.sh.page->log;
	writer = (struct wal_writer){
		.page = h.sh.page, .io = &wal_disk, .shards = 1, .segment_bytes = UINT64_MAX
	};
	begin_history();
	ck_assert_int_eq(ftruncate(fd, WAL_MIRROR_BYTES_MIN), 0);
	open_mirror(fd);
}

static void prepare_set(uint32_t bytes)
{
	static uint8_t value[WAL_RING_FRAME_MAX];
	struct key k;
	key_init(&k, "k", 1);
	value[0]++;
	tx_begin(&h.sh);
	(void)mut_string_set(&h.sh, 0, &k, keyspace_find(&h.sh, 0, &k), value, bytes, 0);
	tx_prepare(&h.sh);
}

static uint64_t set(uint32_t bytes)
{
	prepare_set(bytes);
	tx_commit(&h.sh);
	return words->end;
}

static int open_wal(void *arg, uint64_t number)
{
	(void)arg, (void)number;
	return dup(writer.file.fd);
}

/* Returns the LSN that the mirror would take a recovery to, or 0 if it adds nothing. */
static uint64_t rescued_end(void)
{
	const struct wal_files files = { .io = &wal_disk, .first = 1, .last = 1, .open = open_wal };
	struct wal_rescued rescued;
	struct wal_index index;
	wal_find_segments(&files, &index);
	ck_assert_int_eq(wal_mirror_read(mirror.fd, &files, &index, &rescued), 0);
	const uint64_t from = (uint64_t)rescued.offset - WAL_FRAMES_AT, bytes = rescued.frames.len;
	ck_assert(bytes == 0 || from <= words->written);
	buf_free(&rescued.frames);
	wal_index_fini(&index);
	return bytes > 0 ? from + bytes : 0;
}

/* The ring wraps, the writer lags by various amounts, and the file grows and shrinks. */
START_TEST(test_every_committed_frame_is_kept)
{
	uint64_t lagging = 0;
	struct rng rng;
	rng_seed(&rng, 1);
	begin();
	while (words->end < SHARDPAGE_LOG_BYTES + SHARDPAGE_LOG_BYTES / 8) {
		const uint64_t end = set(1 + (uint32_t)(rng_u64(&rng) % WAL_MIRROR_BYTES_MIN));
		wal_mirror_shrink(&mirror, words);
		ck_assert_uint_eq(rescued_end(), end);
		if (rng_u64(&rng) % 3 == 0) {
			write_to(lagging);
			lagging = end;
		}
	}
	write_to(words->end);
	wal_mirror_shrink(&mirror, words);
	ck_assert_int_eq(lseek(mirror.fd, 0, SEEK_END), WAL_MIRROR_BYTES_MIN);
	harness_close(&h);
}
END_TEST

START_TEST(test_an_uncommitted_frame_is_not_kept)
{
	begin();
	const uint64_t end = set(10);
	prepare_set(10);
	ck_assert_uint_eq(rescued_end(), end);
	tx_rollback(&h.sh);
	ck_assert_uint_eq(rescued_end(), end);
	harness_close(&h);
}
END_TEST

START_TEST(test_a_frame_that_was_written_in_part_is_completed)
{
	begin();
	const uint64_t first = set(10), second = set(100);
	write_to(second);
	ck_assert_int_eq(ftruncate(writer.file.fd, wal_offset(&writer.file, first + 50)), 0);
	ck_assert_uint_eq(rescued_end(), second);
	harness_close(&h);
}
END_TEST

START_TEST(test_a_stale_or_torn_mirror_adds_no_wrong_frame)
{
	begin();
	write_to(set(10));
	const uint64_t first = set(10);
	(void)set(10);
	mirror.map[sizeof(struct wal_mirror_head) + words->end - mirror.begin - 8] ^= 1;
	ck_assert_uint_eq(rescued_end(), first);
	ck_assert_int_eq(ftruncate(writer.file.fd, WAL_FRAMES_AT), 0); /* a gap before the mirror */
	ck_assert_uint_eq(rescued_end(), 0);

	begin_history();
	ck_assert_uint_eq(set(10), rescued_end());
	begin_history(); /* only the salt tells that frame from one of this history */
	ck_assert_uint_eq(rescued_end(), 0);
	harness_close(&h);
}
END_TEST

START_TEST(test_a_successor_leaves_the_unwritten_frames_alone)
{
	begin();
	write_to(set(10));
	const uint64_t inherited = set(10);
	open_mirror(mirror.fd);
	(void)set(10);
	ck_assert_uint_eq(wal_kept_lsn(words), inherited);
	ck_assert_uint_eq(rescued_end(), inherited);
	write_to(inherited);
	const uint64_t end = set(10);
	ck_assert_uint_eq(rescued_end(), end);
	harness_close(&h);
}
END_TEST

START_TEST(test_a_long_frame_is_kept_only_by_its_write)
{
	begin();
	const uint64_t long_end = set(WAL_RING_FRAME_MAX);
	ck_assert_uint_eq(wal_kept_lsn(words), 0);
	write_to(long_end);
	const uint64_t end = set(10);
	ck_assert_uint_eq(rescued_end(), end);
	harness_close(&h);
}
END_TEST

/* A store behind the end of the file raises SIGBUS, like one into a hole on a full disk. */
START_TEST(test_a_bus_error_is_an_error)
{
	begin();
	ck_assert_int_eq(ftruncate(mirror.fd, 0), 0);
	for (int attempt = 0; attempt < 2; attempt++) {
		(void)set(10);
		ck_assert_int_eq(mirror.error, EIO);
		ck_assert_uint_eq(wal_kept_lsn(words), 0);
		mirror.error = 0;
	}
	ck_assert_int_eq(ftruncate(mirror.fd, WAL_MIRROR_BYTES_MIN), 0);
	const uint64_t end = set(10);
	ck_assert_uint_eq(rescued_end(), end);
	harness_close(&h);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_every_committed_frame_is_kept),
		TEST(test_an_uncommitted_frame_is_not_kept),
		TEST(test_a_frame_that_was_written_in_part_is_completed),
		TEST(test_a_stale_or_torn_mirror_adds_no_wrong_frame),
		TEST(test_a_successor_leaves_the_unwritten_frames_alone),
		TEST(test_a_long_frame_is_kept_only_by_its_write),
		TEST(test_a_bus_error_is_an_error),
	};
	return RUN_TESTS("log_mirror", tests);
}
