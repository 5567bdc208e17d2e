/* Doorbells and sleep words: any role, both sides.
 *
 * The proof that no wake-up is lost. Let P be the producer's store of a tail, Fp its fence and Lp
 * its load of the epoch; let S be the consumer's store of an odd epoch, Fs its fence and Ls its
 * load of that tail. The two fences are sequentially consistent, so one comes first in their single
 * order.
 *   Fp first: Ls comes after Fs and so sees P; the consumer finds the work and does not sleep.
 *   Fs first: Lp comes after Fp and so sees S; the producer rings. The eventfd keeps it, so it does
 *   not matter whether the consumer has reached epoll_wait(2) yet.
 * A producer that sees an odd epoch for which it has rung before need not ring again: the consumer
 * has not declared anything since, so either its eventfd is still readable or it is on its way out
 * of epoll and will look at its rings before it declares the next epoch. For that the consumer must
 * look at its rings after doorbell_clear(), because clearing may swallow a ring for what came
 * since. An event loop need not clear it: there each write is an event of its own (net/loop.h).
 *
 * A consumer that dies asleep leaves an odd epoch behind. Its eventfd belongs to the slot and keeps
 * what was rung; the successor ends the sleep before it looks at any ring.
 */
#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/doorbell.h"

int doorbell_create(void)
{
	int fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);

	return fd >= 0 ? fd : -errno;
}

/* EAGAIN means that the counter is at its maximum: then the descriptor is readable, which is all
 * that is wanted. Anything else means that the descriptor is not an eventfd of ours. */
void doorbell_kick(int fd)
{
	static const uint64_t one = 1;

	while (write(fd, &one, sizeof(one)) != (ssize_t)sizeof(one)) {
		if (errno == EAGAIN)
			return;
		if (errno != EINTR)
			panic("doorbell: write to eventfd %d: errno %d", fd, errno);
	}
}

void doorbell_wake(struct doorbell *bell, uint32_t epoch)
{
	bell->rung_epoch = epoch;
	bell->rings++;
	doorbell_kick(bell->fd);
}

void doorbell_clear(int fd)
{
	uint64_t count;

	while (read(fd, &count, sizeof(count)) != (ssize_t)sizeof(count)) {
		if (errno == EAGAIN)
			return;
		if (errno != EINTR)
			panic("doorbell: read from eventfd %d: errno %d", fd, errno);
	}
}

/* The next odd number, also from an odd one: a producer that rang for the old epoch must ring
 * again. */
void sleep_word_begin(struct sleep_word *word)
{
	uint32_t epoch = atomic_load_explicit(&word->epoch, memory_order_relaxed);

	atomic_store_explicit(&word->epoch, (epoch + 1) | 1, memory_order_release);
	atomic_thread_fence(memory_order_seq_cst);
}

void sleep_word_end(struct sleep_word *word)
{
	uint32_t epoch = atomic_load_explicit(&word->epoch, memory_order_relaxed);

	if ((epoch & 1) != 0)
		atomic_store_explicit(&word->epoch, epoch + 1, memory_order_release);
}
