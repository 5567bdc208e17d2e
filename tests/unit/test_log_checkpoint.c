/* Checkpoints: what they hold, for which shards they can be read, and that damage is found. That
 * they hold the truth while data changes is the matter of tests/model/test_log_checkpoint.c. */
#include "bulkhead/log/checkpoint.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/buffer.h"
#include "bulkhead/log/recovery.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/tx.h"
#include "harness.h"
#include "test_base.h"
#include "types/stream/store/mutate_stream.h"

/* The proof that each changed byte was touched compares the whole shard after each command. */
#ifdef BH_UNDO_CHECK
enum { HISTORIES = 1, DAMAGES = 4 };
#else
enum { HISTORIES = 10, DAMAGES = 100 };
#endif

static struct buf file;

static enum checkpoint_state step_at(struct checkpoint *c, uint64_t position, uint64_t bytes)
{
	return checkpoint_step(c, position, CHECKPOINT_FOLLOW_BYTES, bytes, &file);
}

static enum checkpoint_state step(struct checkpoint *c, uint64_t bytes)
{
	return step_at(c, 0, bytes);
}

static void write_checkpoint(struct harness *h, uint64_t position, uint64_t bytes)
{
	struct checkpoint *c = checkpoint_begin(&h->sh, h->shards);
	buf_clear(&file);
	while (step_at(c, position, bytes) == CHECKPOINT_GOES_ON)
		;
	ck_assert_uint_eq(checkpoint_progress(c), 1000);
	checkpoint_end(c);
}

/* All of the n bytes, as far as they are good. */
static enum checkpoint_read read_bytes(struct checkpoint_reader *r, const char *p, size_t n)
{
	enum checkpoint_read state = CHECKPOINT_READ;
	for (size_t at = 0, used; state == CHECKPOINT_READ; at += used)
		state = checkpoint_read(r, p + at, n - at, &used);
	return state;
}

static void read_checkpoint(struct harness *h, struct checkpoint_reader *r)
{
	checkpoint_reader_init(r, &h->sh);
	enum checkpoint_read state = read_bytes(r, file.data, file.len);
	ck_assert_msg(state == CHECKPOINT_COMPLETE, "state %d: %s", state, r->why);
}

static void run(struct harness *h, const char *line)
{
	ck_assert_msg(harness_line(h, line), "%s: %s", line, harness_reply(h, line));
}

static void fill(struct harness *h)
{
	char line[200];
	run(h, "set number 17");
	run(h, "set short abc px 1000000");
	run(h, "append raw abc");
	run(h, "setrange long 100000 x");
	run(h, "rpush list a b 3");
	run(h, "sadd integers 1 2 70000");
	run(h, "sadd words a b c");
	run(h, "zadd scores 1.5 a 2 b");
	run(h, "hset fields a 1 b 2");
	run(h, "hset expiring a 1 b 2");
	run(h, "hpexpire expiring 1000000 fields 1 a");
	run(h, "xadd stream 5-1 f v g w");
	run(h, "xgroup create stream g 0");
	run(h, "xreadgroup group g c streams stream >");
	h->db = 9;
	for (unsigned i = 0; i < 300; i++) {
		snprintf(line, sizeof(line), "rpush list %0100u", i);
		run(h, line);
		snprintf(line, sizeof(line), "sadd words w%u", i);
		run(h, line);
		snprintf(line, sizeof(line), "zadd scores %u m%u", i, i);
		run(h, line);
		snprintf(line, sizeof(line), "hset fields f%u %u", i, i);
		run(h, line);
	}
	run(h, "pexpire fields 1000000");
	h->db = 0;
}

static void assert_same(const struct harness *a, const struct harness *b)
{
	uint8_t x[KEYSPACE_DIGEST_BYTES], y[KEYSPACE_DIGEST_BYTES];
	keyspace_digest(&a->sh, KEYSPACE_ALL_DBS, x);
	keyspace_digest(&b->sh, KEYSPACE_ALL_DBS, y);
	ck_assert_mem_eq(x, y, sizeof(x));
}

