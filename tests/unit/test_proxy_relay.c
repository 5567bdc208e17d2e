/* Messages that another proxy may send, whatever they say. The supervisor's end of the control
 * socket is this test.
 */
#include <ev.h>
#include <string.h>
#include <sys/socket.h>

#include "../../src/proxy/proxy.h"
#include "../../src/proxy/control/relay.h"
#include "../../src/proxy/feature_hooks.h"
#include "../../src/proxy/stats/stats.h"
#include "bulkhead/ipc/procfd.h"
#include "test_base.h"

/* More fillers than the socket takes, but few enough to leave room in the queue. */
enum { FROM = 1, FILLERS = 20000 };

static int supervisor;
static struct control_message msg;

static void arrive(uint64_t id, uint32_t kind, const void *bytes, size_t len)
{
	static struct control_message in;
	struct control_relay head = { .from_slot = FROM, .id = id, .kind = kind, .last = 1 };

	in.head.len = (uint32_t)(sizeof(head) + len);
	memcpy(in.payload, &head, sizeof(head));
	if (len)
		memcpy(in.payload + sizeof(head), bytes, len);
	feature_hooks_install();
	relay_message(&in);
}

/* The next message that goes out, or NULL. */
static const struct control_relay *departed(void)
{
	return control_recv(supervisor, &msg) == 1 ? (const void *)msg.payload : NULL;
}

static void start(void)
{
	while (departed())
		;
	proxy.loop = ev_default_loop(0);
	proxy.page_count = 2;
}

START_TEST(more_than_the_answer_is_not_sent)
{
	const struct control_relay *out;
	static struct client slow;
	static struct clockpage clock;
	static struct proxypage page;

	start();
	proxy.clock = &clock;
	proxy.pages[0] = proxy.pages[1] = &page;
	proxy.settings.slowlog_max_len = 1;
	slowlog_add(&slow, 1, &command_table[COMMAND_ping], 1,
		    &(struct arg){ (const uint8_t *)"ping", 4 });
	arrive(5, RELAY_SLOWLOG_LEN, NULL, 0);
	out = departed();
	ck_assert_ptr_nonnull(out);
	ck_assert_uint_eq(out->id, 5);
	ck_assert_uint_eq(out->last, 1);
	ck_assert_uint_eq(msg.head.len, sizeof(*out) + 3 * sizeof(uint64_t));
	for (int i = 0; i < 3; i++)
		arrive(5, 0x200, NULL, 0); /* RELAY_NEXT */
	ck_assert_ptr_null(departed());
}
END_TEST

/* The same when messages are copied into the queue, where the kernel does not look at addresses. */
START_TEST(nor_when_the_socket_is_full)
{
	const struct control_relay *out;
	int fillers = 0, sent = 0;

	start();
	arrive(6, RELAY_SLOWLOG_LEN, NULL, 0);
	while (fillers < FILLERS && relay_tell(FROM, RELAY_HERE, "filler", 6))
		fillers++;
	ck_assert_int_eq(fillers, FILLERS);
	arrive(6, 0x200, NULL, 0);
	arrive(7, 0x200, NULL, 0);

	out = departed();
	ck_assert_ptr_nonnull(out);
	ck_assert_uint_eq(out->id, 6);
	for (; (out = departed()) != NULL; sent++)
		ck_assert_uint_eq(out->kind, RELAY_HERE);
	ck_assert_int_lt(sent, fillers); /* the socket was full, so the rest is queued */
	for (int before = -1; sent > before;) {
		before = sent;
		ev_run(proxy.loop, EVRUN_NOWAIT);
		for (; (out = departed()) != NULL; sent++)
			ck_assert_uint_eq(out->kind, RELAY_HERE);
	}
	ck_assert_int_eq(sent, fillers);
}
END_TEST

START_TEST(unknown_kinds_are_refused)
{
	start();
	for (uint32_t kind = 0; kind < 0x400; kind++) {
		bool is_answered = kind >= RELAY_HELLO && kind < RELAY_KIND_COUNT;

		if (!is_answered)
			arrive(9, kind, "x", 1);
	}
	ck_assert_ptr_null(departed());
}
END_TEST

static void open_control(void)
{
	int pair[2], send_bytes = 128 << 10;

	BH_ASSERT(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, pair) == 0);
	BH_ASSERT(setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &send_bytes, sizeof(send_bytes)) == 0);
	if (pair[0] != PROCFD_CONTROL) {
		BH_ASSERT(pair[1] != PROCFD_CONTROL);
		BH_ASSERT(dup2(pair[0], PROCFD_CONTROL) == PROCFD_CONTROL);
	}
	supervisor = pair[1];
}

int main(void)
{
	const struct test_entry tests[] = {
		TEST(more_than_the_answer_is_not_sent),
		TEST(nor_when_the_socket_is_full),
		TEST(unknown_kinds_are_refused),
	};

	open_control();
	return RUN_TESTS("proxy/relay", tests);
}
