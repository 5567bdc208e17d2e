/*
 * A role that does nothing but speak the control protocol, for tests of the supervisor: installed
 * as bulkhead-worker and as bulkhead-proxy beside a bulkheadd. It logs every message to
 * $FAKE_DIR/ROLE-N.log, and a test steers it by files there:
 *
 * 	ROLE-N.exit      exit at once with the code in the file
 * 	ROLE-N.mute      say no HELLO               ROLE-N.abi       HELLO with another ABI
 * 	ROLE-N.unready   say no READY               ROLE-N.deaf      ignore STOP
 * 	ROLE-N.nack      refuse changed settings    ROLE-N.noack     do not answer CONFIG
 * 	ROLE-N.noread    do not answer PROXY_DEAD   ROLE-N.nodrain   do not drain
 * 	ROLE-N.intent    at GO: store this number as the bakery page's intent; removed then
 * 	ROLE-N.print     fingerprint of the request that "runs" when it crashes
 * 	ROLE-N.stuck     the loop stands still while the file is there
 * 	ROLE-N.spin      the loop never rests while the file is there
 * 	ROLE-N.say       one command, see say(); removed when it was read
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/crashpage.h"
#include "bulkhead/ipc/handover.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/store/arena.h"

enum { TURN_MS = 10, DEAD_MAX = 64 };

static enum role own_role;
static uint32_t own_slot, own_generation;
static struct crashpage *crashpage;
static struct proxypage *proxypage;
static struct control_message msg;
static struct reply_segment *replies;            /* of a worker */
static struct control_proxy_dead dead[DEAD_MAX]; /* not acknowledged, or not drained */
static struct {
	bool is_acked, is_drained;
} dead_state[DEAD_MAX];
static unsigned dead_count;
static bool has_go;
static uint64_t first_config;

static const char *file_name(const char *what)
{
	static char path[512];

	snprintf(path, sizeof(path), "%s/%s-%u.%s", getenv("FAKE_DIR"), role_name(own_role),
		 own_slot, what);
	return path;
}

static bool has_file(const char *what)
{
	return access(file_name(what), F_OK) == 0;
}

/* Content of a file; NULL if it is not there. */
static const char *file_text(const char *what)
{
	static char text[1024];
	int fd = open(file_name(what), O_RDONLY | O_CLOEXEC);
	ssize_t n;

	if (fd < 0)
		return NULL;
	n = read(fd, text, sizeof(text) - 1);
	close(fd);
	if (n < 0)
		return NULL;
	text[n] = '\0';
	return text;
}

__attribute__((format(printf, 1, 2))) static void note(const char *fmt, ...)
{
	char line[1024];
	va_list ap;
	int fd = open(file_name("log"), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600), n;

	n = snprintf(line, sizeof(line), "%u ", own_generation);
	va_start(ap, fmt);
	n += vsnprintf(line + n, sizeof(line) - (size_t)n - 1, fmt, ap);
	va_end(ap);
	if (n > (int)sizeof(line) - 2)
		n = (int)sizeof(line) - 2; /* the rest was cut off */
	line[n++] = '\n';
	if (write(fd, line, (size_t)n) != n)
		_exit(99);
	close(fd);
}

static void send_tail(enum control_type type, const void *p, size_t n, const char *tail)
{
	int err = control_send(PROCFD_CONTROL, own_generation, type, p, n, tail, strlen(tail), -1);

	if (err != 0)
		note("send %d failed: %s", type, strerror(-err));
}

static void describe(struct crash_request *out)
{
	const char *text = file_text("print");

	if (!text)
		return;
	out->fingerprint = strtoull(text, NULL, 16);
	out->argc = 2;
	out->client_id = 7;
	out->key_len = 3;
	memcpy(out->key, "k\n1", 3);
	strcpy(out->command, "incr");
}

