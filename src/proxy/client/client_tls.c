/* TLS handshakes of clients.
 *
 * A handshake costs as much CPU as a thousand requests, so its steps run in a thread
 * (handshaker.c). The event loop watches the sockets in between, and enforces the limits.
 */
#include "client/client.h"

#include <errno.h>
#include <sys/socket.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/net/linger.h"

enum {
	HANDSHAKES_MAX = HANDSHAKER_STEPS_MAX,
	TIMEOUT_MS = 10000,
	CROWDED_TIMEOUT_MS = 2000, /* without room for another */
	LOG_PERIOD_MS = 10000,
	LOGS_PER_PERIOD = 10,
};

struct handshake {
	struct accepted connection; /* its session is created when the first bytes arrive */
	struct ev_io watcher;       /* active unless the thread has the step */
	struct handshake_step step;
	struct list by_age;
	uint64_t begun_ms;
};

static struct tls_context *context;
static struct list by_age = { &by_age, &by_age };
static unsigned count;

static void on_step_done(struct handshake_step *step);

void client_tls_load(int bundle)
{
	char error[TLS_ERROR_MAX];
	struct tls_context *next = tls_context_from_bundle(bundle, TLS_MODE_SERVER, error);

	/* The bundle has been validated: memory is short, or OpenSSL's policy has changed. */
	if (!next && !context)
		fatal(EX_CONFIG, "TLS: %s", error);
	if (!next) {
		log_error("TLS: %s; the previous certificates stay in use", error);
		return;
	}
	if (!context)
		handshaker_start(on_step_done);
	tls_context_destroy(context);
	context = next;
	int64_t not_before_s;
	if (!tls_context_validity(context, &not_before_s, &proxy.tls_expiry_s))
		proxy.tls_expiry_s = 0;
	tls_context_serial(context, proxy.tls_serial, sizeof(proxy.tls_serial));
}

static void destroy(struct handshake *h)
{
	ev_io_stop(proxy.loop, &h->watcher);
	list_remove(&h->by_age);
	count--;
	mem_free(h);
}

static void report_failure(const char *peer, const char *cause)
{
	static uint64_t period_begun_ms, logged;

	if (proxy.mono_ms - period_begun_ms >= LOG_PERIOD_MS) {
		period_begun_ms = proxy.mono_ms;
		logged = 0;
	}
	logged++;
	proxy.page->tls.handshakes_failed++;
	log_at(logged <= LOGS_PER_PERIOD ? LOG_LEVEL_WARN : LOG_LEVEL_DEBUG,
	       "TLS handshake with %s failed: %s", peer, cause);
}

/* `cause` NULL: not a failure. */
static void disconnect(struct handshake *h, const char *cause)
{
	int fd = h->connection.fd;

	if (cause)
		report_failure(h->connection.peer, cause);
	tls_session_destroy(h->connection.tls);
	destroy(h);
	linger_close(fd, false); /* an alert may be on its way */
}

static void admit_plain(struct handshake *h)
{
	struct accepted connection = h->connection;

	destroy(h);
	accept_admit(&connection);
}

/* A client without TLS may connect long before it sends anything. */
static void expire(struct handshake *h, const char *cause)
{
	if (h->connection.may_be_plain && !h->connection.tls)
		admit_plain(h);
	else
		disconnect(h, cause);
}

static void complete(struct handshake *h)
{
	struct accepted connection = h->connection;

	destroy(h);
	proxy.page->tls.handshakes++;
	proxy.page->tls.handshakes_resumed += tls_is_resumed(connection.tls);
	accept_admit(&connection);
}

static void on_step_done(struct handshake_step *step)
{
	struct handshake *h = list_container(step, struct handshake, step);

	if (proxy.is_stopping)
		return;
	if (step->status == TLS_DONE) {
		complete(h);
	} else if (step->status == TLS_FAILED) {
		disconnect(h, tls_error(step->session));
	} else {
		ev_io_set(&h->watcher, h->connection.fd,
			  step->status == TLS_WANT_READ ? EV_READ : EV_WRITE);
		ev_io_start(proxy.loop, &h->watcher);
		if (clock_mono_ms() >= step->deadline_ms)
			disconnect(h, "timed out");
	}
}

static void on_ready(struct ev_loop *loop, struct ev_io *io, int events)
{
	struct handshake *h = io->data;
	struct accepted *connection = &h->connection;
	char byte;

	(void)events;
	ev_io_stop(loop, io);
	if (proxy.is_stopping)
		return;
	if (!connection->tls) {
		accept_take_origin(connection->fd, connection->peer, sizeof(connection->peer));
		ssize_t n = recv(connection->fd, &byte, 1, MSG_PEEK);

		if (n < 0 && errno == EAGAIN) {
			ev_io_start(loop, io);
			return;
		}
		if (n == 0 || (n < 0 && errno == ECONNRESET)) {
			disconnect(h, NULL); /* a TCP health check */
			return;
		}
		if (n == 1 && byte != TLS_FIRST_BYTE && connection->may_be_plain) {
			admit_plain(h);
			return;
		}
		h->step.session = connection->tls = tls_session_accept(context, connection->fd);
	}
	proxy.page->tls.budget_exhausted += handshaker_submit(&h->step);
}

void client_tls_begin(const struct accepted *connection)
{
	struct handshake *h = mem_calloc(1, sizeof(*h));

	BH_ASSERT(context != NULL);
	h->connection = *connection;
	h->begun_ms = clock_mono_ms();
	h->step.deadline_ms = h->begun_ms + TIMEOUT_MS;
	list_append(&by_age, &h->by_age);
	count++;
	ev_io_init(&h->watcher, on_ready, connection->fd, EV_READ);
	h->watcher.data = h;
	ev_io_start(proxy.loop, &h->watcher);
}

unsigned client_tls_handshakes(void)
{
	return count;
}

static struct handshake *older_than(uint64_t age_ms)
{
	struct handshake *oldest;

	if (list_empty(&by_age))
		return NULL;
	oldest = list_container(by_age.next, struct handshake, by_age);
	return oldest->begun_ms + age_ms <= proxy.mono_ms ? oldest : NULL;
}

bool client_tls_make_room(uint64_t descriptors)
{
	const uint64_t max = descriptors < HANDSHAKES_MAX ? descriptors : HANDSHAKES_MAX;
	struct handshake *oldest = count >= max ? older_than(CROWDED_TIMEOUT_MS) : NULL;

	/* A queued one waits for this process, not for its client. */
	if (oldest && ev_is_active(&oldest->watcher))
		expire(oldest, "stalled while other connections were waiting");
	return count < max;
}

void client_tls_cron(void)
{
	list_each_safe (it, &by_age) {
		struct handshake *h = list_container(it, struct handshake, by_age);

		if (h->step.deadline_ms > proxy.mono_ms)
			return;
		if (ev_is_active(&h->watcher))
			expire(h, "timed out");
	}
}
