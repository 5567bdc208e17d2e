/* Last words of a role. The fatal-signal handler and the panic hook write them into the role's
 * crash page, from where the supervisor reads them after waitid(2).
 *
 * What the handler may rely on is little: the heap may be damaged, the stack used up, a lock held.
 * So it runs on its own stack, formats with the few lines below, calls nothing that is not
 * async-signal-safe, and allocates nothing. All signals are blocked meanwhile: should it fault
 * itself, the kernel kills the process with that signal at once, and whatever had been written by
 * then stays. Hence the order: the panic mark first, then the text, then the request that was
 * running.
 *
 * Then the signal takes its default course: disposition back to default, and the same signal queued
 * again with its original siginfo, to be delivered when the handler returns. So the supervisor sees
 * the true signal, and the core has the frame that faulted and its si_addr.
 */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <ucontext.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/limits.h"

#ifndef SYS_SECCOMP
#define SYS_SECCOMP 1 /* si_code; only the kernel's own headers have it */
#endif

/* Enough for the handler, `describe` and a signal frame with every vector register there is. */
enum { CRASH_STACK_BYTES = 64 * 1024 };

static const int fatal_signals[] = { SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGSYS };
enum { FATAL_SIGNALS = sizeof(fatal_signals) / sizeof(fatal_signals[0]) };

static struct {
	struct crashpage *page;
	void (*describe)(struct crash_request *out);
	const char *(*call_name)(int number); /* NULL: numbers only */
	pid_t owner;                          /* a child of fork() has no page any more */
	atomic_flag dying;
	_Alignas(64) uint8_t stack[CRASH_STACK_BYTES];
} crash = { .dying = ATOMIC_FLAG_INIT };

/* From the linker: lets an address be printed as an offset that addr2line(1) takes. */
extern const char __executable_start[], etext[];

/* ---- formatting, async-signal-safe ---- */

struct words {
	char *text;
	size_t len, size; /* text[len] is always the terminator */
};

static void put_text(struct words *w, const char *s)
{
	while (*s != '\0' && w->len + 1 < w->size)
		w->text[w->len++] = *s++;
	w->text[w->len] = '\0';
}

static void put_number(struct words *w, uint64_t v, unsigned base)
{
	char digits[24], *p = digits + sizeof(digits);

	*--p = '\0';
	do
		*--p = "0123456789abcdef"[v % base];
	while ((v /= base) != 0);
	put_text(w, p);
}

static void put_field(struct words *w, const char *name, uint64_t v, unsigned base)
{
	put_text(w, name);
	put_text(w, base == 16 ? " 0x" : " ");
	put_number(w, v, base);
}

static void put_registers(struct words *w, const ucontext_t *context)
{
#if defined(__x86_64__)
	uint64_t pc = (uint64_t)context->uc_mcontext.gregs[REG_RIP];
	uint64_t sp = (uint64_t)context->uc_mcontext.gregs[REG_RSP];
#elif defined(__aarch64__)
	uint64_t pc = context->uc_mcontext.pc;
	uint64_t sp = context->uc_mcontext.sp;
#else
#error "put_registers() needs the names of program counter and stack pointer"
#endif
	put_field(w, ", pc", pc, 16);
	if (pc >= (uintptr_t)__executable_start && pc < (uintptr_t)etext)
		put_field(w, " = program +", pc - (uintptr_t)__executable_start, 16);
	put_field(w, ", sp", sp, 16);
}

/* What a seccomp filter that traps reports. */
static void put_refused_call(struct words *w, int number)
{
	const char *name = crash.call_name != NULL ? crash.call_name(number) : NULL;

	put_text(w, ": the system call ");
	if (name != NULL)
		put_text(w, name);
	put_field(w, name != NULL ? ", number" : "number", (uint64_t)number, 10);
	put_text(w, ", was refused");
}

static void write_signal(char *text, size_t size, int sig, const siginfo_t *info,
			 const void *context)
{
	struct words w = { .text = text, .size = size };

	put_text(&w, "SIG");
	put_text(&w, sigabbrev_np(sig));
	if (sig == SIGSYS && info->si_code == SYS_SECCOMP) {
		put_refused_call(&w, info->si_syscall);
	} else if (info->si_code > 0) { /* raised by the kernel */
		put_field(&w, " code", (uint64_t)info->si_code, 10);
		put_field(&w, ", address", (uintptr_t)info->si_addr, 16);
	} else {
		put_field(&w, " sent by process", (uint64_t)info->si_pid, 10);
	}
	put_registers(&w, context);
}