/* Which descriptors this process was born with. */
static void note_descriptors(void)
{
	char text[1024] = "";
	size_t n = 0;
	DIR *d = opendir("/proc/self/fd");
	struct dirent *e;

	while ((e = readdir(d)) && n < sizeof(text) - 16) {
		if (e->d_name[0] != '.' && atoi(e->d_name) != dirfd(d))
			n += (size_t)snprintf(text + n, sizeof(text) - n, " %d", atoi(e->d_name));
	}
	closedir(d);
	note("fds%s", text);
}

static void take_segment(const struct control_segment *s)
{
	static const char *const kinds[] = { "crashpage", "clock",      "arena",
					     "shardpage", "replies",    "proxypage",
					     "requests",  "gossippage", "searchpage" };
	bool can_write = (fcntl(msg.fd, F_GETFL) & O_ACCMODE) == O_RDWR;
	bool can_reopen;
	char path[64];
	int again;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", msg.fd);
	again = open(path, O_RDWR | O_CLOEXEC);
	can_reopen = again >= 0;
	if (again >= 0)
		close(again);
	note("segment %s %u generation=%llu writable=%u dead=%u void=%llu fd=%s size=%s reopen=%d",
	     kinds[s->kind], s->index, (unsigned long long)s->generation, s->writable, s->dead,
	     (unsigned long long)s->void_from, can_write ? "rw" : "ro",
	     region_bytes(msg.fd) == (int64_t)s->bytes ? "ok" : "WRONG", can_reopen);
	if (s->kind == SEGMENT_CRASHPAGE) {
		crashpage = region_map(msg.fd, 0, s->bytes, true);
		crashpage_own(crashpage, own_generation, describe);
	}
	if (s->kind == SEGMENT_PROXYPAGE && s->writable)
		proxypage = region_map(msg.fd, 0, s->bytes, true);
	if (s->kind == SEGMENT_REPLIES && s->writable)
		replies = region_map(msg.fd, 0, s->bytes, true);
	if (s->kind == SEGMENT_REQUESTS && replies)
		reply_ring_begin(replies, s->index, s->generation);
	if (s->kind == SEGMENT_REQUESTS && s->dead && dead_count < DEAD_MAX) {
		dead[dead_count] = (struct control_proxy_dead){ .slot = s->index,
								.generation = s->generation,
								.void_from = s->void_from };
		dead_state[dead_count].is_acked = true;
		dead_state[dead_count++].is_drained = false;
	}
}

static void take_config(const struct control_config *c)
{
	struct control_config_ack ack = { .config_generation = c->config_generation,
					  .accepted = 1 };
	static char text[65536];
	ssize_t n = pread(msg.fd, text, sizeof(text) - 1, 0);

	text[n > 0 ? n : 0] = '\0';
	note("config %llu password=%d writable=%d", (unsigned long long)c->config_generation,
	     strstr(text, "requirepass") != NULL, pwrite(msg.fd, "x", 1, 0) == 1);
	if (strstr(text, "\nmaxclients = "))
		note("config maxclients=%d", atoi(strstr(text, "\nmaxclients = ") + 14));
	if (first_config == 0)
		first_config = c->config_generation;
	if (has_file("noack"))
		return;
	ack.accepted = !(has_file("nack") && c->config_generation != first_config);
	send_tail(CONTROL_CONFIG_ACK, &ack, sizeof(ack), ack.accepted ? "" : "does not suit me");
}

static void take_go(const struct control_go *go)
{
	struct control_ready ready = { .keys = 42, .bytes = 4200, .mode = go->mode };

	note("go mode=%u skip=%u died=%d", go->mode, go->skip_open, go->died_mono_ns != 0);
	has_go = true;
	if (proxypage) {
		const char *intent = file_text("intent");

		note("page magic=%d slot=%u intent=%llu", proxypage->magic == PROXYPAGE_MAGIC,
		     proxypage->slot, (unsigned long long)atomic_load(&proxypage->intent));
		unlink(file_name("intent"));
		atomic_store(&proxypage->intent, intent ? strtoull(intent, NULL, 10) : 0);
	}
	if (has_file("unready")) {
		note("unready");
		return;
	}
	crashpage_set_phase(crashpage, CRASH_PHASE_RUNNING);
	send_tail(CONTROL_READY, &ready, sizeof(ready), "");
}

