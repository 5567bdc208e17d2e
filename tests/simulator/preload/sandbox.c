/* The roles' seccomp filters. On host 0, where the process tests run, they stay in force, so that
 * a test finds a forbidden call as it would in real time. Two things are needed for that:
 *
 * - This library makes calls that a filter forbids. They carry a mark in their unused sixth
 *   argument, and the filter is extended to allow calls with that mark (OWN_CALL).
 * - Some replaced functions do not make the call that the program has asked for. They show the
 *   filter a harmless form of it (ASK_FILTER).
 *
 * The other hosts open files for their simulated disks, and get no filter. */
#include <seccomp.h>
#include <unistd.h>

#include "world.h"

enum { MARK = 0x51b0ca11, MARK_ARGUMENT = 5 };

static const int own_calls[] = {
	SCMP_SYS(epoll_create1), SCMP_SYS(fcntl),       SCMP_SYS(getpeername),
	SCMP_SYS(getsockname),   SCMP_SYS(getsockopt),  SCMP_SYS(ppoll),
	SCMP_SYS(rt_sigpending), SCMP_SYS(sched_yield), SCMP_SYS(sendmsg),
	SCMP_SYS(setsockopt),    SCMP_SYS(socket),      SCMP_SYS(tgkill),
};

bool is_sandboxed;

static void do_nothing(long a, long b, long c, long d, long e, long f)
{
	(void)a, (void)b, (void)c, (void)d, (void)e, (void)f;
}

long own_call(long number, const long arguments[OWN_CALL_ARGUMENTS])
{
	static __typeof__(do_nothing) *volatile clear_registers = do_nothing;
	const long *a = arguments;
	const long result = REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], (long)MARK);

	clear_registers(0, 0, 0, 0, 0, 0); /* or the program's next call could carry the mark */
	return result;
}

REPLACE(int, seccomp_load, scmp_filter_ctx filter)
{
	const struct scmp_arg_cmp is_marked = { .arg = MARK_ARGUMENT,
						.op = SCMP_CMP_EQ,
						.datum_a = MARK };

	if (own_process()->host != 0)
		return 0;
	for (size_t i = 0; i < sizeof(own_calls) / sizeof(own_calls[0]); i++) {
		if (REAL(seccomp_rule_add_array)(filter, SCMP_ACT_ALLOW, own_calls[i], 1,
						 &is_marked) != 0)
			sim_fail("cannot extend a seccomp filter");
	}
	is_sandboxed = true;
	return REAL(seccomp_load)(filter);
}
