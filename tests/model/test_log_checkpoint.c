/* A checkpoint and the log behind its cut are the shard: random transactions of random commands on
 * shard A, some undone wholly or in part, with expiry and eviction, and between them the steps of a
 * checkpoint, however short. Then shard B reads the checkpoint, gets the later effects, and must
 * hold the same.
 *
 * It must be able to fail: a tap in front of the checkpoint withholds effects of one kind from it,
 * and some history must tell.
 *
 * BULKHEAD_TEST_SEED: first seed; ROUNDS: how many.
 */
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../unit/test_base.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "commands.h"

#ifdef BH_UNDO_CHECK
enum { SEEDS = 30 };
#else
enum { SEEDS = 600 };
#endif
enum {
	BEFORE_MAX = 150, /* transactions before the checkpoint begins */
	BETWEEN_MAX = 20, /* between two steps */
	AFTER_MAX = 30,   /* and after it is complete */
	STEP_BYTES_MAX = 120,
	FILL_ELEMENTS = 40,
};
#define NOW_MS 1700000000000ull

/* ---- the log, and the tap that withholds ---- */

struct log {
	struct effect_sink sink;
	struct buf effects;
};

static void write_log(struct effect_sink *sink, const struct effect *e)
{
	effect_encode(e, &((struct log *)(void *)sink)->effects);
}

struct thief {
	struct effect_tap tap;
	enum effect_kind kind; /* of which the checkpoint hears nothing */
	struct effect_sink *log;
};

static void withhold(struct effect_sink *sink, const struct effect *e)
{
	struct thief *t = (struct thief *)(void *)sink;
	if (e->kind == t->kind)
		t->log->emit(t->log, e);
	else
		effect_tap_pass(&t->tap, e);
}

/* ---- the shards ---- */

struct model {
	struct harness a, b;
	struct commands commands;
	struct log log;
	struct thief thief;
	struct checkpoint *checkpoint;
	struct buf file;
	bool is_complete;
	enum effect_kind kind; /* that most commands have; NONE: all commands come alike */
};

static struct model m;

static uint64_t below(uint64_t n)
{
	return rng_below(&m.commands.rng, n);
}

/* So small that most values soon have many blocks. */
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

static void model_open(uint64_t seed)
{
	memset(&m, 0, sizeof(m));
	harness_open(&m.a, 0, 2);
	harness_open(&m.b, 1, 2);
	m.a.shards = 1; /* it owns all keys, at the place of the first of two */
	m.a.now_ms = m.b.now_ms = m.a.sh.now_ms = m.b.sh.now_ms = NOW_MS;
	m.a.sh.actor = 7;
	set_limits(&m.a.sh);
	m.log.sink.emit = write_log;
	m.a.sh.sink = &m.log.sink;
	m.commands.on = &m.a;
	rng_seed(&m.commands.rng, seed);
}

static void model_close(void)
{
	checkpoint_end(m.checkpoint);
	harness_close(&m.a);
	harness_close(&m.b);
	buf_free(&m.log.effects);
	buf_free(&m.file);
	buf_free(&m.commands.payload);
}

/* ---- histories ---- */

/* Strings so long that they are written in pieces. */
static void make_line(const struct shapes *s)
{
	if (s->row == COMMAND_setrange && below(2) == 0)
		commands_line(&m.commands, below(2) ? "setrange k 70000 v" : "setrange k 40000 b");
	else
		commands_row_line(&m.commands, s);
}

/* In place of all other commands: filters of many pages, whose tables come and go. */
static bool writes_filters;

static const struct shapes *filter_row(void)
{
	static const struct shapes rows[] = {
		{ COMMAND_bf_insert, { "bf.insert bf capacity 2 expansion 9000 items v v o" } },
		{ COMMAND_cf_insert, { "cf.insert cf capacity 20000 items d d j" } },
		{ COMMAND_cf_del, { "cf.del cf d" } },
		{ COMMAND_cf_del, { "cf.del cf d" } },
		{ COMMAND_cms_initbydim, { "cms.initbydim cms 4000 4" } },
		{ COMMAND_cms_incrby, { "cms.incrby cms j o j o v o" } },
		{ COMMAND_cms_merge, { "cms.merge cms 1 cms weights x" } },
		{ COMMAND_topk_reserve, { "topk.reserve topk 20 999 4 0.9" } },
		{ COMMAND_topk_incrby, { "topk.incrby topk b o v o" } },
	};
	return &rows[below(sizeof(rows) / sizeof(rows[0]))];
}

static void run_command(void)
{
	const struct shapes *s = m.thief.kind != EFFECT__NONE
					 ? commands_row_for(&m.commands, m.thief.kind)
					 : commands_any_row(&m.commands);
	struct tx_savepoint point = tx_save(&m.a.sh);
	size_t mark = m.log.effects.len;
	if (writes_filters)
		s = filter_row();
	make_line(s);
	bool is_good =
		harness_in_tx(&m.a, &command_table[s->row], m.commands.argc, m.commands.argv);
	if (s->row == COMMAND_dump)
		commands_keep_payload(&m.commands);
	if (is_good && below(12) != 0)
		return;
	tx_rollback_to(&m.a.sh, &point);
	m.log.effects.len = mark;
}