static void take_message(void)
{
	const void *p = msg.payload;

	switch ((enum control_type)msg.head.type) {
	case CONTROL_CONFIG:
		take_config(p);
		break;
	case CONTROL_SEGMENT:
		take_segment(p);
		break;
	case CONTROL_BELL:
	case CONTROL_LISTENER:
		note("%s %s %u", msg.head.type == CONTROL_BELL ? "bell" : "listener",
		     role_name(((const struct control_bell *)p)->role),
		     ((const struct control_bell *)p)->index);
		break;
	case CONTROL_GO:
		take_go(p);
		break;
	case CONTROL_SHARD_STATE: {
		const struct control_shard_state *s = p;

		note("shard %u state=%u generation=%llu", s->shard, s->state,
		     (unsigned long long)s->generation);
		break;
	}
	case CONTROL_PROXY_DEAD:
		dead[dead_count] = *(const struct control_proxy_dead *)p;
		dead_state[dead_count].is_acked = dead_state[dead_count].is_drained = false;
		note("dead proxy %u generation=%llu void=%llu", dead[dead_count].slot,
		     (unsigned long long)dead[dead_count].generation,
		     (unsigned long long)dead[dead_count].void_from);
		dead_count++;
		break;
	case CONTROL_STOP:
		note("stop");
		if (has_file("deaf"))
			break;
		crashpage_set_phase(crashpage, CRASH_PHASE_DONE);
		exit(0);
	case CONTROL_RESULT:
		note("result id=%llu result=%u %.*s",
		     (unsigned long long)((const struct control_request *)p)->id,
		     ((const struct control_request *)p)->result,
		     (int)(msg.head.len - sizeof(struct control_request)),
		     (const char *)p + sizeof(struct control_request));
		break;
	case CONTROL_RELAY:
		note("relay from %u: %.*s", ((const struct control_relay *)p)->from_slot,
		     (int)(msg.head.len - sizeof(struct control_relay)),
		     (const char *)p + sizeof(struct control_relay));
		break;
	case CONTROL_QUARANTINE: {
		const struct control_quarantine *q = p;
		size_t n = msg.head.len / sizeof(*q);

		note("quarantine %zu %016llx", n,
		     n > 0 ? (unsigned long long)q[0].fingerprint : 0ull);
		break;
	}
	default:
		note("unexpected message %u", msg.head.type);
	}
	if (msg.fd >= 0)
		close(msg.fd);
}

/* Answers about dead proxies, as far as the test lets it. */
static void settle_deaths(void)
{
	for (unsigned i = 0; i < dead_count; i++) {
		if (!dead_state[i].is_acked && !has_file("noread")) {
			dead_state[i].is_acked = true;
			send_tail(CONTROL_PROXY_DEAD_ACK, &dead[i], sizeof(dead[i]), "");
		}
		if (!dead_state[i].is_drained && dead_state[i].is_acked && !has_file("nodrain")) {
			dead_state[i].is_drained = true;
			send_tail(CONTROL_RING_DRAINED, &dead[i], sizeof(dead[i]), "");
		}
	}
}

