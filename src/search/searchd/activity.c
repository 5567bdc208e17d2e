#include "searchd-local.h"

#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"

enum { SIGNAL_STACK_BYTES = 64 << 10, QUARANTINE_MAX = 64 };

static struct thread {
	pthread_t id;
	_Atomic uint64_t due_ms;
	uint64_t seen_due_ms, overdue_ms; /* the main thread's */
	char signal_stack[SIGNAL_STACK_BYTES];
} threads[THREADS_MAX];
static unsigned thread_count;

static _Thread_local struct thread *self;
static _Thread_local struct blame {
	const char *command; /* NULL: nothing */
	struct arg key, document;
	uint64_t fingerprint, client_id;
	uint32_t argc;
} blame;

/* A document stays in the data, so its entry does not expire: a later scan would crash again. */
static _Atomic uint64_t quarantine[QUARANTINE_MAX];
static _Atomic unsigned quarantine_count;

void activity_register(void)
{
	BH_ASSERT(thread_count < THREADS_MAX);
	self = &threads[thread_count++];
	self->id = pthread_self();
	self->due_ms = UINT64_MAX;
	const stack_t stack = { .ss_sp = self->signal_stack, .ss_size = SIGNAL_STACK_BYTES };
	if (sigaltstack(&stack, NULL) != 0)
		fatal(EX_OSERR, "sigaltstack: %m");
}

void activity_blame_request(const char *command, struct arg index, uint32_t argc,
			    uint64_t fingerprint, uint64_t client_id)
{
	blame = (struct blame){ command, index, { 0 }, fingerprint, client_id, argc };
}

static uint64_t document_fingerprint(void)
{
	const uint64_t parts[] = { hash_xxh3(blame.key.ptr, blame.key.len),
				   hash_xxh3(blame.document.ptr, blame.document.len) };
	return hash_xxh3(parts, sizeof(parts)) | 1;
}

bool activity_blame_document(struct arg key, struct arg document)
{
	const unsigned count = quarantine_count;
	blame = (struct blame){ .command = "(indexing)", .key = key, .document = document };
	blame.fingerprint = count > 0 ? document_fingerprint() : 0;
	for (unsigned i = 0; i < count; i++) {
		if (quarantine[i] == blame.fingerprint)
			return false;
	}
	return true;
}

void activity_blame_nothing(void)
{
	blame.command = NULL;
}

void activity_describe(struct crash_request *out)
{
	if (!blame.command)
		return;
	out->fingerprint = blame.fingerprint != 0 ? blame.fingerprint : document_fingerprint();
	out->client_id = blame.client_id;
	out->argc = blame.argc;
	out->key_len = MIN(blame.key.len, (uint32_t)sizeof(out->key));
	memcpy(out->key, blame.key.ptr, out->key_len);
	memcpy(out->command, blame.command, strnlen(blame.command, sizeof(out->command) - 1));
}

void activity_expect_end(uint64_t due_ms)
{
	self->due_ms = due_ms;
}

/* Counts ticks, so that time in which the whole process was stopped does not count. */
void activity_tick(uint32_t elapsed_ms, uint32_t stall_ms)
{
	const uint64_t now_ms = clock_mono_ms();
	for (struct thread *t = threads; t < threads + thread_count; t++) {
		const uint64_t due_ms = t->due_ms;
		const bool is_overdue = due_ms < now_ms && due_ms == t->seen_due_ms;
		t->overdue_ms = is_overdue ? t->overdue_ms + elapsed_ms : 0;
		t->seen_due_ms = due_ms;
		if (t->overdue_ms <= stall_ms)
			continue;
		log_error("a thread has been stalled for %u ms (worker-stall-ms); aborting",
			  stall_ms);
		pthread_kill(t->id, SIGABRT);
	}
}

void activity_take_quarantine(const struct control_message *msg)
{
	const struct control_quarantine *list = (const void *)msg->payload;
	const unsigned count = (unsigned)MIN(msg->head.len / sizeof(*list), QUARANTINE_MAX);
	for (unsigned i = 0; i < count; i++)
		quarantine[i] = list[i].fingerprint;
	quarantine_count = count;
}
