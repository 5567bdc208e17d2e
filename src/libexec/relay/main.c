/* bulkhead-relay: connects each client of primary-port to the primary (ipc/relay.h, ADR 78).
 *
 *   bulkhead-relay PORT TLS-PORT MAXCLIENTS TCP-KEEPALIVE SANDBOX
 *
 * Its sandbox lets it open TCP connections. It holds no password or TLS key, and of a client's
 * bytes it examines only the first.
 */
#include <errno.h>
#include <ev.h>
#include <limits.h>
#include <sys/resource.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/relay.h"
#include "bulkhead/ipc/startup.h"
#include "bulkhead/net/loop.h"
#include "bulkhead/sandbox/sandbox.h"

#include "relay-local.h"

#define ACCEPT_PAUSE_S 0.1

enum { ACCEPTS_PER_TURN = 64, OTHER_FILES = SETTINGS_ADDRS_MAX + 16 };

static ev_io listeners[SETTINGS_ADDRS_MAX];
static unsigned listener_count;
static ev_timer accept_pause, heartbeat, deadline;

static void on_heartbeat(struct ev_loop *loop, ev_timer *timer, int events)
{
	(void)loop;
	(void)timer;
	(void)events;
	if (write(STDOUT_FILENO, "", 1) < 0 && errno != EAGAIN)
		fatal(EX_IOERR, "cannot send a heartbeat to the supervisor: %m");
}

static void start_accepting(struct ev_loop *loop, ev_timer *timer, int events)
{
	(void)timer;
	(void)events;
	for (unsigned i = 0; i < listener_count; i++)
		ev_io_start(loop, &listeners[i]);
}

static void on_connection(struct ev_loop *loop, ev_io *io, int events)
{
	(void)events;
	for (unsigned n = 0; n < ACCEPTS_PER_TURN; n++) {
		union address client = { .v6 = { 0 } };
		socklen_t len = sizeof(client);
		const int fd = accept4(io->fd, &client.any, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd < 0 && errno != EAGAIN && errno != ECONNABORTED) {
			ev_io_stop(loop, io); /* the machine is short of descriptors or memory */
			ev_timer_stop(loop, &accept_pause);
			ev_timer_set(&accept_pause, ACCEPT_PAUSE_S, 0);
			ev_timer_start(loop, &accept_pause);
		}
		if (fd < 0)
			return;
		tunnel_open(fd, &client);
	}
}

static void on_deadline(struct ev_loop *loop, ev_timer *timer, int events)
{
	(void)timer;
	(void)events;
	ev_break(loop, EVBREAK_ALL);
}

/* The loop ends with its last watcher, or at the deadline. */
static void on_term(struct ev_loop *loop, ev_signal *signal, int events)
{
	(void)events;
	ev_signal_stop(loop, signal);
	ev_timer_stop(loop, &heartbeat);
	ev_timer_stop(loop, &accept_pause);
	for (unsigned i = 0; i < listener_count; i++)
		ev_io_stop(loop, &listeners[i]);
	tunnels_end();
	ev_timer_init(&deadline, on_deadline, RELAY_STOP_MS / 1000.0, 0);
	ev_timer_start(loop, &deadline);
	ev_unref(loop);
}

static void receive_listeners(void)
{
	static struct control_message msg;
	while (listener_count < SETTINGS_ADDRS_MAX && control_recv(STDIN_FILENO, &msg) == 1) {
		ev_io *listener = &listeners[listener_count++];
		ev_io_init(listener, on_connection, msg.fd, EV_READ);
	}
	if (listener_count == 0)
		fatal(EX_PROTOCOL, "received no listener from the supervisor");
}

/* A tunnel takes two descriptors. */
static unsigned fit_file_limit(unsigned wanted)
{
	struct rlimit files;
	if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur >= 2ull * wanted + OTHER_FILES)
		return wanted;
	const unsigned allowed =
		files.rlim_cur > OTHER_FILES ? (unsigned)((files.rlim_cur - OTHER_FILES) / 2) : 0;
	log_warn("primary-port takes only %u clients; raise ulimit -n or LimitNOFILE= to %llu",
		 allowed, 2ull * wanted + OTHER_FILES);
	return allowed;
}

int main(int argc, char **argv)
{
	ev_signal term;
	log_open("relay", -1);
	if (argc != 6)
		fatal(EX_USAGE, "this program is started by bulkheadd; see primary-port");
	resolver_start();
	const struct gossippage *page = region_map(RELAY_PAGE_FD, 0, GOSSIPPAGE_BYTES, false);
	if (page == NULL)
		fatal(EX_OSERR, "cannot map the gossip page: %m");
	close(RELAY_PAGE_FD);
	struct ev_loop *loop = loop_create();
	target_init(page, startup_parse_number(argv[1], "port", UINT16_MAX),
		    startup_parse_number(argv[2], "tls-port", UINT16_MAX));
	tunnels_init(fit_file_limit(startup_parse_number(argv[3], "maxclients", INT_MAX)),
		     (int)startup_parse_number(argv[4], "tcp-keepalive", INT_MAX));
	receive_listeners();
	ev_init(&accept_pause, start_accepting);
	start_accepting(loop, NULL, 0);
	ev_timer_init(&heartbeat, on_heartbeat, 0, RELAY_HEARTBEAT_MS / 1000.0);
	ev_timer_start(loop, &heartbeat);
	ev_signal_init(&term, on_term, SIGTERM);
	ev_signal_start(loop, &term);
	if (startup_parse_number(argv[5], "sandbox", 1) != 0)
		sandbox_enter_relay();
	ev_run(loop, 0);
	return EX_OK;
}
