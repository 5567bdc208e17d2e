/* A connection has at most one request here, so maxclients limits the replies that wait. */
#include "searchd-local.h"

#include <sys/epoll.h>
#include <sys/param.h>

#include "bulkhead/base/mem.h"

struct reply {
	struct list link;
	uint64_t id;
	struct buf bytes;
	size_t at;
};

static struct link {
	struct search_link stream;
	struct list replies; /* long ones, which take turns */
	bool is_watching_output, is_full;
	uint64_t cut; /* that it has been asked for; 0: none */
} links[BH_PROXIES_MAX];

static struct links_host host;
static unsigned cutter; /* the proxy that is asked first: the last one with a request */

void links_init(const struct links_host *callbacks)
{
	host = *callbacks;
	for (struct link *l = links; l < links + BH_PROXIES_MAX; l++) {
		l->stream.fd = -1;
		list_init(&l->replies);
	}
}

static void watch(unsigned proxy, int operation, bool has_output)
{
	links[proxy].is_watching_output = links[proxy].is_full = has_output;
	searchd_watch(operation, links[proxy].stream.fd, EPOLLIN | (has_output ? EPOLLOUT : 0),
		      proxy);
}

static void free_reply(struct reply *r)
{
	list_remove(&r->link);
	buf_free(&r->bytes);
	mem_free(r);
}

static void cancel(unsigned proxy, const uint64_t *id)
{
	host.cancel(proxy, id);
	list_each_safe (it, &links[proxy].replies) {
		struct reply *r = list_container(it, struct reply, link);
		if (!id || r->id == *id)
			free_reply(r);
	}
}

static void end_cut(unsigned proxy, uint64_t cut, bool is_ok)
{
	if (cut == 0 || cut != links[proxy].cut)
		return;
	links[proxy].cut = 0;
	if (!is_ok)
		cutter = proxy + 1;
	changes_cut_done(searchd.changes, cut, is_ok);
	searchd.changes_due_ms = 0;
}

static void disconnect(unsigned proxy)
{
	if (links[proxy].stream.fd < 0)
		return;
	watch(proxy, EPOLL_CTL_DEL, false);
	search_link_close(&links[proxy].stream);
	cancel(proxy, NULL);
	host.forget_overlays(proxy, NULL);
	end_cut(proxy, links[proxy].cut, false);
}

void links_connect(unsigned proxy, int fd)
{
	disconnect(proxy);
	links[proxy].stream.fd = fd;
	watch(proxy, EPOLL_CTL_ADD, false);
}

static void take_frame(unsigned proxy, const struct search_frame *frame, struct arg payload)
{
	static const char malformed[] = "-ERR the search process cannot read the request\r\n";
	if (frame->kind == FRAME_REQUEST) {
		cutter = proxy;
		if (!host.add(proxy, frame->id, payload))
			search_link_put(&links[proxy].stream, FRAME_REPLY, frame->id, malformed,
					sizeof(malformed) - 1);
	} else if (frame->kind == FRAME_CANCEL) {
		cancel(proxy, &frame->id);
	} else if (frame->kind == FRAME_OVERLAYS) {
		host.add_overlays(proxy, frame->id, payload);
	} else if (frame->kind == FRAME_FORGET) {
		host.forget_overlays(proxy, &frame->id);
	} else {
		end_cut(proxy, frame->id, frame->kind == FRAME_CUT_DONE);
	}
}

void links_handle(unsigned proxy, uint32_t events)
{
	struct link *l = &links[proxy];
	struct search_frame frame;
	struct arg payload;
	l->is_full = false;
	if (l->stream.fd < 0 || events == EPOLLOUT)
		return;
	const enum search_link_read result = search_link_read(&l->stream);
	while (search_link_next(&l->stream, &frame, &payload))
		take_frame(proxy, &frame, payload);
	if (result == LINK_ENDED)
		disconnect(proxy);
	else if (result == LINK_HAS_MORE || (events & EPOLLHUP))
		watch(proxy, EPOLL_CTL_MOD, l->is_watching_output); /* for another event */
}

void links_reply(unsigned proxy, enum search_frame_kind kind, uint64_t id, struct buf *bytes)
{
	if (kind != FRAME_REPLY || bytes->len <= SEARCH_PART_BYTES) {
		search_link_put(&links[proxy].stream, kind, id, bytes->data, bytes->len);
		buf_free(bytes);
		return;
	}
	struct reply *r = mem_alloc(sizeof(*r));
	*r = (struct reply){ .id = id, .bytes = *bytes };
	buf_init(bytes);
	list_append(&links[proxy].replies, &r->link);
}

bool links_request_cut(uint64_t cut, unsigned keep)
{
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++) {
		struct link *l = &links[(cutter + i) % BH_PROXIES_MAX];
		if (l->stream.fd < 0 || l->cut != 0)
			continue;
		l->cut = cut;
		search_link_put(&l->stream, FRAME_CUT, cut, &keep, sizeof(keep));
		return true;
	}
	return false;
}

static void put_part(struct link *l)
{
	struct reply *r = list_container(l->replies.next, struct reply, link);
	const size_t len = MIN(r->bytes.len - r->at, SEARCH_PART_BYTES);
	const bool is_last = r->at + len == r->bytes.len;
	search_link_put(&l->stream, is_last ? FRAME_REPLY : FRAME_PART, r->id,
			r->bytes.data + r->at, len);
	r->at += len;
	list_remove(&r->link);
	if (is_last)
		free_reply(r);
	else
		list_append(&l->replies, &r->link);
}

void links_flush(void)
{
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++) {
		struct link *l = &links[i];
		if (l->stream.fd < 0 || l->is_full)
			continue;
		if (!list_empty(&l->replies) && search_link_backlog(&l->stream) < SEARCH_PART_BYTES)
			put_part(l);
		const bool has_output = !search_link_flush(&l->stream) || !list_empty(&l->replies);
		if (has_output || l->is_watching_output)
			watch(i, EPOLL_CTL_MOD, has_output);
	}
}
