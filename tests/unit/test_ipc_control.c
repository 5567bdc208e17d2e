#include "bulkhead/ipc/control.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "bulkhead/ipc/limits.h"
#include "test_base.h"

static int sock[2];
static struct control_message msg;

static void open_sockets(void)
{
	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
				    sock),
			 0);
}

static void close_sockets(void)
{
	close(sock[0]);
	close(sock[1]);
}

static int open_fds(void)
{
	int n = 0;

	for (int fd = 0; fd < 256; fd++)
		n += fcntl(fd, F_GETFD) >= 0;
	return n;
}

START_TEST(test_hello)
{
	const struct control_hello *hello;

	open_sockets();
	ck_assert_int_eq(control_recv(sock[1], &msg), -EAGAIN);
	ck_assert_int_eq(control_hello_send(sock[0], ROLE_WORKER, 3, 77, NULL, 0), 0);
	ck_assert_int_eq(control_recv(sock[1], &msg), 1);
	ck_assert_uint_eq(msg.head.type, CONTROL_HELLO);
	ck_assert_uint_eq(msg.head.generation, 77);
	ck_assert_int_eq(msg.fd, -1);
	hello = control_payload(&msg, sizeof(*hello));
	ck_assert_ptr_nonnull(hello);
	ck_assert_ptr_null(control_payload(&msg, sizeof(*hello) + 1));
	ck_assert_uint_eq(hello->abi, BH_ABI);
	ck_assert_uint_eq(hello->role, ROLE_WORKER);
	ck_assert_uint_eq(hello->slot, 3);
	ck_assert_uint_eq(hello->generation, 77);
	ck_assert_int_eq(hello->pid, getpid());
	close_sockets();
}
END_TEST

START_TEST(test_descriptor_and_tail)
{
	struct control_config config = { .config_generation = 9 };
	int pipe_fds[2], base;
	char byte;

	open_sockets();
	ck_assert_int_eq(pipe(pipe_fds), 0);
	base = open_fds();
	ck_assert_int_eq(control_send(sock[0], 1, CONTROL_CONFIG, &config, sizeof(config), "tail",
				      4, pipe_fds[0]),
			 0);
	ck_assert_int_eq(control_recv(sock[1], &msg), 1);
	ck_assert_uint_eq(msg.head.len, sizeof(config) + 4);
	ck_assert_mem_eq(msg.payload, &config, sizeof(config));
	ck_assert_mem_eq(msg.payload + sizeof(config), "tail", 4);
	ck_assert_int_eq(fcntl(msg.fd, F_GETFD), FD_CLOEXEC);
	ck_assert_int_eq(write(pipe_fds[1], "x", 1), 1);
	ck_assert_int_eq(read(msg.fd, &byte, 1), 1);
	close(msg.fd);
	ck_assert_int_eq(open_fds(), base);
	close_sockets();
}
END_TEST

START_TEST(test_limits_and_full_socket)
{
	static uint8_t big[CONTROL_PAYLOAD_MAX];
	int sent = 0, got = 0, r;

	open_sockets();
	memset(big, 0x5a, sizeof(big));
	ck_assert_int_eq(control_send(sock[0], 1, CONTROL_QUARANTINE, big, sizeof(big), big, 1, -1),
			 -EMSGSIZE);
	ck_assert_int_eq(control_send(sock[0], 1, CONTROL_STOP, NULL, 0, NULL, 0, -1), 0);
	while ((r = control_send(sock[0], 1, CONTROL_QUARANTINE, big, 1, big, sizeof(big) - 1,
				 -1)) == 0)
		sent++;
	ck_assert_int_eq(r, -EAGAIN);
	ck_assert_int_ge(sent, 1);
	ck_assert_int_eq(control_recv(sock[1], &msg), 1);
	ck_assert_uint_eq(msg.head.type, CONTROL_STOP);
	ck_assert_uint_eq(msg.head.len, 0);
	while (control_recv(sock[1], &msg) == 1) {
		ck_assert_uint_eq(msg.head.len, CONTROL_PAYLOAD_MAX);
		ck_assert_mem_eq(msg.payload, big, sizeof(big));
		got++;
	}
	ck_assert_int_eq(got, sent);
	close_sockets();
}
END_TEST

START_TEST(test_peer_gone)
{
	struct control_ready ready = { .keys = 1 };

	open_sockets();
	ck_assert_int_eq(control_send(sock[0], 1, CONTROL_READY, &ready, sizeof(ready), NULL, 0,
				      -1),
			 0);
	ck_assert_int_eq(control_send(sock[1], 1, CONTROL_STOP, NULL, 0, NULL, 0, -1), 0);
	close(sock[0]); /* with our STOP unread: the kernel reports ECONNRESET ahead of READY */
	ck_assert_int_eq(control_recv(sock[1], &msg), 1);
	ck_assert_uint_eq(msg.head.type, CONTROL_READY);
	ck_assert_int_eq(control_recv(sock[1], &msg), 0);
	ck_assert_int_eq(control_recv(sock[1], &msg), 0);
	ck_assert_int_eq(control_send(sock[1], 1, CONTROL_STOP, NULL, 0, NULL, 0, -1), -EPIPE);
	close(sock[1]);
}
END_TEST

struct raw {
	struct control_header head;
	uint8_t payload[256];
};

