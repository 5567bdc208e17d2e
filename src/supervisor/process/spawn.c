/* Forks and executes the services. launch.c does that for roles. */
#include "process/process-local.h"

#include <errno.h>
#include <fcntl.h>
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

const char *spawn_program_name(enum role role)
{
	if (role == ROLE_GOSSIP)
		return "bulkhead-gossip";
	if (role == ROLE_SEARCH)
		return "bulkhead-search";
	return role == ROLE_WORKER ? "bulkhead-worker" : "bulkhead-proxy";
}

void spawn_locate(const struct node *node)
{
	programs_open();
	programs_require(spawn_program_name(ROLE_PROXY));
	programs_require(spawn_program_name(ROLE_WORKER));
	programs_require("bulkhead-escrow");
	if (cluster_mode(&node->settings).is_member) {
		programs_require(spawn_program_name(ROLE_GOSSIP));
		programs_require("bulkhead-dialer");
	}
}

/* What is sent to all processes of a name, or by a terminal, is meant for the supervisor: a role
 * that died of it would be a pause, or connections lost, for nothing. A file that may not grow is
 * an error of the call. */
static void reset_signals(void)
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

void spawn_begin_child(pid_t supervisor, int orphan_signal)
{
	setsid(); /* Ctrl-C in the supervisor's terminal is the supervisor's business */
	reset_signals();
	prctl(PR_SET_PDEATHSIG, orphan_signal);
	if (getppid() != supervisor)
		_exit(EX_TEMPFAIL);
	/* For a seccomp filter, and so that no program it may start gains a privilege. */
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
		log_warn("cannot set no_new_privs: %m");
}

/* Best effort: without the privilege to lower its score a process keeps the one it inherited. */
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
	const int pidfd = (int)syscall(SYS_pidfd_open, pid, 0u), err = -errno;

	if (pidfd >= 0)
		return pidfd;
	kill(pid, SIGKILL);
	TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
	return err;
}

void spawn_set_timer(struct ev_loop *loop, ev_timer *timer, const struct policy_step *step)
{
	if (step->actions & (SLOT_DO_ARM | SLOT_DO_DISARM))
		ev_timer_stop(loop, timer);
	if (step->actions & SLOT_DO_ARM) {
		ev_now_update(loop);
		ev_timer_set(timer, step->timer_ms / 1000.0, 0.0);
		ev_timer_start(loop, timer);
	}
}

/* ---- services ---- */

/* Where ipc/export.h wants the exporter's. */
enum { EXTRA_FD = EXPORT_HOLD_FD, PROGRAM_FD, FIRST_FREE_FD };

static int queue_listener(int queue, uint32_t index, int fd)
{
	const struct control_bell which = { .index = index };

	return control_send(queue, 0, CONTROL_LISTENER, &which, sizeof(which), NULL, 0, fd);
}

static int queue_listeners(const struct supervisor *sup, int port, int queue)
{
	uint32_t count = 0;
	int err = 0;

	for (uint32_t i = 0; port == FD_ADMIN_PORT && i < sup->admin_listeners && err == 0; i++)
		err = queue_listener(queue, i, sup->admin_listener[i]);
	for (uint32_t i = 0; port == FD_PRIMARY_PORT && i < sup->node.listeners && err == 0; i++) {
		if (sup->node.listener[i].type == LISTENER_PRIMARY)
			err = queue_listener(queue, count++, sup->node.listener[i].fd);
	}
	return err;
}

/* ends[0] is the supervisor's. Returns 0 or a negative errno. */
static int open_pair(int type, int ends[2])
{
	if (socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, ends) != 0)
		return -errno;
	io_set_nonblock(ends[0], true);
	return 0;
}

static int open_link(const struct service_row *row, int ends[2])
{
	static const int types[] = { [LINK_STREAM] = SOCK_STREAM,
				     [LINK_POLLED] = SOCK_STREAM | SOCK_NONBLOCK,
				     [LINK_PACKETS] = SOCK_SEQPACKET };

	if (row->link == LINK_PIPE)
		return pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0 ? 0 : -errno;
	return row->link == LINK_NONE ? 0 : open_pair(types[row->link], ends);
}

/* Makes the socket that a special value of launch.in stands for. */
static int open_input(const struct node *node, int in, int ends[2])
{
	if (in == FD_CLIENT)
		return open_pair(SOCK_STREAM, ends);
	if (in != FD_PRIMARY_PORT && in != FD_ADMIN_PORT && in != FD_NO_PORT)
		return 0;
	const int err = open_pair(SOCK_SEQPACKET | SOCK_NONBLOCK, ends);

	return err != 0 ? err : queue_listeners(supervisor_of(node), in, ends[0]);
}

