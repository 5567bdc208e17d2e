/* Starts each monitor, answers its requests for metrics (ipc/monitor.h), and replaces it when it
 * exits or stops asking. A monitor reads from the network, so it is not trusted: the content of a
 * request is ignored, answers are rate-limited, and at most one is buffered. */
#include "monitor.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/monitor.h"
#include "bulkhead/ipc/spans.h"

#include "process/spawn.h"
#include "report-local.h"

enum { STABLE_MS = 10000, SILENCE_MIN_MS = 2000 };

struct monitor {
	struct supervisor *sup;
	enum monitor_mode mode;
	struct child child; /* its failures are exits in a row before STABLE_MS */
	uint64_t started_ms;
	ev_io reader, writer;
	ev_timer pause, silence;
	struct buf answer;
	size_t sent; /* of the answer */
};

static struct monitor monitors[MONITOR_MODES];

pid_t monitor_pid(enum monitor_mode mode)
{
	return monitors[mode].child.pid;
}

const char *monitor_name(enum monitor_mode mode)
{
	static const char *const names[MONITOR_MODES] = { "http", "statsd", "otlp" };

	return names[mode];
}

/* ---- the feed: reader, then writer, then pause ---- */

static void expect_request(struct monitor *m)
{
	const struct settings *s = &m->sup->node.settings;
	int period_ms = m->mode == MONITOR_STATSD ? s->statsd_interval * 1000 : MONITOR_SAMPLE_MS;
	int limit_ms = s->worker_stall_ms > SILENCE_MIN_MS ? s->worker_stall_ms : SILENCE_MIN_MS;

	m->silence.repeat = (period_ms + limit_ms) / 1000.0;
	ev_timer_again(m->sup->node.loop, &m->silence);
	ev_io_start(m->sup->node.loop, &m->reader);
}

static void on_pause(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)loop;
	(void)events;
	expect_request(w->data);
}

static void on_writable(struct ev_loop *loop, ev_io *w, int events)
{
	struct monitor *m = w->data;
	ssize_t n = send(w->fd, m->answer.data + m->sent, m->answer.len - m->sent, MSG_NOSIGNAL);

	(void)events;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n >= 0 && (m->sent += (size_t)n) < m->answer.len)
		return;
	ev_io_stop(loop, w);
	ev_timer_set(&m->pause, MONITOR_PAUSE_MS / 1000.0, 0);
	ev_timer_start(loop, &m->pause);
}

static void on_request(struct ev_loop *loop, ev_io *w, int events)
{
	struct monitor *m = w->data;
	uint32_t len = 0;
	char byte;
	ssize_t n = recv(w->fd, &byte, 1, 0);

	(void)events;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	ev_io_stop(loop, w);
	if (n <= 0)
		return; /* on_death() or on_silence() follows */
	ev_timer_again(loop, &m->silence);
	buf_clear(&m->answer);
	buf_append(&m->answer, &len, sizeof(len));
	if (m->mode == MONITOR_OTLP)
		spans_write(&m->sup->node, &m->answer);
	else
		exposition_write_samples(&m->sup->node, &m->answer);
	len = (uint32_t)(m->answer.len - sizeof(len));
	memcpy(m->answer.data, &len, sizeof(len));
	m->sent = 0;
	ev_io_start(loop, &m->writer);
}

/* ---- the process ---- */

static void on_silence(struct ev_loop *loop, ev_timer *w, int events)
{
	struct monitor *m = w->data;

	(void)events;
	log_warn("monitor (%s): no activity for %.0f s; killing it", monitor_name(m->mode),
		 w->repeat);
	ev_timer_stop(loop, w);
	child_signal(&m->child, SIGKILL);
}

static void restart_later(struct monitor *m)
{
	if (clock_mono_ms() - m->started_ms >= STABLE_MS)
		m->child.failures = 0;
	child_retry_later(m->sup, &m->child);
}

static void forget_process(struct monitor *m)
{
	struct ev_loop *loop = m->sup->node.loop;

	ev_io_stop(loop, &m->reader);
	ev_io_stop(loop, &m->writer);
	ev_timer_stop(loop, &m->pause);
	ev_timer_stop(loop, &m->silence);
	close(m->reader.fd);
	buf_free(&m->answer);
}

