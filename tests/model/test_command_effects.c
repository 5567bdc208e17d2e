/* Every write command against its effects: shard A runs random commands with a sink attached, shard
 * B gets the effects, through their encoding, and must hold the same after each command. So a
 * command that changes anything without telling it, or tells it wrongly, is found. Commands that
 * only read must tell nothing but the end of expired keys.
 *
 * The walk is over the command table: a row that runs in a shard and has no shape in commands.c
 * fails the test. A self-check spoils the effects of each kind in turn and must be caught.
 *
 * Seed: BULKHEAD_TEST_SEED; rounds: BULKHEAD_TEST_ROUNDS.
 */
#include <stdio.h>

#include "../unit/test_base.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "commands.h"
#include "examples.h"

/* The proof that each changed byte was touched compares the whole shard after each command. */
#ifdef BH_UNDO_CHECK
enum { ROUNDS = 1500 };
#else
#define ROUNDS TEST_ROUNDS(40000u)
#endif
/* A few rounds do not reach the rare kinds of effects. */
#if !defined(BH_UNDO_CHECK) && !defined(__SANITIZE_ADDRESS__)
#define HAS_ALL_KINDS
#endif

#define NOW_MS 1700000000000ull

/* ---- the sink, and how it may be spoilt ---- */

enum spoil { SPOIL_NOTHING, SPOIL_DROP, SPOIL_CHANGE };

struct tap {
	struct effect_sink sink;
	struct buf bytes;  /* encoded effects of the running command */
	struct buf *frame; /* takes them instead, if it is not NULL */
	unsigned seen[EFFECT__COUNT];
	unsigned count;   /* of the running command */
	unsigned changes; /* of those, what is not the end of an expired key */
	uint64_t before;  /* the last stamp that was given before it */
	bool is_stale; /* some effect has none that is new: MIGRATE would not notice the change */
	enum spoil spoil;
	enum effect_kind spoil_kind;
};

static void change(struct effect *e)
{
	switch (e->kind) {
	case EFFECT_STRING_SET:
	case EFFECT_STRING_PATCH:
	case EFFECT_COUNTER_ADD_FLOAT:
	case EFFECT_LIST_INSERT:
	case EFFECT_LIST_SET:
	case EFFECT_HASH_SET:
	case EFFECT_HASH_ADD_FLOAT:
		e->value = (const uint8_t *)"spoilt";
		e->value_len = 6;
		break;
	case EFFECT_COUNTER_ADD:
	case EFFECT_HASH_ADD:
		e->delta ^= 1;
		break;
	case EFFECT_SET_ADD:
	case EFFECT_SET_REMOVE:
		e->member = (const uint8_t *)"spoilt";
		e->member_len = 6;
		break;
	case EFFECT_TTL_SET:
	case EFFECT_HASH_TTL_SET:
		e->expire_ms ^= 1;
		break;
	case EFFECT_FLUSH:
		e->db = (uint16_t)((e->db + 1) % BH_MEMBER_DBS);
		break;
	case EFFECT_SWAPDB:
		e->offset = (e->offset + 1) % BH_MEMBER_DBS;
		break;
	default:
		e->db = e->db ? 0 : 1;
		break;
	}
}

static void emit(struct effect_sink *sink, const struct effect *given)
{
	struct tap *t = (struct tap *)(void *)sink;
	struct effect e = *given;
	t->seen[e.kind]++;
	t->count++;
	t->is_stale |= e.stamp <= t->before;
	t->changes += (e.kind != EFFECT_KEY_REMOVE && e.kind != EFFECT_HASH_REMOVE) ||
		      e.reason != REMOVE_EXPIRED;
	if (t->spoil != SPOIL_NOTHING && e.kind == t->spoil_kind) {
		if (t->spoil == SPOIL_DROP)
			return;
		change(&e);
	}
	effect_encode(&e, t->frame != NULL ? t->frame : &t->bytes);
}

/* ---- the two shards ---- */

struct model {
	struct harness a, b;
	struct tap tap;
	struct commands commands;
	uint64_t seed;
};

static struct model m;

