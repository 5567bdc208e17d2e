/*
 * A worker can die at any instruction. This program proves what is left then.
 *
 *	step_kill [--every N] [--kills N] [--kill-every N] [--case-every N] [--seed N]
 *		  [--long] [--only NAME]
 *	step_kill --pid PID --steps N [--shard N | --at ADDRESS] [--signal N]
 *
 * First form: every case of step_cases.c runs in a process of its own, one instruction at a time
 * (ptrace). After an instruction the segments hold exactly what a kill there would leave; they are
 * copied, and a successor recovers from the copy: it must find a whole keyspace in exactly the
 * state before the command or exactly the state after it, and be able to work. One instruction in
 * --every, chosen at random, is looked at; 1 is all of them. Then some processes are really
 * killed, at random instructions, and their successors too, in the middle of the recovery, which
 * the next one must finish. That is done --kills times in one case of --kill-every. With
 * --case-every only one case in N runs; the seed decides which.
 *
 * Second form: lets a running process go N instructions further and kills it there, or sends it
 * another signal. With --shard a worker, at the next place from there on where it is in the middle
 * of changing its shard; with --at the process first runs to the instruction at that address.
 *
 * Prints a line per case; exit code 0: all states were right, 1: some were not, 2: the test itself
 * failed.
 */
#include "step.h"

#include <errno.h>
#include <getopt.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/user.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/region.h"

enum {
	FAILURES_SHOWN = 20,
	EXERCISE_EVERY = 4,
	LONG_FACTOR = 50, /* big values: fewer of many instructions */
	STEPS_INSIDE_MAX = 1000000,
};

/* What children tell, in memory shared with them. */
struct message {
	struct state state;
	bool is_complete;
};

static struct segments live, scratch;
static struct image base_image, case_image, step_image;
static struct message *message;
static struct rng rng;
static unsigned failures;

struct tally {
	uint64_t instructions, looked, changed, before, after, killed, killed_again;
};

static void fail(const struct step_case *c, uint64_t step, const char *who, const char *what)
{
	if (++failures <= FAILURES_SHOWN)
		printf("FAILED %s, instruction %llu: %s%s\n", c->name, (unsigned long long)step,
		       who, what);
}

/* ---- children
 * ------------------------------------------------------------------------------------ */

enum child_kind { CHILD_BASE, CHILD_SETUP, CHILD_REFERENCE, CHILD_SUCCESSOR };

/* Runs in a child and ends it. */
static _Noreturn void be_child(enum child_kind kind, const struct segments *s,
			       const struct step_case *c, bool is_thorough)
{
	struct shard sh;

	if (kind == CHILD_BASE)
		shard_format(&sh, s);
	else
		shard_open(&sh, s);
	if (kind == CHILD_BASE)
		shard_run_all(&sh, step_base_setup);
	if (kind == CHILD_SETUP)
		shard_run_all(&sh, c->setup);
	if (kind == CHILD_REFERENCE) {
		shard_prepare(&sh, c);
		shard_run_prepared(&sh, c);
	}
	if (kind == CHILD_SUCCESSOR)
		shard_recover(&sh);
	shard_verify(&sh, "at the end");
	shard_state(&sh, &message->state);
	if (is_thorough)
		shard_exercise(&sh);
	message->is_complete = true;
	_exit(0);
}

/* NULL, or why the child did not end well. */
static const char *await_child(pid_t pid)
{
	static char why[64];
	int status;

	while (waitpid(pid, &status, 0) < 0) {
		if (errno != EINTR)
			return "it cannot be waited for";
	}
	if (WIFEXITED(status) && WEXITSTATUS(status) == 0 && message->is_complete)
		return NULL;
	if (WIFSIGNALED(status))
		snprintf(why, sizeof(why), "died by signal %d (its message is above)",
			 WTERMSIG(status));
	else
		snprintf(why, sizeof(why), "ended with %d", WEXITSTATUS(status));
	return why;
}

static const char *run_child(enum child_kind kind, const struct segments *s,
			     const struct step_case *c, bool is_thorough)
{
	pid_t pid;

	message->is_complete = false;
	fflush(NULL);
	pid = fork();
	BH_ASSERT(pid >= 0);
	if (pid == 0)
		be_child(kind, s, c, is_thorough);
	return await_child(pid);
}

