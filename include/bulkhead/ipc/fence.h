/* Operations over several shards that need an answer before they change anything (PROTOCOLS 4; the
 * model is tests/model/fence.pml): the words by which workers talk, and what they mean.
 *
 * Operation F is a multi; F stands for its key. One of its shards is its home, whose worker runs
 * the command; the others take part. While it runs, their workers do nothing else, so the home may
 * read their arenas. What it wants changed there it asks for: the participant runs a command of its
 * own keys in its open transaction.
 *
 *   participant p                              home h
 *     home = h, ready = (F, READY)  →            ready = (F, HOME); waits for all
 *                                                started = F; fence; looks at all again
 *     runs it                     ←  lane[p]     asks
 *       ready = (F, PREPARED)
 *       answer, answered + 1      →
 *                                                all it has asked are PREPARED, or it asks for that
 *                                                commit[] gets F: the decision
 *     commits or rolls back       ←              commits or rolls back
 *     ready = (F, LEFT)                          ready = (F, LEFT)
 *
 * PREPARED is a promise to commit. Who has run a short command gives it with the answer, for it may
 * have been the last one; if another one comes, it goes back to READY first. So a promise counts
 * while everything that was asked is answered: before that the home decides nothing, and a
 * successor that finds a question without an answer withdraws.
 *
 * A home that has left F, or died in it, without an entry of F in commit[] has aborted it. An entry
 * stays until all participants have left F.
 *
 * Who has waited long without being started withdraws: ready = (F, WITHDRAWN); fence; if then the
 * home has not started F, it goes on without F. Either the home sees WITHDRAWN in its second look,
 * or the participant sees started: the two fences see to that.
 *
 * Every word is written by the worker of its page, but `aborted`, which the supervisor writes when
 * that worker is dead, and `life`, which the kernel marks at its death. All of them survive it. No
 * function blocks.
 */
#ifndef BULKHEAD_IPC_FENCE_H
#define BULKHEAD_IPC_FENCE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/ipc/limits.h"

enum fence_state {
	FENCE_NONE = 0, /* no operation yet */
	FENCE_READY = 1,
	FENCE_WITHDRAWN = 2,
	FENCE_PREPARED = 3, /* all is done but the last store of its commit */
	FENCE_HOME = 4,
	FENCE_LEFT = 5,
};

enum fence_request {
	FENCE_RUN = 1,
	FENCE_PREPARE = 2,
	FENCE_REOPEN = 3, /* to be READY again: the home needs long */
	/* As FENCE_RUN, of several messages, each behind a struct fence_order; the answer is the
	 * first error, or the last reply. */
	FENCE_RUN_ALL = 4,
};

enum fence_error {
	FENCE_NO_ERROR = 0,
	FENCE_ERROR = 1,
	FENCE_ERROR_OF_LAST = 2, /* of FENCE_RUN_ALL: the earlier messages have succeeded */
	FENCE_ERROR_LIMIT = 3,   /* of the undo area, the WAL or the arena: the transaction fails */
};

/* What a home asks of one participant; `number` is stored last. */
struct fence_lane {
	_Atomic uint64_t number; /* of this operation's requests: 1, 2, … */
	uint64_t kind;           /* enum fence_request */
	uint64_t bytes;          /* of the message, which begins where the home's outbox does */
};

/* A command to run. `argc` lengths of 8 bytes follow, then the arguments' bytes. */
struct fence_message {
	uint64_t now_ms;      /* what the home takes for now */
	uint64_t fingerprint; /* of the client's request, if that is another command; else 0 */
	uint32_t argc;
	uint16_t command;
	uint16_t db;
	uint8_t resp;
	uint8_t no_touch, keeps_expired;
	uint8_t is_home; /* may name keys of others, which it reads; what is to be changed there, it
			  * tells */
	uint8_t in_script;
	uint8_t is_reply_direct; /* see struct exec */
	uint8_t pad[2];
};
_Static_assert(sizeof(struct fence_message) == 32, "the lengths are aligned");

struct fence_order {
	uint64_t shard;
	uint64_t bytes; /* of the message */
};

enum { FENCE_COMMITS = 64 }; /* each participant can be late in one operation only */

