#include "process/process-local.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/store/arena.h"

enum { OUTPUT_MAX = 32768, ERROR_MAX = PROGRAM_PATH_MAX + 512 };

struct probe;

/* One run of a role's program. `check` sets the probe's cause if the output does not fit. */
struct trial {
	const char *option;
	void (*check)(struct probe *p, const char *output);
};

struct probe {
	struct supervisor *sup;
	probe_fn done;
	uint64_t tag;
	const char *role_program;  /* NULL for probe_run() */
	const struct trial *trial; /* the current one of a list; NULL for probe_run() */
	int output;
	ev_timer not_started; /* reports a failed start from the event loop */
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

static const struct trial other_trials[] = { { "--version", check_version }, { NULL, NULL } };
static const struct trial worker_and_proxy_trials[] = { { "--version", check_version },
							{ "--commands", check_commands },
							{ NULL, NULL } };

static void start(struct probe *p, char *const *argv, const char *dir)
{
	struct launch launch = { .argv = argv,
				 .path = p->path,
				 .out = FD_LINK,
				 .dir = dir,
				 .reads_settings = !p->trial,
				 .ret_link = &p->output,
				 .owner = p };
	int err = program_find(argv[0], p->path);

	if (err == 0)
		err = service_spawn(&p->sup->node, SERVICE_PROBE, &launch);
	if (err == 0)
		return;
	snprintf(p->cause, sizeof(p->cause), "%s", strerror(-err));
	ev_timer_start(p->sup->node.loop, &p->not_started);
}

static void start_trial(struct probe *p, const struct trial *trial)
{
	char *argv[] = { (char *)p->role_program, (char *)trial->option, NULL };

	p->trial = trial;
	start(p, argv, NULL);
}

static void finish(struct probe *p, const char *output)
{
	char error[ERROR_MAX];

	snprintf(error, sizeof(error), "%s is unusable: %s", p->path, p->cause);
	p->done(p->sup, p->tag, p->cause[0] ? error : NULL, output);
	mem_free(p);
}

static void on_death(const struct service *s)
{
	struct probe *p = s->owner;
	char output[OUTPUT_MAX];
	const ssize_t n = read(p->output, output, sizeof(output) - 1);

	output[n > 0 ? n : 0] = '\0';
	close(p->output);
	if (s->has_timed_out)
		snprintf(p->cause, sizeof(p->cause), "a trial run did not end within %d ms",
			 PROBE_MS);
	else if (s->signal != 0)
		snprintf(p->cause, sizeof(p->cause), "a trial run was killed by signal %d (%s)",
			 s->signal, strsignal(s->signal));
	else if (s->exit_code != 0)
		snprintf(p->cause, sizeof(p->cause), "a trial run ended with exit status %d",
			 s->exit_code);
	else if (p->trial)
		p->trial->check(p, output);

	if (!p->cause[0] && p->trial && p->trial[1].option)
		start_trial(p, &p->trial[1]);
	else
		finish(p, output);
}

const struct service_calls probe_calls = { .on_exit = on_death };

static void on_not_started(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)loop;
	(void)events;
	finish(w->data, "");
}

static struct probe *create(struct supervisor *sup, probe_fn done, uint64_t tag)
{
	struct probe *p = mem_alloc(sizeof(*p));

	*p = (struct probe){ .sup = sup, .done = done, .tag = tag };
	ev_timer_init(&p->not_started, on_not_started, 0.0, 0.0);
	p->not_started.data = p;
	return p;
}

void probe_run(struct supervisor *sup, char *const *argv, const char *dir, probe_fn done,
	       uint64_t tag)
{
	start(create(sup, done, tag), argv, dir);
}

void probe_role(struct supervisor *sup, enum role role, probe_fn done, uint64_t tag)
{
	struct probe *p = create(sup, done, tag);

	p->role_program = spawn_program_name(role);
	start_trial(p, role_is_essential(role) ? worker_and_proxy_trials : other_trials);
}