/* Two shards, of which the first has data. */
static void open_two(struct harness *a, struct harness *b)
{
	harness_open(a, 0, 2);
	harness_open(b, 1, 2);
	a->shards = 1;
	fill(a);
}

static void close_two(struct harness *a, struct harness *b)
{
	harness_verify(a);
	harness_verify(b);
	harness_close(a);
	harness_close(b);
}

START_TEST(test_all_that_a_shard_holds)
{
	static const char *const keys[] = { "number", "short",    "raw",   "long",
					    "list",   "integers", "words", "scores",
					    "fields", "expiring", "stream" };
	struct harness a, b;
	struct checkpoint_reader r;
	open_two(&a, &b);
	write_checkpoint(&a, 4711, 1000);
	read_checkpoint(&b, &r);
	assert_same(&a, &b);
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		struct key k;
		key_init(&k, keys[i], strlen(keys[i]));
		const struct entry *x = keyspace_find(&a.sh, 0, &k),
				   *y = keyspace_find(&b.sh, 0, &k);
		ck_assert_int_eq(x->type_enc, y->type_enc);
		ck_assert_uint_eq(x->stamp, y->stamp);
	}
	ck_assert_uint_eq(r.facts.cut, 4711);
	ck_assert_uint_eq(r.facts.keys, 15);
	ck_assert_uint_eq(r.facts.shards, 1);
	ck_assert_uint_ge(b.sh.page->hlc, a.sh.page->hlc);
	close_two(&a, &b);
}
END_TEST

/* One value that takes many steps, and what happens to it meanwhile. #: some number. */
static const struct change {
	const char *fill, *lines[12];
	unsigned elements, numbers;
} changes[] = {
	{ "setrange big #999 x",
	  { "setrange big # abc", "append big abc", "setbit big # 1", "setrange big 1# abc" },
	  1000,
	  999999 },
	{ "rpush big #",
	  { "lpush big a b", "rpush big a b", "lset big # x", "ltrim big 2 -2", "lrem big 1 #",
	    "linsert big before # y", "linsert big after # z", "lpop big", "rpop big" },
	  300,
	  300 },
	{ "sadd big w#", { "sadd big w# v#", "srem big w#", "spop big 40" }, 300, 400 },
	{ "zadd big # m#",
	  { "zadd big 7 m#", "zincrby big 3 m#", "zrem big m#", "zpopmin big" },
	  300,
	  400 },
	{ "hset big f# 1",
	  { "hset big f# 2", "hincrby big f# 3", "hdel big f#",
	    "hpexpire big 1000000 fields 1 f#" },
	  300,
	  400 },
	{ "xadd big #-1 f v",
	  { "xadd big * f v", "xdel big #-1", "xtrim big minid #-0", "xgroup create big g# 0",
	    "xreadgroup group g1 c# count 5 streams big >", "xack big g1 #-1",
	    "xclaim big g1 other 0 #-1", "xgroup destroy big g1", "xgroup delconsumer big g2 c",
	    "xgroup create big g1 0", "xreadgroup group g1 c streams big >" },
	  300,
	  400 },
};

static void run_numbered(struct harness *h, const char *shape, unsigned number)
{
	char line[100];
	harness_fill_in(line, sizeof(line), shape, "", number);
	(void)harness_line(h, line); /* may find nothing to do */
}

