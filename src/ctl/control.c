#include "ctl-local.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/num.h"
#include "bulkhead/ipc/admin.h"

/* Connects to `name` in the open directory; through /proc, because a socket address is short. */
static int connect_in(int dir_fd, const char *name, int timeout_ms)
{
	const struct timeval timeout = { timeout_ms / 1000, timeout_ms % 1000 * 1000L };
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd, n = snprintf(address.sun_path, sizeof(address.sun_path), "/proc/self/fd/%d/%s",
			     dir_fd, name);

	if (n < 0 || (size_t)n >= sizeof(address.sun_path)) {
		errno = ENAMETOOLONG;
		return -1;
	}
	fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	if (fd >= 0 && timeout_ms > 0) {
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
		(void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
	}
	if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) != 0) {
		int saved = errno;

		close(fd);
		errno = saved;
		return -1;
	}
	return fd;
}

/* Opens the directory of the control socket; *ret_name, its name there, points into `path`. */
static int open_directory(const struct control_place *o, char path[PATH_MAX], const char **ret_name)
{
	char *slash;
	int n;

	if (o->socket_path)
		n = snprintf(path, PATH_MAX, "%s%s", strchr(o->socket_path, '/') ? "" : "./",
			     o->socket_path);
	else
		n = snprintf(path, PATH_MAX, "%s/%s", o->dir, ADMIN_SOCKET_NAME);
	if (n < 0 || (size_t)n >= PATH_MAX) {
		errno = ENAMETOOLONG;
		return -1;
	}
	slash = strrchr(path, '/');
	*slash = '\0';
	*ret_name = slash + 1;
	return open(path[0] ? path : "/", O_PATH | O_DIRECTORY | O_CLOEXEC);
}

int control_open_directory(const struct control_place *place)
{
	char path[PATH_MAX];
	const char *name;

	return open_directory(place, path, &name);
}

/* The timeout applies to every call on the socket; 0: none. */
static int connect_within(const struct control_place *o, int timeout_ms)
{
	char path[PATH_MAX];
	const char *name = NULL;
	int dir_fd = open_directory(o, path, &name), fd, saved;

	if (dir_fd < 0)
		return -1;
	fd = connect_in(dir_fd, name, timeout_ms);
	saved = errno;
	close(dir_fd);
	errno = saved;
	return fd;
}

int control_connect(const struct control_place *o)
{
	return connect_within(o, 0);
}

int control_connect_or_die(const struct control_place *o)
{
	int fd = control_connect(o);

	if (fd >= 0)
		return fd;
	fprintf(stderr, "bulkheadctl: no server answers at %s%s%s: %s%s\n",
		o->socket_path ? o->socket_path : o->dir, o->socket_path ? "" : "/",
		o->socket_path ? "" : ADMIN_SOCKET_NAME,
		errno == ECONNREFUSED || errno == ENOENT ? "is it running?" : strerror(errno),
		errno == EACCES ? "; run this as root or as the server's user" : "");
	exit(EX_UNAVAILABLE);
}

/* Prints one answer. Returns the exit code at the end, -1 before. */
static int take_answer(const char *bytes, size_t n, FILE *out, FILE *err)
{
	uint64_t code;

	switch (bytes[0]) {
	case ADMIN_OUT:
		fwrite(bytes + 1, 1, n - 1, out);
		fflush(out);
		return -1;
	case ADMIN_ERR:
		fflush(out);
		fwrite(bytes + 1, 1, n - 1, err);
		return -1;
	case ADMIN_END:
		return num_parse_u64(bytes + 1, n - 1, &code) && code < 256 ? (int)code
									    : EX_PROTOCOL;
	default:
		return -1; /* a newer server's; it does not matter to the outcome */
	}
}

/* Returns -1 if the connection ends before the answer does. */
static int read_answer(int fd, FILE *out, FILE *err)
{
	static char answer[ADMIN_ANSWER_MAX];
	int code = -1;

	while (code < 0) {
		const ssize_t n = TEMP_FAILURE_RETRY(recv(fd, answer, sizeof(answer), 0));

		if (n <= 0)
			break;
		code = take_answer(answer, (size_t)n, out, err);
	}
	return code;
}

static int converse(int fd, const char *request, FILE *out)
{
	if (send(fd, request, strlen(request), MSG_NOSIGNAL) >= 0)
		return read_answer(fd, out, stderr);
	perror("bulkheadctl: send");
	return EX_UNAVAILABLE;
}

int control_ask(const struct control_place *place, const char *request, int timeout_ms,
		char *answer, size_t size)
{
	const int fd = connect_within(place, timeout_ms);
	FILE *text = fmemopen(memset(answer, 0, size), size - 1, "w");
	int code = -1;

	if (fd >= 0 && text && send(fd, request, strlen(request), MSG_NOSIGNAL) >= 0)
		code = read_answer(fd, text, text);
	if (text)
		fclose(text);
	if (fd >= 0)
		close(fd);
	if (code < 0)
		snprintf(answer, size, "it does not answer");
	if (answer[0] && answer[strlen(answer) - 1] == '\n')
		answer[strlen(answer) - 1] = '\0';
	return code < 0 ? EX_TEMPFAIL : code;
}

static struct {
	struct control_place place;
	const char *words;
	pid_t pid;
} audited;

static void send_audit(const char *result)
{
	enum { TIMEOUT_MS = 5000 };
	char request[ADMIN_REQUEST_MAX], answer[64];

	snprintf(request, sizeof(request), ADMIN_AUDIT " %s %s", result, audited.words);
	(void)control_ask(&audited.place, request, TIMEOUT_MS, answer, sizeof(answer));
}

static void audit_exit(int code, void *arg)
{
	(void)arg;
	if (getpid() == audited.pid)
		send_audit(code == 0 ? "ok" : "failed");
}

void control_audit(const struct control_place *place, const char *words)
{
	audited.place = *place;
	audited.words = words;
	audited.pid = getpid();
	send_audit("started");
	(void)on_exit(audit_exit, NULL);
}

int control_converse(int fd, const char *request, FILE *out)
{
	const int code = converse(fd, request, out);

	if (code >= 0)
		return code;
	fprintf(stderr,
		"bulkheadctl: the server closed the connection before the end of its answer\n");
	return EX_PROTOCOL;
}

int control_fetch(int fd, const char *request, char **ret_text, size_t *ret_len)
{
	FILE *out = open_memstream(ret_text, ret_len);
	const int code = out ? control_converse(fd, request, out) : EX_OSERR;

	if (out)
		fclose(out);
	close(fd);
	return code;
}

int control_converse_across_restart(const struct control_place *place, const char *request,
				    FILE *out)
{
	int fd = control_connect_or_die(place), code = converse(fd, request, out);

	if (code < 0) {
		close(fd);
		fd = control_connect_or_die(place);
		code = control_converse(fd, request, out);
	}
	close(fd);
	return code;
}