static void must_run(enum child_kind kind, const struct step_case *c, struct state *out)
{
	const char *why = run_child(kind, &live, c, false);

	if (why) {
		fprintf(stderr, "step_kill: the preparation of '%s' %s\n", c ? c->name : "the base",
			why);
		exit(2);
	}
	*out = message->state;
}

/* ---- stepping
 * ------------------------------------------------------------------------------------- */

/* Replaces the C library's function. The vDSO repeats its reading after every timer tick, so it
 * never returns if its instructions are stepped slowly enough. A system call is one step. */
int clock_gettime(clockid_t id, struct timespec *ts)
{
	return (int)syscall(SYS_clock_gettime, id, ts);
}

/* Stops where only the interesting part lies ahead, and behind it. */
static _Noreturn void be_traced(const struct step_case *c, bool is_successor)
{
	struct shard sh;

	shard_open(&sh, &live);
	if (!is_successor)
		shard_prepare(&sh, c);
	if (ptrace(PTRACE_TRACEME, 0, NULL, NULL) != 0) {
		perror("step_kill: cannot trace");
		_exit(2);
	}
	raise(SIGSTOP);
	if (is_successor)
		shard_recover(&sh);
	else
		shard_run_prepared(&sh, c);
	raise(SIGSTOP);
	_exit(0);
}

/* Waits for the next stop; returns its signal, 0 if the process has gone. */
static int await_stop(pid_t pid)
{
	int status;

	while (waitpid(pid, &status, __WALL) < 0) {
		if (errno != EINTR)
			return 0;
	}
	return WIFSTOPPED(status) ? WSTOPSIG(status) : 0;
}

static pid_t start_traced(const struct step_case *c, bool is_successor)
{
	pid_t pid;

	fflush(NULL);
	pid = fork();
	BH_ASSERT(pid >= 0);
	if (pid == 0)
		be_traced(c, is_successor);
	if (await_stop(pid) != SIGSTOP) {
		fprintf(stderr, "step_kill: '%s' died before its first instruction\n", c->name);
		exit(2);
	}
	ptrace(PTRACE_SETOPTIONS, pid, NULL, PTRACE_O_EXITKILL);
	return pid;
}

/* One instruction. False: the process reached its second stop, or has gone. */
static bool step(pid_t pid)
{
	return ptrace(PTRACE_SINGLESTEP, pid, NULL, NULL) == 0 && await_stop(pid) == SIGTRAP;
}

static void end_traced(pid_t pid)
{
	kill(pid, SIGKILL);
	while (await_stop(pid) != 0)
		;
}

/* Up to `n` instructions, then SIGKILL. Returns how many there were. */
static uint64_t step_and_kill(const struct step_case *c, bool is_successor, uint64_t n)
{
	pid_t pid = start_traced(c, is_successor);
	uint64_t done = 0;

	while (done < n && step(pid))
		done++;
	end_traced(pid);
	return done;
}

/* ---- judging
 * -------------------------------------------------------------------------------------- */

static void judge(const struct step_case *c, uint64_t at, const struct state *before,
		  const struct state *after, struct tally *tally)
{
	const struct state *found = &message->state;
	bool is_before = state_equal(found, before), is_after = state_equal(found, after);

	tally->before += is_before;
	tally->after += is_after && !is_before;
	switch (c->outcome) {
	case BEFORE_OR_AFTER:
		if (!is_before && !is_after)
			fail(c, at, "", "neither the state before nor the state after");
		break;
	case SAME_CONTENT:
		if (memcmp(found->content, before->content, sizeof(found->content)) != 0)
			fail(c, at, "", "the keys have changed");
		break;
	case FEWER_KEYS:
		if (state_keys(found) > state_keys(before) || state_keys(found) < state_keys(after))
			fail(c, at, "", "the number of keys is not between before and after");
		break;
	}
}

