#include "bulkhead/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>

#include "test_base.h"
#include "test_child.h"

#define BIG ((size_t)100000)

static char big[BIG];

/* Makes a file of `n` bytes of `big` without a place on disk; leaves its name in `path`. */
static int make_file(char path[64], size_t n)
{
	int fd = memfd_create("test_base_io", MFD_CLOEXEC);

	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(io_write_all(fd, big, n), 0);
	snprintf(path, 64, "/proc/self/fd/%d", fd);
	return fd;
}

START_TEST(test_file_round_trip)
{
	static const size_t sizes[] = { 0, 1, 16383, 16384, 16385, BIG };
	char path[64];

	for (size_t i = 0; i < BIG; i++)
		big[i] = (char)(i * 7 + i / 256);
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		struct buf b;
		int fd = make_file(path, sizes[i]);

		buf_init(&b);
		buf_append_str(&b, "before");
		ck_assert_int_eq(io_read_file(path, sizes[i], &b), 0);
		ck_assert_uint_eq(b.len, 6 + sizes[i]);
		ck_assert_mem_eq(b.data, "before", 6);
		ck_assert_int_eq(memcmp(b.data + 6, big, sizes[i]), 0);
		buf_free(&b);
		close(fd);
	}
}
END_TEST

START_TEST(test_read_errors_leave_the_buffer)
{
	char path[64];
	struct buf b;
	int fd = make_file(path, 1000);

	buf_init(&b);
	buf_append_str(&b, "before");
	ck_assert_int_eq(io_read_file(path, 999, &b), -EFBIG);
	ck_assert_uint_eq(b.len, 6);
	close(fd);
	ck_assert_int_eq(io_read_file(path, 999, &b), -ENOENT);
	ck_assert_int_eq(io_read_file("/tmp", 999, &b), -EISDIR);
	ck_assert_uint_eq(b.len, 6);
	ck_assert_mem_eq(b.data, "before", 6);
	buf_free(&b);
}
END_TEST

START_TEST(test_reads_files_without_a_size)
{
	struct buf b;

	buf_init(&b);
	ck_assert_int_eq(io_read_file("/proc/self/stat", BIG, &b), 0);
	buf_append(&b, "", 1);
	ck_assert_int_eq(atoi(b.data), getpid());
	buf_free(&b);
}
END_TEST

START_TEST(test_write_errors)
{
	int fds[2];

	ck_assert_int_eq(pipe(fds), 0);
	ck_assert_int_eq(io_set_nonblock(fds[1], true), 0);
	ck_assert_int_eq(io_write_all(fds[1], big, 10), 0);
	ck_assert_int_eq(io_write_all(fds[1], big, BIG), -EAGAIN);
	close(fds[0]);
	signal(SIGPIPE, SIG_IGN);
	ck_assert_int_eq(io_write_all(fds[1], big, 10), -EPIPE);
	close(fds[1]);
	ck_assert_int_eq(io_write_all(fds[1], big, 10), -EBADF);
	ck_assert_int_eq(io_write_all(fds[1], NULL, 0), 0);
}
END_TEST

static int write_end;

static void on_alarm(int sig)
{
	(void)sig;
}

static void write_while_interrupted(void)
{
	struct sigaction sa = { .sa_handler = on_alarm }; /* no SA_RESTART */
	struct itimerval timer = { { 0, 1000 }, { 0, 1000 } };

	sigaction(SIGALRM, &sa, NULL);
	setitimer(ITIMER_REAL, &timer, NULL);
	_exit(io_write_all(write_end, big, BIG) == 0 ? 0 : 1);
}

START_TEST(test_write_survives_signals_and_short_writes)
{
	size_t total = 0;
	char piece[4096];
	struct child c;
	ssize_t got;
	int fds[2];

	ck_assert_int_eq(pipe(fds), 0);
	for (size_t i = 0; i < BIG; i++)
		big[i] = (char)(i * 13 + i / 256);
	write_end = fds[1];
	child_start(&c, write_while_interrupted);
	close(fds[1]);
	while ((got = read(fds[0], piece, sizeof(piece))) > 0) {
		ck_assert_int_eq(memcmp(piece, big + total, (size_t)got), 0);
		total += (size_t)got;
		usleep(2000);
	}
	ck_assert_uint_eq(total, BIG);
	child_finish(&c);
	assert_exited(&c, 0);
	close(fds[0]);
}
END_TEST

START_TEST(test_flags)
{
	int fds[2];

	ck_assert_int_eq(pipe(fds), 0);
	ck_assert_int_eq(io_set_cloexec(fds[0], true), 0);
	ck_assert_int_eq(fcntl(fds[0], F_GETFD), FD_CLOEXEC);
	ck_assert_int_eq(io_set_cloexec(fds[0], false), 0);
	ck_assert_int_eq(fcntl(fds[0], F_GETFD), 0);
	ck_assert_int_eq(io_set_nonblock(fds[0], true), 0);
	ck_assert_int_ne(fcntl(fds[0], F_GETFL) & O_NONBLOCK, 0);
	ck_assert_int_eq(io_set_nonblock(fds[0], false), 0);
	ck_assert_int_eq(fcntl(fds[0], F_GETFL) & O_NONBLOCK, 0);
	close(fds[0]);
	close(fds[1]);
	ck_assert_int_eq(io_set_cloexec(fds[0], true), -EBADF);
	ck_assert_int_eq(io_set_nonblock(fds[0], true), -EBADF);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_file_round_trip),
		TEST(test_read_errors_leave_the_buffer),
		TEST(test_reads_files_without_a_size),
		TEST(test_write_errors),
		TEST(test_write_survives_signals_and_short_writes),
		TEST(test_flags),
	};

	return RUN_TESTS("base/io", tests);
}
