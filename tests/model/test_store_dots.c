/* Dots and hidden databases under random commands, rollbacks, checkpoints and WAL replay.
 *
 * The oracle is an effect tap that, like the replication recorder, calls mutators on hidden
 * databases from inside emit: it stores the stamp of each element's last effect, which the
 * element's dot must equal. Other shards then recover from the WAL alone, and from a
 * checkpoint plus the WAL, and must hold the same values and dots in all databases.
 *
 * BULKHEAD_TEST_SEED: first seed; ROUNDS: number of seeds.
 */
#include "../unit/test_base.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/store/dots.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "commands.h"
#include "types/hash/store/mutate_hash.h"
#include "types/set/store/mutate_set.h"
#include "types/zset/store/mutate_zset.h"

#ifdef BH_UNDO_CHECK
enum { SEEDS = 10 };
#else
enum { SEEDS = 60 };
#endif
enum { NODE = 7, DBS_USED = 2, FILL_ELEMENTS = 30 };
enum { MERGEABLE = MEMBERSHIP_ALL & ~(MEMBERSHIP_PLAIN | MEMBERSHIP_SHED) };
#define NOW_MS 1700000000000ull

static struct {
	struct harness h;
	struct commands commands;
	struct effect_sink wal_sink;
	struct effect_tap oracle;
	struct buf wal, file;
	unsigned long long seed;
} m;

static uint64_t below(uint64_t n)
{
	return rng_below(&m.commands.rng, n);
}

/* ---- the oracle ---- */

static void write_wal(struct effect_sink *sink, const struct effect *e)
{
	(void)sink;
	effect_encode(e, &m.wal);
}

static bool has_elements(int type)
{
	return type == TYPE_HASH || type == TYPE_SET || type == TYPE_ZSET;
}

static bool writes_element(enum effect_kind kind)
{
	return has_elements(effect_type(kind)) && kind != EFFECT_HASH_REMOVE &&
	       kind != EFFECT_SET_REMOVE && kind != EFFECT_ZSET_REMOVE;
}

/* Edits an intset under a name that every partition uses, and a shadow sorted set. */
static void churn_hidden(struct shard *sh, unsigned visible, const struct key *k)
{
	char digits[NUM_I64_MAX];
	struct set_member number =
		set_member_of(digits, num_format_i64(digits, (int64_t)below(40)));
	struct key derived;
	struct set_edit ed;
	unsigned db = hidden_db(visible, HIDDEN_DERIVED);
	key_init(&derived, "derived", 7);
	derived.partition = k->partition;
	mut_set_open(&ed, sh, db, &derived, keyspace_find(sh, db, &derived));
	if (!mut_set_remove(&ed, &number))
		(void)mut_set_add(&ed, &number);
	(void)mut_set_close(&ed);

	double score = (double)below(3);
	enum zset_added added;
	db = hidden_db(visible, HIDDEN_SHADOW + TYPE_ZSET);
	const struct entry *e = mut_zset_add(sh, db, k, keyspace_find(sh, db, k), number.bytes,
					     number.len, 0, &score, &added);
	if (element_dot(e, number.bytes, number.len) != sh->tx.fixed_stamp)
		ck_abort_msg("seed %llu: wrong dot in a shadow database", m.seed);
}

static void record(struct effect_sink *sink, const struct effect *e)
{
	struct shard *sh = &m.h.sh;
	struct key k;
	(void)sink;
	effect_tap_pass(&m.oracle, e);
	if (e->db >= BH_DBS || effect_type(e->kind) < 0 || replicated_membership(sh) == 0)
		return;
	unsigned db = hidden_db(e->db, HIDDEN_META);
	key_init(&k, e->key, e->key_len);
	sh->tx.fixed_stamp = e->stamp;
	if (writes_element(e->kind))
		(void)mut_hash_set(sh, db, &k, keyspace_find(sh, db, &k), e->member, e->member_len,
				   &e->stamp, sizeof(e->stamp), 0, NULL);
	churn_hidden(sh, e->db, &k);
	sh->tx.fixed_stamp = 0;
}

