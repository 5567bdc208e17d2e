/* bulkhead-migrate: the connection of one MIGRATE to the server where its keys go (ADR 25).
 *
 *   proxy ── commands ──→ in → out ──→ target
 *   proxy ←── answers ─── answer ← line ←── target
 *
 * Commands are passed on as they come, whatever their size. While the target takes none its answers
 * are read, so neither side can stand still for the other. After a failure the rest of the commands
 * is read and forgotten: the proxy is told of it in the places of the answers that will not come.
 * The target has the timeout for each piece that it is sent, and for each answer, whatever it says
 * meanwhile.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/input.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/net.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/migrate.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/tls/stream.h"

enum {
	HEAD_BYTES_MAX = 32,
	SEND_BYTES = 64 << 10,
	LINE_SHORT = 32, /* of answers that no client is told: there may be many */
};

#define NOT_CONNECTED "IOERR error or timeout connecting to the client"
#define NOT_WRITTEN "IOERR error or timeout writing to target instance"
#define NOT_READ "IOERR error or timeout reading to target instance"

static struct {
	struct input in; /* from the proxy */
	struct buf out;  /* to the target */
	int target, timeout_ms;
	struct tls_session *tls; /* NULL: plain TCP */
	uint64_t since_ms;       /* when the target was to do what it has not done yet */
	const char *failure;     /* NULL: none */
	bool is_closed;          /* by the target, which is the failure */
	char line[MIGRATE_LINE_MAX];
	size_t line_len;          /* of the answer that is coming; what does not fit is left out */
	struct buf answer;        /* to the proxy */
	uint64_t count, answered; /* of this round's commands */
	bool has_answered;        /* some earlier ones */
	bool has_refused;         /* one of this round's: clients are told the first error */
} m;

static size_t fill(void *arg, void *dst, size_t n)
{
	const ssize_t got = TEMP_FAILURE_RETRY(read(MIGRATE_SOCKET_FD, dst, n));

	(void)arg;
	return got > 0 ? (size_t)got : 0;
}

/* ---- the target ------------------------------------------------------------------------------ */

/* A line of the target's is complete. All commands that a MIGRATE sends are answered by one. */
static void take_line(void)
{
	if (m.line_len == 0 || !memchr("+-:", m.line[0], 3) || m.answered == m.count) {
		m.failure = NOT_READ;
		return;
	}
	bool is_told = m.line[0] == '-' && !m.has_refused;
	m.has_refused |= is_told;
	if (!is_told && m.line_len > LINE_SHORT)
		m.line_len = LINE_SHORT;
	buf_append(&m.answer, m.line, m.line_len);
	buf_append_str(&m.answer, "\r\n");
	m.answered++;
	m.line_len = 0;
	m.since_ms = clock_mono_ms();
}

static void take_bytes(const char *p, size_t n)
{
	for (size_t i = 0; i < n && !m.failure; i++) {
		if (p[i] == '\n')
			take_line();
		else if (p[i] != '\r' && m.line_len < sizeof(m.line) - 1)
			m.line[m.line_len++] = p[i];
	}
}

/* Waits until the target takes or gives something, and takes that. */
static void await(short events, const char *failure)
{
	char bytes[4096];
	int64_t left = (int64_t)(m.since_ms + (uint64_t)m.timeout_ms - clock_mono_ms());
	int ready = left > 0 ? tls_stream_poll(m.tls, m.target, events, (int)left) : 0;

	if (ready < 0 && errno == EINTR)
		return;
	if (ready <= 0) {
		m.failure = failure;
		return;
	}
	if (!(ready & (POLLIN | POLLHUP | POLLERR)))
		return;
	ssize_t n = tls_stream_recv(m.tls, m.target, bytes, sizeof(bytes));
	if (n > 0)
		take_bytes(bytes, (size_t)n);
	else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
		m.is_closed = true;
		m.failure = failure;
	}
}

static void send_out(void)
{
	m.since_ms = clock_mono_ms();
	for (size_t at = 0; at < m.out.len && !m.failure;) {
		ssize_t n = tls_stream_send(m.tls, m.target, m.out.data + at, m.out.len - at);
		if (n >= 0)
			at += (size_t)n;
		else if (errno == EAGAIN)
			await(POLLIN | POLLOUT, NOT_WRITTEN);
		else if (errno != EINTR) {
			m.is_closed = true;
			m.failure = NOT_WRITTEN;
		}
	}
	buf_clear(&m.out);
}

/* ---- the proxy ------------------------------------------------------------------------------- */