static void model_open(uint64_t seed)
{
	memset(&m, 0, sizeof(m));
	m.seed = seed;
	harness_open(&m.a, 0, 2);
	harness_open(&m.b, 1, 2);
	m.a.shards = 1; /* it owns all keys, at the place of the first of two */
	m.a.now_ms = m.b.now_ms = NOW_MS;
	m.a.sh.actor = 7; /* stamps of A are not what B would have given */
	m.b.sh.actor = 9;
	m.tap.sink.emit = emit;
	m.a.sh.sink = &m.tap.sink;
	buf_init(&m.tap.bytes);
	m.commands.on = &m.a;
	rng_seed(&m.commands.rng, seed);
	/* So small that sets change their encoding all the time. */
	m.a.sh.limits.set_intset_entries = m.b.sh.limits.set_intset_entries = 12;
	m.a.sh.limits.set_listpack_entries = m.b.sh.limits.set_listpack_entries = 8;
}

static void model_close(void)
{
	harness_verify(&m.a);
	harness_verify(&m.b);
	harness_close(&m.a);
	harness_close(&m.b);
	buf_free(&m.tap.bytes);
	buf_free(&m.commands.payload);
}

/* ---- one step ---- */

static bool apply_effects(void)
{
	size_t at = 0;
	while (at < m.tap.bytes.len) {
		struct effect e;
		size_t used = effect_decode(m.tap.bytes.data + at, m.tap.bytes.len - at, &e);
		ck_assert_uint_ne(used, 0);
		tx_begin(&m.b.sh);
		bool ok = effect_apply(&m.b.sh, &e);
		if (!ok) {
			tx_rollback(&m.b.sh);
			return false;
		}
		tx_commit(&m.b.sh);
		at += used;
	}
	return true;
}

/* A collection's encoding depends on what it once held, and on how much came at once. */
static bool same_kind(const struct entry *a, const struct entry *b)
{
	return entry_type(a) == TYPE_STRING ? a->type_enc == b->type_enc
					    : entry_type(a) == entry_type(b);
}

/* Stamps and encodings are no part of the digest, but must be the same too. */
static void compare_entry(struct entry *e, void *arg)
{
	bool *same = arg;
	struct key k;
	uint32_t len;
	const uint8_t *name = entry_key(e, &len);
	key_init(&k, name, len);
	for (unsigned db = 0; *same && db < BH_MEMBER_DBS; db++) {
		if (keyspace_find(&m.a.sh, db, &k) != e)
			continue;
		const struct entry *other = keyspace_find(&m.b.sh, db, &k);
		*same = other && other->stamp == e->stamp && same_kind(e, other);
	}
}

static bool shards_agree(void)
{
	uint8_t a[KEYSPACE_DIGEST_BYTES], b[KEYSPACE_DIGEST_BYTES];
	bool same = true;
	keyspace_digest(&m.a.sh, KEYSPACE_ALL_DBS, a);
	keyspace_digest(&m.b.sh, KEYSPACE_ALL_DBS, b);
	if (memcmp(a, b, sizeof(a)) != 0)
		return false;
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		uint64_t cursor = 0;
		while (cursor >> 48 < BH_PARTITIONS)
			cursor = keyspace_scan(&m.a.sh, db, cursor, BH_PARTITIONS - 1,
					       compare_entry, &same);
	}
	return same;
}

static void time_passes(void)
{
	m.a.now_ms += rng_below(&m.commands.rng, 200);
	m.b.now_ms = m.a.now_ms;
	m.a.db = (unsigned)rng_below(&m.commands.rng, 2);
	m.a.sh.now_ms = m.a.now_ms;
	m.b.sh.now_ms = m.b.now_ms;
	if (rng_below(&m.commands.rng, 50) == 0)
		(void)expire_cycle(&m.a.sh, 1, 1000);
}

/* Runs a random command of the row; false if B is not like A afterwards, or if a reader or an
 * error told of a change. */
static bool step(const struct shapes *s)
{
	const struct command *cmd = &command_table[s->row];
	buf_clear(&m.tap.bytes);
	time_passes();
	m.tap.count = m.tap.changes = 0;
	m.tap.before = m.a.sh.page->hlc;
	commands_row_line(&m.commands, s);
	bool ok = harness_row(&m.a, cmd, m.commands.argc, m.commands.argv);
	if (s->row == COMMAND_dump)
		commands_keep_payload(&m.commands);
	bool may_change = (cmd->flags & (CMD_WRITE | CMD_MAY_REPLICATE)) != 0;
	if (((!ok || !may_change) && m.tap.changes > 0) || m.tap.is_stale)
		return false;
	return apply_effects() && shards_agree();
}