struct visit {
	unsigned db;
	struct key key;
	struct entry *entry;
	void (*fn)(struct visit *v);
	uint64_t sum;
};

static void visit_entry(void *item, void *arg)
{
	struct visit *v = arg;
	uint32_t len;
	const uint8_t *name = entry_key(item, &len);
	key_init(&v->key, name, len);
	v->entry = item;
	v->fn(v);
}

static uint64_t visit_keys(const struct shard *sh, unsigned db, unsigned partition,
			   void (*fn)(struct visit *v))
{
	const struct keyspace *ks = keyspace_at(sh, db, partition);
	struct visit v = { .db = db, .fn = fn };
	uint64_t cursor = 0;
	if (ks == NULL)
		return 0;
	do
		cursor = dict_scan(&ks->keys, cursor, visit_entry, &v);
	while (cursor != 0);
	return v.sum;
}

static void visit_visible(void (*fn)(struct visit *v))
{
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		for (unsigned p = 0; keyspace_count(&m.h.sh, db) > 0 && p < BH_PARTITIONS; p++)
			(void)visit_keys(&m.h.sh, db, p, fn);
	}
}

static void check_element(const struct element *el, void *arg)
{
	const struct visit *v = arg;
	const struct entry *meta = keyspace_find(&m.h.sh, hidden_db(v->db, HIDDEN_META), &v->key);
	struct hash_item item;
	uint64_t expected = 0;
	if (meta != NULL && hash_find(meta, HASH_EVERY, el->member, el->member_len, &item))
		memcpy(&expected, item.value, sizeof(expected));
	if (el->dot != expected || element_dot(v->entry, el->member, el->member_len) != expected)
		ck_abort_msg("seed %llu: wrong dot in a %s (%s)", m.seed,
			     value_type_name(entry_type(v->entry)),
			     value_encoding_name(entry_encoding(v->entry)));
}

static void check_key(struct visit *v)
{
	if (has_elements(entry_type(v->entry)))
		elements_each(v->entry, check_element, v);
}

/* ---- histories ---- */

static bool run_argv(void)
{
	bool unused;
	const struct command *cmd = command_find(m.commands.argc, m.commands.argv, &unused);
	return harness_in_tx(&m.h, cmd, m.commands.argc, m.commands.argv);
}

static void fill(void)
{
	static const char *const lines[] = { "hset @h0 n# v", "sadd @e1 m#", "sadd @e0 #",
					     "zadd @k1 # m#" };
	char shape[100];
	for (uint64_t n = below(FILL_ELEMENTS); n > 0; n--) {
		for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
			harness_fill_in(shape, sizeof(shape), lines[i], m.commands.tag,
					below(FILL_ELEMENTS));
			commands_line(&m.commands, shape);
			(void)run_argv();
		}
	}
}

/* Returns false if the command must be rolled back. */
static bool run_command(void)
{
	static const enum effect_kind kinds[] = { EFFECT_HASH_SET, EFFECT_SET_ADD, EFFECT_ZSET_SET,
						  EFFECT_KEY_REMOVE, EFFECT_TTL_SET };
	if (below(200) == 0) {
		commands_line(&m.commands, below(4) ? "flushdb" : "flushall");
		return run_argv();
	}
	if (below(30) == 0)
		fill();
	const struct shapes *s =
		commands_row_for(&m.commands, kinds[below(sizeof(kinds) / sizeof(kinds[0]))]);
	if (s->row == COMMAND_swapdb)
		return true; /* not available in a cluster */
	commands_row_line(&m.commands, s);
	bool is_good =
		harness_in_tx(&m.h, &command_table[s->row], m.commands.argc, m.commands.argv);
	if (s->row == COMMAND_dump)
		commands_keep_payload(&m.commands);
	return is_good;
}