static void on_death(void *owner, const siginfo_t *info)
{
	struct monitor *m = owner;

	log_warn("monitor (%s): %s %d; restarting it, clients are not affected",
		 monitor_name(m->mode), info->si_code == CLD_EXITED ? "exit" : "killed by signal",
		 info->si_status);
	forget_process(m);
	restart_later(m);
}

/* Returns 0 or a negative errno. */
static int spawn(struct monitor *m, int feed)
{
	const struct settings *s = &m->sup->node.settings;
	const uint32_t listeners = m->mode == MONITOR_HTTP ? m->sup->admin_listeners : 0;
	char interval[16], format[SETTINGS_VALUE_MAX];
	const char *argv[] = { MONITOR_PROGRAM,
			       monitor_name(m->mode),
			       s->sandbox ? "sandbox" : "no-sandbox",
			       m->mode == MONITOR_HTTP ? NULL : s->statsd_address,
			       interval,
			       format,
			       s->statsd_prefix,
			       s->statsd_tags,
			       NULL };
	const char *tracer[] = { TRACER_PROGRAM, s->otlp_endpoint, s->otlp_service_name,
				 s->otlp_headers_file, NULL };
	struct helper helper = { .argv = (char *const *)(m->mode == MONITOR_OTLP ? tracer : argv),
				 .in = spawn_queue_listeners(m->sup->admin_listener, listeners),
				 .out = STDOUT_FILENO,
				 .hold = feed };
	int err;

	if (helper.in < 0)
		return helper.in;
	snprintf(interval, sizeof(interval), "%d", s->statsd_interval);
	settings_get(s, SETTING_ID_statsd_format, format);
	err = child_start(m->sup, &m->child, &helper);
	close(helper.in);
	return err;
}

/* Returns 0 or a negative errno. */
static int try_start(struct monitor *m)
{
	int feed[2], err;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, feed) != 0)
		return -errno;
	err = spawn(m, feed[1]);
	close(feed[1]);
	if (err != 0) {
		close(feed[0]);
		return err;
	}
	ev_io_set(&m->reader, feed[0], EV_READ);
	ev_io_set(&m->writer, feed[0], EV_WRITE);
	expect_request(m);
	return 0;
}

static void start(struct monitor *m)
{
	int err = try_start(m);

	m->started_ms = clock_mono_ms();
	if (err == 0) {
		log_info("monitor (%s): started pid %d", monitor_name(m->mode), (int)m->child.pid);
		return;
	}
	log_error("cannot start %s: %s; retrying",
		  m->mode == MONITOR_OTLP ? TRACER_PROGRAM : MONITOR_PROGRAM, strerror(-err));
	restart_later(m);
}

static void on_restart(void *owner)
{
	start(owner);
}

static void open_one(struct supervisor *sup, enum monitor_mode mode)
{
	struct monitor *m = &monitors[mode];

	*m = (struct monitor){ .sup = sup, .mode = mode };
	m->child = (struct child){ .owner = m,
				   .on_death = on_death,
				   .on_retry = on_restart,
				   .memory = CHILD_MEMORY_PRIVATE };
	ev_init(&m->reader, on_request);
	ev_init(&m->writer, on_writable);
	ev_init(&m->pause, on_pause);
	ev_init(&m->silence, on_silence);
	m->reader.data = m->writer.data = m->pause.data = m->silence.data = m;
	/* After a pause of the supervisor, a waiting request comes first and resets the timer. */
	ev_set_priority(&m->silence, EV_MINPRI);
	ev_now_update(sup->node.loop);
	start(m);
}

void monitor_open(struct supervisor *sup)
{
	if (sup->admin_listeners > 0)
		open_one(sup, MONITOR_HTTP);
	if (sup->node.settings.statsd_address[0] != '\0')
		open_one(sup, MONITOR_STATSD);
	if (sup->node.settings.otlp_endpoint[0] != '\0') {
		spans_open(&sup->node);
		open_one(sup, MONITOR_OTLP);
	}
}

void monitor_close(void)
{
	for (struct monitor *m = monitors; m < monitors + MONITOR_MODES; m++) {
		const bool was_running = m->child.pid != 0;

		child_stop(&m->child);
		if (was_running)
			forget_process(m);
	}
}

void monitor_restart(void)
{
	monitor_close();
	for (struct monitor *m = monitors; m < monitors + MONITOR_MODES; m++) {
		if (m->sup)
			start(m);
	}
}