/* A successor on a copy of what the last instruction left. */
static void try_successor(const struct step_case *c, uint64_t at, const struct state *before,
			  const struct state *after, struct tally *tally)
{
	const char *why;

	image_restore(&step_image, &scratch);
	why = run_child(CHILD_SUCCESSOR, &scratch, c, ++tally->changed % EXERCISE_EVERY == 0);
	if (why)
		fail(c, at, "the successor ", why);
	else
		judge(c, at, before, after, tally);
}

/* Counts the instructions and looks at one in `every`, chosen at random. */
static void look_at_steps(const struct step_case *c, uint64_t every, const struct state *before,
			  const struct state *after, struct tally *tally)
{
	pid_t pid;

	image_restore(&case_image, &live);
	image_take(&step_image, &live);
	pid = start_traced(c, false);
	while (step(pid)) {
		tally->instructions++;
		if (rng_below(&rng, every) != 0)
			continue;
		tally->looked++;
		if (image_update(&step_image, &live))
			try_successor(c, tally->instructions, before, after, tally);
	}
	end_traced(pid);
	if (image_update(&step_image, &live))
		try_successor(c, tally->instructions, before, after, tally);
}

/* The real thing, and a second death in the recovery from the first. */
static void kill_really(const struct step_case *c, const struct state *before,
			const struct state *after, struct tally *tally)
{
	uint64_t at = rng_below(&rng, tally->instructions + 1);
	uint64_t recovery, again;
	const char *why;

	image_restore(&case_image, &live);
	(void)step_and_kill(c, false, at);
	tally->killed++;
	image_take(&step_image, &live);
	recovery = step_and_kill(c, true, UINT64_MAX);
	image_restore(&step_image, &live);
	again = rng_below(&rng, recovery + 1);
	(void)step_and_kill(c, true, again);
	tally->killed_again++;
	why = run_child(CHILD_SUCCESSOR, &live, c, true);
	if (why)
		fail(c, at, "the second successor ", why);
	else
		judge(c, at, before, after, tally);
}

static void run_case(const struct step_case *c, uint64_t every, unsigned kills)
{
	struct state before, after;
	struct tally tally = { 0 };

	image_restore(&base_image, &live);
	must_run(CHILD_SETUP, c, &before);
	image_take(&case_image, &live);
	must_run(CHILD_REFERENCE, c, &after);
	if (c->outcome == BEFORE_OR_AFTER && before.scripts == after.scripts &&
	    memcmp(before.content, after.content, sizeof(before.content)) == 0)
		fail(c, 0, "", "the command changes nothing: the case proves nothing");
	/* A sample can miss all instructions between the first change and the commit. */
	every *= c->is_long ? LONG_FACTOR : 1;
	do {
		tally.instructions = 0;
		look_at_steps(c, every, &before, &after, &tally);
		every /= 2;
	} while (every > 0 && c->outcome == BEFORE_OR_AFTER && tally.before == 0);
	for (unsigned i = 0; i < kills; i++)
		kill_really(c, &before, &after, &tally);
	if (c->outcome == BEFORE_OR_AFTER && (tally.before == 0 || tally.after == 0))
		fail(c, 0, "", "one of the two states was never seen: the case proves nothing");
	printf("%-36s %7llu instructions, %6llu looked at, %5llu states (%llu before, %llu after), "
	       "%llu + %llu killed\n",
	       c->name, (unsigned long long)tally.instructions, (unsigned long long)tally.looked,
	       (unsigned long long)tally.changed, (unsigned long long)tally.before,
	       (unsigned long long)tally.after, (unsigned long long)tally.killed,
	       (unsigned long long)tally.killed_again);
	fflush(stdout);
}

/* ---- a worker of a running node
 * -------------------------------------------------------------------- */

struct step_options {
	unsigned kills;
	uint64_t every, kill_every, case_every, seed, steps;
	bool is_long;
	const char *only;
	pid_t pid;
	uint64_t at;   /* an instruction to run to before the steps; 0: from wherever it is */
	uint64_t word; /* 0: wherever the steps end */
	int signal;
};

/* Is the word at o->word of the other process not zero? */
static bool is_inside(const struct step_options *o)
{
	errno = 0;
	return ptrace(PTRACE_PEEKDATA, o->pid, (void *)(uintptr_t)o->word, NULL) != 0 && errno == 0;
}