static void write_while_it_changes(struct harness *h, const struct change *change, struct rng *rng)
{
	unsigned n = 0;
	for (unsigned i = change->elements; i > 0; i--)
		run_numbered(h, change->fill, change->elements - i + 1);
	for (unsigned i = 1; i <= 3; i++) { /* only a stream has groups */
		run_numbered(h, "xgroup create big g# 0", i);
		run_numbered(h, "xreadgroup group g# c streams big >", i);
	}
	while (n < 12 && change->lines[n] != NULL)
		n++;
	struct checkpoint *c = checkpoint_begin(&h->sh, 1);
	buf_clear(&file);
	while (step(c, 1 + rng_below(rng, 300)) == CHECKPOINT_GOES_ON) {
		for (uint64_t i = rng_below(rng, 3); i > 0; i--)
			run_numbered(h, change->lines[rng_below(rng, n)],
				     (unsigned)rng_below(rng, change->numbers));
		if (rng_below(rng, 500) == 0)
			run_numbered(h, "rename big small", 0);
		if (rng_below(rng, 100) == 0)
			run(h, "swapdb 0 9");
		if (rng_below(rng, 100) == 0)
			run(h, "pexpire big 1000000");
	}
	checkpoint_end(c);
}

START_TEST(test_values_change_while_they_are_written)
{
	struct harness a, b;
	struct checkpoint_reader r;
	struct rng rng;
	rng_seed(&rng, 3);
	for (unsigned i = 0; i < HISTORIES * sizeof(changes) / sizeof(changes[0]); i++) {
		harness_open(&a, 0, 2);
		harness_open(&b, 1, 2);
		a.shards = 1;
		write_while_it_changes(&a, &changes[i / HISTORIES], &rng);
		read_checkpoint(&b, &r);
		assert_same(&a, &b);
		close_two(&a, &b);
	}
}
END_TEST

/* XSETID may go back when the last entries are gone: then new ones come before some that were
 * written. */
/* Each RENAME comes in the middle of the list's pieces. */
START_TEST(test_a_renamed_value_is_not_copied_in_memory)
{
	struct harness a, b;
	struct checkpoint_reader r;
	char line[200];
	open_two(&a, &b);
	for (unsigned i = 0; i < 3000; i++) {
		snprintf(line, sizeof(line), "rpush {l}0 %0100u", i);
		run(&a, line);
	}
	struct checkpoint *c = checkpoint_begin(&a.sh, a.shards);
	buf_clear(&file);
	while (file.len < 100000)
		ck_assert_int_eq(step(c, 1000), CHECKPOINT_GOES_ON);
	for (unsigned i = 0; i < 8; i++) {
		snprintf(line, sizeof(line), "rename {l}%u {l}%u", i, i + 1);
		run(&a, line);
		ck_assert_uint_lt(checkpoint_backlog(c), 1000);
		for (const size_t end = file.len + 20000; file.len < end;)
			ck_assert_int_eq(step(c, 1000), CHECKPOINT_GOES_ON);
	}
	while (step(c, 1000) == CHECKPOINT_GOES_ON)
		;
	checkpoint_end(c);
	read_checkpoint(&b, &r);
	assert_same(&a, &b);
	close_two(&a, &b);
}
END_TEST

START_TEST(test_a_stream_goes_back)
{
	struct harness a, b;
	struct checkpoint_reader r;
	harness_open(&a, 0, 2);
	harness_open(&b, 1, 2);
	a.shards = 1;
	for (unsigned i = 1; i < 100; i++)
		run_numbered(&a, "xadd big #-1 f v", i);
	struct checkpoint *c = checkpoint_begin(&a.sh, 1);
	buf_clear(&file);
	ck_assert_int_eq(step(c, 1000), CHECKPOINT_GOES_ON);
	run(&a, "xtrim big maxlen 0");
	run(&a, "xsetid big 1-1");
	run(&a, "xadd big 2-1 f v");
	while (step(c, 1000) == CHECKPOINT_GOES_ON)
		;
	checkpoint_end(c);
	read_checkpoint(&b, &r);
	assert_same(&a, &b);
	close_two(&a, &b);
}
END_TEST