/* Any row; in every other step one for a kind of effects, another kind every now and then, so
 * that the rare ones come too. */
static const struct shapes *row_in_turn(uint64_t i)
{
	enum { STEPS_PER_KIND = 512 };
	enum effect_kind kind = EFFECT_STRING_SET + (i / STEPS_PER_KIND) % (EFFECT__COUNT - 1);
	return i % 2 == 0 && commands_tell(kind) ? commands_row_for(&m.commands, kind)
						 : commands_any_row(&m.commands);
}

static uint64_t number_from(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);
	return text ? strtoull(text, NULL, 0) : otherwise;
}

/* ---- tests ---- */

START_TEST(test_effects_table_is_covered)
{
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		if (command_handler((uint16_t)row) && !commands_leave_out(row))
			ck_assert_msg(commands_of(row) != NULL, "no EXAMPLE or shape for %s",
				      command_table[row].name);
	}
}
END_TEST

static void run_literally(const char *line)
{
	buf_clear(&m.tap.bytes);
	m.tap.before = m.a.sh.page->hlc;
	const char *reply = harness_reply(&m.a, line);
	ck_assert_msg(reply[0] != '-', "%s: %s", line, reply);
	ck_assert_msg(apply_effects() && shards_agree(), "%s: its effects differ", line);
}

/* As it is written, and then with random keys and values. */
START_TEST(test_effects_reproduce_every_example)
{
	model_open(1);
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const struct shapes none = { .row = (enum command_id)row };
		struct example e;
		char *rest;
		if (!command_handler((uint16_t)row) || !example_of(row, &e))
			continue;
		m.a.db = 0;
		run_literally("DEL A B C");
		for (char *s = strtok_r(e.setup, "|", &rest); s; s = strtok_r(NULL, "|", &rest))
			run_literally(s);
		run_literally(e.command);
		for (unsigned i = 0; i < 4; i++)
			ck_assert_msg(step(&none), "%s, with random arguments", e.command);
	}
	model_close();
}
END_TEST

START_TEST(test_effects_reproduce_every_command)
{
	uint64_t rounds = number_from("BULKHEAD_TEST_ROUNDS", ROUNDS);
	model_open(number_from("BULKHEAD_TEST_SEED", 1));
	commands_line(&m.commands, "set k v");
	harness_row(&m.a, &command_table[COMMAND_set], m.commands.argc, m.commands.argv);
	ck_assert(apply_effects());
	for (uint64_t i = 0; i < rounds + rounds / 4; i++) {
		m.commands.has_modules = i >= rounds;
		const struct shapes *s = row_in_turn(i);
		ck_assert_msg(step(s), "seed %llu, step %llu: %s (%u effects)",
			      (unsigned long long)m.seed, (unsigned long long)i,
			      command_table[s->row].name, m.tap.count);
		if (i % 4096 == 0) {
			harness_verify(&m.a);
			harness_verify(&m.b);
		}
	}
	/* Some thirty kinds share the rounds; a rare one (SWAPDB, XACK) may need more. */
	for (int kind = EFFECT_STRING_SET; kind < EFFECT__COUNT; kind++) {
		if (!commands_tell((enum effect_kind)kind))
			continue;
		uint64_t wanted = rounds / 10000;
		for (unsigned n = 0; m.tap.seen[kind] < wanted && n < 200000; n++)
			ck_assert(step(commands_row_for(&m.commands, (enum effect_kind)kind)));
		ck_assert_msg(m.tap.seen[kind] >= wanted, "kind %d: %u effects", kind,
			      m.tap.seen[kind]);
	}
	model_close();
}
END_TEST

/* ---- transactions that are compacted ---- */

static uint64_t pruned_bytes;

static bool is_drawn(uint64_t one_in)
{
	return rng_below(&m.commands.rng, one_in) == 0;
}

static uint64_t prune_frame(struct tx_log *log, const struct tx_savepoint *since)
{
	const size_t before = m.tap.frame->len;
	(void)log;
	effect_prune(&m.a.sh, m.tap.frame, since->journal_len);
	pruned_bytes += before - m.tap.frame->len;
	return 0;
}

static void run_in_tx(enum command_id row)
{
	const struct tx_savepoint before = tx_save(&m.a.sh);
	if (command_arity_ok(&command_table[row], m.commands.argc) &&
	    !harness_in_tx(&m.a, &command_table[row], m.commands.argc, m.commands.argv))
		tx_rollback_to(&m.a.sh, &before);
}