/* The next `n` bytes of a command. */
static void pass(uint64_t n)
{
	while (n > 0) {
		size_t some = n < SEND_BYTES ? (size_t)n : SEND_BYTES;
		const uint8_t *p = input_take(&m.in, some);
		if (!p)
			exit(EX_OK); /* the proxy has given up */
		buf_append(&m.out, p, some);
		input_release(&m.in);
		n -= some;
		if (m.out.len >= SEND_BYTES)
			send_out();
	}
}

/* The number in a line such as "*3"; the line is part of a command. False: the proxy has closed. */
static bool take_head(char type, bool passes, uint64_t *ret)
{
	struct resp_head head;
	size_t len, n;
	const char *line = input_line(&m.in, HEAD_BYTES_MAX, &len);

	if (!line)
		return false;
	(void)input_held(&m.in, &n);
	if (resp_read_head(line, n, &head) != RESP_READ_DONE || head.type != type || head.is_nil)
		exit(EX_PROTOCOL); /* a shard has lost what it was about to send */
	*ret = (uint64_t)head.value;
	if (passes)
		buf_append(&m.out, line, n);
	input_release(&m.in);
	return true;
}

static void pass_command(void)
{
	uint64_t words, bytes;

	if (!take_head('*', true, &words))
		exit(EX_OK);
	for (; words > 0; words--) {
		if (!take_head('$', true, &bytes))
			exit(EX_OK);
		pass(bytes + 2);
	}
}

/* Commands and their answers. False: there are no more. */
static bool run_round(void)
{
	if (!take_head('*', false, &m.count))
		return false;
	buf_clear(&m.answer);
	m.answered = 0;
	m.has_refused = false;
	resp_write_array_head(&m.answer, m.count);
	for (uint64_t i = 0; i < m.count; i++)
		pass_command();
	send_out();
	m.since_ms = clock_mono_ms();
	while (m.answered < m.count && !m.failure)
		await(POLLIN, NOT_READ);
	if (m.is_closed && m.answered == 0 && m.has_answered)
		return false; /* it may have done so long ago: the proxy knows what to do */
	if (m.tls && tls_error(m.tls)[0])
		log_warn("MIGRATE: TLS connection failed: %s", tls_error(m.tls));
	m.has_answered |= m.answered > 0;
	for (; m.answered < m.count; m.answered++)
		resp_write_bulk_str(&m.answer, m.failure);
	return io_write_all(MIGRATE_SOCKET_FD, m.answer.data, m.answer.len) == 0;
}

/* As in Redis, any certificate from a trusted CA is accepted, whichever host it names. */
static void start_tls(void)
{
	char error[TLS_ERROR_MAX];
	struct tls_context *context =
		tls_context_from_bundle(MIGRATE_BUNDLE_FD, TLS_MODE_CLIENT, error);

	close(MIGRATE_BUNDLE_FD);
	if (context)
		m.tls = tls_stream_connect(context, m.target, NULL, m.timeout_ms, error,
					   sizeof(error));
	tls_context_destroy(context);
	if (!m.tls) {
		m.failure = NOT_CONNECTED;
		log_warn("MIGRATE: %s", error);
	}
}

int main(int argc, char **argv)
{
	struct migrate_order order;
	char why[256];
	const uint8_t *bytes;

	log_open("migrate", -1);
	signal(SIGPIPE, SIG_IGN);
	input_init(&m.in, fill, NULL);
	bytes = input_take(&m.in, sizeof(order));
	if (!bytes)
		return EX_OK;
	memcpy(&order, bytes, sizeof(order));
	input_release(&m.in);
	if (order.abi != BH_ABI)
		fatal(EX_PROTOCOL, "bulkhead-migrate" VERSION_MISMATCH);
	order.host[sizeof(order.host) - 1] = order.port[sizeof(order.port) - 1] = '\0';
	m.timeout_ms = (int)order.timeout_ms;
	m.target = net_connect(order.host, order.port, m.timeout_ms, why, sizeof(why));
	if (m.target < 0) {
		/* Redis only notices a refusal when it writes. */
		m.failure = errno == 0 || errno == ETIMEDOUT ? NOT_CONNECTED : NOT_WRITTEN;
		log_info("MIGRATE: %s", why);
	} else if (argc > 1 && strcmp(argv[1], MIGRATE_TLS_OPTION) == 0) {
		start_tls();
	}
	while (run_round())
		;
	tls_session_destroy(m.tls);
	return EX_OK;
}
