/* This does not use libsystemd, whose sd_notify() sends on a blocking socket without a timeout. The
 * supervisor would stop supervising for as long as systemd's queue is full. */

#include "bulkhead/supervisor/notify.h"

#include <errno.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"

#define NOTIFY_TEXT_MAX 1024

/* How long a call that may wait does: a manager takes its messages in microseconds. */
#define NOTIFY_WAIT_S 5

static struct sockaddr_un notify_address;
static socklen_t notify_address_len; /* 0: nobody to notify */
static int notify_socket = -1;
static uint32_t watchdog_ms;
static char unsent_ready[NOTIFY_TEXT_MAX]; /* empty: none */

static bool env_u64(const char *name, uint64_t *out)
{
	const char *text = getenv(name);

	return text && num_parse_u64(text, strlen(text), out);
}

static void read_watchdog(void)
{
	uint64_t usec, pid;

	if (env_u64("WATCHDOG_PID", &pid) && pid != (uint64_t)getpid())
		return;
	if (!env_u64("WATCHDOG_USEC", &usec) || usec / 2000 > UINT32_MAX)
		return;
	/* Half of the limit, as the manual advises; never "off" because of rounding. */
	watchdog_ms = usec >= 4000 ? (uint32_t)(usec / 2000) : 1;
}

static void read_address(const char *path)
{
	const struct timeval patience = { .tv_sec = NOTIFY_WAIT_S };
	size_t len = strlen(path);

	if ((path[0] != '/' && path[0] != '@') || len < 2 ||
	    len >= sizeof(notify_address.sun_path)) {
		log_warn("NOTIFY_SOCKET is not a valid address; systemd will not be notified");
		return;
	}
	notify_address.sun_family = AF_UNIX;
	memcpy(notify_address.sun_path, path, len);
	if (path[0] == '@')
		notify_address.sun_path[0] = '\0';
	/* It blocks, and every call but those that may wait says otherwise. */
	notify_socket = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (notify_socket < 0) {
		log_warn("cannot create a socket to notify systemd: %m");
		return;
	}
	setsockopt(notify_socket, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
	notify_address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
}

void notify_open(void)
{
	const char *path = getenv("NOTIFY_SOCKET");

	if (path)
		read_address(path);
	if (notify_address_len > 0)
		read_watchdog();
	unsetenv("NOTIFY_SOCKET");
	unsetenv("WATCHDOG_USEC");
	unsetenv("WATCHDOG_PID");
}

int notify_send_fd(const char *text, int fd, bool may_wait)
{
	struct iovec part = { .iov_base = (char *)text, .iov_len = strlen(text) };
	union {
		struct cmsghdr head;
		char bytes[CMSG_SPACE(sizeof(int))];
	} control = { .bytes = { 0 } };
	struct msghdr msg = { .msg_name = &notify_address,
			      .msg_namelen = notify_address_len,
			      .msg_iov = &part,
			      .msg_iovlen = 1 };

	if (fd >= 0) {
		control.head = (struct cmsghdr){ .cmsg_level = SOL_SOCKET,
						 .cmsg_type = SCM_RIGHTS,
						 .cmsg_len = CMSG_LEN(sizeof(int)) };
		memcpy(CMSG_DATA(&control.head), &fd, sizeof(int));
		msg.msg_control = control.bytes;
		msg.msg_controllen = sizeof(control.bytes);
	}
	const int flags = MSG_NOSIGNAL | (may_wait ? 0 : MSG_DONTWAIT);

	return TEMP_FAILURE_RETRY(sendmsg(notify_socket, &msg, flags)) < 0 ? -errno : 0;
}

bool notify_is_on(void)
{
	return notify_address_len > 0;
}

static bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

void notify_send(const char *fmt, ...)
{
	char text[NOTIFY_TEXT_MAX];
	va_list ap;
	int len;

	if (notify_address_len == 0)
		return;
	va_start(ap, fmt);
	len = vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (len < 0)
		return;
	int err = notify_send_fd(text, -1, false);
	if (err != 0)
		log_debug("systemd was not notified: %m");
	if (starts_with(text, "READY=1") && err == -EAGAIN)
		memcpy(unsent_ready, text, strlen(text) + 1);
	else if (starts_with(text, "READY=1") || starts_with(text, "RELOADING=1") ||
		 starts_with(text, "STOPPING=1"))
		unsent_ready[0] = '\0';
}

void notify_retry(const struct node *node)
{
	(void)node;
	if (unsent_ready[0] != '\0')
		notify_send("%s", unsent_ready);
}

void notify_reloading(void)
{
	struct timespec now; /* not the clock of clock_mono_ns() */

	(void)clock_gettime(CLOCK_MONOTONIC, &now);
	notify_send("RELOADING=1\nMONOTONIC_USEC=%llu\nSTATUS=Reloading the configuration",
		    now.tv_sec * 1000000ull + now.tv_nsec / 1000ull);
}

uint32_t notify_watchdog_ms(void)
{
	return watchdog_ms;
}
