/* A role's last words, heartbeat and phase. One segment per role slot, written only by that role,
 * read by the supervisor: the heartbeat while the role lives, the rest after its death.
 */
#ifndef BULKHEAD_IPC_CRASHPAGE_H
#define BULKHEAD_IPC_CRASHPAGE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define CRASHPAGE_MAGIC 0x6873617263484275ull
#define CRASHPAGE_BYTES 16384u

enum crash_phase {
	CRASH_PHASE_STARTING,
	CRASH_PHASE_LOADING,
	CRASH_PHASE_RUNNING,
	CRASH_PHASE_BUSY, /* declared long work: the stall limit is the longer one */
	CRASH_PHASE_STOPPING,
	CRASH_PHASE_DONE, /* clean stop: the process has made its last store to shared memory */
};

/* The request that was running, filled in by the fatal-signal handler or panic(). */
struct crash_request {
	uint64_t fingerprint; /* 0: none was running */
	uint64_t client_id;
	uint32_t argc;
	uint32_t key_len; /* bytes valid in key, at most sizeof(key) */
	char command[32];
	uint8_t key[64];
};

struct crashpage {
	uint64_t magic;
	uint32_t abi;
	uint32_t generation;
	int32_t pid;
	_Atomic uint32_t phase;     /* enum crash_phase */
	_Atomic uint64_t heartbeat; /* loop counter */
	_Atomic uint32_t panicked;  /* panic mark: 0, the signal's number, UINT32_MAX: panic() */
	_Atomic uint32_t progress;  /* with CRASH_PHASE_LOADING: thousandths */
	struct crash_request request;
	char text[4096];          /* zero-terminated last words */
	_Atomic uint32_t is_idle; /* asleep, with no heartbeat for a second: net/ticker.h */
	uint32_t is_external;     /* another process has sent the fatal signal */
	_Atomic bool
		is_in_mirror; /* the main thread changes nothing but the file of log/mirror.h */
};
_Static_assert(sizeof(struct crashpage) <= CRASHPAGE_BYTES, "fits its segment");

/* Takes over a mapped page for this process: clears it, writes header. Installs handlers for
 * SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT and SIGSYS on an alternate stack and the panic hook;
 * they write the last words, call `describe` (may be NULL; must be async-signal-safe, fills the
 * running request) and re-raise. fatal() leaves its message in the page too. */
void crashpage_own(struct crashpage *page, uint32_t generation,
		   void (*describe)(struct crash_request *out));

/* From now on the last words about a refused system call give its name: `name` is asked for it by
 * the handler, so it must be async-signal-safe; NULL: it has none. */
void crashpage_name_calls(const char *(*name)(int number));

/* One increment per event-loop turn. */
void crashpage_beat(struct crashpage *page);
void crashpage_set_phase(struct crashpage *page, enum crash_phase phase);
/* How much of what it loads it has, in thousandths. */
void crashpage_set_progress(struct crashpage *page, uint32_t thousandths);

#endif