static void transact(void)
{
	size_t mark = m.log.effects.len;
	m.a.now_ms += below(200);
	m.a.db = (unsigned)below(2);
	tx_begin(&m.a.sh);
	for (uint64_t n = below(3) + 1; n > 0; n--)
		run_command();
	if (below(12) != 0) {
		tx_commit(&m.a.sh);
		return;
	}
	tx_rollback(&m.a.sh);
	m.log.effects.len = mark;
}

static void run_line(const char *shape)
{
	bool unused;
	commands_line(&m.commands, shape);
	const struct command *cmd = command_find(m.commands.argc, m.commands.argv, &unused);
	(void)harness_in_tx(&m.a, cmd, m.commands.argc, m.commands.argv);
}

/* Some values get so many elements that it takes steps to write them. */
static void fill(void)
{
	static const char *const lines[] = { "hset @h0 n# v", "sadd @e1 m#", "rpush @l0 #",
					     "zadd @k1 # m#", "xadd @x0 idmp p n# * n# v" };
	const char *tag = m.commands.tag ? m.commands.tag : "";
	char shape[100];
	tx_begin(&m.a.sh);
	for (unsigned i = 0; i < FILL_ELEMENTS; i++) {
		for (unsigned kind = 0; kind < sizeof(lines) / sizeof(lines[0]); kind++) {
			harness_fill_in(shape, sizeof(shape), lines[kind], tag, i);
			run_line(shape);
		}
	}
	for (unsigned i = 0; effect_type(m.kind) == TYPE_STRING && i < 6; i++) {
		harness_fill_in(shape, sizeof(shape), "setrange @k# 70000 v", tag, i);
		run_line(shape);
	}
	tx_commit(&m.a.sh);
}

/* All are gone, and some are there again. */
static void flush_and_fill(void)
{
	tx_begin(&m.a.sh);
	run_line("flushall");
	tx_commit(&m.a.sh);
	fill();
}

static void keep_up(void)
{
	struct shard *sh = &m.a.sh;
	if (m.kind == EFFECT_FLUSH && below(20) == 0)
		flush_and_fill();
	if (below(20) == 0)
		(void)expire_cycle(sh, 1, 1000000);
	if (below(60) != 0)
		return;
	sh->policy = EVICT_ALLKEYS_RANDOM;
	sh->maxmemory = memory_data_bytes(sh) / 8 * 7 + 1;
	(void)evict_to_limit(sh, 1000000);
	sh->maxmemory = 0;
}

static void step(void)
{
	uint64_t bytes = below(32) ? below(STEP_BYTES_MAX) + 1 : CHECKPOINT_BLOCK_BYTES;
	/* A worker keeps up with the changes. Here they may pile up, but not to the limit. */
	const uint64_t backlog = checkpoint_backlog(m.checkpoint);
	const uint64_t followed =
		backlog > CHECKPOINT_FOLLOWED_MAX / 8 ? backlog : CHECKPOINT_FOLLOW_BYTES;
	enum checkpoint_state state =
		checkpoint_step(m.checkpoint, m.log.effects.len, followed, bytes, &m.file);
	ck_assert_int_ne(state, CHECKPOINT_LOST);
	m.is_complete = state == CHECKPOINT_DONE;
}

static void begin(enum effect_kind withheld)
{
	m.checkpoint = checkpoint_begin(&m.a.sh, 1);
	if (withheld == EFFECT__NONE)
		return;
	m.thief.log = &m.log.sink;
	m.thief.tap.sink.emit = withhold;
	effect_tap_attach(&m.a.sh.sink, &m.thief.tap);
}

static void run_history(enum effect_kind withheld)
{
	m.thief.kind = m.kind = withheld;
	if (withheld == EFFECT__NONE && below(3) != 0)
		m.kind = (enum effect_kind)below(EFFECT__COUNT);
	if (below(2) == 0)
		m.commands.tag = "{one}"; /* all of them in one partition */
	for (uint64_t n = below(BEFORE_MAX); n > 0; n--) {
		transact();
		keep_up();
	}
	if (below(2) == 0)
		fill();
	begin(withheld);
	while (!m.is_complete) {
		for (uint64_t n = below(3); n > 0 && !m.is_complete; n--)
			step();
		/* Now and then it has to wait. */
		for (uint64_t n = below(4) ? 1 : below(BETWEEN_MAX); n > 0 && !m.is_complete; n--) {
			transact();
			keep_up();
		}
	}
	if (withheld != EFFECT__NONE)
		effect_tap_detach(&m.a.sh.sink, &m.thief.tap);
	for (uint64_t n = below(AFTER_MAX); n > 0; n--)
		transact();
}

