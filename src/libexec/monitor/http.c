/* One thread polls one libmicrohttpd daemon per listener, and samples the node between requests. */
#include "monitor-local.h"

#include <microhttpd.h>
#include <poll.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/monitor.h"

enum {
	/* Of all listeners. A further connection displaces the oldest; otherwise a probe would wait
	 * for as long as slow clients choose. */
	CONNECTIONS_MAX = 128,
	CLOSING_MAX = 32, /* per listener: displaced, but not yet closed by the library */
	IDLE_S = 5,
	REQUEST_BYTES_MAX = 32 << 10,
};

static const char *const headers[][2] = {
	{ "Allow", "GET, HEAD" },
	{ "Cache-Control", "no-store" },
	{ "Content-Security-Policy",
	  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
	  "img-src data:; frame-ancestors 'none'" },
	{ "X-Content-Type-Options", "nosniff" },
};

static struct MHD_Daemon *daemons[SETTINGS_ADDRS_MAX];
static struct pollfd waits[SETTINGS_ADDRS_MAX];
static unsigned daemon_count;
static int connection_fds[CONNECTIONS_MAX]; /* the oldest first; without displaced ones */
static unsigned connection_count;

static void forget_connection(int fd)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < connection_count; i++) {
		if (connection_fds[i] != fd)
			connection_fds[kept++] = connection_fds[i];
	}
	connection_count = kept;
}

/* The library owns the descriptor, and closes it when it sees the hang-up. */
static void displace_oldest_connection(void)
{
	const int fd = connection_fds[0];

	if (fd < MONITOR_FDS_MAX)
		(void)shutdown(fd, SHUT_RDWR);
	forget_connection(fd);
}

/* The library reports the end of a connection before it closes the descriptor. */
static void on_connection(void *arg, struct MHD_Connection *connection, void **state,
			  enum MHD_ConnectionNotificationCode event)
{
	const int fd =
		MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;

	(void)arg;
	(void)state;
	if (event == MHD_CONNECTION_NOTIFY_CLOSED) {
		forget_connection(fd);
		return;
	}
	if (connection_count == CONNECTIONS_MAX)
		displace_oldest_connection();
	connection_fds[connection_count++] = fd;
}

static enum MHD_Result send_response(struct MHD_Connection *connection, const struct response *r)
{
	struct MHD_Response *response =
		MHD_create_response_from_buffer(r->body.len, r->body.data, MHD_RESPMEM_MUST_COPY);
	enum MHD_Result result;

	if (!response)
		return MHD_NO;
	result = MHD_add_response_header(response, "Content-Type", r->content_type);
	for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]) && result == MHD_YES; i++)
		result = MHD_add_response_header(response, headers[i][0], headers[i][1]);
	if (result == MHD_YES)
		result = MHD_queue_response(connection, r->status, response);
	MHD_destroy_response(response);
	return result;
}

/* Answering at the first call makes the library skip any request body and close the connection
 * afterwards, so idle clients do not hold places. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
				  const char *method, const char *version, const char *upload,
				  size_t *upload_len, void **state)
{
	struct response response = routes_answer(method, path);
	enum MHD_Result result = send_response(connection, &response);

	(void)arg;
	(void)version;
	(void)upload;
	(void)upload_len;
	(void)state;
	buf_free(&response.body);
	return result;
}

static void add_daemon(int listener)
{
	/* Turbo mode omits shutdown(2), which the sandbox restricts. */
	struct MHD_Daemon *d =
		MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_TURBO, 0, NULL, NULL, on_request, NULL,
				 MHD_OPTION_LISTEN_SOCKET, listener, MHD_OPTION_CONNECTION_LIMIT,
				 (unsigned)(CONNECTIONS_MAX + CLOSING_MAX),
				 MHD_OPTION_NOTIFY_CONNECTION, on_connection, NULL,
				 MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_S,
				 MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)REQUEST_BYTES_MAX,
				 MHD_OPTION_END);

	if (!d)
		fatal(EX_OSERR, "libmicrohttpd cannot serve admin-port: %m");
	waits[daemon_count].fd = MHD_get_daemon_info(d, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
	waits[daemon_count].events = POLLIN;
	daemons[daemon_count++] = d;
}

void http_open(void)
{
	static struct control_message msg;

	while (daemon_count < SETTINGS_ADDRS_MAX && control_recv(STDIN_FILENO, &msg) == 1)
		add_daemon(msg.fd);
	if (daemon_count == 0)
		fatal(EX_PROTOCOL, "received no listener from the supervisor");
}

static void serve_once(uint64_t timeout_ms)
{
	for (unsigned i = 0; i < daemon_count; i++) {
		MHD_UNSIGNED_LONG_LONG due_ms;

		if (MHD_get_timeout(daemons[i], &due_ms) == MHD_YES && due_ms < timeout_ms)
			timeout_ms = due_ms;
	}
	(void)poll(waits, daemon_count, (int)timeout_ms);
	for (unsigned i = 0; i < daemon_count; i++)
		(void)MHD_run(daemons[i]);
}

void http_serve(void)
{
	for (;;) {
		const struct buf *metrics = monitor_fetch();
		uint64_t now_ms = clock_mono_ms(), next_ms = now_ms + MONITOR_SAMPLE_MS;

		if (metrics)
			report_sample(metrics);
		for (; now_ms < next_ms; now_ms = clock_mono_ms())
			serve_once(next_ms - now_ms);
	}
}
