/*
 * fork and exec of a role. Runs in the supervisor; between fork and exec in the child.
 *
 * exec, never bare fork: a restart runs the node's program with a fresh address space and
 * without a byte of the supervisor's heap. The child gets /dev/null, the log, and its control
 * socket; every other descriptor is closed by number, so that one that lost its close-on-exec flag
 * cannot leak.
 *
 * A role must not outlive the supervisor. The sign for that is end of file on the control socket,
 * which lets it finish its work; PR_SET_PDEATHSIG sends SIGCONT, so that one that somebody stopped
 * sees it too. One that is busy sees it when it has done what it does, so each holds a share in the
 * lifeline (nodepage.h) for a supervisor that takes over its memory, and one that does not waits a
 * while for the ports (listeners.c).
 */
#include "process/process-local.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/thread.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/ipc/procfd.h"

#include "crossshard/crossshard-local.h"
#include "shm/shm-local.h"

static void set_limits(const struct slot *slot)
{
	const struct settings *s = &slot->sup->node.settings;
	struct rlimit core;

	/* A dump can contain passwords and data, so the operator's limit is never raised. */
	if (!s->core_dump && getrlimit(RLIMIT_CORE, &core) == 0) {
		core.rlim_cur = 0;
		if (setrlimit(RLIMIT_CORE, &core) != 0)
			log_warn("cannot configure core dumps for %s: %m",
				 spawn_program_name(slot->role));
	}
	if (slot->role == ROLE_WORKER && s->worker_sched_batch) {
		struct sched_param zero = { 0 };

		if (sched_setscheduler(0, thread_batch_policy(), &zero) != 0)
			log_warn("cannot set SCHED_BATCH: %m");
	}
}

/* glibc 2.36 copies a few KiB and more with REP MOVSB. On an AMD EPYC that took a fifth of all CPU
 * time for SETs of 16 KiB. The operator's tunables come last, and so win. */
static void tune_memcpy(void)
{
#if defined(__x86_64__)
	const char *given = getenv("GLIBC_TUNABLES");
	char *all;

	if (__builtin_cpu_is("amd") &&
	    asprintf(&all, "GLIBC_TUNABLES=glibc.cpu.x86_rep_movsb_threshold=1073741824%s%s",
		     given ? ":" : "", given ? given : "") >= 0)
		(void)putenv(all);
#endif
}

/* Gives the process exactly the descriptors of ipc/procfd.h; 1 and 2 are inherited. Returns a
 * close-on-exec copy of `program`, or -1. */
static int set_descriptors(const struct slot *slot, int control, int lifeline, int program)
{
	int first_free;

	/* Out of the way of each other. A proxy's connections may take any higher number. */
	control = fcntl(control, F_DUPFD, PROCFD_FIRST_FREE);
	lifeline = fcntl(lifeline, F_DUPFD, PROCFD_FIRST_FREE);
	if (control < 0 || lifeline < 0 || dup2(program, STDIN_FILENO) < 0 ||
	    dup2(control, PROCFD_CONTROL) < 0 || dup2(lifeline, PROCFD_LIFELINE) < 0)
		return -1;
	first_free = handover_place(slot);
	if (first_free < 0 || close_range((unsigned)first_free, ~0u, 0) != 0)
		return -1;
	program = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, first_free);
	close(STDIN_FILENO);
	return open("/dev/null", O_RDONLY) == STDIN_FILENO ? program : -1;
}

/* The child's side of the fork. */
static _Noreturn void become_role(const struct slot *slot, int control, int lifeline,
				  pid_t supervisor, const struct program *program)
{
	char index[16], generation[16];
	char *argv[] = { (char *)spawn_program_name(slot->role), index, generation, NULL };

	spawn_begin_child(supervisor, SIGCONT);
	set_limits(slot);
	settings_drop_secret_variables();
	tune_memcpy();
	if (slot->role == ROLE_SEARCH) /* its death frees the most, and loses nothing */
		set_oom_score(OOM_SCORE_HELPER);
	else
		set_oom_score(slot->role == ROLE_PROXY ? OOM_SCORE_PROXY : OOM_SCORE_WORKER);
	snprintf(index, sizeof(index), "%u", slot->index);
	snprintf(generation, sizeof(generation), "%u", slot->generation);
	const int fd = set_descriptors(slot, control, lifeline, program->fd);

	if (fd < 0) {
		log_error("cannot set up file descriptors for %s: %m",
			  spawn_program_name(slot->role));
		_exit(EX_OSERR);
	}
	program_execute(fd, program->path, argv);
	log_error("cannot execute %s: %m", program->path);
	_exit(EX_OSFILE);
}

/* Watches and remembers the child. */
static int adopt(struct slot *slot, pid_t pid)
{
	int pidfd = open_child(pid);

	if (pidfd < 0)
		return pidfd;
	slot->pid = pid;
	slot->spawned_ns = clock_mono_ns();
	deaths_watch(slot, pidfd);
	return 0;
}

/* Returns the process id and sets *ret_control, or returns a negative errno. The process finds
 * `credentials` in its socket, unless that is -1. */
