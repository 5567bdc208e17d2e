#include "process/probe.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/store/arena.h"

#include "process/spawn.h"

enum { PROBE_MS = 30000, OUTPUT_MAX = 32768, ERROR_MAX = PROGRAM_PATH_MAX + 512 };

struct probe {
	struct supervisor *sup;
	const char *role_program; /* NULL: any output is accepted */
	bool has_commands;        /* a second run asks for their numbers */
	bool is_second_run;
	probe_fn done;
	uint64_t tag;
	pid_t pid; /* 0: it could not be started */
	int output;
	ev_io death;
	ev_timer timer;
	char path[PROGRAM_PATH_MAX];
	char cause[256]; /* empty: no failure so far */
};

static void check_version(struct probe *p, const char *output)
{
	struct version v;

	if (!version_parse(output, &v) || strcmp(v.program, p->role_program) != 0)
		snprintf(p->cause, sizeof(p->cause), "it does not identify itself as %s",
			 p->role_program);
	else if (v.abi != BH_ABI || v.layout != arena_layout_hash())
		snprintf(p->cause, sizeof(p->cause),
			 "it has ABI %u and layout %016" PRIx64 ", but the supervisor has ABI %u "
			 "and layout %016" PRIx64 "; use bulkheadctl upgrade",
			 v.abi, v.layout, BH_ABI, arena_layout_hash());
}

static void check_commands(struct probe *p, const char *output)
{
	struct command_numbers theirs;
	char why[COMMAND_NUMBERS_WHY_MAX];

	command_numbers_parse(output, &theirs);
	if (!command_numbers_can_join(&theirs, command_numbers(), why, sizeof(why)))
		snprintf(p->cause, sizeof(p->cause), "%s; use bulkheadctl upgrade", why);
}

static struct probe *start(struct supervisor *sup, char *const *argv, const char *dir,
			   probe_fn done, uint64_t tag);

static void finish(struct probe *p)
{
	char output[OUTPUT_MAX], error[ERROR_MAX];
	ssize_t n = p->output >= 0 ? read(p->output, output, sizeof(output) - 1) : 0;

	output[n > 0 ? n : 0] = '\0';
	if (p->output >= 0)
		close(p->output);
	if (!p->cause[0] && p->role_program)
		check_version(p, output);
	if (!p->cause[0] && p->is_second_run)
		check_commands(p, output);
	if (!p->cause[0] && p->has_commands) {
		char *argv[] = { (char *)p->role_program, (char *)"--commands", NULL };

		start(p->sup, argv, NULL, p->done, p->tag)->is_second_run = true;
	} else {
		snprintf(error, sizeof(error), "%s is unusable: %s", p->path, p->cause);
		p->done(p->sup, p->tag, p->cause[0] ? error : NULL, output);
	}
	mem_free(p);
}

static void on_death(struct ev_loop *loop, ev_io *w, int events)
{
	struct probe *p = w->data;
	siginfo_t info;

	(void)events;
	if (!spawn_has_ended(w->fd, &info))
		return;
	ev_io_stop(loop, w);
	ev_timer_stop(loop, &p->timer);
	close(w->fd);
	if (!p->cause[0] && info.si_code != CLD_EXITED)
		snprintf(p->cause, sizeof(p->cause), "a trial run was killed by signal %d (%s)",
			 info.si_status, strsignal(info.si_status));
	else if (!p->cause[0] && info.si_status != 0)
		snprintf(p->cause, sizeof(p->cause), "a trial run ended with exit status %d",
			 info.si_status);
	finish(p);
}

static void on_timer(struct ev_loop *loop, ev_timer *w, int events)
{
	struct probe *p = w->data;

	(void)loop;
	(void)events;
	if (p->pid == 0) {
		finish(p);
		return;
	}
	snprintf(p->cause, sizeof(p->cause), "a trial run did not end within %d ms", PROBE_MS);
	kill(p->pid, SIGKILL);
}

/* Returns a pidfd or a negative errno. */
static int spawn(struct probe *p, char *const *argv, const char *dir)
{
	struct helper helper = {
		.argv = argv, .in = STDIN_FILENO, .hold = STDIN_FILENO, .dir = dir
	};
	int ends[2], result = spawn_find(p->sup, argv[0], p->path);

	if (result != 0)
		return result;
	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0)
		return -errno;
	p->output = ends[0];
	helper.out = ends[1];
	result = spawn_helper(p->sup, &helper, &p->pid);
	close(ends[1]);
	return result;
}

static struct probe *start(struct supervisor *sup, char *const *argv, const char *dir,
			   probe_fn done, uint64_t tag)
{
	struct probe *p = mem_alloc(sizeof(*p));
	int pidfd;

	*p = (struct probe){ .sup = sup, .done = done, .tag = tag, .output = -1 };
	pidfd = spawn(p, argv, dir);
	if (pidfd < 0) {
		snprintf(p->cause, sizeof(p->cause), "%s", strerror(-pidfd));
	} else {
		ev_io_init(&p->death, on_death, pidfd, EV_READ);
		ev_io_start(sup->loop, &p->death);
	}
	ev_now_update(sup->loop);
	ev_timer_init(&p->timer, on_timer, pidfd < 0 ? 0.0 : PROBE_MS / 1000.0, 0.0);
	ev_timer_start(sup->loop, &p->timer);
	p->death.data = p->timer.data = p;
	return p;
}

void probe_run(struct supervisor *sup, char *const *argv, const char *dir, probe_fn done,
	       uint64_t tag)
{
	start(sup, argv, dir, done, tag);
}

void probe_role(struct supervisor *sup, enum role role, probe_fn done, uint64_t tag)
{
	char *argv[] = { (char *)spawn_program_name(role), (char *)"--version", NULL };
	struct probe *p = start(sup, argv, NULL, done, tag);

	p->role_program = argv[0];
	p->has_commands = role != ROLE_GOSSIP;
}