static void say(const char *command)
{
	struct control_request request = { .id = 77 };
	struct control_relay relay = { .from_slot = 99, .to_slot = UINT32_MAX };
	struct control_proxy_dead about = { 0 };
	unsigned slot, generation;

	if (strncmp(command, "set ", 4) == 0)
		send_tail(CONTROL_SETTINGS_SET, &request, sizeof(request), command + 4);
	else if (strcmp(command, "rewrite") == 0)
		send_tail(CONTROL_SETTINGS_REWRITE, &request, sizeof(request), "");
	else if (strcmp(command, "shutdown") == 0)
		send_tail(CONTROL_SHUTDOWN, &request, sizeof(request), "");
	else if (strncmp(command, "relay ", 6) == 0)
		send_tail(CONTROL_RELAY, &relay, sizeof(relay), command + 6);
	else if (sscanf(command, "flood %u", &slot) == 1) {
		static char bytes[32768];

		memset(bytes, 'x', sizeof(bytes) - 1);
		while (slot-- > 0)
			send_tail(CONTROL_RELAY, &relay, sizeof(relay), bytes);
		note("flooded");
	} else if (sscanf(command, "accuse %u %u", &slot, &generation) == 2) {
		about.slot = slot;
		about.generation = generation;
		send_tail(CONTROL_LINK_VIOLATION, &about, sizeof(about), "");
	} else if (strcmp(command, "garbage") == 0)
		(void)!write(PROCFD_CONTROL, "garbage", 7);
	else if (strcmp(command, "go") == 0)
		send_tail(CONTROL_GO, &(struct control_go){ 0 }, sizeof(struct control_go), "");
	else if (strcmp(command, "connection") == 0)
		control_send(PROCFD_CONTROL, own_generation, CONTROL_CONNECTION, NULL, 0, NULL, 0,
			     PROCFD_CONTROL);
	else if (strcmp(command, "handed-over") == 0)
		send_tail(CONTROL_HANDED_OVER, &(struct control_takeover){ 0 },
			  sizeof(struct control_takeover), "");
	else if (strcmp(command, "hangup") == 0)
		close(PROCFD_CONTROL);
	else if (strcmp(command, "exit") == 0)
		exit(0);
	else if (strcmp(command, "fatal") == 0)
		fatal(EX_OSERR, "as the test wished");
	else if (strcmp(command, "panic") == 0)
		panic("as the test wished");
	else if (strcmp(command, "done") == 0) {
		crashpage_set_phase(crashpage, CRASH_PHASE_DONE);
		exit(0);
	}
}

static void look_for_orders(void)
{
	const char *text;

	if (!has_file("say"))
		return;
	text = file_text("say");
	unlink(file_name("say"));
	if (text)
		say(text);
}

static void begin(void)
{
	struct control_hello hello = { .abi = BH_ABI + 1,
				       .role = own_role,
				       .slot = own_slot,
				       .generation = own_generation,
				       .pid = getpid() };
	const char *text = file_text("exit");

	note_descriptors();
	if (text)
		exit(atoi(text));
	if (has_file("abi"))
		send_tail(CONTROL_HELLO, &hello, sizeof(hello), "");
	else if (has_file("mute"))
		note("mute");
	else
		control_hello_send(PROCFD_CONTROL, own_role, own_slot, own_generation,
				   command_numbers(), sizeof(struct command_numbers));
}

/* Looks for the file only now and then: a look may sleep for a moment. */
static bool spins(void)
{
	static bool does_spin;
	static unsigned turns;

	if (!does_spin || ++turns % 100000 == 0)
		does_spin = has_file("spin");
	return does_spin;
}

int main(int argc, char **argv)
{
	struct pollfd pfd = { .fd = PROCFD_CONTROL, .events = POLLIN };

	version_answer(argc, argv, argv[0], arena_layout_hash());
	command_numbers_answer(argc, argv);
	if (argc != 3 || !getenv("FAKE_DIR"))
		return 98;
	own_role = strstr(argv[0], "proxy") ? ROLE_PROXY : ROLE_WORKER;
	own_slot = (uint32_t)atoi(argv[1]);
	own_generation = (uint32_t)atoi(argv[2]);
	begin();
	for (;;) {
		while (has_file("stuck"))
			usleep(TURN_MS * 1000);
		if (poll(&pfd, 1, spins() ? 0 : TURN_MS) > 0) {
			int got = control_recv(PROCFD_CONTROL, &msg);

			if (got == 1)
				take_message();
			else if (got == 0)
				return 0; /* the supervisor is gone */
			else
				pfd.fd = -1;
		}
		if (has_go) {
			crashpage_beat(crashpage);
			if (spins())
				continue;
			settle_deaths();
			look_for_orders();
		}
	}
}
