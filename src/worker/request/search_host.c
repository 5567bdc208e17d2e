#include "request/request.h"

#include <errno.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/net/loop.h"

enum {
	READ_BYTES = 64 << 10,
	KEEP_BYTES = 512 << 10, /* of an empty buffer */
	/* A reader that ignores so many cuts has lost its session. */
	UNREAD_CUTS_MAX = 4,
};

static struct {
	struct ev_io io;
	bool is_connected;
	int next_fd; /* a new socket that waits for the end of the transaction; 0: none */
	struct buf in, out;
	size_t sent;
	unsigned unread_cuts;
} channel;

static void disconnect(void)
{
	if (!channel.is_connected)
		return;
	loop_unwatch(&channel.io);
	close(channel.io.fd);
	channel.is_connected = false;
	channel.sent = channel.unread_cuts = 0;
	buf_free(&channel.in);
	buf_free(&channel.out);
	changes_source_disconnect();
}

/* No request is read while an answer is unsent. After an error, the next read finds the end. */
static void send_answers(struct worker *w)
{
	struct buf *out = &channel.out;
	if (out->len == 0)
		return;
	const ssize_t n = write(channel.io.fd, out->data + channel.sent, out->len - channel.sent);
	channel.sent += n > 0 ? (size_t)n : 0;
	if (channel.sent == out->len || (n < 0 && (errno == EPIPE || errno == ECONNRESET))) {
		buf_drain(out, out->len, KEEP_BYTES);
		channel.sent = channel.unread_cuts = 0;
	}
	const int events = out->len > 0 ? EV_WRITE : EV_READ;
	if (!(channel.io.events & events)) {
		ev_io_stop(w->loop, &channel.io);
		ev_io_set(&channel.io, channel.io.fd, events);
		ev_io_start(w->loop, &channel.io);
	}
}

static void receive(void)
{
	buf_reserve(&channel.in, READ_BYTES);
	const ssize_t n = read(channel.io.fd, channel.in.data + channel.in.len, READ_BYTES);
	if (n > 0)
		channel.in.len += (size_t)n;
	else if (n == 0 || (errno != EAGAIN && errno != EINTR))
		disconnect();
}

static void on_channel(struct ev_loop *loop, struct ev_io *io, int events)
{
	struct worker *w = io->data;
	(void)loop;
	if (w->running != NULL || w->shard.tx.is_open)
		return; /* a slow script polls the loop for signals; the event comes again */
	send_answers(w);
	if (events & EV_READ)
		receive();
	while (channel.out.len == 0) {
		const int64_t used = changes_source_serve(&channel.in, &channel.out);
		if (used < 0) {
			log_error("shard %u: malformed message from the search process; restart it",
				  w->index);
			disconnect();
		}
		if (used <= 0)
			return;
		buf_drain(&channel.in, (size_t)used, KEEP_BYTES);
		crashpage_beat(w->crash);
		send_answers(w);
	}
}

/* If an answer is unsent, on_channel() goes on, and then serves the requests that have waited. */
static void cut(void *worker, uint64_t number, unsigned keep)
{
	struct worker *w = worker;
	const bool is_sending = channel.out.len > 0;
	if (is_sending && ++channel.unread_cuts > UNREAD_CUTS_MAX)
		w->page->search.session = 0;
	changes_source_cut(number, keep, &channel.out);
	if (!is_sending)
		send_answers(w);
}

static void announce(struct worker *w, bool is_tick)
{
	const bool is_sending = channel.out.len > 0;
	changes_source_turn(is_tick, &channel.out);
	if (!is_sending)
		send_answers(w);
}

void search_host_start(struct worker *w)
{
	changes_source_start(&w->shard, w->shards);
	index_commands_install(&w->settings);
	search_places_install();
	w->host.cut_changes = cut;
}

void search_host_connect(int fd)
{
	if (channel.next_fd != 0)
		close(channel.next_fd);
	channel.next_fd = fd;
}

void search_host_turn(struct worker *w)
{
	if (channel.next_fd != 0) {
		disconnect();
		ev_io_init(&channel.io, on_channel, channel.next_fd, EV_READ);
		channel.io.data = w;
		ev_io_start(w->loop, &channel.io);
		channel.is_connected = true;
		channel.next_fd = 0;
	}
	if (channel.is_connected)
		announce(w, false);
}

void search_host_tick(struct worker *w)
{
	if (!w->shard.tx.is_open)
		announce(w, true);
	if (w->running == NULL && !w->shard.tx.is_open)
		search_places_forget();
}