static pid_t fork_role(const struct slot *slot, int credentials, int *ret_control)
{
	const struct program *program =
		slot->trial ? slot->trial : programs_get(spawn_program_name(slot->role));
	pid_t supervisor = getpid(), pid;
	int pair[2], lifeline, err;

	if (!program)
		return -errno;
	lifeline = nodepage_lifeline(slot->sup);
	if (lifeline < 0)
		return lifeline;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) {
		err = -errno;
		close(lifeline);
		return err;
	}
	/* Only this end: the role decides about its own. */
	io_set_nonblock(pair[0], true);
	if (credentials >= 0)
		(void)control_send(pair[0], slot->generation, CONTROL_CREDENTIALS, NULL, 0, NULL, 0,
				   credentials);
	pid = fork();
	if (pid == 0)
		become_role(slot, pair[1], lifeline, supervisor, program);
	if (pid < 0) {
		pid = -errno;
		close(pair[0]);
	}
	close(pair[1]);
	close(lifeline);
	*ret_control = pair[0];
	return pid;
}

/* ---- standbys ---- */

enum { STANDBY_GOSSIP = BH_SHARDS_MAX, STANDBYS };

static struct standby {
	pid_t pid;           /* 0: none */
	int control;         /* open while there is a process */
	uint32_t generation; /* 0: none is wanted */
	ino_t log;           /* its standard error; it would miss a rotation */
} standbys[STANDBYS];

static ino_t log_inode(void)
{
	struct stat st;

	return fstat(STDERR_FILENO, &st) == 0 ? st.st_ino : 0;
}

/* Returns POLLIN if it has sent HELLO and is alive, and 0 while it loads. */
static int poll_standby(const struct standby *s)
{
	struct pollfd control = { .fd = s->control, .events = POLLIN };

	return s->pid == 0 || poll(&control, 1, 0) < 0 ? POLLHUP : control.revents;
}

static void on_standby_death(const struct service *ended)
{
	struct standby *s = ended->owner;

	close(s->control);
	s->pid = 0;
}

const struct service_calls standby_calls = { .on_exit = on_standby_death };

/* Returns true if there is nothing to wait for. The slot need not be in use yet. */
static bool prepare_standby(struct supervisor *sup, enum role role, uint32_t index)
{
	struct standby *s = &standbys[role == ROLE_WORKER ? index : STANDBY_GOSSIP];
	const struct slot *slot = role == ROLE_WORKER ? &sup->worker[index] : &sup->gossip;

	if (s->generation != 0)
		return poll_standby(s) != 0;
	if (s->pid != 0) /* it has been killed */
		return false;
	*s = (struct standby){ .generation = slot->generation + 1, .log = log_inode() };
	const struct slot next = {
		.sup = sup, .role = role, .index = index, .generation = s->generation
	};
	const int credentials =
		role == ROLE_GOSSIP ? certificates_peer_bundle(&sup->node.settings) : -1;
	const pid_t pid = fork_role(&next, credentials, &s->control);

	if (pid > 0 && service_adopt(&sup->node, SERVICE_STANDBY, pid, s)) {
		s->pid = pid;
	} else if (pid > 0) {
		kill(pid, SIGKILL);
		TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
		close(s->control);
	}
	return false;
}

/* One at a time, so that they take at most one CPU from the clients. */
bool spawn_standbys(struct supervisor *sup, uint32_t shards)
{
	for (uint32_t i = 0; i < shards; i++) {
		if (!prepare_standby(sup, ROLE_WORKER, i))
			return false;
	}
	return !sup->node.has_gossip || prepare_standby(sup, ROLE_GOSSIP, 0);
}

void spawn_drop_standbys(void)
{
	service_signal(SERVICE_STANDBY, SIGKILL);
	for (struct standby *s = standbys; s < standbys + STANDBYS; s++)
		s->generation = 0;
}

/* Returns its process id and sets *ret_control, or returns 0 if the slot has none. */
static pid_t take_standby(const struct slot *slot, int *ret_control)
{
	struct standby *s = &standbys[slot->role == ROLE_WORKER ? slot->index : STANDBY_GOSSIP];
	const pid_t pid = s->pid;

	if (slot->role == ROLE_PROXY || slot->role == ROLE_SEARCH ||
	    s->generation != slot->generation || poll_standby(s) != POLLIN || s->log != log_inode())
		return 0;
	service_release(pid);
	s->pid = 0;
	*ret_control = s->control;
	return pid;
}

/* ---- a slot's process ---- */

int spawn_role(struct slot *slot)
{
	int control = -1, err;

	BH_ASSERT(slot->pid == 0);
	slot->generation =
		slot->role == ROLE_PROXY ? proxydeath_next_generation(slot) : slot->generation + 1;
	nodepage_note(slot, false, false);
	const pid_t standby = take_standby(slot, &control);
	const pid_t pid = standby != 0 ? standby : fork_role(slot, -1, &control);

	if (pid < 0)
		return pid;
	err = adopt(slot, pid);
	if (err != 0) {
		close(control);
		return err;
	}
	channel_open(&slot->channel, control, slot->generation);
	log_info("%s %u: started pid %d, generation %u", role_name(slot->role), slot->index,
		 (int)pid, slot->generation);
	if (slot->role == ROLE_WORKER && standby == 0)
		memory_probe_pages(slot->sup); /* while it starts, not before */
	return 0;
}
