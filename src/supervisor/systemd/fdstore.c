
#include "bulkhead/supervisor/fdstore.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/supervisor/inherit.h"
#include "bulkhead/supervisor/notify.h"

enum {
	LISTEN_FDS_START = 3, /* sd_listen_fds(3) */
	LISTEN_FDS_MAX = 4096,
	MESSAGE_MAX = 256,
};

struct returned {
	char *name;
	int fd; /* -1: taken */
};

static struct returned *returned;
static size_t returned_count;
static bool is_from_upgrade;

/* The number of descriptors that are meant for this process. */
static size_t count_returned(void)
{
	const char *pid_text = getenv("LISTEN_PID"), *n_text = getenv("LISTEN_FDS");
	uint64_t pid, n;

	if (!pid_text || !n_text || !num_parse_u64(pid_text, strlen(pid_text), &pid) ||
	    pid != (uint64_t)getpid() || !num_parse_u64(n_text, strlen(n_text), &n))
		return 0;
	return n <= LISTEN_FDS_MAX ? (size_t)n : LISTEN_FDS_MAX;
}

/* The next of the names between colons, or "" at their end. */
static const char *next_name(char **names)
{
	char *name = *names ? strsep(names, ":") : NULL;

	return name ? name : "";
}

static void add_returned(const char *name, int fd)
{
	if ((returned_count & (returned_count - 1)) == 0)
		returned = mem_realloc(returned, (2 * returned_count + 1) * sizeof(*returned));
	returned[returned_count++] = (struct returned){ mem_strdup(name), fd };
}

int fdstore_peek(const char *name)
{
	const char *text = getenv("LISTEN_FDNAMES");
	char *copy = mem_strdup(text ? text : ""), *names = copy;
	const size_t count = count_returned();
	size_t i = 0;

	while (i < count && strcmp(next_name(&names), name) != 0)
		i++;
	mem_free(copy);
	return i < count ? LISTEN_FDS_START + (int)i : -1;
}

void fdstore_open(void)
{
	const char *text = getenv("LISTEN_FDNAMES");
	char *copy = mem_strdup(text ? text : ""), *names = copy;
	size_t count = count_returned();

	for (size_t i = 0; i < count; i++) {
		int fd = LISTEN_FDS_START + (int)i;
		const char *name = next_name(&names);

		if (io_set_cloexec(fd, true) != 0)
			continue;
		add_returned(name, fd);
		inherit_note(name, fd);
	}
	mem_free(copy);
	is_from_upgrade = inherit_open(add_returned);
	unsetenv("LISTEN_PID");
	unsetenv("LISTEN_FDS");
	unsetenv("LISTEN_FDNAMES");
	unsetenv("LISTEN_PIDFDID");
}

bool fdstore_is_from_upgrade(void)
{
	return is_from_upgrade;
}

static struct returned *find(const char *name)
{
	for (size_t i = 0; i < returned_count; i++) {
		if (returned[i].fd >= 0 && strcmp(returned[i].name, name) == 0)
			return &returned[i];
	}
	return NULL;
}

bool fdstore_has(const char *name)
{
	return find(name) != NULL;
}

uint64_t fdstore_bytes(const char *name)
{
	const struct returned *r = find(name);
	struct stat st;

	return r && fstat(r->fd, &st) == 0 && st.st_size > 0 ? (uint64_t)st.st_size : 0;
}

int fdstore_take(const char *name)
{
	struct returned *r = find(name);
	int fd = r ? r->fd : -1;

	if (r)
		r->fd = -1;
	return fd;
}

void fdstore_take_all(const char *name, struct buf *fds)
{
	for (size_t i = 0; i < returned_count; i++) {
		struct returned *r = &returned[i];

		if (r->fd >= 0 && strcmp(r->name, name) == 0) {
			buf_append(fds, &r->fd, sizeof(r->fd));
			r->fd = -1;
		}
	}
}

static int tell(const char *what, const char *name, int fd, bool may_wait)
{
	char text[MESSAGE_MAX];
	int n = snprintf(text, sizeof(text), "%s\nFDNAME=%s", what, name);

	if (!notify_is_on())
		return 0;
	if (n < 0 || (size_t)n >= sizeof(text))
		return -ENAMETOOLONG;
	return notify_send_fd(text, fd, may_wait);
}

int fdstore_remove(const char *name, bool may_wait)
{
	return tell("FDSTOREREMOVE=1", name, -1, may_wait);
}

/* FDPOLL=0: the store must not drop a descriptor for what it sees on it. */
static int put(const char *name, int fd, const struct stat *st, bool may_wait)
{
	int stale = fdstore_take(name), err;

	if (stale >= 0) {
		close(stale);
		err = fdstore_remove(name, may_wait);
		if (err != 0)
			return err;
	}
	inherit_note_file(name, fd, st);
	return tell("FDSTORE=1\nFDPOLL=0", name, fd, may_wait);
}

int fdstore_put(const char *name, int fd, bool may_wait)
{
	struct stat st;

	return fstat(fd, &st) == 0 ? put(name, fd, &st, may_wait) : -errno;
}

int fdstore_put_file(const char *name, int fd, const struct stat *st)
{
	return put(name, fd, st, false);
}

/* A second copy of something that is in use must not take the first one out of the store. */
static bool is_taken(const char *name)
{
	for (size_t i = 0; i < returned_count; i++) {
		if (returned[i].fd < 0 && strcmp(returned[i].name, name) == 0)
			return true;
	}
	return false;
}

int fdstore_discard(bool may_wait)
{
	int err = 0;

	for (size_t i = 0; i < returned_count; i++) {
		struct returned *r = &returned[i];

		if (r->fd < 0)
			continue;
		log_info("closed the unused descriptor '%.64s' from the service manager", r->name);
		if (!is_taken(r->name)) {
			int result = fdstore_remove(r->name, may_wait && err == 0);

			err = err != 0 ? err : result;
		}
		close(r->fd);
		r->fd = -1;
		r->name[0] = '\0';
	}
	for (size_t i = 0; i < returned_count; i++)
		mem_free(returned[i].name);
	mem_free(returned);
	returned = NULL;
	returned_count = 0;
	return err;
}
