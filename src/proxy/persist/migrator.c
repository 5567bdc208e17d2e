#include "persist/persist.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/net/loop.h"
#include "proxy.h"

enum {
	READ_BYTES = 64 << 10,
	IDLE_MS_MAX = 10000,
	IDLE_MAX = MIGRATIONS_PER_PROXY,
};

static struct list idle = { &idle, &idle }; /* the longest first */
static unsigned idle_count;

static void on_readable(struct ev_loop *loop, struct ev_io *io, int events)
{
	struct migrator *m = io->data;
	size_t used;
	(void)events;
	buf_reserve(&m->answer, READ_BYTES);
	ssize_t n = read(m->fd, m->answer.data + m->answer.len, READ_BYTES);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n > 0)
		m->answer.len += (size_t)n;
	m->moved_ms = proxy.mono_ms;
	enum resp_read r = RESP_READ_BAD;
	if (n > 0)
		r = resp_skipper_next(&m->skipper, m->answer.data, m->answer.len, &used);
	m->is_answered = r == RESP_READ_DONE;
	m->is_gone = r == RESP_READ_BAD;
	if (m->is_gone)
		ev_io_stop(loop, io);
	if (m->is_gone && !list_empty(&m->link))
		migrator_close(m);
}

static void on_writable(struct ev_loop *loop, struct ev_io *io, int events)
{
	struct migrator *m = io->data;
	size_t sent;
	(void)events;
	enum output_result r = output_send(&m->out, m->fd, NULL, OUTPUT_SLICE_BYTES, &sent);
	m->is_lost = r == OUTPUT_LOST;
	if (r == OUTPUT_SENT && sent > 0)
		m->moved_ms = proxy.mono_ms;
	/* If it has ended, the reader hears of it. */
	if (r != OUTPUT_SENT || output_bytes(&m->out) == 0)
		ev_io_stop(loop, io);
}

struct migrator *migrator_create(int fd, struct buf *greeting)
{
	struct migrator *m = mem_calloc(1, sizeof(*m));
	list_init(&m->link);
	m->fd = fd;
	m->greeting = *greeting;
	*greeting = (struct buf){ 0 };
	output_init(&m->out);
	buf_append(output_tail(&m->out), m->greeting.data, m->greeting.len);
	ev_io_init(&m->reader, on_readable, fd, EV_READ);
	ev_io_init(&m->writer, on_writable, fd, EV_WRITE);
	m->reader.data = m->writer.data = m;
	ev_io_start(proxy.loop, &m->reader);
	proxy_stats()->migrators++;
	return m;
}

void migrator_send(struct migrator *m)
{
	buf_clear(&m->answer);
	m->is_answered = false;
	m->moved_ms = proxy.mono_ms;
	resp_skipper_init(&m->skipper);
	ev_io_start(proxy.loop, &m->writer);
}

void migrator_close(struct migrator *m)
{
	if (!list_empty(&m->link)) {
		list_remove(&m->link);
		idle_count--;
	}
	ev_io_stop(proxy.loop, &m->writer);
	loop_unwatch(&m->reader);
	close(m->fd); /* it ends by that */
	output_fini(&m->out);
	buf_free(&m->greeting);
	buf_free(&m->answer);
	mem_free(m);
	proxy_stats()->migrators--;
}

static struct migrator *longest(void)
{
	return list_container(idle.next, struct migrator, link);
}

void migrator_keep(struct migrator *m)
{
	if (idle_count == IDLE_MAX)
		migrator_close(longest());
	buf_free(&m->answer);
	resp_skipper_init(&m->skipper);
	m->idle_ms = proxy.mono_ms;
	list_append(&idle, &m->link);
	idle_count++;
}

struct migrator *migrator_reuse(const struct buf *greeting)
{
	list_each (it, &idle) {
		struct migrator *m = list_container(it, struct migrator, link);
		if (m->greeting.len != greeting->len ||
		    memcmp(m->greeting.data, greeting->data, greeting->len) != 0)
			continue;
		list_remove(&m->link);
		idle_count--;
		m->is_reused = true;
		return m;
	}
	return NULL;
}

void migrator_cron(void)
{
	while (idle_count > 0 && proxy.mono_ms - longest()->idle_ms > IDLE_MS_MAX)
		migrator_close(longest());
}
