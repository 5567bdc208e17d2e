#include "bulkhead/ipc/crashpage.h"

#include <string.h>
#include <sys/mman.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/limits.h"
#include "test_base.h"
#include "test_child.h"

static struct crashpage *page;
static struct child child;
static int *volatile nowhere = (int *)0x1230;

static void describe(struct crash_request *out)
{
	memcpy(out->command, "SET", 4);
	memcpy(out->key, "key", 3);
	out->key_len = 3;
	out->argc = 3;
	out->client_id = 42;
	out->fingerprint = 0xfeed;
}

static void describe_and_fault(struct crash_request *out)
{
	out->client_id = 42;
	*nowhere = 1;
}

static void shared_page(void)
{
	page = mmap(NULL, CRASHPAGE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
		    0);
	ck_assert_ptr_ne(page, MAP_FAILED);
	memset(page, 0xff, CRASHPAGE_BYTES);
}

static void assert_described(void)
{
	ck_assert_uint_eq(page->request.fingerprint, 0xfeed);
	ck_assert_uint_eq(page->request.client_id, 42);
	ck_assert_uint_eq(page->request.key_len, 3);
	ck_assert_str_eq(page->request.command, "SET");
}

static void assert_text(const char *part)
{
	ck_assert_msg(strstr(page->text, part) != NULL, "\"%s\" lacks \"%s\"", page->text, part);
}

/* ---- deaths ---- */

static void die_of_segv(void)
{
	crashpage_own(page, 5, describe);
	*nowhere = 1;
}

static void die_of_fpe(void)
{
	crashpage_own(page, 5, NULL);
	raise(SIGFPE);
}

static void die_of_ill(void)
{
	crashpage_own(page, 5, describe);
	__builtin_trap();
}

static void die_of_bus(void)
{
	char *p = mmap(NULL, 4096, PROT_READ, MAP_SHARED, memfd_create("empty", 0), 0);

	crashpage_own(page, 5, describe);
	_exit(p[0]);
}

static void die_of_panic(void)
{
	crashpage_own(page, 5, describe);
	panic("the answer was %d", 43);
}

static void die_in_describe(void)
{
	crashpage_own(page, 5, describe_and_fault);
	raise(SIGABRT);
}

/* Every call leaves a frame that the compiler cannot remove. */
static __attribute__((noinline)) int use_up_the_stack(volatile int *p)
{
	volatile int frame[256];

	frame[0] = *p + 1;
	if (frame[0] == INT32_MAX)
		return 0;
	return use_up_the_stack(frame) + frame[0];
}

static void die_of_stack_overflow(void)
{
	struct rlimit small = { 256 << 10, 256 << 10 };
	volatile int zero = 0;

	setrlimit(RLIMIT_STACK, &small);
	crashpage_own(page, 5, describe);
	_exit(use_up_the_stack(&zero));
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
/* glibc calls abort() itself over blocks whose headers were overwritten; it would again at any
 * malloc(). */
static void die_of_corrupt_heap(void)
{
	char *volatile p = malloc(40);
	char *volatile q = malloc(40);

	crashpage_own(page, 5, describe);
	for (int i = -16; i < 64; i++)
		p[i] = 0x11;
	free(q);
	free(p);
	abort();
}
#endif

static void die_when_masked(void)
{
	sigset_t all;

	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL); /* as inherited over exec */
	crashpage_own(page, 5, describe);
	raise(SIGSEGV);
}

static void die_in_a_child(void)
{
	pid_t pid;

	crashpage_own(page, 5, describe);
	pid = fork();
	if (pid == 0)
		abort();
	waitpid(pid, NULL, 0);
}

/* ---- tests ---- */

static void run(void (*fn)(void), int sig)
{
	shared_page();
	child_run(&child, fn);
	assert_killed_by(&child, sig);
	ck_assert_uint_eq(page->magic, CRASHPAGE_MAGIC);
	ck_assert_uint_eq(page->generation, 5);
	ck_assert_int_eq(page->pid, child.pid);
}

START_TEST(test_segv)
{
	run(die_of_segv, SIGSEGV);
	ck_assert_uint_eq(page->panicked, SIGSEGV);
	assert_described();
	assert_text("SIGSEGV code 1, address 0x1230, pc 0x");
	assert_text("= program + 0x");
}
END_TEST

START_TEST(test_other_signals)
{
	run(die_of_fpe, SIGFPE);
	ck_assert_uint_eq(page->panicked, SIGFPE);
	ck_assert_uint_eq(page->request.fingerprint, 0);
	assert_text("SIGFPE sent by process ");
	run(die_of_ill, SIGILL);
	ck_assert_uint_eq(page->panicked, SIGILL);
	assert_described();
	run(die_of_bus, SIGBUS);
	ck_assert_uint_eq(page->panicked, SIGBUS);
	assert_described();
}
END_TEST

START_TEST(test_panic_text_survives_the_abort)
{
	run(die_of_panic, SIGABRT);
	ck_assert_uint_eq(page->panicked, UINT32_MAX);
	ck_assert_str_eq(page->text, "the answer was 43");
	assert_described();
}
END_TEST

START_TEST(test_fault_while_describing)
{
	run(die_in_describe, SIGSEGV);
	ck_assert_uint_eq(page->panicked, SIGABRT);
	ck_assert_uint_eq(page->request.client_id, 42);
	ck_assert_uint_eq(page->request.fingerprint, 0);
	assert_text("SIGABRT");
}
END_TEST

START_TEST(test_stack_overflow)
{
	run(die_of_stack_overflow, SIGSEGV);
	ck_assert_uint_eq(page->panicked, SIGSEGV);
	assert_described();
}
END_TEST

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
START_TEST(test_corrupt_heap)
{
	run(die_of_corrupt_heap, SIGABRT);
	ck_assert_uint_eq(page->panicked, SIGABRT);
	assert_described();
}
END_TEST
#endif

START_TEST(test_mask_is_undone)
{
	run(die_when_masked, SIGSEGV);
	ck_assert_uint_eq(page->panicked, SIGSEGV);
}
END_TEST

START_TEST(test_child_of_fork_leaves_the_page_alone)
{
	shared_page();
	child_run(&child, die_in_a_child);
	assert_exited(&child, 0);
	ck_assert_uint_eq(page->panicked, 0);
	ck_assert_str_eq(page->text, "");
}
END_TEST

START_TEST(test_heartbeat_and_phase)
{
	shared_page();
	crashpage_own(page, 6, NULL);
	ck_assert_uint_eq(page->abi, BH_ABI);
	ck_assert_uint_eq(page->phase, CRASH_PHASE_STARTING);
	ck_assert_uint_eq(page->panicked, 0);
	ck_assert_str_eq(page->text, "");
	crashpage_beat(page);
	crashpage_beat(page);
	ck_assert_uint_eq(page->heartbeat, 2);
	crashpage_set_phase(page, CRASH_PHASE_DONE);
	ck_assert_uint_eq(page->phase, CRASH_PHASE_DONE);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_segv),
		TEST(test_other_signals),
		TEST(test_panic_text_survives_the_abort),
		TEST(test_fault_while_describing),
		TEST(test_stack_overflow),
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
		TEST(test_corrupt_heap),
#endif
		TEST(test_mask_is_undone),
		TEST(test_child_of_fork_leaves_the_page_alone),
		TEST(test_heartbeat_and_phase),
	};

	return RUN_TESTS("ipc/crashpage", tests);
}
