/* Walks all pairs of operations.def, and compares them with what each operation needs and ends. */

#include "bulkhead/jobs/operations.h"

#include "test_base.h"

enum resource {
	SUPERVISOR = 1, /* with its helpers and control connections */
	PROXIES = 2,    /* their processes */
	WORKERS = 4,
	SHARDS = 8, /* their number and memory */
	EXPORTER = 16,
	ALL = 31,
	WAL_MODE = 32, /* the value of appendonly */
};

/* `needs` must last while the operation runs, and `ends` is what its beginning would take away. A
 * save without a WAL and a repair survive a new supervisor. A stop and --now may end anything. */
static const struct {
	unsigned needs, ends;
} effects[OPERATION__COUNT] = {
	[OPERATION_UPGRADE] = { ALL & ~EXPORTER, ALL & ~EXPORTER & ~SHARDS },
	[OPERATION_NODE_RESTART] = { ALL & ~EXPORTER, ALL & ~EXPORTER & ~SHARDS },
	[OPERATION_RESTORE] = { ALL & ~EXPORTER, ALL & ~EXPORTER & ~SHARDS },
	[OPERATION_RULE_CHANGE] = { ALL & ~EXPORTER, ALL & ~EXPORTER & ~SHARDS },
	[OPERATION_STOP] = { SUPERVISOR | PROXIES | WORKERS, 0 },
	[OPERATION_STOP_PENDING] = { SUPERVISOR | PROXIES, 0 },
	[OPERATION_START] = { SUPERVISOR, 0 },
	[OPERATION_DISK_STALL] = { SUPERVISOR, 0 },
	[OPERATION_RESTART_WORKER] = { SUPERVISOR | SHARDS, WORKERS },
	[OPERATION_RESTART_PROXY] = { SUPERVISOR | SHARDS, PROXIES },
	[OPERATION_RESTART_OTHER] = { SUPERVISOR | SHARDS, 0 },
	[OPERATION_RESHARD] = { SUPERVISOR | WORKERS, 0 },
	[OPERATION_RESHARD_SWITCH] = { SUPERVISOR | PROXIES | WORKERS, SHARDS },
	[OPERATION_EXPORT] = { SUPERVISOR | PROXIES | SHARDS | EXPORTER, EXPORTER },
	[OPERATION_SAVE] = { SHARDS | EXPORTER, EXPORTER },
	[OPERATION_SAVE_FROM_WAL] = { SUPERVISOR | SHARDS | EXPORTER, EXPORTER },
	[OPERATION_SAVE_REQUEST] = { WAL_MODE, 0 },
	[OPERATION_IMPORT] = { SUPERVISOR, 0 },
	[OPERATION_WAL_ENABLE] = { SUPERVISOR, WORKERS | WAL_MODE },
	[OPERATION_WAL_DISABLE] = { SUPERVISOR, WORKERS | WAL_MODE },
};

/* A switch is a part of its reshard, and a save from the WAL is a save. */
static uint32_t with_parent(enum operation op)
{
	return UINT32_C(1) << op | (op == OPERATION_RESHARD_SWITCH ? OP(RESHARD) : 0) |
	       (op == OPERATION_SAVE_FROM_WAL ? OP(SAVE) : 0);
}

static bool is_held_back(enum operation wanted, enum operation running)
{
	return conflicts_judge(wanted, with_parent(running)).why ||
	       (wanted == OPERATION_RESHARD_SWITCH &&
		conflicts_judge(OPERATION_RESHARD, with_parent(running)).why);
}

START_TEST(test_no_operation_ends_what_a_running_one_needs)
{
	for (enum operation wanted = 0; wanted < OPERATION__COUNT; wanted++) {
		for (enum operation running = 0; running < OPERATION__COUNT; running++) {
			if (effects[wanted].ends & effects[running].needs)
				ck_assert_msg(is_held_back(wanted, running), "%d ends %d", wanted,
					      running);
		}
	}
}
END_TEST

START_TEST(test_a_refusal_comes_before_a_wait_and_names_its_rival)
{
	for (enum operation wanted = 0; wanted < OPERATION__COUNT; wanted++) {
		ck_assert_int_eq(conflicts_judge(wanted, 0).verdict, CONFLICT_NONE);
		for (unsigned pair = 0; pair < OPERATION__COUNT * OPERATION__COUNT; pair++) {
			const uint32_t a = UINT32_C(1) << pair / OPERATION__COUNT;
			const uint32_t b = UINT32_C(1) << pair % OPERATION__COUNT;
			const struct conflict both = conflicts_judge(wanted, a | b);

			ck_assert_int_ge(both.verdict, conflicts_judge(wanted, a).verdict);
			if (both.verdict != CONFLICT_NONE)
				ck_assert_int_eq(both.verdict,
						 conflicts_judge(wanted, (a | b) & 1u << both.rival)
							 .verdict);
		}
	}
}
END_TEST

START_TEST(test_a_stop_waits_only_for_a_wal_switch)
{
	const uint32_t switches = OP(WAL_ENABLE) | OP(WAL_DISABLE);

	ck_assert_int_eq(conflicts_judge(OPERATION_STOP, ~switches).verdict, CONFLICT_NONE);
	ck_assert_int_eq(conflicts_judge(OPERATION_STOP, OP(WAL_ENABLE)).verdict, CONFLICT_WAIT);
	ck_assert(!is_held_back(OPERATION_WAL_ENABLE, OPERATION_STOP_PENDING));
	ck_assert(!is_held_back(OPERATION_WAL_DISABLE, OPERATION_STOP_PENDING));
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_no_operation_ends_what_a_running_one_needs),
		TEST(test_a_refusal_comes_before_a_wait_and_names_its_rival),
		TEST(test_a_stop_waits_only_for_a_wal_switch),
	};

	return RUN_TESTS("supervisor/conflicts", tests);
}
