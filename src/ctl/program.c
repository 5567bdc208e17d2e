#include "ctl-local.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/install.h"
#include "bulkhead/ipc/region.h"

void program_exec(char *const argv[])
{
	char own[PATH_MAX] = "", libexec[PATH_MAX], path[PATH_MAX + 64];
	ssize_t n = readlink("/proc/self/exe", own, sizeof(own) - 1);
	char *slash;

	own[n > 0 ? n : 0] = '\0';
	slash = strrchr(own, '/');
	if (slash)
		*slash = '\0';
	region_limit_stack();
	snprintf(path, sizeof(path), "%s/%s", own, argv[0]);
	execv(path, argv);
	install_find_dir(own, INSTALL_LIBEXEC, argv[0], PKGLIBEXECDIR, libexec, sizeof(libexec));
	snprintf(path, sizeof(path), "%s/%s", libexec, argv[0]);
	execv(path, argv);
}

static volatile sig_atomic_t is_interrupted, child;

static void on_interrupt(int sig)
{
	(void)sig;
	is_interrupted = true;
	if (child > 0)
		kill(child, SIGKILL);
}

void program_catch_interrupts(bool is_on)
{
	signal(SIGHUP, is_on ? on_interrupt : SIG_DFL);
	signal(SIGINT, is_on ? on_interrupt : SIG_DFL);
	signal(SIGTERM, is_on ? on_interrupt : SIG_DFL);
}

int program_run(char *const argv[])
{
	const pid_t parent = getpid(), pid = fork();
	int status = 0;

	/* An orphan would complete a restore that the operator takes for cancelled. */
	if (pid == 0 && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent))
		_exit(EX_OSERR);
	if (pid == 0)
		program_exec(argv);
	if (pid <= 0)
		fprintf(stderr, "bulkheadctl: cannot run %s: %m\n", argv[0]);
	if (pid == 0)
		_exit(EX_OSFILE);
	if (pid < 0)
		return EX_OSERR;
	child = pid;
	if (is_interrupted)
		kill(pid, SIGKILL);
	if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0)
		status = W_EXITCODE(EX_OSERR, 0);
	child = 0;
	if (is_interrupted)
		return PROGRAM_INTERRUPTED;
	if (WIFEXITED(status))
		return WEXITSTATUS(status);
	fprintf(stderr, "bulkheadctl: %s was killed: %s\n", argv[0], strsignal(WTERMSIG(status)));
	return EX_SOFTWARE;
}