/* ---- recovery ---- */

static bool read_file(uint64_t *ret_cut)
{
	struct checkpoint_reader r;
	enum checkpoint_read state = CHECKPOINT_READ;
	checkpoint_reader_init(&r, &m.b.sh);
	for (size_t at = 0, used; state == CHECKPOINT_READ; at += used)
		state = checkpoint_read(&r, m.file.data + at, m.file.len - at, &used);
	*ret_cut = r.facts.cut;
	return state == CHECKPOINT_COMPLETE;
}

static bool apply_log(uint64_t from)
{
	bool fits = true;
	for (size_t at = from; fits && at < m.log.effects.len;) {
		struct effect e;
		size_t used = effect_decode(m.log.effects.data + at, m.log.effects.len - at, &e);
		ck_assert_uint_ne(used, 0);
		tx_begin(&m.b.sh);
		fits = effect_apply(&m.b.sh, &e);
		if (fits)
			tx_commit(&m.b.sh);
		else
			tx_rollback(&m.b.sh);
		at += used;
	}
	return fits;
}

struct comparison {
	unsigned db;
	bool is_same;
};

/* Stamps are no part of the digest. */
static void compare_stamp(struct entry *e, void *arg)
{
	struct comparison *c = arg;
	struct key k;
	uint32_t len;
	const uint8_t *name = entry_key(e, &len);
	key_init(&k, name, len);
	const struct entry *other = keyspace_find(&m.b.sh, c->db, &k);
	c->is_same &= other != NULL && other->stamp == e->stamp;
}

static bool shards_agree(void)
{
	uint8_t a[KEYSPACE_DIGEST_BYTES], b[KEYSPACE_DIGEST_BYTES];
	struct comparison c = { .is_same = true };
	keyspace_digest(&m.a.sh, KEYSPACE_ALL_DBS, a);
	keyspace_digest(&m.b.sh, KEYSPACE_ALL_DBS, b);
	for (; c.db < BH_MEMBER_DBS; c.db++) {
		uint64_t cursor = 0;
		while (cursor >> DICT_CURSOR_BITS < BH_PARTITIONS)
			cursor = keyspace_scan(&m.a.sh, c.db, cursor, BH_PARTITIONS - 1,
					       compare_stamp, &c);
	}
	return c.is_same && memcmp(a, b, sizeof(a)) == 0;
}

/* A history with its recovery; false if that is noticed to be wrong. */
static bool is_recovered(uint64_t seed, enum effect_kind withheld)
{
	uint64_t cut;
	model_open(seed);
	run_history(withheld);
	bool is_good = read_file(&cut) && apply_log(cut) && shards_agree();
	if (is_good)
		harness_verify(&m.b);
	model_close();
	return is_good;
}

static uint64_t first_seed(void)
{
	const char *given = getenv("BULKHEAD_TEST_SEED");
	return given ? strtoull(given, NULL, 0) : 1;
}

START_TEST(test_checkpoint_and_log_are_the_shard)
{
	uint64_t first = first_seed(), n = test_rounds(SEEDS);
	for (uint64_t seed = first; seed < first + n; seed++)
		ck_assert_msg(is_recovered(seed, EFFECT__NONE), "seed %llu",
			      (unsigned long long)seed);
}
END_TEST

START_TEST(test_filters_change_while_they_are_written)
{
	writes_filters = true;
	for (uint64_t seed = 1; seed <= 1 + test_rounds(SEEDS) / 10; seed++)
		ck_assert_msg(is_recovered(seed, EFFECT__NONE), "seed %llu",
			      (unsigned long long)seed);
	writes_filters = false;
}
END_TEST

#if !defined(BH_UNDO_CHECK) && !defined(__SANITIZE_ADDRESS__)
/* Runs in a child, because the checkpoint's own assertions may notice before recovery does. */
static bool is_missed(enum effect_kind kind)
{
	int status;
	pid_t pid = fork();
	ck_assert_int_ge(pid, 0);
	if (pid == 0) {
		uint64_t seed = 1;
		(void)setrlimit(RLIMIT_CORE, &(struct rlimit){ 0 });
		while (seed < 20000 && is_recovered(seed, kind))
			seed++;
		_exit(seed < 20000 ? 0 : 1);
	}
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	return status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}

START_TEST(test_effects_that_are_not_followed_are_missed)
{
	for (int kind = EFFECT__NONE + 1; kind < EFFECT__COUNT; kind++) {
		if (commands_tell((enum effect_kind)kind))
			ck_assert_msg(is_missed((enum effect_kind)kind), "kind %d is not missed",
				      kind);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_checkpoint_and_log_are_the_shard),
		TEST_SLOW(test_filters_change_while_they_are_written),
#if !defined(BH_UNDO_CHECK) && !defined(__SANITIZE_ADDRESS__)
		TEST_SLOW(test_effects_that_are_not_followed_are_missed),
#endif
	};
	return RUN_TESTS("log_checkpoint", tests);
}
