/* Control messages, both ends. Received data is another process's: checked against one table here,
 * before anybody looks at it; descriptors of a message that is refused are closed here too.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/balance.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/handover.h"
#include "bulkhead/ipc/hotkeys.h"
#include "bulkhead/ipc/key_samples.h"
#include "bulkhead/ipc/reshard.h"

/* More than one descriptor is refused, but room for some lets us close them ourselves; the kernel
 * closes what does not fit and sets MSG_CTRUNC. */
enum { CONTROL_FDS_ROOM = 4 };

union control_ancillary {
	struct cmsghdr align;
	char bytes[CMSG_SPACE(CONTROL_FDS_ROOM * sizeof(int))];
};

enum { NO_FD, FD };

static const struct control_rule {
	uint32_t payload_min;
	bool has_fd;
} rules[CONTROL__COUNT] = {
#define CONTROL(type, payload_min, fd) [CONTROL_##type] = { payload_min, fd },
#include "bulkhead/ipc/control.def"
#undef CONTROL
};

const char *role_name(enum role role)
{
	static const char *const names[ROLE__COUNT] = {
		[ROLE_SUPERVISOR] = "supervisor", [ROLE_PROXY] = "proxy",
		[ROLE_WORKER] = "worker",         [ROLE_CTL] = "ctl",
		[ROLE_GOSSIP] = "gossip",         [ROLE_SEARCH] = "search",
	};

	BH_ASSERT(role < ROLE__COUNT);
	return names[role];
}

static void attach_fd(struct msghdr *msg, union control_ancillary *ancillary, int fd)
{
	struct cmsghdr *c;

	memset(ancillary, 0, sizeof(*ancillary));
	msg->msg_control = ancillary->bytes;
	msg->msg_controllen = CMSG_SPACE(sizeof(fd));
	c = CMSG_FIRSTHDR(msg);
	c->cmsg_level = SOL_SOCKET;
	c->cmsg_type = SCM_RIGHTS;
	c->cmsg_len = CMSG_LEN(sizeof(fd));
	memcpy(CMSG_DATA(c), &fd, sizeof(fd));
}

int control_send(int socket, uint32_t generation, enum control_type type, const void *payload,
		 size_t len, const void *tail, size_t tail_len, int fd)
{
	struct control_header head = {
		.magic = CONTROL_MAGIC,
		.type = (uint16_t)type,
		.has_fd = fd >= 0,
		.generation = generation,
	};
	struct iovec iov[3] = {
		{ &head, sizeof(head) },
		{ (void *)(uintptr_t)payload, len },
		{ (void *)(uintptr_t)tail, tail_len },
	};
	struct msghdr msg = { .msg_iov = iov, .msg_iovlen = 3 };
	union control_ancillary ancillary;

	BH_ASSERT(type > 0 && type < CONTROL__COUNT);
	BH_ASSERT(rules[type].has_fd == (fd >= 0) && len >= rules[type].payload_min);
	if (len > CONTROL_PAYLOAD_MAX || tail_len > CONTROL_PAYLOAD_MAX - len)
		return -EMSGSIZE;
	head.len = (uint32_t)(len + tail_len);
	if (fd >= 0)
		attach_fd(&msg, &ancillary, fd);
	while (sendmsg(socket, &msg, MSG_NOSIGNAL) < 0) {
		if (errno == EINTR)
			continue;
		return errno == ECONNRESET || errno == ENOTCONN ? -EPIPE : -errno;
	}
	return 0;
}

/* Moves the first descriptor of the message to *fd and closes all others. Returns how many came. */
static unsigned take_fds(struct msghdr *msg, int *fd)
{
	unsigned count = 0;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(msg); c != NULL; c = CMSG_NXTHDR(msg, c)) {
		size_t n;

		if (c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_RIGHTS)
			continue;
		n = (c->cmsg_len - CMSG_LEN(0)) / sizeof(int);
		for (size_t i = 0; i < n; i++, count++) {
			int one;

			memcpy(&one, CMSG_DATA(c) + i * sizeof(int), sizeof(one));
			if (count == 0)
				*fd = one;
			else
				close(one);
		}
	}
	return count;
}

static bool message_valid(const struct control_header *head, size_t received, unsigned fds)
{
	if (received < sizeof(*head) || head->magic != CONTROL_MAGIC)
		return false;
	if (head->type == 0 || head->type >= CONTROL__COUNT || head->has_fd > 1)
		return false;
	if (head->len != received - sizeof(*head) || head->len < rules[head->type].payload_min)
		return false;
	return fds == head->has_fd && rules[head->type].has_fd == (fds == 1);
}

unsigned control_peek(int socket)
{
	struct pollfd end = { .fd = socket };
	struct control_header head;
	struct iovec iov = { &head, sizeof(head) };
	struct msghdr msg = { .msg_iov = &iov, .msg_iovlen = 1 };

	if (poll(&end, 1, 0) == 1 && (end.revents & POLLHUP))
		return CONTROL_STOP;
	return recvmsg(socket, &msg, MSG_PEEK | MSG_DONTWAIT) == (ssize_t)sizeof(head) ? head.type
										       : 0;
}

/* ECONNRESET only says that the peer closed with unread messages of ours. The error is reported
 * once and ahead of what the peer had sent before, which must not be lost: ask again. */
int control_recv(int socket, struct control_message *out)
{
	union control_ancillary ancillary;
	struct iovec iov[2] = {
		{ &out->head, sizeof(out->head) },
		{ out->payload, sizeof(out->payload) },
	};
	struct msghdr msg = {
		.msg_iov = iov,
		.msg_iovlen = 2,
		.msg_control = ancillary.bytes,
		.msg_controllen = sizeof(ancillary.bytes),
	};
	unsigned fds;
	ssize_t n;

	out->fd = -1;
	do
		n = recvmsg(socket, &msg, MSG_CMSG_CLOEXEC);
	while (n < 0 && (errno == EINTR || errno == ECONNRESET));
	if (n < 0)
		return -errno;
	fds = take_fds(&msg, &out->fd);
	if (n == 0 && fds == 0)
		return 0;
	if ((msg.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) == 0 &&
	    message_valid(&out->head, (size_t)n, fds))
		return 1;
	if ((msg.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) == MSG_CTRUNC && fds == 0 &&
	    message_valid(&out->head, (size_t)n, 1) && out->head.type == CONTROL_TRANSFER)
		return 1;
	if (out->fd >= 0)
		close(out->fd);
	out->fd = -1;
	return -EPROTO;
}

int control_hello_send(int socket, enum role role, uint32_t slot, uint32_t generation,
		       const void *tail, size_t tail_len)
{
	struct control_hello hello = {
		.abi = BH_ABI,
		.role = (uint32_t)role,
		.slot = slot,
		.generation = generation,
		.pid = (int32_t)getpid(),
	};

	return control_send(socket, generation, CONTROL_HELLO, &hello, sizeof(hello), tail,
			    tail_len, -1);
}

void control_greet(int socket, enum role role, uint32_t slot, uint32_t generation, const void *tail,
		   size_t tail_len)
{
	int rc = control_hello_send(socket, role, slot, generation, tail, tail_len);

	if (rc < 0 && rc != -EPIPE)
		fatal(EX_OSERR,
		      "no supervisor on descriptor %d: this program is started by bulkheadd",
		      socket);
}
