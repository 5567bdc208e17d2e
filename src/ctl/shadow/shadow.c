/*
 * `bulkheadctl shadow`: relays clients to one server, mirrors their commands to another, and
 * compares the replies (ADR 47). One thread, in which nothing blocks:
 *
 *   relay.c    client <-> primary, as bytes
 *   tap.c      requests and replies of a connection, paired into calls
 *   mirror.c   calls -> secondary
 *   judge.c    the two replies -> report.c
 */
#include "ctl-local.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/net.h"
#include "bulkhead/base/num.h"
#include "shadow/shadow-local.h"

enum { BUFFER_DEFAULT = 64 << 20, BUFFER_MIN = 64 << 10, OPEN_FILES_MAX = 1 << 20 };
enum { ANSWER_MS = 10000 };

static const char usage[] =
	"usage: bulkheadctl shadow --listen ADDRESS --primary ADDRESS --secondary ADDRESS\n"
	"                          [OPTIONS]\n"
	"\n"
	"  Relays clients to the primary, repeats their commands on the secondary, and reports\n"
	"  differing replies by command. Clients only ever see the primary's replies.\n"
	"  Writes are repeated too: start with a copy of the primary's data on the secondary.\n"
	"\n"
	"  ADDRESS           HOST:PORT, PORT (on 127.0.0.1) or /PATH\n"
	"  --ignore COMMAND  count its differences as inconclusive; may be repeated\n"
	"  --buffer SIZE     how far the secondary may fall behind; default: 64mb\n"
	"  --json            print the report as one line of JSON\n"
	"\n"
	"  SIGUSR1 prints the report. Ctrl-C closes the clients, waits for the secondary, prints\n"
	"  the report and exits; a second Ctrl-C does not wait.\n"
	"  Exit codes: 0 no differences; 1 differences; 69 primary unreachable;\n"
	"  75 cannot listen; 77 the listening address would defeat protected mode.\n";

static struct {
	struct address listen_at, primary, secondary;
	uint64_t buffer_bytes;
	bool is_json;
	unsigned interrupts;
} shadow = { .buffer_bytes = BUFFER_DEFAULT };

static void ignore(const char *command)
{
	if (!report_ignore(command))
		die_usage("too many unknown commands for --ignore");
}

static void resolve(struct address *address, const char *text)
{
	char error[ADDRESS_ERROR_MAX];

	if (!text)
		die_usage("--listen, --primary and --secondary are required");
	if (!address_resolve(address, text, error))
		die_usage("%s", error);
}

static void parse(int argc, char **argv)
{
	const char *listen_at = NULL, *primary = NULL, *secondary = NULL, *buffer = NULL;
	const struct cmdline_option options[] = {
		{ "listen", .text = &listen_at },
		{ "primary", .text = &primary },
		{ "secondary", .text = &secondary },
		{ "ignore", .take = ignore },
		{ "buffer", .text = &buffer },
		{ "json", .flag = &shadow.is_json },
		{ 0 },
	};

	parse_or_die(argc, argv, options, NULL);
	if (buffer &&
	    (!num_parse_memory(buffer, &shadow.buffer_bytes) || shadow.buffer_bytes < BUFFER_MIN))
		die_usage("--buffer takes a size of at least 64kb, not %s", buffer);
	resolve(&shadow.listen_at, listen_at);
	resolve(&shadow.primary, primary);
	resolve(&shadow.secondary, secondary);
}

static bool is_same(const struct address *a, const struct address *b)
{
	return a->len == b->len && memcmp(&a->socket, &b->socket, a->len) == 0;
}

/* The servers see the relay's address instead of the client's, so protected mode cannot keep other
 * machines out. A relay that those can reach therefore needs a server that asks for a password, or
 * that has protected mode turned off. Closes the connection. */