static int resolve(const struct node *node, int fd, int link, int otherwise)
{
	if (fd == FD_GOSSIP_PAGE)
		return supervisor_of(node)->segments.gossip_ro;
	if (fd == FD_LINK)
		return link;
	return fd > 0 ? fd : otherwise;
}

/* Each of them out of the others' way first. */
static bool set_descriptors(const struct launch *l, int program)
{
	const int in = fcntl(l->in, F_DUPFD, FIRST_FREE_FD);
	const int out = fcntl(l->out, F_DUPFD, FIRST_FREE_FD);
	const int extra = fcntl(l->extra, F_DUPFD, FIRST_FREE_FD);

	program = fcntl(program, F_DUPFD, FIRST_FREE_FD);
	return in >= 0 && out >= 0 && extra >= 0 && dup2(in, STDIN_FILENO) >= 0 &&
	       dup2(out, STDOUT_FILENO) >= 0 && dup2(extra, EXTRA_FD) >= 0 &&
	       dup3(program, PROGRAM_FD, O_CLOEXEC) >= 0 && close_range(FIRST_FREE_FD, ~0u, 0) == 0;
}

/* The child's side of the fork. It has nothing to finish when the supervisor dies. */
static _Noreturn void become_service(const struct launch *l, int program, pid_t supervisor)
{
	spawn_begin_child(supervisor, SIGKILL);
	if (setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + l->nice) != 0)
		log_debug("priority of %s: %m", l->argv[0]);
	set_oom_score(OOM_SCORE_HELPER);
	if (l->dir && chdir(l->dir) != 0)
		log_debug("%s: %m", l->dir);
	if (!set_descriptors(l, program)) {
		log_error("cannot set up file descriptors for %s: %m", l->argv[0]);
		_exit(EX_OSERR);
	}
	if (!l->reads_settings)
		settings_drop_secret_variables();
	if (program != 0)
		program_execute(PROGRAM_FD, l->path, l->argv);
	else
		execv(l->path, l->argv);
	log_error("cannot execute %s: %m", l->argv[0]);
	_exit(EX_OSFILE);
}

static int fork_service(struct launch l, const char *name, int pinned, pid_t *ret_pid)
{
	char *argv[LAUNCH_ARGS_MAX + 2] = { (char *)name };
	const pid_t supervisor = getpid();

	if (name) {
		const struct program *program = programs_get(name);

		if (!program)
			return -errno;
		memcpy(argv + 1, l.args, sizeof(l.args));
		l.argv = argv;
		l.path = program->path;
		pinned = pinned != 0 ? pinned : program->fd;
	}
	*ret_pid = fork();
	if (*ret_pid == 0)
		become_service(&l, pinned, supervisor);
	return *ret_pid < 0 ? -errno : open_child(*ret_pid);
}

int spawn_service(const struct node *node, const struct service_row *row, int pinned,
		  const struct launch *launch, pid_t *ret_pid, int *ret_link)
{
	struct launch l = *launch;
	int link[2] = { -1, -1 }, input[2] = { -1, -1 };
	int result = open_link(row, link);

	if (result == 0)
		result = open_input(node, l.in, input);
	if (result == 0 && l.greet)
		result = l.greet(node, link[0]);
	l.in = input[1] >= 0 ? input[1] : resolve(node, l.in, link[1], STDIN_FILENO);
	l.out = resolve(node, l.out, link[1], STDOUT_FILENO);
	l.extra = resolve(node, l.extra, link[1], STDERR_FILENO);
	if (result == 0)
		result = fork_service(l, row->program, pinned, ret_pid);
	if (result >= 0 && launch->in == FD_CLIENT)
		channel_send(&supervisor_of(node)->proxy[0].channel, CONTROL_LOADER, "", 0,
			     input[0]);
	const int unused[] = { link[1], input[0], input[1], result < 0 ? link[0] : -1 };

	for (size_t i = 0; i < sizeof(unused) / sizeof(unused[0]); i++) {
		if (unused[i] >= 0)
			close(unused[i]);
	}
	*ret_link = link[0];
	return result;
}

bool spawn_has_ended(int pidfd, siginfo_t *ret)
{
	*ret = (siginfo_t){ 0 };
	if (TEMP_FAILURE_RETRY(waitid(P_PIDFD, (id_t)pidfd, ret, WEXITED | WNOHANG)) != 0)
		panic("waitid: errno %d", errno);
	return ret->si_pid != 0;
}
