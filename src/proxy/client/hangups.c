/* A suspended client is not read, so its end of file stays behind its unread commands. poll(2)
 * reports it all the same; libev cannot. */
#include "client/client.h"

#include <poll.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "session/session.h"

enum { INTERVAL_MIN_MS = 10 };

static bool is_unread(const struct client *c)
{
	return !ev_is_active(&c->reader) && !(c->flags & (CLIENT_HUNG_UP | CLIENT_FROZEN));
}

static void poll_clients(const uint64_t *ids, size_t n)
{
	struct pollfd *sockets = mem_alloc(n * sizeof(*sockets));

	for (size_t i = 0; i < n; i++)
		sockets[i] = (struct pollfd){ .fd = client_find(ids[i])->fd, .events = POLLRDHUP };
	(void)poll(sockets, n, 0);
	for (size_t i = 0; i < n; i++) {
		struct client *c = sockets[i].revents != 0 ? client_find(ids[i]) : NULL;

		if (c && c->wait == WAIT_PAUSED)
			client_end(c); /* as in Redis, its command does not run after the pause */
		if (c)
			client_note_hangup(c);
	}
	mem_free(sockets);
}

void hangups_find(void)
{
	static uint64_t last_ms;
	struct buf ids = { 0 };

	if (proxy.mono_ms - last_ms < INTERVAL_MIN_MS)
		return;
	last_ms = proxy.mono_ms;
	list_each (it, &proxy.clients) {
		const struct client *c = list_container(it, struct client, all);

		if (is_unread(c))
			buf_append(&ids, &c->id, sizeof(c->id));
	}
	if (ids.len > 0)
		poll_clients((const void *)ids.data, ids.len / sizeof(uint64_t));
	buf_free(&ids);
}
