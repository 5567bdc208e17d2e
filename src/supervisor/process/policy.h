/*
 * What the supervisor does with one role slot or service, as a pure function: a state, an event and
 * the time go in; a new state and a set of actions come out. No clock, no system call, no
 * randomness of its own, so that tests/unit/test_supervisor_policy.c can walk every state with
 * every event.
 */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_POLICY_H
#define BULKHEAD_SUPERVISOR_PROCESS_POLICY_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/supervisor/roles.h"

enum slot_event {
	SLOT_START,        /* the supervisor's start */
	SLOT_SPAWN_FAILED, /* fork or a descriptor was refused */
	SLOT_HELLO,        /* valid HELLO */
	SLOT_BAD_HELLO,    /* HELLO of another ABI */
	SLOT_GRANTED,      /* GO was sent */
	SLOT_READY,
	SLOT_EXIT_CLEAN,   /* exit 0 after phase DONE */
	SLOT_EXIT_KILLED,  /* SIGKILL or SIGTERM, no panic mark: no sign of a bug */
	SLOT_EXIT_CONFIG,  /* EX_CONFIG */
	SLOT_EXIT_CRASH,   /* everything else */
	SLOT_STALLED,      /* the heartbeat stood still for the limit */
	SLOT_VIOLATION,    /* broke a rule of a protocol */
	SLOT_IN_THE_WAY,   /* halted by somebody where others wait for it */
	SLOT_TIMER,        /* the timer armed last has run out */
	SLOT_RESTART,      /* operator: restart in order */
	SLOT_RESTART_NOW,  /* operator: restart without waiting for the request at hand */
	SLOT_SHUTDOWN,     /* the node stops; final */
	SLOT_SHUTDOWN_NOW, /* the node stops without waiting; final */
	SLOT_UNWANTED,     /* a service has no work now, so its start is left out */
	SLOT_EVENTS
};

/* Actions; the caller performs those set, in this order. */
enum slot_action {
	SLOT_DO_DISARM = 1u << 0, /* stop the slot's timer */
	SLOT_DO_ARM = 1u << 1,    /* (re)start the timer with timer_ms */
	SLOT_DO_SPAWN = 1u << 2,  /* start a process of the next generation */
	SLOT_DO_GREET = 1u << 3,  /* hand out what the role may see, GO as soon as allowed */
	SLOT_DO_ASK = 1u << 4,    /* send STOP */
	SLOT_DO_TERM = 1u << 5,   /* SIGTERM */
	SLOT_DO_ABORT = 1u << 6,  /* SIGABRT: its core shows where it stood */
	SLOT_DO_KILL = 1u << 7,   /* SIGKILL */
};

struct policy_limits {
	uint32_t hello_ms;       /* spawn to HELLO */
	uint32_t ready_ms;       /* GO to READY; 0: as long as the heart beats */
	uint32_t restart_ms;     /* STOP to exit, on a restart */
	uint32_t shutdown_ms;    /* STOP to exit, when the node stops */
	uint32_t kill_ms;        /* SIGTERM or SIGABRT to SIGKILL, and between two SIGKILLs */
	uint32_t backoff_max_ms; /* 0: POLICY_BACKOFF_MAX_MS */
};

/* Delays between deaths and starts. The first restart is immediate; later ones wait from 1 s to
 * 60 s, until the role has been up for POLICY_STEADY_MS. */
enum {
	POLICY_BACKOFF_FIRST_MS = 1000,
	POLICY_BACKOFF_MAX_MS = 60000,
	POLICY_JITTER_PERCENT = 20,
	POLICY_STEADY_MS = 60000,
	/* A role that worked and was killed from outside has shown no fault: restart at once,
	 * unless that happens so often that restarting is all we do (an OOM kill in a loop). The
	 * credit is a bucket. */
	POLICY_KILL_CREDIT_MAX = 20,
	POLICY_KILL_CREDIT_MS = 500, /* time that gives back one credit */
};

/* The policy's memory of one slot. */
struct policy {
	enum slot_state state;
	bool is_closing;   /* the node stops: the next death is the last */
	bool is_asked;     /* the operator asked this process to go */
	bool is_blamed;    /* this process is being stopped for a fault */
	bool is_misfit;    /* this process must be held when it is gone: wrong ABI */
	uint32_t failures; /* deaths in a row that count */
	uint64_t up_ms;    /* when this process became UP; 0: it is not or never was */
	uint32_t kill_credit;
	uint64_t kill_credit_ms; /* everything earned before is in kill_credit */
};

struct policy_step {
	unsigned actions;  /* set of enum slot_action */
	uint32_t timer_ms; /* with SLOT_DO_ARM */
	bool is_ignored;   /* the table has no entry: nothing changed */
};

void policy_init(struct policy *p);

/* Moves *p by one event. `now_ms` is monotonic and not 0; `jitter` any random number. */
struct policy_step policy_next(struct policy *p, enum slot_event event,
			       const struct policy_limits *limits, uint64_t now_ms,
			       uint32_t jitter);

/* The delay in ms before restart number `failures` in a row (1: at once, 0 ms). */
uint32_t policy_backoff_ms(uint32_t failures, uint32_t jitter);

const char *slot_event_name(enum slot_event event);

/* ---- warm or cold ------------------------------------------------------------------------- */

/* How a worker's process ended, as far as the next start depends on it. */
struct policy_death {
	bool was_granted; /* GO was sent: it may have touched the arena */
	bool was_ready;
	bool is_whitelisted; /* clean, SIGTERM, SIGKILL or fatal(), and no panic mark */
	bool was_stalled;    /* ended by us because it gave no sign of life */
	bool was_halted;     /* and somebody had stopped it, by SIGSTOP or a debugger */
	bool may_verify;     /* after a fault, the successor may check the arena and keep it */
};

struct policy_start {
	enum start_mode mode;
	bool skip_open; /* the request that was open crashed or stalled the predecessor */
};

/* Returns true for a start after a crash, which takes time in proportion to the data. */
static inline bool policy_is_recovery(struct policy_start start)
{
	return start.mode == START_COLD || start.mode == START_VERIFY;
}

/* What the next generation must do, given what the last one was told and how it ended (PROTOCOLS
 * 2). */
struct policy_start policy_next_start(struct policy_start last, struct policy_death death);

#endif