static void insert_entry(struct shard *sh, struct stream_id id)
{
	static const uint8_t two_zeros[] = { 0, 1, 0, 1 };
	struct stream_edit ed;
	struct key k;
	key_init(&k, "big", 3);
	tx_begin(sh);
	mut_stream_open(&ed, sh, 0, &k, keyspace_find(sh, 0, &k));
	mut_stream_add(&ed, id, &(struct stream_fields){ two_zeros, sizeof(two_zeros), 1 });
	tx_commit(sh);
}

/* A peer's entries arrive among those that were written, and among those that were not. */
START_TEST(test_a_stream_gets_late_entries)
{
	struct harness a, b;
	struct checkpoint_reader r;
	harness_open(&a, 0, 2);
	harness_open(&b, 1, 2);
	a.shards = 1;
	for (unsigned i = 1; i < 200; i++)
		run_numbered(&a, "xadd big #-1 f v", i);
	struct checkpoint *c = checkpoint_begin(&a.sh, 1);
	buf_clear(&file);
	ck_assert_int_eq(step(c, 1000), CHECKPOINT_GOES_ON);
	insert_entry(&a.sh, (struct stream_id){ 1, 0 });
	run(&a, "xtrim big minid 100");
	for (uint64_t seq = 2; step(c, 1000) == CHECKPOINT_GOES_ON; seq++) {
		insert_entry(&a.sh, (struct stream_id){ 100, seq });
		insert_entry(&a.sh, (struct stream_id){ 198, seq });
	}
	checkpoint_end(c);
	read_checkpoint(&b, &r);
	assert_same(&a, &b);
	close_two(&a, &b);
}
END_TEST

static void put_library(struct shard *sh, const char *name, const char *code)
{
	const struct library_function f = { .name_len = 1, .text_len = 0 };
	struct buf data = { 0 };
	buf_append_str(&data, name);
	buf_append_str(&data, code);
	buf_append(&data, &f, sizeof(f));
	buf_append_str(&data, "f");
	tx_begin(sh);
	libraries_put(sh, (uint32_t)strlen(name), (uint32_t)strlen(code), 1, data.data, data.len);
	tx_commit(sh);
	buf_free(&data);
}

/* One library a step, and changes between the steps. */
START_TEST(test_libraries)
{
	struct harness a, b;
	struct checkpoint_reader r;
	open_two(&a, &b);
	put_library(&a.sh, "old", "code");
	put_library(&a.sh, "new", "other code");
	struct checkpoint *c = checkpoint_begin(&a.sh, 1);
	buf_clear(&file);
	for (unsigned i = 0; step(c, 1) == CHECKPOINT_GOES_ON; i++) {
		char text[30];
		snprintf(text, sizeof(text), "return %u", i % 100);
		put_library(&a.sh, "new", text);
	}
	checkpoint_end(c);
	read_checkpoint(&b, &r);
	const struct scripts *x = scripts_of(&a.sh), *y = scripts_of(&b.sh);
	ck_assert_uint_eq(y->library_count, 2);
	ck_assert_mem_eq(x->libraries->sha, y->libraries->sha, HASH_SHA1_SIZE);
	ck_assert_mem_eq(x->libraries->next->sha, y->libraries->next->sha, HASH_SHA1_SIZE);
	close_two(&a, &b);
}
END_TEST

/* ---- from a file ---- */

static int disk_error;

/* Of `file`; the descriptor says how much of it there is. */
static ssize_t read_some(int fd, void *p, size_t n, off_t at)
{
	size_t left = (size_t)(fd - at);
	if (disk_error != 0) {
		errno = disk_error;
		return -1;
	}
	if (n > left)
		n = left;
	if (n > 5000)
		n = 5000; /* as a disk may */
	memcpy(p, file.data + at, n);
	return (ssize_t)n;
}

/* A block's place is told once, whatever it takes to have all of it. */
static void note_block(void *arg, uint64_t at)
{
	uint64_t *next = arg;
	ck_assert_uint_ge(at, *next);
	*next = at + 1;
}

