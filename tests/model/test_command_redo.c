/* Every write command as an escrow keeps it: shard A runs it, shard B what was packed of it, and
 * both must hold the same. What is cut short is refused.
 *
 * Seed: BULKHEAD_TEST_SEED.
 */
#include "../unit/test_base.h"
#include "bulkhead/command/redo.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/tx.h"
#include "commands.h"

#ifdef BH_UNDO_CHECK
enum { ROUNDS = 500 };
#else
#define ROUNDS TEST_ROUNDS(20000u)
#endif
#define NOW_MS 1700000000000ull

static struct harness a, b;
static struct commands commands;

static const char *redo(const struct buf *packed, size_t bytes)
{
	tx_begin(&b.sh);
	const char *why = redo_run(&b.sh, 1, packed->data, bytes);
	tx_commit(&b.sh);
	return why;
}

static bool shards_agree(void)
{
	uint8_t one[KEYSPACE_DIGEST_BYTES], other[KEYSPACE_DIGEST_BYTES];
	keyspace_digest(&a.sh, KEYSPACE_ALL_DBS, one);
	keyspace_digest(&b.sh, KEYSPACE_ALL_DBS, other);
	return memcmp(one, other, sizeof(one)) == 0;
}

static void step(struct buf *packed)
{
	const struct shapes *row = commands_any_row(&commands);
	const struct command *cmd = &command_table[row->row];
	if (!(cmd->flags & CMD_WRITE))
		return;
	a.db = (unsigned)(rng_u64(&commands.rng) % 2);
	commands_row_line(&commands, row);
	buf_clear(packed);
	redo_pack(&(struct exec){ .cmd = cmd,
				  .db = a.db,
				  .argc = commands.argc,
				  .argv = commands.argv },
		  packed);
	memcpy(b.sh.rng_state, a.sh.rng_state, sizeof(b.sh.rng_state)); /* SPOP */
	(void)harness_row(&a, cmd, commands.argc, commands.argv);
	if (packed->len > 0)
		ck_assert_ptr_nonnull(redo(packed, 1 + rng_u64(&commands.rng) % (packed->len - 1)));
	ck_assert_ptr_null(redo(packed, packed->len));
	ck_assert_msg(shards_agree(), "%s", cmd->name);
}

START_TEST(test_redo_does_what_the_command_does)
{
	const char *seed = getenv("BULKHEAD_TEST_SEED");
	struct buf packed = { 0 };
	harness_open(&a, 0, 2);
	harness_open(&b, 1, 2);
	a.shards = 1; /* both own all keys */
	b.sh.index = 0;
	a.now_ms = b.sh.now_ms = NOW_MS;
	commands.on = &a;
	rng_seed(&commands.rng, seed ? strtoull(seed, NULL, 10) : 1);
	for (unsigned i = 0; i < ROUNDS; i++)
		step(&packed);
	b.sh.index = 1;
	harness_verify(&b);
	harness_close(&a);
	harness_close(&b);
	buf_free(&packed);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST_SLOW(test_redo_does_what_the_command_does) };
	return RUN_TESTS("command_redo", tests);
}
