/* What one supervisor leaves for the next: facts as words, what fits and what does not, and the
 * descriptors that the service manager hands back. */
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "test_base.h"

#include "bulkhead/supervisor/fdstore.h"
#include "../../src/supervisor/shm/nodepage.h"
#include "bulkhead/supervisor/notify.h"

#define LAYOUT 0x1234567890abcdefull

START_TEST(test_a_process_is_one_word)
{
	for (unsigned bits = 0; bits < 24; bits++) {
		struct node_process p = { .generation = bits & 1 ? UINT32_MAX : 7,
					  .start = { .mode = (enum start_mode)(bits / 8),
						     .skip_open = bits & 2 },
					  .was_granted = bits & 4,
					  .was_ready = bits & 1 };
		struct node_process q = nodepage_unpack(nodepage_pack(p));

		ck_assert_uint_eq(q.generation, p.generation);
		ck_assert_int_eq(q.start.mode, p.start.mode);
		ck_assert(q.start.skip_open == p.start.skip_open);
		ck_assert(q.was_granted == p.was_granted && q.was_ready == p.was_ready);
	}
	/* A page that nobody has written: never started, nothing there. */
	ck_assert_int_eq(nodepage_unpack(0).start.mode, START_FRESH);
	ck_assert(!nodepage_unpack(0).was_granted);
}
END_TEST

static struct nodepage good_page(void)
{
	return (struct nodepage){ .magic = NODEPAGE_MAGIC,
				  .abi = BH_ABI,
				  .layout_hash = LAYOUT,
				  .shape = { .shards = 4,
					     .proxies = 2,
					     .arena_bytes = 64ull << 30,
					     .ring_bytes = 1 << 20 } };
}

static void assert_refused(const struct nodepage *page, struct node_shape wanted, const char *why)
{
	char reason[512] = "(taken)";

	ck_assert(nodepage_refuses(page, &wanted, LAYOUT, reason, sizeof(reason)));
	ck_assert_msg(strstr(reason, why), "'%s' does not say '%s'", reason, why);
}

START_TEST(test_what_fits)
{
	struct nodepage page = good_page();
	struct node_shape same = page.shape, wanted = same;
	char reason[512] = "";

	ck_assert(!nodepage_refuses(&page, &wanted, LAYOUT, reason, sizeof(reason)));
	wanted.proxies = 16;
	ck_assert(!nodepage_refuses(&page, &wanted, LAYOUT, reason, sizeof(reason)));
	ck_assert_str_eq(reason, "");
	wanted.proxies = 1;
	assert_refused(&page, wanted, "proxies is 1, but the node in memory has 2");
	wanted = same;
	wanted.shards = 5;
	assert_refused(&page, wanted, "shards is 5, but the data in memory was created with 4");
	wanted = same;
	wanted.arena_bytes = 65ull << 30;
	assert_refused(&page, wanted, "arena-gib is 65");
	wanted = same;
	wanted.ring_bytes = 2 << 20;
	assert_refused(&page, wanted, "ring-bytes is 2097152");

	page.abi++;
	assert_refused(&page, same, "another version");
	page = good_page();
	page.layout_hash++;
	assert_refused(&page, same, "another version");
	page = good_page();
	page.magic = 0;
	assert_refused(&page, same, "corrupt");
	page = good_page();
	page.shape.shards = BH_SHARDS_MAX + 1;
	assert_refused(&page, same, "corrupt");
	page = good_page();
	page.shape.proxies = 0;
	assert_refused(&page, same, "corrupt");
}
END_TEST

/* ---- descriptors ---- */

#define LISTEN_FIRST 3

/* Puts the two ends of a pipe where a service manager would. */
static void hand_back(const char *names)
{
	char number[16];
	int ends[2];

	ck_assert_int_eq(pipe(ends), 0);
	ends[0] = fcntl(ends[0], F_DUPFD, 100);
	ends[1] = fcntl(ends[1], F_DUPFD, 100);
	ck_assert_int_eq(dup2(ends[0], LISTEN_FIRST), LISTEN_FIRST);
	ck_assert_int_eq(dup2(ends[1], LISTEN_FIRST + 1), LISTEN_FIRST + 1);
	snprintf(number, sizeof(number), "%d", (int)getpid());
	setenv("LISTEN_PID", number, 1);
	setenv("LISTEN_FDS", "2", 1);
	if (names)
		setenv("LISTEN_FDNAMES", names, 1);
	else
		unsetenv("LISTEN_FDNAMES");
}

START_TEST(test_commands_may_only_be_appended)
{
	struct nodepage page = good_page();
	char reason[512];

	page.commands = *command_numbers();
	page.commands.count--;
	ck_assert(!nodepage_refuses(&page, &page.shape, LAYOUT, reason, sizeof(reason)));
	page.commands.count += 2;
	assert_refused(&page, page.shape, "unknown to this version");
	page.commands = *command_numbers();
	page.commands.fingerprint[COMMAND_lrange] = page.commands.fingerprint[COMMAND_lpushx];
	assert_refused(&page, page.shape, "(lrange)");
}
END_TEST