static enum checkpoint_read load(struct harness *h, struct checkpoint_reader *r, size_t bytes)
{
	static const struct wal_io io = { .pread = read_some };
	uint64_t next = 0;
	struct checkpoint_file f = {
		.io = &io, .fd = (int)bytes, .size = bytes, .before_block = note_block, .arg = &next
	};
	struct checkpoint_facts facts;
	ck_assert_int_eq(checkpoint_peek(&f, &facts), disk_error == 0 && bytes == file.len);
	checkpoint_reader_init(r, &h->sh);
	enum checkpoint_read state = checkpoint_load(r, &f);
	ck_assert_int_eq(f.error, disk_error);
	if (state == CHECKPOINT_COMPLETE)
		ck_assert(facts.cut == r->facts.cut && facts.keys == r->facts.keys &&
			  facts.operation == r->facts.operation);
	return state;
}

START_TEST(test_a_file_is_loaded)
{
	struct harness a, b;
	struct checkpoint_reader r;
	struct buf field = { 0 };
	open_two(&a, &b);
	buf_append_str(&field, "hset large f ");
	for (unsigned i = 0; i < 3 << 20; i++)
		buf_append(&field, "x", 1);
	buf_append(&field, "", 1);
	ck_assert(harness_line(&a, field.data));
	write_checkpoint(&a, 4711, 100000);
	ck_assert_int_eq(load(&b, &r, file.len), CHECKPOINT_COMPLETE);
	assert_same(&a, &b);
	harness_close(&b);
	for (size_t less = 1; less < file.len; less += file.len / 10) {
		harness_open(&b, 1, 2);
		ck_assert_int_eq(load(&b, &r, file.len - less), CHECKPOINT_DAMAGED);
		ck_assert_str_eq(r.why, "it is truncated");
		harness_close(&b);
	}
	harness_open(&b, 1, 2);
	disk_error = EIO;
	ck_assert_int_eq(load(&b, &r, file.len), CHECKPOINT_DAMAGED);
	disk_error = 0;
	buf_free(&field);
	close_two(&a, &b);
}
END_TEST

/* One half of the keys, which has a flush and a swap while it is written. */
static void write_half(struct harness *h, uint8_t digest[KEYSPACE_DIGEST_BYTES])
{
	uint8_t own[KEYSPACE_DIGEST_BYTES];
	struct checkpoint *c = checkpoint_begin(&h->sh, 2);
	buf_clear(&file);
	ck_assert_int_eq(step(c, 20000), CHECKPOINT_GOES_ON);
	run(h, h->sh.index == 0 ? "swapdb 0 9" : "flushdb");
	while (step(c, 1000) == CHECKPOINT_GOES_ON)
		;
	checkpoint_end(c);
	keyspace_digest(&h->sh, KEYSPACE_ALL_DBS, own);
	for (unsigned i = 0; i < sizeof(own); i++)
		digest[i] ^= own[i];
}

/* One shard becomes two, and they one again. */
START_TEST(test_other_numbers_of_shards)
{
	struct harness whole, half;
	struct checkpoint_reader r;
	uint8_t expected[KEYSPACE_DIGEST_BYTES] = { 0 }, digest[KEYSPACE_DIGEST_BYTES];
	struct buf first = { 0 };
	harness_open(&half, 0, 1);
	fill(&half);
	write_checkpoint(&half, 0, 1000);
	harness_close(&half);
	buf_append(&first, file.data, file.len);
	harness_open(&whole, 2, 3);
	for (unsigned i = 0; i < 2; i++) {
		harness_open(&half, i, 2);
		checkpoint_reader_init(&r, &half.sh);
		r.first = partition_first(i, 2);
		r.last = partition_first(i + 1, 2) - 1;
		ck_assert_int_eq(read_bytes(&r, first.data, first.len), CHECKPOINT_COMPLETE);
		write_half(&half, expected);
		harness_close(&half);
		read_checkpoint(&whole, &r);
	}
	keyspace_digest(&whole.sh, KEYSPACE_ALL_DBS, digest);
	ck_assert_mem_eq(digest, expected, sizeof(digest));
	harness_verify(&whole);
	harness_close(&whole);
	buf_free(&first);
}
END_TEST