static void require_protection(int fd, const struct address *server)
{
	const struct sockaddr *listener = (const void *)&shadow.listen_at.socket;
	char mode[8];

	if (listener->sa_family == AF_UNIX || net_is_loopback(listener)) {
		close(fd);
		return;
	}
	struct client *c = client_adopt(fd, NULL);

	c->timeout_ms = ANSWER_MS;
	const struct buf *answer = client_call(c, "PING");
	const bool has_password = answer && reply_has_code(answer->data, answer->len, "NOAUTH");

	if (!has_password &&
	    strcmp(client_setting(c, "protected-mode", mode, sizeof(mode)), "no") != 0) {
		fprintf(stderr,
			"bulkheadctl shadow: %s asks for no password, so listening on %s would "
			"let other machines past its protected mode; set a password, or listen on "
			"127.0.0.1\n",
			server->text, shadow.listen_at.text);
		exit(EX_NOPERM);
	}
	client_close(c);
}

static void check_servers(void)
{
	char error[ADDRESS_ERROR_MAX];
	int fd = address_connect(&shadow.primary, error);

	if (fd < 0) {
		fprintf(stderr, "bulkheadctl shadow: primary %s\n", error);
		exit(EX_UNAVAILABLE);
	}
	require_protection(fd, &shadow.primary);
	fd = address_connect(&shadow.secondary, error);
	if (fd < 0)
		report_notice("secondary %s; nothing is mirrored until it is reachable", error);
	else
		require_protection(fd, &shadow.secondary);
	if (is_same(&shadow.primary, &shadow.secondary) ||
	    is_same(&shadow.listen_at, &shadow.secondary))
		die_usage("the secondary must be another server: every write would be repeated");
}

static size_t raise_open_files(void)
{
	struct rlimit limit = { 0 };

	(void)getrlimit(RLIMIT_NOFILE, &limit);
	limit.rlim_cur = limit.rlim_max < OPEN_FILES_MAX ? limit.rlim_max : OPEN_FILES_MAX;
	(void)setrlimit(RLIMIT_NOFILE, &limit);
	return limit.rlim_cur;
}

static void on_signal(struct ev_loop *loop, ev_signal *w, int events)
{
	(void)loop;
	(void)events;
	if (w->signum == SIGUSR1) {
		report_print(shadow.is_json);
	} else if (shadow.interrupts++ == 0) {
		relay_close();
		if (!mirror_is_idle())
			report_notice("waiting for the secondary; press Ctrl-C again to stop now");
	}
}

static int shadow_run(const struct control_place *place, int argc, char **argv)
{
	static const int signals[] = { SIGINT, SIGTERM, SIGUSR1 };
	static ev_signal watchers[sizeof(signals) / sizeof(signals[0])];
	int err;

	(void)place;
	parse(argc, argv);
	check_servers();
	/* The application depends on this process, so a closed terminal must not end it. */
	signal(SIGHUP, SIG_IGN);
	signal(SIGPIPE, SIG_IGN);
	keys_init();
	/* A client takes two descriptors. The mirror must not use up those. */
	mirror_init(&shadow.secondary, shadow.buffer_bytes, raise_open_files() / 3);
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++) {
		ev_signal_init(&watchers[i], on_signal, signals[i]);
		ev_signal_start(EV_DEFAULT, &watchers[i]);
	}
	err = relay_open(&shadow.listen_at, &shadow.primary, shadow.buffer_bytes);
	if (err != 0) {
		fprintf(stderr, "bulkheadctl shadow: cannot listen on %s: %s\n",
			shadow.listen_at.text, strerror(-err));
		return EX_TEMPFAIL;
	}
	report_notice("listening on %s", shadow.listen_at.text);
	while (shadow.interrupts == 0 || (shadow.interrupts == 1 && !mirror_is_idle()))
		ev_run(EV_DEFAULT, EVRUN_ONCE);
	mirror_abandon();
	return report_print(shadow.is_json) > 0;
}

const struct ctl_command shadow_command = { "shadow", usage, shadow_run };