struct fence_words {
	_Alignas(64) _Atomic uint64_t ready; /* key << 3 | enum fence_state */
	_Atomic uint64_t home;    /* as participant: the operation's home; stored before `ready` */
	_Atomic uint64_t started; /* as home: the key whose participants may not leave */
	_Atomic uint64_t aborted; /* key of the operation that its home died in */
	/* As participant: how many requests of the operation in `ready` are answered, and the last
	 * answer, which begins at the outbox' begin: the reply, then the messages that others are
	 * to run for it, each behind a struct fence_order. */
	_Atomic uint64_t answered;
	uint64_t reply_bytes, answer_bytes;
	uint32_t answer_is_error; /* enum fence_error */
	/* Low bits of the key that it last read as coordinator. */
	_Atomic uint32_t reading;
	_Alignas(64) _Atomic int cpu; /* where it last waited for another worker; only a hint */
	/* A robust futex that nobody waits on: the thread id of the last worker that has served
	 * requests, or FUTEX_OWNER_DIED once it has ended. 0: unknown. */
	_Atomic uint32_t life;
	_Atomic uint64_t led; /* the last key whose home has set `life` */
	_Alignas(64) struct fence_commit {
		_Atomic uint64_t key;
		uint64_t shards; /* its participants; only read by its home */
	} commit[FENCE_COMMITS];
	struct fence_lane lane[BH_SHARDS_MAX]; /* as home */
};

enum fence_verdict { FENCE_UNDECIDED, FENCE_COMMIT, FENCE_ABORT };

static inline uint64_t fence_ready(const struct fence_words *f)
{
	return atomic_load_explicit(&f->ready, memory_order_acquire);
}

static inline uint64_t fence_word(uint64_t key, enum fence_state state)
{
	return key << 3 | state;
}

static inline uint64_t fence_key_of(uint64_t word)
{
	return word >> 3;
}

static inline enum fence_state fence_state_of(uint64_t word)
{
	return (enum fence_state)(word & 7);
}

/* The state of a shard in operation `key`: FENCE_NONE before it has arrived, FENCE_LEFT after. */
static inline enum fence_state fence_state_in(const struct fence_words *f, uint64_t key)
{
	uint64_t word = fence_ready(f);

	if (fence_key_of(word) == key)
		return fence_state_of(word);
	return fence_key_of(word) > key ? FENCE_LEFT : FENCE_NONE;
}

/* The worker's own state in its operation. */
static inline void fence_set(struct fence_words *own, uint64_t key, enum fence_state state)
{
	atomic_store_explicit(&own->ready, fence_word(key, state), memory_order_release);
}

/* A worker comes to operation `key`: it will be HOME if it is shard `home` itself, else READY. */
void fence_arrive(struct fence_words *own, uint64_t key, unsigned self, unsigned home);
/* A participant arrives and withdraws in one step, so the coordinator never starts. */
void fence_decline(struct fence_words *own, uint64_t key, unsigned home);

/* Is this participant ready for the operation as `home` leads it? A proxy that lies may have told
 * it another home. */
static inline bool fence_is_ready(const struct fence_words *f, uint64_t key, unsigned home)
{
	return fence_ready(f) == fence_word(key, FENCE_READY) &&
	       atomic_load_explicit(&f->home, memory_order_relaxed) == home;
}

/* Whoever has set WITHDRAWN: may it leave? Contains the fence. */
bool fence_may_leave(const struct fence_words *home, uint64_t key);

/* Has the home asked shard `self`, whose words are `own`, for something that is not answered? */
static inline bool fence_is_asked(const struct fence_words *home, const struct fence_words *own,
				  unsigned self, uint64_t key)
{
	return fence_state_in(home, key) == FENCE_HOME &&
	       atomic_load_explicit(&home->lane[self].number, memory_order_acquire) >
		       atomic_load_explicit(&own->answered, memory_order_relaxed);
}

/* The home, when all are READY: from now on no participant leaves by itself. Contains the fence;
 * the caller then looks at all of them again. */
void fence_start(struct fence_words *own, uint64_t key);

/* Returns true if the last worker that has served this shard is dead. Its successor sets `life` and
 * issues a full fence before it reads a request. */
bool fence_worker_is_dead(const struct fence_words *f);

/* What became of operation `key`, as its home's words tell. */
enum fence_verdict fence_verdict(const struct fence_words *home, uint64_t key);

/* A place in commit[] that no participant can still want to read, or NULL. `page` gives the words
 * of each shard. */
struct fence_commit *fence_commit_slot(struct fence_words *own, unsigned home,
				       const struct fence_words *(*words)(unsigned shard,
									  void *arg),
				       void *arg);
/* The decision. */
void fence_decide(struct fence_commit *slot, uint64_t key, uint64_t shards);

/* After the death of the worker of these words (after waitid): decides for an operation that it led
 * and did not decide. Returns its key, 0 if there was none. Idempotent. Supervisor. */
uint64_t fence_settle_dead(struct fence_words *dead);

#endif