/* Reads the bytes into a shard of their own, and tells whether they pass for a whole file. */
static bool passes(const char *p, size_t n)
{
	struct harness h;
	struct checkpoint_reader r;
	harness_open(&h, 2, 3);
	checkpoint_reader_init(&r, &h.sh);
	bool is_complete = read_bytes(&r, p, n) == CHECKPOINT_COMPLETE;
	harness_verify(&h);
	harness_close(&h);
	return is_complete;
}

START_TEST(test_damage_is_found)
{
	struct harness a, b;
	struct rng rng;
	open_two(&a, &b);
	write_checkpoint(&a, 0, 1000);
	rng_seed(&rng, 1);
	ck_assert(passes(file.data, file.len));
	for (unsigned i = 0; i < DAMAGES; i++) {
		size_t at = rng_below(&rng, file.len);
		ck_assert(!passes(file.data, at));
		file.data[at] ^= (char)(1 << i % 8);
		ck_assert(!passes(file.data, file.len));
		file.data[at] ^= (char)(1 << i % 8);
	}
	close_two(&a, &b);
}
END_TEST

/* Makes the checksums right again. */
static void seal(char *p, size_t n)
{
	uint32_t crc = 0, bytes;
	for (size_t at = 0; at + 8 <= n; at += 8 + bytes) {
		memcpy(&bytes, p + at, sizeof(bytes));
		if (bytes > n - at - 8)
			return;
		crc = crc32c(crc, &bytes, sizeof(bytes));
		crc = crc32c(crc, p + at + 8, bytes);
		memcpy(p + at + 4, &crc, sizeof(crc));
	}
}

/* A file may be damaged before it gets its checksums: then what is read is at least a dataset. */
START_TEST(test_damage_behind_good_checksums_does_no_harm)
{
	struct harness a, b;
	struct rng rng;
	open_two(&a, &b);
	write_checkpoint(&a, 0, 1000);
	rng_seed(&rng, 2);
	for (unsigned i = 0; i < DAMAGES * 3; i++) {
		size_t at = rng_below(&rng, file.len);
		char old = file.data[at];
		file.data[at] = (char)rng_u64(&rng);
		seal(file.data, file.len);
		(void)passes(file.data, file.len);
		file.data[at] = old;
	}
	close_two(&a, &b);
}
END_TEST

START_TEST(test_arena_too_small)
{
	struct harness a, b, small;
	struct checkpoint_reader r;
	open_two(&a, &b);
	run(&a, "setrange huge 5000000 x");
	write_checkpoint(&a, 0, 1000000);
	harness_open_bytes(&small, 2, 3, 4 << 20);
	checkpoint_reader_init(&r, &small.sh);
	ck_assert_int_eq(read_bytes(&r, file.data, file.len), CHECKPOINT_NO_ROOM);
	harness_close(&small);
	close_two(&a, &b);
}
END_TEST

#ifdef BH_TINY_SLABS
START_TEST(test_too_much_changes)
{
	struct harness a, b;
	char value[20000], line[sizeof(value) + 100];
	open_two(&a, &b);
	struct checkpoint *c = checkpoint_begin(&a.sh, 1);
	buf_clear(&file);
	while (checkpoint_progress(c) < 500)
		ck_assert_int_eq(step(c, 1000), CHECKPOINT_GOES_ON);
	/* Half of the keys are written. */
	memset(value, 'x', sizeof(value));
	for (unsigned i = 0; i < 200; i++) {
		snprintf(line, sizeof(line), "set new%u %.*s", i, (int)sizeof(value), value);
		run(&a, line);
	}
	ck_assert_int_eq(step(c, 1000), CHECKPOINT_LOST);
	checkpoint_end(c);
	write_checkpoint(&a, 0, 1000);
	close_two(&a, &b);
}
END_TEST
#endif

