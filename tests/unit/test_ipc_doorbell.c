#include "bulkhead/ipc/doorbell.h"

#include <fcntl.h>
#include <poll.h>

#include "test_base.h"
#include "test_child.h"

static bool readable(int fd)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };

	return poll(&p, 1, 0) == 1;
}

START_TEST(test_epoch_parity)
{
	struct sleep_word word = { .epoch = 0 };

	sleep_word_end(&word);
	ck_assert_uint_eq(word.epoch, 0);
	sleep_word_begin(&word);
	ck_assert_uint_eq(word.epoch, 1);
	sleep_word_end(&word);
	sleep_word_end(&word);
	ck_assert_uint_eq(word.epoch, 2);
	sleep_word_begin(&word);
	sleep_word_begin(&word); /* a successor of one that died asleep: a new odd epoch */
	ck_assert_uint_eq(word.epoch, 5);
	word.epoch = UINT32_MAX - 1;
	sleep_word_begin(&word);
	ck_assert_uint_eq(word.epoch, UINT32_MAX);
	sleep_word_end(&word);
	ck_assert_uint_eq(word.epoch, 0);
}
END_TEST

START_TEST(test_rings_once_per_sleep)
{
	struct sleep_word word = { .epoch = 0 };
	struct doorbell bell = { .fd = doorbell_create(), .sleeper = &word };

	ck_assert_int_ge(bell.fd, 0);
	ck_assert_int_eq(fcntl(bell.fd, F_GETFD), FD_CLOEXEC);
	doorbell_ring(&bell);
	ck_assert(!readable(bell.fd) && bell.rings == 0);
	for (uint64_t sleep = 1; sleep <= 3; sleep++) {
		sleep_word_begin(&word);
		doorbell_ring(&bell);
		doorbell_ring(&bell);
		ck_assert_uint_eq(bell.rings, sleep);
		ck_assert(readable(bell.fd));
		sleep_word_end(&word);
		doorbell_clear(bell.fd);
		ck_assert(!readable(bell.fd));
		doorbell_ring(&bell);
		ck_assert_uint_eq(bell.rings, sleep);
	}
	close(bell.fd);
}
END_TEST

START_TEST(test_kick_and_clear_never_block)
{
	int fd = doorbell_create();
	uint64_t most = UINT64_MAX - 1;

	doorbell_clear(fd);
	ck_assert_int_eq(write(fd, &most, sizeof(most)), (ssize_t)sizeof(most));
	doorbell_kick(fd); /* the counter is full */
	ck_assert(readable(fd));
	doorbell_clear(fd);
	ck_assert(!readable(fd));
	doorbell_kick(fd);
	ck_assert(readable(fd));
	close(fd);
}
END_TEST

static void kick_closed(void)
{
	doorbell_kick(-1);
}

START_TEST(test_kick_of_no_eventfd_panics)
{
	struct child c;

	child_run(&c, kick_closed);
	assert_killed_by(&c, SIGABRT);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_epoch_parity),
		TEST(test_rings_once_per_sleep),
		TEST(test_kick_and_clear_never_block),
		TEST(test_kick_of_no_eventfd_panics),
	};

	return RUN_TESTS("ipc/doorbell", tests);
}
