/* Forks and executes the auxiliary programs. launch.c does that for roles. */
#include "process/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/ipc/monitor.h"
#include "bulkhead/ipc/relay.h"
#include "bulkhead/ipc/spans.h"

#include "process/spawn-local.h"

#ifndef P_PIDFD
#define P_PIDFD 3
#endif

const char *spawn_program_name(enum role role)
{
	if (role == ROLE_GOSSIP)
		return "bulkhead-gossip";
	if (role == ROLE_SEARCH)
		return "bulkhead-search";
	return role == ROLE_WORKER ? "bulkhead-worker" : "bulkhead-proxy";
}

void spawn_locate(const struct supervisor *sup)
{
	programs_open();
	programs_require(spawn_program_name(ROLE_PROXY));
	programs_require(spawn_program_name(ROLE_WORKER));
	if (cluster_mode(&sup->node.settings).is_member) {
		programs_require(spawn_program_name(ROLE_GOSSIP));
		programs_require("bulkhead-dialer");
	}
	if (sup->node.settings.admin_port != 0 || sup->node.settings.statsd_address[0] != '\0')
		programs_require(MONITOR_PROGRAM);
	if (sup->node.settings.otlp_endpoint[0] != '\0')
		programs_require(TRACER_PROGRAM);
	if (sup->node.settings.primary_port != 0)
		programs_require(RELAY_PROGRAM);
}

/* What is sent to all processes of a name, or by a terminal, is meant for the supervisor: a role
 * that died of it would be a pause, or connections lost, for nothing. A file that may not grow is
 * an error of the call. */
void reset_signals(void)
{
	static const int ignored[] = { SIGHUP,  SIGINT,  SIGQUIT,   SIGUSR1, SIGUSR2, SIGALRM,
				       SIGPIPE, SIGXFSZ, SIGVTALRM, SIGPROF, SIGIO };
	sigset_t none;

	for (int sig = 1; sig < NSIG; sig++)
		signal(sig, SIG_DFL);
	for (size_t i = 0; i < sizeof(ignored) / sizeof(ignored[0]); i++)
		signal(ignored[i], SIG_IGN);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

/* Best effort: without the privilege to lower its score a role keeps the supervisor's. */
void set_oom_score(int score)
{
	int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	if (dprintf(fd, "%d", score) < 0)
		log_debug("oom_score_adj: %m");
	close(fd);
}

/* A descriptor that tells of the child's end. On failure a negative errno, and the child is killed
 * and reaped. */
int open_child(pid_t pid)
{
	int pidfd = (int)syscall(SYS_pidfd_open, pid, 0u);
	int err;

	if (pidfd < 0) {
		err = -errno;
		kill(pid, SIGKILL);
		while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
			;
		return err;
	}
	io_set_cloexec(pidfd, true);
	return pidfd;
}

/* ---- helpers -------------------------------------------------------------------------------- */

/* Where ipc/export.h wants the exporter's. */
enum { HELPER_HOLD_FD = EXPORT_HOLD_FD, HELPER_PROGRAM_FD, HELPER_FIRST_FREE };

int spawn_pin(const struct supervisor *sup, const char *name)
{
	const int fd = fcntl(programs_require(name)->fd, F_DUPFD_CLOEXEC, 0);

	(void)sup;
	if (fd < 0)
		fatal(EX_OSFILE, "cannot open %s: %m", name);
	return fd;
}

int spawn_queue_listeners(const int *fds, uint32_t count)
{
	int pair[2], err = 0;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
		return -errno;
	for (uint32_t i = 0; i < count && err == 0; i++) {
		const struct control_bell which = { .index = i };

		err = control_send(pair[0], 0, CONTROL_LISTENER, &which, sizeof(which), NULL, 0,
				   fds[i]);
	}
	close(pair[0]);
	if (err != 0)
		close(pair[1]);
	return err != 0 ? err : pair[1];
}

/* Each of them out of the others' way first. */
static bool set_helper_descriptors(const struct helper *h)
{
	int in = fcntl(h->in, F_DUPFD, HELPER_FIRST_FREE);
	int out = fcntl(h->out, F_DUPFD, HELPER_FIRST_FREE);
	int hold = fcntl(h->hold, F_DUPFD, HELPER_FIRST_FREE);
	int program = fcntl(h->program, F_DUPFD, HELPER_FIRST_FREE);

	return in >= 0 && out >= 0 && hold >= 0 && dup2(in, STDIN_FILENO) >= 0 &&
	       dup2(out, STDOUT_FILENO) >= 0 && dup2(hold, HELPER_HOLD_FD) >= 0 &&
	       dup3(program, HELPER_PROGRAM_FD, O_CLOEXEC) >= 0 &&
	       close_range(HELPER_FIRST_FREE, ~0u, 0) == 0;
}

/* The child's side of the fork. It has nothing to finish when the supervisor dies. */
static _Noreturn void become_helper(const struct helper *h, pid_t supervisor)
{
	setsid();
	reset_signals();
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != supervisor)
		_exit(EX_TEMPFAIL);
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
		log_warn("cannot set no_new_privs: %m");
	if (setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + h->nice) != 0)
		log_debug("priority of %s: %m", h->argv[0]);
	set_oom_score(OOM_SCORE_HELPER);
	if (h->dir && chdir(h->dir) != 0)
		log_debug("%s: %m", h->dir);
	if (!set_helper_descriptors(h)) {
		log_error("cannot set up file descriptors for %s: %m", h->argv[0]);
		_exit(EX_OSERR);
	}
	if (!h->reads_settings)
		settings_drop_secret_variables();
	if (h->program != 0)
		program_execute(HELPER_PROGRAM_FD, h->path, h->argv);
	else
		execv(h->path, h->argv);
	log_error("cannot execute %s: %m", h->argv[0]);
	_exit(EX_OSFILE);
}

int spawn_helper(const struct helper *helper, pid_t *ret_pid)
{
	struct helper h = *helper;
	pid_t supervisor = getpid(), pid;
	int pidfd;

	if (!h.path) {
		const struct program *program = programs_get(h.argv[0]);

		if (!program)
			return -errno;
		h.path = program->path;
		if (h.program == 0)
			h.program = program->fd;
	}
	pid = fork();
	if (pid == 0)
		become_helper(&h, supervisor);
	if (pid < 0)
		return -errno;
	pidfd = open_child(pid);
	if (pidfd >= 0)
		*ret_pid = pid;
	return pidfd;
}

bool spawn_has_ended(int pidfd, siginfo_t *ret)
{
	int result;

	*ret = (siginfo_t){ 0 };
	do {
		result = waitid(P_PIDFD, (id_t)pidfd, ret, WEXITED | WNOHANG);
	} while (result != 0 && errno == EINTR);
	if (result != 0)
		panic("waitid: errno %d", errno);
	return ret->si_pid != 0;
}