static void transact(void)
{
	struct shard *sh = &m.h.sh;
	size_t begin = m.wal.len;
	m.h.now_ms += below(200);
	m.h.db = (unsigned)below(DBS_USED);
	tx_begin(sh);
	for (uint64_t n = below(3) + 1; n > 0; n--) {
		struct tx_savepoint point = tx_save(sh);
		size_t mark = m.wal.len;
		if (!run_command() || below(10) == 0) {
			tx_rollback_to(sh, &point);
			m.wal.len = mark;
		}
	}
	if (below(10) == 0) {
		tx_rollback(sh);
		m.wal.len = begin;
	} else {
		tx_commit(sh);
	}
	if (below(20) == 0)
		(void)expire_cycle(sh, 1, 1000000);
}

static void transact_up_to(uint64_t max)
{
	for (uint64_t n = below(max + 1); n > 0; n--) {
		transact();
		visit_visible(check_key);
	}
}

static void write_same_elements(void)
{
	static const char *const lines[] = { "sadd words a", "sadd numbers 1", "hset hash f v",
					     "zadd sorted 1 a" };
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		commands_line(&m.commands, lines[i]);
		ck_assert(run_argv());
	}
}

/* A shard that no longer writes dots still has those of earlier writes. */
static void transact_without_dots(void)
{
	struct shard *sh = &m.h.sh;
	effect_tap_detach(&sh->sink, &m.oracle);
	tx_begin(sh);
	write_same_elements();
	mut_membership(sh, MEMBERSHIP_ALL, NODE);
	write_same_elements();
	tx_commit(sh);
	harness_verify(&m.h);
	for (unsigned n = 0; n < 40; n++) {
		transact();
		harness_verify(&m.h);
	}
}

static void restamp(struct visit *v)
{
	char name[WORD_BYTES_MAX];
	struct key k;
	memcpy(name, v->key.ptr, v->key.len);
	key_init(&k, name, v->key.len);
	(void)mut_value_restamp(&m.h.sh, v->db, &k, v->entry);
}

static void join_cluster(void)
{
	struct shard *sh = &m.h.sh;
	tx_begin(sh);
	mut_membership(sh, MEMBERSHIP_BEGUN, NODE);
	tx_commit(sh);
	transact_up_to(30);
	harness_verify(&m.h);
	tx_begin(sh);
	visit_visible(restamp);
	mut_membership(sh, MERGEABLE, NODE);
	tx_commit(sh);
}

static void write_checkpoint(void)
{
	struct checkpoint *c = checkpoint_begin(&m.h.sh, 1);
	for (;;) {
		enum checkpoint_state state = checkpoint_step(c, m.wal.len, CHECKPOINT_FOLLOW_BYTES,
							      below(300) + 1, &m.file);
		if (state == CHECKPOINT_DONE)
			break;
		ck_assert_int_eq(state, CHECKPOINT_GOES_ON);
		if (checkpoint_backlog(c) > 0)
			continue; /* it is abandoned if writes outrun it */
		if (replicated_membership(&m.h.sh) == 0)
			join_cluster();
		transact_up_to(3);
	}
	checkpoint_end(c);
}

static void open_shard(struct harness *h, unsigned index)
{
	harness_open(h, index, 2);
	h->shards = 1;
	h->now_ms = h->sh.now_ms = NOW_MS;
	h->sh.actor = (uint16_t)(NODE + index);
	h->sh.limits.hash_listpack_entries = 2 << below(5);
	h->sh.limits.set_intset_entries = 2 << below(5);
	h->sh.limits.set_listpack_entries = 2 << below(5);
	h->sh.limits.zset_listpack_entries = 2 << below(5);
}

static void close_shard(struct harness *h)
{
	harness_verify(h);
	harness_close(h);
}

/* ---- recovery ---- */

static void sum_element(const struct element *el, void *arg)
{
	const uint64_t facts[] = { hash_bytes(el->member, el->member_len), el->dot };
	*(uint64_t *)arg += hash_bytes(facts, sizeof(facts));
}

