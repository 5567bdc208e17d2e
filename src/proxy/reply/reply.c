/* Replies that the proxy writes itself. They go to the output buffer, or into the FIFO of pending
 * replies if earlier requests are unanswered. */
#include "reply/reply.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/resp/writer.h"
#include "memory/memory.h"
#include "stats/stats.h"

/* Up to here a slab block is copied: a client that does not read would keep it from requests. */
enum { SLAB_COPY_MAX = 8 << 20 };

void client_wrote(struct client *c)
{
	if (c->flags & (CLIENT_DIRTY | CLIENT_CLOSING))
		return;
	c->flags |= CLIENT_DIRTY;
	list_append(&proxy.dirty, &c->dirty);
}

struct buf *client_reply(struct client *c)
{
	if (c->capture)
		return c->capture;
	if (!c->first && !c->is_muted && !(c->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP_THIS)))
		return output_tail(&c->out);
	struct pending *p = pending_create(c, NULL, 1);
	return &p->reply;
}

void client_reply_end(struct client *c)
{
	if (c->capture)
		return;
	if (!c->first) {
		client_wrote(c);
		return;
	}
	BH_ASSERT(c->last && c->last->state == PENDING_OPEN);
	pending_finish(c->last);
}

/* The memory of a long argument, which now is the caller's; NULL if `a` is not one. */
static void *take_big(struct client *c, const struct arg *a)
{
	for (size_t i = 0; i < c->parser.big_count; i++) {
		struct resp_big *big = &c->parser.bigs[i];
		if (big->memory != a->ptr || (a->len <= SLAB_COPY_MAX && slab_unit_of(a->ptr)))
			continue;
		void *memory = big->memory;
		big->memory = NULL;
		return memory;
	}
	return NULL;
}

void client_reply_arg(struct client *c, const struct arg *a)
{
	struct buf *out = client_reply(c);
	char *memory = c->capture ? NULL : take_big(c, a);
	if (!memory) {
		resp_write_bulk(out, a->ptr, a->len);
		client_reply_end(c);
		return;
	}
	_Static_assert(RESP_BIG_TAIL == 2, "CR LF");
	memcpy(memory + a->len, "\r\n", RESP_BIG_TAIL);
	buf_printf(out, "$%u\r\n", a->len);
	struct chunk *bytes = chunk_mapped(memory, a->len + RESP_BIG_TAIL);
	if (c->first)
		c->last->big = bytes;
	else
		output_add(&c->out, bytes);
	client_reply_end(c);
}

void client_reply_buf(struct client *c, struct buf *reply)
{
	struct buf *out = client_reply(c);
	if (reply->len >= OUTPUT_TAIL_BYTES && out == &c->out.tail)
		output_add(&c->out, chunk_bytes(reply));
	else
		buf_append(out, reply->data, reply->len);
	client_reply_end(c);
}

void client_error(struct client *c, const char *text)
{
	if (!c->first && !c->capture) /* else it is looked at in its turn */
		outage_note_error(c, NULL, text, strlen(text));
	resp_write_error(client_reply(c), text);
	client_reply_end(c);
	stats_count_error(text, strlen(text));
}

void client_errorf(struct client *c, const char *fmt, ...)
{
	char text[1024];
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	client_error(c, text);
}

void reply_wrong_subcommand(struct client *c, const char *container, const struct arg *sub)
{
	client_errorf(
		c, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
		ARG_ECHO(sub), container);
}

void reply_ok(struct client *c)
{
	resp_write_ok(client_reply(c));
	client_reply_end(c);
}

void reply_int(struct client *c, int64_t v)
{
	resp_write_int(client_reply(c), v);
	client_reply_end(c);
}