/* ---- the two ways in ---- */

/* True once in the life of the process: the first cause is the one worth keeping. */
static bool first_cause(void)
{
	return crash.page != NULL && crash.owner == getpid() &&
	       !atomic_flag_test_and_set(&crash.dying);
}

static void mark(uint32_t cause)
{
	atomic_store_explicit(&crash.page->panicked, cause, memory_order_release);
}

static void describe_request(void)
{
	if (crash.describe != NULL)
		crash.describe(&crash.page->request);
}

static void on_fatal_signal(int sig, siginfo_t *info, void *context)
{
	if (first_cause()) {
		mark((uint32_t)sig);
		crash.page->is_external = info->si_code <= 0 && info->si_pid != crash.owner;
		write_signal(crash.page->text, sizeof(crash.page->text), sig, info, context);
		describe_request();
	}
	/* The signal is blocked here and its disposition is the default (SA_RESETHAND): it is
	 * delivered on return. A seccomp filter that refuses the first call leaves the second. */
	if (syscall(SYS_rt_tgsigqueueinfo, getpid(), gettid(), sig, info) != 0)
		raise(sig);
}

/* The abort() that follows comes into on_fatal_signal(), which finds the cause taken. */
static void on_panic(const char *text)
{
	if (first_cause()) {
		struct words w = { .text = crash.page->text, .size = sizeof(crash.page->text) };

		mark(UINT32_MAX);
		put_text(&w, text);
		describe_request();
	}
}

/* No panic mark: fatal() does not suggest that memory is damaged. */
static void on_fatal(const char *text)
{
	struct words w = { .text = crash.page->text, .size = sizeof(crash.page->text) };

	if (crash.owner == getpid())
		put_text(&w, text);
}

static void install_handlers(void)
{
	stack_t stack = { .ss_sp = crash.stack, .ss_size = sizeof(crash.stack) };
	struct sigaction action = {
		.sa_sigaction = on_fatal_signal,
		.sa_flags = (int)(SA_SIGINFO | SA_ONSTACK | SA_RESETHAND),
	};
	sigset_t fatal_set;

	sigfillset(&action.sa_mask);
	sigemptyset(&fatal_set);
	if (sigaltstack(&stack, NULL) != 0)
		panic("crashpage: sigaltstack: errno %d", errno);
	for (unsigned i = 0; i < FATAL_SIGNALS; i++) {
		sigaddset(&fatal_set, fatal_signals[i]);
		if (sigaction(fatal_signals[i], &action, NULL) != 0)
			panic("crashpage: sigaction: errno %d", errno);
	}
	sigprocmask(SIG_UNBLOCK, &fatal_set, NULL); /* the mask is inherited over exec */
}

void crashpage_own(struct crashpage *page, uint32_t generation,
		   void (*describe)(struct crash_request *out))
{
	memset(page, 0, sizeof(*page));
	page->abi = BH_ABI;
	page->generation = generation;
	page->pid = getpid();
	page->magic = CRASHPAGE_MAGIC;
	crash.page = page;
	crash.describe = describe;
	crash.owner = getpid();
	atomic_flag_clear(&crash.dying);
	install_handlers();
	panic_set_hook(on_panic);
	fatal_set_hook(on_fatal);
}

void crashpage_name_calls(const char *(*name)(int number))
{
	crash.call_name = name;
}

/* One writer: no need for a locked instruction. */
void crashpage_beat(struct crashpage *page)
{
	uint64_t beat = atomic_load_explicit(&page->heartbeat, memory_order_relaxed);

	atomic_store_explicit(&page->heartbeat, beat + 1, memory_order_relaxed);
}

/* Release, so that DONE comes after every store to shared memory before it. */
void crashpage_set_progress(struct crashpage *page, uint32_t thousandths)
{
	atomic_store_explicit(&page->progress, thousandths, memory_order_relaxed);
}

void crashpage_set_phase(struct crashpage *page, enum crash_phase phase)
{
	atomic_store_explicit(&page->phase, (uint32_t)phase, memory_order_release);
}