static void sum_key(struct visit *v)
{
	uint8_t digest[KEYSPACE_DIGEST_BYTES];
	uint64_t dots = 0;
	keyspace_digest_entry(v->entry, digest);
	if (has_elements(entry_type(v->entry)))
		elements_each(v->entry, sum_element, &dots);
	const uint64_t facts[] = { v->key.hash, v->entry->stamp, dots,
				   hash_bytes(digest, sizeof(digest)) };
	v->sum += hash_bytes(facts, sizeof(facts));
}

/* Returns the WAL position to replay from. */
static uint64_t load_checkpoint(struct shard *sh, unsigned first, unsigned last)
{
	struct checkpoint_reader r;
	enum checkpoint_read state = CHECKPOINT_READ;
	checkpoint_reader_init(&r, sh);
	r.first = first;
	r.last = last;
	for (size_t at = 0, used = 0; state == CHECKPOINT_READ; at += used)
		state = checkpoint_read(&r, m.file.data + at, m.file.len - at, &used);
	ck_assert_msg(state == CHECKPOINT_COMPLETE, "seed %llu: unreadable checkpoint", m.seed);
	return r.facts.cut;
}

static void replay(struct shard *sh, size_t at)
{
	tx_begin(sh);
	while (at < m.wal.len) {
		struct effect e;
		size_t used = effect_decode(m.wal.data + at, m.wal.len - at, &e);
		if (used == 0 || !effect_apply(sh, &e))
			ck_abort_msg("seed %llu: replay fails at %zu", m.seed, at);
		at += used;
	}
	tx_commit(sh);
}

static void check_recovery(bool uses_checkpoint)
{
	struct harness other;
	uint64_t cut = 0;
	open_shard(&other, 1);
	if (uses_checkpoint) {
		/* In two parts, as after a change of the shard count. */
		(void)load_checkpoint(&other.sh, 0, BH_PARTITIONS / 2 - 1);
		cut = load_checkpoint(&other.sh, BH_PARTITIONS / 2, BH_PARTITIONS - 1);
	}
	replay(&other.sh, cut);
	ck_assert_uint_eq(replicated_membership(&other.sh), MERGEABLE);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		for (unsigned db = 0; db < ALL_DBS; db = next_member_db(db)) {
			if (visit_keys(&m.h.sh, db, p, sum_key) !=
			    visit_keys(&other.sh, db, p, sum_key))
				ck_abort_msg(
					"seed %llu: database %u differs after recovery from %s",
					m.seed, db, uses_checkpoint ? "a checkpoint" : "the WAL");
		}
	}
	close_shard(&other);
}

static void run_seed(uint64_t seed)
{
	memset(&m, 0, sizeof(m));
	m.seed = seed;
	rng_seed(&m.commands.rng, seed);
	m.commands.on = &m.h;
	m.commands.tag = below(2) ? "{one}" : "";
	open_shard(&m.h, 0);
	m.wal_sink.emit = write_wal;
	m.oracle.sink.emit = record;
	m.h.sh.sink = &m.wal_sink;
	effect_tap_attach(&m.h.sh.sink, &m.oracle);

	transact_up_to(60);
	if (below(4) != 0)
		join_cluster();
	transact_up_to(150);
	write_checkpoint();
	if (replicated_membership(&m.h.sh) == 0)
		join_cluster();
	transact_up_to(10);
	check_recovery(false);
	check_recovery(true);
	transact_without_dots();

	close_shard(&m.h);
	buf_free(&m.wal);
	buf_free(&m.file);
	buf_free(&m.commands.payload);
}

START_TEST(test_dots_follow_effects_and_survive_recovery)
{
	const char *given = getenv("BULKHEAD_TEST_SEED");
	uint64_t first = given ? strtoull(given, NULL, 0) : 1, n = test_rounds(SEEDS);
	for (uint64_t seed = first; seed < first + n; seed++)
		run_seed(seed);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_dots_follow_effects_and_survive_recovery),
	};
	return RUN_TESTS("store_dots", tests);
}
