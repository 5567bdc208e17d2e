#include "bulkhead/ipc/search_link.h"

#include <errno.h>
#include <unistd.h>

enum { READ_BYTES = 128 << 10, KEPT_BYTES = 512 << 10 };

static void reset(struct buf *b, size_t *at)
{
	buf_trim(b, KEPT_BYTES);
	b->len = *at = 0;
}

void search_link_close(struct search_link *l)
{
	if (l->fd >= 0)
		close(l->fd);
	buf_free(&l->in);
	buf_free(&l->out);
	*l = (struct search_link){ .fd = -1 };
}

void search_link_put(struct search_link *l, enum search_frame_kind kind, uint64_t id,
		     const void *payload, size_t len)
{
	const struct search_frame frame = { kind, (uint32_t)len, id };

	if (l->out_at > search_link_backlog(l)) {
		buf_consume(&l->out, l->out_at);
		l->out_at = 0;
	}
	buf_append(&l->out, &frame, sizeof(frame));
	buf_append(&l->out, payload, len);
}

bool search_link_flush(struct search_link *l)
{
	if (search_link_backlog(l) == 0)
		return true;
	const ssize_t n = write(l->fd, l->out.data + l->out_at, search_link_backlog(l));

	l->out_at += n > 0 ? (size_t)n : 0;
	if (search_link_backlog(l) > 0)
		return false;
	reset(&l->out, &l->out_at);
	return true;
}

enum search_link_read search_link_read(struct search_link *l)
{
	if (l->in_at > 0)
		buf_consume(&l->in, l->in_at);
	l->in_at = 0;
	if (l->in.len > sizeof(struct search_frame) + SEARCH_REQUEST_BYTES_MAX)
		return LINK_ENDED;
	buf_reserve(&l->in, READ_BYTES);
	const ssize_t n = read(l->fd, l->in.data + l->in.len, READ_BYTES);

	if (n <= 0)
		return n < 0 && errno == EAGAIN ? LINK_DRAINED : LINK_ENDED;
	l->in.len += (size_t)n;
	return n == READ_BYTES ? LINK_HAS_MORE : LINK_DRAINED;
}

bool search_link_next(struct search_link *l, struct search_frame *ret, struct arg *ret_payload)
{
	const size_t left = l->in.len - l->in_at;
	struct search_frame frame;

	if (left == 0)
		reset(&l->in, &l->in_at);
	if (left < sizeof(frame))
		return false;
	memcpy(&frame, l->in.data + l->in_at, sizeof(frame));
	if (left - sizeof(frame) < frame.len)
		return false;
	*ret = frame;
	*ret_payload = (struct arg){ (uint8_t *)l->in.data + l->in_at + sizeof(frame), frame.len };
	l->in_at += sizeof(frame) + frame.len;
	return true;
}