/* Preparing moves a long frame out of the transaction's buffer. */
START_TEST(test_a_long_wal_frame_is_whole_after_a_second_prepare)
{
	enum { BYTES = JOURNAL_COPY_BYTES_MAX + (1 << 20) };
	static struct harness own;
	static struct wal wal;
	struct wal_view frame;
	struct effect e;
	struct key k;
	uint8_t *value = memset(malloc(BYTES), 'v', BYTES);
	harness_open_bytes(&own, 0, 1, 128 << 20);
	wal_attach(&wal, &own.sh, NULL);
	key_init(&k, "k", 1);
	tx_begin(&own.sh);
	(void)mut_string_set(&own.sh, 0, &k, NULL, value, BYTES, 0);
	const struct tx_savepoint point = tx_save(&own.sh);
	tx_prepare(&own.sh);
	tx_unprepare(&own.sh, &point);
	tx_commit(&own.sh);
	ck_assert(wal_frame_read((const uint8_t *)own.sh.page + SHARDPAGE_LONG_FRAME_OFFSET,
				 own.sh.page->log.end, 0, &frame));
	ck_assert_uint_eq(effect_decode(frame.payload, frame.payload_bytes, &e),
			  frame.payload_bytes);
	ck_assert(e.value_len == BYTES && memcmp(e.value, value, BYTES) == 0);
	free(value);
	harness_close(&own);
}
END_TEST

enum { STAGING_VALUE_MAX = WAL_RING_FRAME_MAX / 2, STAGING_EFFECTS = 4 };

static void set_value(struct shard *sh, struct arg value)
{
	struct key k;
	key_init(&k, "k", 1);
	(void)mut_string_set(sh, 0, &k, keyspace_find(sh, 0, &k), value.ptr, value.len, 0);
}

/* Takes the only unwritten frame from the buffer, as the writer does. */
static void assert_frame_sets(struct shardpage *page, const struct arg *values, unsigned count)
{
	const uint64_t lsn = page->log.written;
	struct buf file_bytes = { 0 };
	struct wal_view frame;
	struct effect e;
	while (page->log.written < page->log.end) {
		const void *piece;
		const uint64_t n = wal_piece(page, NULL, page->log.written, page->log.end, &piece);
		buf_append(&file_bytes, piece, n);
		page->log.written += n;
	}
	ck_assert(wal_frame_read(file_bytes.data, file_bytes.len, lsn, &frame));
	uint64_t at = 0;
	for (unsigned i = 0; i < count; i++) {
		at += effect_decode(frame.payload + at, frame.payload_bytes - at, &e);
		ck_assert(e.value_len == values[i].len &&
			  memcmp(e.value, values[i].ptr, e.value_len) == 0);
	}
	ck_assert_uint_eq(at, frame.payload_bytes);
	buf_free(&file_bytes);
}

/* Frames wrap, outgrow the ring, and lose effects before and after they are prepared. */
START_TEST(test_large_effects_are_encoded_in_the_wal_buffer)
{
	static struct harness own;
	static struct wal wal;
	static uint8_t bytes[STAGING_VALUE_MAX];
	struct shard *sh = &own.sh;
	struct rng rng;
	rng_seed(&rng, 1);
	rand_bytes(bytes, sizeof(bytes));
	harness_open_bytes(&own, 0, 1, 64 << 20);
	wal_attach(&wal, sh, NULL);
	tx_begin(sh);
	set_value(sh, (struct arg){ bytes, STAGING_VALUE_MAX });
	ck_assert_uint_gt(sh->journal.staged, STAGING_VALUE_MAX);
	tx_rollback(sh);
	while (sh->page->log.end < 6 * SHARDPAGE_LOG_BYTES) {
		struct arg kept[STAGING_EFFECTS];
		unsigned count = 0;
		tx_begin(sh);
		while (count < STAGING_EFFECTS) {
			const struct tx_savepoint point = tx_save(sh);
			const uint32_t skipped =
				(uint32_t)(rng_u64(&rng) % (STAGING_VALUE_MAX / 8));
			const uint32_t shift = rng_u64(&rng) % 2 ? 0 : 8;
			kept[count] = (struct arg){ bytes + skipped,
						    (STAGING_VALUE_MAX - skipped) >> shift };
			set_value(sh, kept[count]);
			const uint64_t fate = rng_u64(&rng) % 6;
			if (fate == 0) {
				tx_rollback_to(sh, &point);
			} else if (fate == 1) {
				tx_prepare(sh);
				tx_unprepare(sh, &point);
			} else {
				count++;
			}
		}
		tx_commit(sh);
		assert_frame_sets(sh->page, kept, count);
	}
	harness_close(&own);
}
END_TEST

