/* A socket joins the hangup set with its first blocking pop and stays, so later pops cost no system
 * call here. The set outlives the process: after a handover it still has the sockets, under the
 * same client ids. */
#include "session/session.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/consumers.h"

enum { LOG_PERIOD_MS = 60000 };

static int hangup_set = -1;

static bool watch(int fd, uint32_t events, uint64_t data)
{
	struct epoll_event event = { .events = events, .data.u64 = data };
	return epoll_ctl(hangup_set, EPOLL_CTL_ADD, fd, &event) == 0 ||
	       (errno == EEXIST && epoll_ctl(hangup_set, EPOLL_CTL_MOD, fd, &event) == 0);
}

void consumers_attach(int fd)
{
	const int always_ready = eventfd(1, EFD_CLOEXEC);
	hangup_set = fd;
	if (always_ready < 0 || !watch(always_ready, EPOLLIN, HANGUP_PROXY_LIVES))
		fatal(EX_OSERR, "cannot watch for closed connections: %s", strerror(errno));
}

static void join(struct client *c)
{
	static uint64_t next_log_ms;
	c->is_in_hangup_set = watch(c->fd, EPOLLRDHUP, c->id);
	if (c->is_in_hangup_set || proxy.mono_ms < next_log_ms)
		return;
	next_log_ms = proxy.mono_ms + LOG_PERIOD_MS;
	log_warn("cannot watch the connection of client %llu (%s), so it can lose an element that "
		 "is pushed just after it closes; raise fs.epoll.max_user_watches",
		 (unsigned long long)c->public_id, strerror(errno));
}

void consumers_note_pop(struct client *c, bool has_waited)
{
	if (!c->is_in_hangup_set)
		join(c);
	consumer_note_write(proxy.page, c->id, has_waited ? CONSUMER_WAITS : c->present_ns);
}

void consumers_note_waiting(const struct client *c)
{
	if (consumer_note_read(proxy.page, c->id) != CONSUMER_WAITS)
		consumer_note_write(proxy.page, c->id, CONSUMER_WAITS);
}

void consumers_remove(const struct client *c)
{
	if (!c->is_in_hangup_set)
		return;
	consumer_note_write(proxy.page, c->id, CONSUMER_CLOSED);
	(void)epoll_ctl(hangup_set, EPOLL_CTL_DEL, c->fd, NULL);
}
