/* The C library's streams on pipes and sockets, as in a shell's pipeline.
 *
 * Streams make their system calls inside glibc, where no replaced function sees them, so they would
 * block with the turn. They do call through a table of methods, and this file replaces two. */
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "world.h"

enum { METHODS = 21 }; /* in struct _IO_jump_t */

typedef ssize_t transfer_fn(FILE *stream, char *data, ssize_t bytes);

static transfer_fn *real_read, *real_write;

static bool can_block(FILE *stream)
{
	const int fd = fileno_unlocked(stream);
	struct stat file;

	return self && fstat(fd, &file) == 0 &&
	       (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)) &&
	       !(fcntl(fd, F_GETFL) & O_NONBLOCK);
}

/* The task holds the stream's lock, so it passes the turn only if it must. */
static void await_stream(FILE *stream, short events)
{
	keeps_turn++;
	while (!poll_await(fileno_unlocked(stream), events, NEVER))
		;
	keeps_turn--;
}

static ssize_t read_stream(FILE *stream, char *to, ssize_t bytes)
{
	if (can_block(stream))
		await_stream(stream, POLLIN);
	return real_read(stream, to, bytes);
}

static ssize_t write_stream(FILE *stream, char *from, ssize_t bytes)
{
	ssize_t done = 0;

	if (!can_block(stream))
		return real_write(stream, from, bytes);
	while (done < bytes) {
		await_stream(stream, POLLOUT);
		const ssize_t n = real_write(stream, from + done, MIN(bytes - done, PIPE_BUF));

		if (n <= 0)
			break;
		done += n;
	}
	return done;
}

/* Returns the original. */
static transfer_fn *replace_method(const char *name, transfer_fn *replacement)
{
	transfer_fn **methods = dlsym(RTLD_NEXT, "_IO_file_jumps");
	transfer_fn *original = dlsym(RTLD_NEXT, name);
	const size_t page_bytes = (size_t)getpagesize();

	for (unsigned i = 0; methods && original && i < METHODS; i++) {
		char *page = (char *)&methods[i] - (uintptr_t)&methods[i] % page_bytes;

		if (methods[i] == original &&
		    mprotect(page, page_bytes, PROT_READ | PROT_WRITE) == 0) {
			methods[i] = replacement;
			return original;
		}
	}
	sim_fail("cannot replace a method of the C library's streams");
}

__attribute__((constructor)) static void replace_methods(void)
{
	real_read = replace_method("_IO_file_read", read_stream);
	real_write = replace_method("_IO_file_write", write_stream);
}
