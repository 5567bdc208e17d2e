/* The filters of the roles, each in a child of its own. What the roles themselves do inside them is
 * the process tests' matter.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/sandbox/sandbox.h"

#include "test_base.h"

/* How a child ends that enters the sandbox and makes one call: "signal" or, after the call, 0.
 * ROLE__COUNT is the exporter. */
static int fate(enum role role, bool is_wanted, long number, long a, long b, long c)
{
	int status;
	pid_t pid = fork();

	ck_assert_int_ge(pid, 0);
	if (pid == 0) {
		signal(SIGSYS, SIG_DFL);
		if (role == ROLE__COUNT)
			sandbox_enter_exporter();
		else
			sandbox_enter(role, is_wanted);
		(void)syscall(number, a, b, c, 0, 0, 0);
		_exit(0);
	}
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	return WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status);
}

START_TEST(calls_have_names)
{
	ck_assert_str_eq(sandbox_call_name(SYS_openat), "openat");
	ck_assert_str_eq(sandbox_call_name(SYS_read), "read");
	ck_assert_str_eq(sandbox_call_name(SYS_execve), "execve");
	ck_assert_ptr_null(sandbox_call_name(-1));
	ck_assert_ptr_null(sandbox_call_name(100000));
}
END_TEST

START_TEST(what_roles_differ_in)
{
	if (!sandbox_is_available())
		return; /* an instrumented build */
	ck_assert_int_eq(fate(ROLE_PROXY, true, SYS_uname, 0, 0, 0), 0);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_uname, 0, 0, 0), SIGSYS);
	ck_assert_int_eq(fate(ROLE_PROXY, true, SYS_recvfrom, -1, 0, 0), 0);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_recvfrom, -1, 0, 0), SIGSYS);
	for (enum role role = ROLE_PROXY; role <= ROLE_WORKER; role++) {
		ck_assert_int_eq(fate(role, true, SYS_socket, AF_INET, SOCK_STREAM, 0), SIGSYS);
		ck_assert_int_eq(fate(role, true, SYS_openat, AT_FDCWD, (long)"/", O_RDONLY),
				 SIGSYS);
		ck_assert_int_eq(fate(role, true, SYS_getpid, 0, 0, 0), 0);
		ck_assert_int_eq(fate(role, true, SYS_gettimeofday, 0, 0, 0), 0); /* no vDSO */
	}
}
END_TEST

START_TEST(arguments_count)
{
	if (!sandbox_is_available())
		return; /* an instrumented build */
	ck_assert_int_eq(fate(ROLE_PROXY, true, SYS_fcntl, 0, F_GETFL, 0), 0);
	ck_assert_int_eq(fate(ROLE_PROXY, true, SYS_fcntl, 0, F_SETFL, O_NONBLOCK), SIGSYS);
	ck_assert_int_eq(fate(ROLE_PROXY, true, SYS_fcntl, 0, F_SETOWN, 1), SIGSYS);
	ck_assert_int_eq(fate(ROLE_PROXY, true, SYS_sendmsg, 3, 0, 0), 0);
	ck_assert_int_eq(fate(ROLE_PROXY, true, SYS_sendmsg, 4, 0, 0), SIGSYS);
	/* The upper half of an argument counts too: the kernel looks at 64 bits of some. */
	ck_assert_int_eq(fate(ROLE_PROXY, true, SYS_sendmsg, 3 | 1l << 32, 0, 0), SIGSYS);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_kill, getppid(), 0, 0), SIGSYS);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_sched_getaffinity, 0, 0, 0), 0);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_sched_setaffinity, 0, 0, 0), SIGSYS);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_sched_setaffinity, getppid(), 0, 0), SIGSYS);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_sched_setscheduler, 0, SCHED_OTHER, 0), 0);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_sched_setscheduler, 0, SCHED_BATCH, 0), 0);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_sched_setscheduler, 0, SCHED_FIFO, 0), SIGSYS);
	ck_assert_int_eq(fate(ROLE_WORKER, true, SYS_sched_setscheduler, getppid(), 0, 0), SIGSYS);
}
END_TEST

START_TEST(the_exporter_opens_nothing)
{
	if (!sandbox_is_available())
		return;
	ck_assert_int_eq(fate(ROLE__COUNT, true, SYS_openat, AT_FDCWD, (long)"/", O_RDONLY),
			 SIGSYS);
	ck_assert_int_eq(fate(ROLE__COUNT, true, SYS_fchmod, 0, 0600, 0), SIGSYS);
	ck_assert_int_eq(fate(ROLE__COUNT, true, SYS_sendmsg, 3, 0, 0), SIGSYS);
	ck_assert_int_eq(fate(ROLE__COUNT, true, SYS_ftruncate, -1, 0, 0), 0);
}
END_TEST

START_TEST(off_means_off)
{
	ck_assert_int_eq(fate(ROLE_WORKER, false, SYS_uname, 0, 0, 0), 0);
	ck_assert_int_eq(fate(ROLE_WORKER, false, SYS_socket, AF_INET, SOCK_STREAM, 0), 0);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(calls_have_names),           TEST(what_roles_differ_in), TEST(arguments_count),
		TEST(the_exporter_opens_nothing), TEST(off_means_off),
	};

	return RUN_TESTS("sandbox", tests);
}