START_TEST(test_a_spilled_wal_frame_stays_in_its_file_until_it_is_written)
{
	enum { BYTES = 5 << 20 };
	static struct harness own;
	static struct wal wal;
	struct wal_view frame;
	struct buf other = { 0 };
	struct effect e;
	struct key k;
	const void *piece;
	uint8_t *value = malloc(BYTES);
	const int fd = memfd_create("spill", 0);
	const uint8_t *successors = spill_map(fd, false);
	rand_bytes(value, BYTES);
	harness_open_bytes(&own, 0, 1, 128 << 20);
	wal_attach(&wal, &own.sh, NULL);
	wal.spill = spill_open(fd, 0, 0);
	spill_set_node_memory(128 << 20);
	key_init(&k, "k", 1);
	ck_assert_uint_eq(wal_expect_frame(&wal, BYTES), 0);
	tx_begin(&own.sh);
	(void)mut_string_set(&own.sh, 0, &k, NULL, value, BYTES, 0);
	tx_commit(&own.sh);
	ck_assert(spill_reserve(&other, BYTES));
	memset(other.data, 0, BYTES);
	buf_free(&other);

	const uint64_t end = own.sh.page->log.end;
	ck_assert_uint_eq(wal_find_spilled(own.sh.page).bytes, end);
	ck_assert_uint_eq(wal_piece(own.sh.page, NULL, 0, end, &piece), 0);
	ck_assert_uint_eq(wal_piece(own.sh.page, successors, 0, end, &piece), end);
	ck_assert(wal_frame_read(piece, end, 0, &frame));
	ck_assert_uint_eq(effect_decode(frame.payload, frame.payload_bytes, &e),
			  frame.payload_bytes);
	ck_assert(e.value_len == BYTES && memcmp(e.value, value, BYTES) == 0);
	spill_keep(NULL);
	ck_assert_int_eq(lseek(fd, 0, SEEK_END), 0);
	spill_set_node_memory(0);
	free(value);
	harness_close(&own);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_all_that_a_shard_holds),
		TEST(test_a_long_wal_frame_is_whole_after_a_second_prepare),
		TEST(test_large_effects_are_encoded_in_the_wal_buffer),
		TEST(test_a_spilled_wal_frame_stays_in_its_file_until_it_is_written),
		TEST_SLOW(test_values_change_while_they_are_written),
		TEST_SLOW(test_a_renamed_value_is_not_copied_in_memory),
		TEST(test_a_stream_goes_back),
		TEST(test_a_stream_gets_late_entries),
		TEST(test_libraries),
		TEST(test_a_file_is_loaded),
		TEST(test_other_numbers_of_shards),
		TEST_SLOW(test_damage_is_found),
		TEST_SLOW(test_damage_behind_good_checksums_does_no_harm),
		TEST(test_arena_too_small),
#ifdef BH_TINY_SLABS
		TEST_SLOW(test_too_much_changes),
#endif
	};
	return RUN_TESTS("log_checkpoint", tests);
}