/* Goes on until the process is inside of what the word tells, and some instructions further. */
static void step_inside(const struct step_options *o)
{
	for (unsigned i = 0; i < STEPS_INSIDE_MAX && !is_inside(o); i++) {
		if (!step(o->pid))
			return;
	}
	for (uint64_t i = o->steps % 128; i > 0 && is_inside(o); i--) {
		if (!step(o->pid))
			return;
	}
}

/* Lets the process run at full speed until it is about to execute the instruction at o->at. False:
 * it has gone. Single steps would take so long that its clients give up. */
static bool run_to(const struct step_options *o)
{
	static const long breakpoint = 0xcc;
	void *at = (void *)(uintptr_t)o->at;
	struct user_regs_struct regs;
	long code = ptrace(PTRACE_PEEKTEXT, o->pid, at, NULL);
	int sig = 0;

	if (ptrace(PTRACE_POKETEXT, o->pid, at, (void *)((code & ~0xffl) | breakpoint)) != 0)
		return false;
	do {
		if (ptrace(PTRACE_CONT, o->pid, NULL, (void *)(intptr_t)sig) != 0)
			return false;
		sig = await_stop(o->pid);
	} while (sig != 0 && sig != SIGTRAP);
	if (sig == 0 || ptrace(PTRACE_POKETEXT, o->pid, at, (void *)code) != 0 ||
	    ptrace(PTRACE_GETREGS, o->pid, NULL, &regs) != 0)
		return false;
	regs.rip = o->at;
	return ptrace(PTRACE_SETREGS, o->pid, NULL, &regs) == 0;
}

static int give_up(const struct step_options *o, const char *what)
{
	fprintf(stderr, "step_kill: cannot %s %d: %s\n", what, (int)o->pid, strerror(errno));
	return 2;
}

static int kill_running(const struct step_options *o)
{
	pid_t pid = o->pid;

	errno = 0;
	if (ptrace(PTRACE_SEIZE, pid, NULL, NULL) != 0 ||
	    ptrace(PTRACE_INTERRUPT, pid, NULL, NULL) != 0)
		return give_up(o, "trace");
	if (await_stop(pid) == 0)
		return give_up(o, "stop");
	if (o->at != 0 && !run_to(o))
		return give_up(o, "bring to that instruction");
	for (uint64_t i = 0; i < o->steps; i++) {
		if (!step(pid))
			break;
	}
	if (o->word != 0)
		step_inside(o);
	if (o->signal != SIGKILL)
		return ptrace(PTRACE_DETACH, pid, NULL, (void *)(intptr_t)o->signal) == 0
			       ? 0
			       : give_up(o, "leave");
	end_traced(pid);
	return 0;
}

/* ---- main
 * -------------------------------------------------------------------------------------------- */

/* Not zero while the shard's worker has begun to change something. */
static uint64_t undo_len_address(unsigned shard)
{
	return BH_SHARDPAGE_BASE + shard * BH_SHARDPAGE_STRIDE +
	       offsetof(struct shardpage, undo_len);
}

static void parse_options(struct step_options *o, int argc, char **argv)
{
	static const struct option names[] = {
		{ "every", 1, NULL, 'e' },      { "kills", 1, NULL, 'k' },
		{ "seed", 1, NULL, 'S' },       { "long", 0, NULL, 'l' },
		{ "only", 1, NULL, 'o' },       { "pid", 1, NULL, 'p' },
		{ "steps", 1, NULL, 'n' },      { "shard", 1, NULL, 'h' },
		{ "at", 1, NULL, 'a' },         { "signal", 1, NULL, 'g' },
		{ "kill-every", 1, NULL, 'K' }, { "case-every", 1, NULL, 'c' },
		{ NULL, 0, NULL, 0 },
	};

	*o = (struct step_options){ .every = 20,
				    .kills = 1,
				    .kill_every = 1,
				    .case_every = 1,
				    .seed = 1,
				    .signal = SIGKILL };
	for (int c; (c = getopt_long(argc, argv, "", names, NULL)) != -1;) {
		if (c == 'e')
			o->every = strtoull(optarg, NULL, 10);
		else if (c == 'k')
			o->kills = (unsigned)atoi(optarg);
		else if (c == 'K')
			o->kill_every = strtoull(optarg, NULL, 10);
		else if (c == 'c')
			o->case_every = strtoull(optarg, NULL, 10);
		else if (c == 'S')
			o->seed = strtoull(optarg, NULL, 10);
		else if (c == 'l')
			o->is_long = true;
		else if (c == 'o')
			o->only = optarg;
		else if (c == 'p')
			o->pid = (pid_t)atoi(optarg);
		else if (c == 'h')
			o->word = undo_len_address((unsigned)atoi(optarg));
		else if (c == 'a')
			o->at = strtoull(optarg, NULL, 0);
		else if (c == 'g')
			o->signal = atoi(optarg);
		else if (c == 'n')
			o->steps = strtoull(optarg, NULL, 10);
		else
			exit(2);
	}
	if (o->every == 0 || o->kill_every == 0 || o->case_every == 0)
		exit(2);
}

