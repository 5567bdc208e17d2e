#include "supervisor.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"

enum { RETRY_MS = 10 };

static int open_socket(void)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		fatal(EX_OSERR, "cannot create a Unix socket: %m");
	return fd;
}

static bool is_stale(const struct sockaddr_un *address)
{
	int fd = open_socket();
	bool is_refused = connect(fd, (const struct sockaddr *)address, sizeof(*address)) != 0 &&
			  (errno == ECONNREFUSED || errno == ENOENT);

	close(fd);
	return is_refused;
}

static void remove_stale(const struct sockaddr_un *address, int patience_ms)
{
	const char *path = address->sun_path;
	struct stat st;

	if (lstat(path, &st) != 0)
		return;
	if (!S_ISSOCK(st.st_mode))
		fatal(EX_CONFIG, "Unix socket %s: the file exists and is not a socket", path);
	for (; !is_stale(address); patience_ms -= RETRY_MS) {
		if (patience_ms <= 0)
			fatal(EX_TEMPFAIL, "Unix socket %s: in use by another program", path);
		usleep(RETRY_MS * 1000);
	}
	if (unlink(path) != 0 && errno != ENOENT)
		fatal(EX_CANTCREAT, "Unix socket %s: cannot remove the stale socket: %m", path);
}

int unixsocket_listen(const char *path, mode_t mode, int backlog, int patience_ms)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd = open_socket();
	mode_t saved = umask(0777);

	snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
	remove_stale(&address, patience_ms);
	/* Unlike chmod(), this cannot follow a symbolic link that has replaced the socket. */
	umask(mode != 0 ? ~mode & 0777 : saved);
	if (bind(fd, (const struct sockaddr *)&address, sizeof(address)) != 0 ||
	    listen(fd, backlog) != 0)
		fatal(EX_CANTCREAT, "Unix socket %s: cannot listen: %m", path);
	umask(saved);
	return fd;
}