START_TEST(test_descriptors_come_back_by_name)
{
	hand_back("arena-0:node");
	fdstore_open();
	ck_assert_ptr_null(getenv("LISTEN_FDS"));
	ck_assert_ptr_null(getenv("LISTEN_PID"));
	ck_assert_ptr_null(getenv("LISTEN_FDNAMES"));
	ck_assert(fcntl(LISTEN_FIRST, F_GETFD) & FD_CLOEXEC);
	ck_assert(fdstore_has("node") && fdstore_has("arena-0"));
	ck_assert(!fdstore_has("nod") && !fdstore_has("") && !fdstore_has("arena-0:node"));
	ck_assert_int_eq(fdstore_take("node"), LISTEN_FIRST + 1);
	ck_assert_int_eq(fdstore_take("node"), -1);
	ck_assert(!fdstore_has("node"));
	(void)fdstore_discard(false);
	ck_assert_int_eq(fcntl(LISTEN_FIRST, F_GETFD), -1);
	ck_assert_int_ge(fcntl(LISTEN_FIRST + 1, F_GETFD), 0);
	ck_assert(!fdstore_has("arena-0"));
}
END_TEST

START_TEST(test_descriptors_for_others_are_left_alone)
{
	hand_back("a:b");
	setenv("LISTEN_PID", "1", 1);
	fdstore_open();
	ck_assert(!fdstore_has("a") && !fdstore_has("b"));
	(void)fdstore_discard(false);
	ck_assert_int_ge(fcntl(LISTEN_FIRST, F_GETFD), 0);
	ck_assert_ptr_null(getenv("LISTEN_FDS"));
}
END_TEST

START_TEST(test_fewer_names_than_descriptors)
{
	hand_back("only");
	fdstore_open();
	ck_assert_int_eq(fdstore_take("only"), LISTEN_FIRST);
	ck_assert(!fdstore_has("only"));
	(void)fdstore_discard(false);
	ck_assert_int_eq(fcntl(LISTEN_FIRST + 1, F_GETFD), -1);
	hand_back(NULL);
	fdstore_open();
	ck_assert_int_eq(fdstore_take("stored"), -1);
	(void)fdstore_discard(false);
}
END_TEST

/* ---- a service manager ---- */

static int manager;

static void open_manager(void)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	char path[64];

	manager = socket(AF_UNIX, SOCK_DGRAM, 0);
	snprintf(path, sizeof(path), "@bulkhead-test-%d", (int)getpid());
	snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "%s", path + 1);
	ck_assert_int_eq(bind(manager, (struct sockaddr *)&address,
			      (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path))),
			 0);
	setenv("NOTIFY_SOCKET", path, 1);
	notify_open();
}

/* The next message; the descriptor that came with it, or -1. */
static int hear(char text[256])
{
	struct iovec part = { .iov_base = text, .iov_len = 255 };
	char control[CMSG_SPACE(sizeof(int))];
	struct msghdr msg = { .msg_iov = &part,
			      .msg_iovlen = 1,
			      .msg_control = control,
			      .msg_controllen = sizeof(control) };
	ssize_t n = recvmsg(manager, &msg, MSG_DONTWAIT);
	struct cmsghdr *c = CMSG_FIRSTHDR(&msg);
	int fd = -1;

	ck_assert_int_ge(n, 0);
	text[n] = '\0';
	if (c)
		memcpy(&fd, CMSG_DATA(c), sizeof(fd));
	return fd;
}

START_TEST(test_messages_to_the_store)
{
	char text[256];
	int ends[2], got, err;

	hand_back("twice:other"); /* first: it takes the lowest numbers */
	fdstore_open();
	ck_assert_int_eq(pipe(ends), 0);
	ck_assert_int_eq(fdstore_put("x", ends[0], false), 0); /* nobody is there */
	open_manager();
	ck_assert_int_eq(fdstore_put("arena-0", ends[0], true), 0);
	got = hear(text);
	ck_assert_str_eq(text, "FDSTORE=1\nFDPOLL=0\nFDNAME=arena-0");
	ck_assert_int_eq(write(ends[1], "!", 1), 1);
	ck_assert(read(got, text, 1) == 1 && text[0] == '!');
	/* What came back under the name and is of no use gives way. */
	ck_assert_int_eq(fdstore_put("twice", ends[0], true), 0);
	ck_assert_int_eq(hear(text), -1);
	ck_assert_str_eq(text, "FDSTOREREMOVE=1\nFDNAME=twice");
	ck_assert_int_ge(hear(text), 0);
	(void)fdstore_discard(false);
	ck_assert_int_eq(hear(text), -1);
	ck_assert_str_eq(text, "FDSTOREREMOVE=1\nFDNAME=other");
	/* A manager that does not read is not waited for. */
	do {
		err = fdstore_remove("y", false);
	} while (err == 0);
	ck_assert_int_eq(err, -EAGAIN);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_a_process_is_one_word),
		TEST(test_what_fits),
		TEST(test_commands_may_only_be_appended),
		TEST(test_descriptors_come_back_by_name),
		TEST(test_descriptors_for_others_are_left_alone),
		TEST(test_fewer_names_than_descriptors),
		TEST(test_messages_to_the_store),
	};

	return RUN_TESTS("supervisor_nodepage", tests);
}
