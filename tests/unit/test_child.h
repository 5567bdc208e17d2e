/* Running a function in a child process whose standard error and end are looked at afterwards. */
#ifndef BULKHEAD_TESTS_UNIT_TEST_CHILD_H
#define BULKHEAD_TESTS_UNIT_TEST_CHILD_H

#include "test_base.h"

struct child {
	pid_t pid;
	int fd;     /* reads what the child writes to standard error */
	int status; /* as waitpid() tells it */
	size_t len; /* of text */
	char text[16384];
};

/* Starts `fn` in a child; its end without a signal or exit() is exit code 0. */
static inline void child_start(struct child *c, void (*fn)(void))
{
	struct rlimit no_core = { 0, 0 };
	int fds[2];

	ck_assert_int_eq(pipe(fds), 0);
	c->pid = fork();
	ck_assert_int_ge(c->pid, 0);
	if (c->pid == 0) {
		dup2(fds[1], STDERR_FILENO);
		close(fds[0]);
		close(fds[1]);
		setrlimit(RLIMIT_CORE, &no_core);
		signal(SIGSEGV, SIG_DFL); /* a sanitizer's handler would hide it */
		fn();
		_exit(0);
	}
	close(fds[1]);
	c->fd = fds[0];
}

/* Reads the child's standard error to its end and waits for the child. */
static inline void child_finish(struct child *c)
{
	ssize_t got;

	c->len = 0;
	while ((got = read(c->fd, c->text + c->len, sizeof(c->text) - 1 - c->len)) > 0)
		c->len += (size_t)got;
	c->text[c->len] = '\0';
	close(c->fd);
	ck_assert_int_eq(waitpid(c->pid, &c->status, 0), c->pid);
}

static inline void child_run(struct child *c, void (*fn)(void))
{
	child_start(c, fn);
	child_finish(c);
}

static inline void assert_killed_by(const struct child *c, int sig)
{
	ck_assert_msg(WIFSIGNALED(c->status) && WTERMSIG(c->status) == sig,
		      "status %#x instead of signal %d; stderr: %s", (unsigned int)c->status, sig,
		      c->text);
}

static inline void assert_exited(const struct child *c, int code)
{
	ck_assert_msg(WIFEXITED(c->status) && WEXITSTATUS(c->status) == code,
		      "status %#x instead of exit code %d; stderr: %s", (unsigned int)c->status,
		      code, c->text);
}

#endif
