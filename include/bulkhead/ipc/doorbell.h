/* Doorbells: waking a consumer that declared that it sleeps, and only then.
 *
 * Each process that consumes rings owns one eventfd and one epoch word in a segment that it writes.
 * The epoch is even while the consumer runs and odd while it sleeps.
 *
 *   producer                                  consumer, before it sleeps
 *     store tail (release)                      epoch := odd (release)
 *     full fence                 <-pairs->      full fence
 *     load epoch                                load every tail; anything new: epoch := even, serve
 *     odd and not yet rung: write(eventfd)      else wait in epoll; awake: epoch := even
 *
 * One of the two loads must see the other side's store, so a wake-up cannot be lost. A
 * release/acquire pair is not enough: x86 too lets a load pass an earlier store
 * (tests/model/doorbell.pml shows the loss). A producer remembers the last odd epoch that it rang
 * for and rings once per epoch: the eventfd stays readable until the consumer has read it. An epoch
 * comes back after 2^31 sleeps; a producer that was silent for exactly that long would not ring, so
 * a consumer never sleeps without a timeout.
 */
#ifndef BULKHEAD_IPC_DOORBELL_H
#define BULKHEAD_IPC_DOORBELL_H

#include <stdatomic.h>
#include <stdint.h>

/* Consumer's side, in a segment that the consumer writes; alone on its cache line. */
struct sleep_word {
	_Alignas(64) _Atomic uint32_t epoch;
	/* A worker's generation plus 1, while it is certain to run its rings' quiet requests before
	 * it changes any key. Otherwise 0 (PROTOCOLS 3, "WATCH"). */
	_Atomic uint32_t resting;
	uint32_t pad[14];
};
_Static_assert(sizeof(struct sleep_word) == 64, "one cache line");

/* Producer's private view of one consumer. */
struct doorbell {
	int fd; /* the consumer's eventfd */
	const struct sleep_word *sleeper;
	uint32_t rung_epoch; /* last odd epoch that this producer rang for */
	uint64_t rings;      /* metric: write(2) calls made */
};

/* Creates a non-blocking close-on-exec eventfd; negative errno on failure. Supervisor. */
int doorbell_create(void);

/* Writes the eventfd for the odd epoch `epoch`: the slow half of doorbell_ring(). */
void doorbell_wake(struct doorbell *bell, uint32_t epoch);

/* Call after publishing new tails, once per batch. Contains the full fence, without which the load
 * below may be performed before the tail is visible: then consumer and producer both miss each
 * other. Costs the fence and a load while the consumer runs. */
static inline void doorbell_ring(struct doorbell *bell)
{
	uint32_t epoch;

	atomic_thread_fence(memory_order_seq_cst);
	epoch = atomic_load_explicit(&bell->sleeper->epoch, memory_order_relaxed);
	if ((epoch & 1) != 0 && epoch != bell->rung_epoch)
		doorbell_wake(bell, epoch);
}

/* Writes the eventfd unconditionally: tells a consumer to look, whatever it declared. */
void doorbell_kick(int fd);

/* Consumer: declares sleep (a new odd epoch) and fences; the caller then re-checks its rings and
 * calls sleep_word_end() if it found work or when it wakes. sleep_word_end() is idempotent; a role
 * calls it when it starts, because its predecessor may have died asleep. */
void sleep_word_begin(struct sleep_word *word);
void sleep_word_end(struct sleep_word *word);

/* Consumer: empties its eventfd. Never blocks. */
void doorbell_clear(int fd);

#endif