/* Sends `bytes` of `raw` with `fds` descriptors, as a hostile role may. */
static void send_raw(const struct raw *raw, size_t bytes, int fds)
{
	union {
		struct cmsghdr align;
		char bytes[CMSG_SPACE(8 * sizeof(int))];
	} ancillary = { 0 };
	struct iovec iov = { (void *)(uintptr_t)raw, bytes };
	struct msghdr m = { .msg_iov = &iov, .msg_iovlen = 1 };

	if (fds > 0) {
		struct cmsghdr *c;

		m.msg_control = ancillary.bytes;
		m.msg_controllen = CMSG_SPACE((size_t)fds * sizeof(int));
		c = CMSG_FIRSTHDR(&m);
		c->cmsg_level = SOL_SOCKET;
		c->cmsg_type = SCM_RIGHTS;
		c->cmsg_len = CMSG_LEN((size_t)fds * sizeof(int));
		for (int i = 0; i < fds; i++)
			((int *)(void *)CMSG_DATA(c))[i] = sock[0];
	}
	ck_assert_int_eq(sendmsg(sock[0], &m, 0), (ssize_t)bytes);
}

static struct raw good(enum control_type type, size_t len, bool has_fd)
{
	return (struct raw){ .head = { .magic = CONTROL_MAGIC,
				       .type = (uint16_t)type,
				       .has_fd = has_fd,
				       .generation = 1,
				       .len = (uint32_t)len } };
}

static void expect(const struct raw *raw, size_t len, int fds, int result, int line)
{
	int base = open_fds(), r;

	send_raw(raw, sizeof(raw->head) + len, fds);
	r = control_recv(sock[1], &msg);
	ck_assert_msg(r == result, "line %d: %d instead of %d", line, r, result);
	if (r == 1 && msg.fd >= 0)
		close(msg.fd);
	else
		ck_assert_int_eq(msg.fd, -1);
	ck_assert_msg(open_fds() == base, "line %d: a descriptor leaked", line);
}

START_TEST(test_rules)
{
	const size_t segment = sizeof(struct control_segment);
	struct raw raw;

	open_sockets();
	raw = good(CONTROL_SEGMENT, segment, true);
	expect(&raw, segment, 1, 1, __LINE__);
	expect(&raw, segment, 0, -EPROTO, __LINE__); /* missing */
	expect(&raw, segment, 2, -EPROTO, __LINE__); /* surplus */
	expect(&raw, segment, 8, -EPROTO, __LINE__); /* more than fit: cut off */
	raw = good(CONTROL_SEGMENT, segment, false);
	expect(&raw, segment, 1, -EPROTO, __LINE__); /* not announced */
	expect(&raw, segment, 0, -EPROTO, __LINE__); /* announced none, but the type wants one */
	raw = good(CONTROL_STOP, 0, true);
	expect(&raw, 0, 1, -EPROTO, __LINE__); /* announced, but the type has none */
	raw = good(CONTROL_SEGMENT, segment - 1, true);
	expect(&raw, segment - 1, 1, -EPROTO, __LINE__); /* payload shorter than its struct */
	raw = good(CONTROL_STOP, 1, false);
	expect(&raw, 0, 0, -EPROTO, __LINE__); /* length is not the datagram's */
	expect(&raw, 2, 0, -EPROTO, __LINE__);
	raw = good(CONTROL_STOP, 0, false);
	expect(&raw, 0, 0, 1, __LINE__);
	raw.head.magic++;
	expect(&raw, 0, 0, -EPROTO, __LINE__);
	raw = good(CONTROL__COUNT, 0, false);
	expect(&raw, 0, 0, -EPROTO, __LINE__);
	raw = good(0, 0, false);
	expect(&raw, 0, 0, -EPROTO, __LINE__);
	raw = good(UINT16_MAX, 0, false);
	expect(&raw, 0, 0, -EPROTO, __LINE__);
	raw = good(CONTROL_STOP, 0, false);
	raw.head.has_fd = 2;
	expect(&raw, 0, 0, -EPROTO, __LINE__);
	send_raw(&raw, 3, 0);
	ck_assert_int_eq(control_recv(sock[1], &msg), -EPROTO);
	close_sockets();
}
END_TEST

START_TEST(test_too_long_a_datagram)
{
	static uint8_t bytes[sizeof(struct control_header) + CONTROL_PAYLOAD_MAX + 1];
	struct control_header head = { .magic = CONTROL_MAGIC,
				       .type = CONTROL_QUARANTINE,
				       .len = CONTROL_PAYLOAD_MAX };

	open_sockets();
	memcpy(bytes, &head, sizeof(head));
	ck_assert_int_eq(write(sock[0], bytes, sizeof(bytes)), (ssize_t)sizeof(bytes));
	ck_assert_int_eq(control_recv(sock[1], &msg), -EPROTO);
	close_sockets();
}
END_TEST

START_TEST(test_role_names)
{
	ck_assert_str_eq(role_name(ROLE_SUPERVISOR), "supervisor");
	ck_assert_str_eq(role_name(ROLE_PROXY), "proxy");
	ck_assert_str_eq(role_name(ROLE_WORKER), "worker");
	ck_assert_str_eq(role_name(ROLE_CTL), "ctl");
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_hello),
		TEST(test_descriptor_and_tail),
		TEST(test_limits_and_full_socket),
		TEST(test_peer_gone),
		TEST(test_rules),
		TEST(test_too_long_a_datagram),
		TEST(test_role_names),
	};

	return RUN_TESTS("ipc/control", tests);
}