static bool is_wanted(const struct step_case *c, const struct step_options *o)
{
	if (o->only)
		return strcmp(c->name, o->only) == 0;
	return (o->is_long || !c->is_long) &&
	       ((uint64_t)(c - step_cases) + o->seed) % o->case_every == 0;
}

/*
 * Two things make for many instructions that change nothing of interest: functions bound at their
 * first call, and string instructions, which trap after every byte. The C library is told to do
 * without both; it listens only when a program starts. The long run keeps the string instructions.
 */
static void be_brief(const struct step_options *o, char **argv)
{
	static const char tunables[] = "glibc.cpu.x86_rep_movsb_threshold=1073741824:"
				       "glibc.cpu.x86_rep_stosb_threshold=1073741824";

	if (getenv("LD_BIND_NOW"))
		return;
	setenv("LD_BIND_NOW", "1", 1);
	if (!o->is_long)
		setenv("GLIBC_TUNABLES", tunables, 1);
	execv("/proc/self/exe", argv);
	fprintf(stderr, "step_kill: cannot start anew: %s\n", strerror(errno));
	exit(2);
}

/* Tracer and traced never run at the same time; on one CPU each step costs no wake-up across
 * CPUs. */
static void pin(void)
{
	cpu_set_t allowed;
	cpu_set_t one;

	if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0)
		return;
	CPU_ZERO(&one);
	for (size_t cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (CPU_ISSET(cpu, &allowed))
			CPU_SET(cpu, &one);
		if (CPU_COUNT(&one) > 0)
			break;
	}
	(void)sched_setaffinity(0, sizeof(one), &one);
}

static void prepare(const struct step_options *o)
{
	static const uint8_t hash_seed[HASH_SEED_SIZE] = "step_kill's seed";
	const char *missing;
	struct state ignored;

	if (!cases_init(&missing)) {
		printf("FAILED no EXAMPLE or case for the write command '%s'\n", missing);
		failures++;
	}
	pin();
	rng_seed(&rng, o->seed);
	hash_set_seed(hash_seed);
	message = mmap(NULL, sizeof(*message), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
		       -1, 0);
	BH_ASSERT(message != MAP_FAILED);
	segments_create(&live, "step-live");
	segments_create(&scratch, "step-scratch");
	must_run(CHILD_BASE, NULL, &ignored);
	image_take(&base_image, &live);
}

int main(int argc, char **argv)
{
	struct step_options o;
	unsigned wanted = 0;

	parse_options(&o, argc, argv);
	if (o.pid > 0)
		return kill_running(&o);
	be_brief(&o, argv);
	prepare(&o);
	for (size_t i = 0; i < step_case_count; i++)
		wanted += is_wanted(&step_cases[i], &o);
	if (wanted == 0) {
		fprintf(stderr, "step_kill: no such case\n");
		return 2;
	}
	for (size_t i = 0; i < step_case_count; i++) {
		if (is_wanted(&step_cases[i], &o))
			run_case(&step_cases[i], o.every,
				 (i + o.seed) % o.kill_every == 0 ? o.kills : 0);
	}
	printf("%u cases, %u failures\n", wanted, failures);
	return failures > 0;
}