/* Gives a key a large block, or so many blocks that they are not freed at once. */
static void grow_value(void)
{
	static uint64_t filler[20000];
	const bool is_string = is_drawn(2);
	commands_line(&m.commands, is_string ? "append k v" : "sadd k v");
	for (filler[0] = is_string ? 1 : 80; filler[0] > 0; filler[0]--) {
		const uint64_t len = is_string ? rng_below(&m.commands.rng, sizeof(filler)) : 70;
		m.commands.argv[2] = (struct arg){ (const uint8_t *)filler, (uint32_t)len };
		run_in_tx(is_string ? COMMAND_append : COMMAND_sadd);
	}
}

static void run_scope(bool may_nest)
{
	struct tx_scope scope;
	tx_scope_begin(&m.a.sh, &scope);
	for (unsigned i = 0; i < (may_nest ? 120 : 30); i++) {
		const struct shapes *s =
			is_drawn(4) ? commands_of(is_drawn(3) ? COMMAND_del : COMMAND_rename)
				    : commands_any_row(&m.commands);
		m.a.db = is_drawn(8);
		commands_row_line(&m.commands, s);
		run_in_tx(s->row);
		if (is_drawn(15))
			grow_value();
		if (is_drawn(15))
			tx_scope_compact(&m.a.sh, &scope);
		if (may_nest && is_drawn(60))
			run_scope(false);
	}
	tx_scope_end(&m.a.sh, &scope);
	if (!may_nest && is_drawn(2))
		tx_rollback_to(&m.a.sh, &scope.begin);
}

START_TEST(test_compacted_transactions_replay_and_roll_back)
{
	struct tx_log log = { .prune = prune_frame };
	model_open(number_from("BULKHEAD_TEST_SEED", 1));
	m.tap.frame = &m.a.sh.journal.frame;
	tx_log_attach(&m.a.sh, &log);
	for (uint64_t i = 0; i < 20 + number_from("BULKHEAD_TEST_ROUNDS", ROUNDS) / 200; i++) {
		m.commands.has_modules = i % 2 == 0;
		m.commands.tag = i / 10 % 2 == 0 ? "{t}" : NULL;
		m.b.sh.now_ms = m.b.now_ms = m.a.now_ms += 300;
		buf_clear(&m.tap.bytes);
		tx_begin(&m.a.sh);
		run_scope(true);
		if (is_drawn(3)) {
			tx_rollback(&m.a.sh);
		} else {
			buf_append(&m.tap.bytes, m.tap.frame->data, m.tap.frame->len);
			tx_commit(&m.a.sh);
		}
		ck_assert_msg(apply_effects() && shards_agree(), "seed %llu, transaction %llu",
			      (unsigned long long)m.seed, (unsigned long long)i);
		harness_verify(&m.a);
		while (lazyfree_step(&m.a.sh, 1000) || arena_maintain(&m.a.sh))
			;
	}
	ck_assert_uint_gt(pruned_bytes, 0);
	model_close();
}
END_TEST

#ifdef HAS_ALL_KINDS
/* The test must be able to fail: effects of each kind are lost, or changed, and that must be
 * noticed. */
START_TEST(test_effects_that_are_wrong_are_noticed)
{
	for (int spoil = SPOIL_DROP; spoil <= SPOIL_CHANGE; spoil++) {
		for (int kind = EFFECT_STRING_SET; kind < EFFECT__COUNT; kind++) {
			bool noticed = false;
			if (!commands_tell((enum effect_kind)kind))
				continue;
			model_open(3);
			m.tap.spoil = (enum spoil)spoil;
			m.tap.spoil_kind = (enum effect_kind)kind;
			for (unsigned i = 0; i < 40000 && !noticed; i++)
				noticed = !step(
					commands_row_for(&m.commands, (enum effect_kind)kind));
			ck_assert_msg(noticed, "spoil %d of kind %d was not noticed", spoil, kind);
			model_close();
		}
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_effects_table_is_covered),
		TEST_SLOW(test_effects_reproduce_every_example),
		TEST_SLOW(test_effects_reproduce_every_command),
		TEST_SLOW(test_compacted_transactions_replay_and_roll_back),
#ifdef HAS_ALL_KINDS
		TEST_SLOW(test_effects_that_are_wrong_are_noticed),
#endif
	};
	return RUN_TESTS("command_effects", tests);
}
