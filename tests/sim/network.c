/* Sockets as TCP under TLS shows them: ordered bytes that may be late, stall or end anywhere. Lost,
 * duplicated and reordered packets appear as delay, corrupted ones as a reset. */
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "sim.h"

enum { THROTTLED_US_PER_BYTE = 50, TLS_RECORD_BYTES = 16 << 10 };

struct segment {
	uint64_t at_us, len;
};

uint64_t pipe_write(struct pipe *p, struct slice bytes, uint64_t delay_us)
{
	struct segment segment = { sim.now_us + delay_us, bytes.len };
	lower(&segment.len, sim.pipe_bytes - p->bytes.len);
	if (segment.len == 0)
		return 0;
	if (segment.at_us < p->last_us)
		segment.at_us = p->last_us;
	if (p->bytes.len == 0)
		p->next_us = segment.at_us;
	p->last_us = segment.at_us;
	buf_append(&p->bytes, bytes.ptr, segment.len);
	buf_append(&p->segments, &segment, sizeof(segment));
	sim.trace = (sim.trace + segment.at_us) * 31 + hash_xxh3(bytes.ptr, segment.len);
	return segment.len;
}

void pipe_read(struct pipe *p, struct buf *out)
{
	struct segment *first = (void *)p->segments.data;
	uint64_t len = 0, limit = sim.fragments && one_in(4) ? 1 + below(16) : p->bytes.len;
	lower(&limit, p->bytes.len);
	while (len < limit && first->at_us <= sim.now_us) {
		uint64_t part = first->len < limit - len ? first->len : limit - len;
		len += part;
		first->len -= part;
		if (first->len == 0)
			buf_consume(&p->segments, sizeof(*first));
		p->next_us = first->at_us;
	}
	buf_append(out, p->bytes.data, len);
	buf_consume(&p->bytes, len);
}

void pipe_clear(struct pipe *p)
{
	buf_free(&p->bytes);
	buf_free(&p->segments);
	p->last_us = 0;
}

static struct socket *socket_create(struct node *n, struct mesh_stream *stream, unsigned remote)
{
	struct socket *s = mem_calloc(1, sizeof(*s));
	*s = (struct socket){ .node = n, .stream = stream, .remote = remote };
	if (n != NULL)
		n->socket[n->sockets++] = s;
	return s;
}

static void wake(const struct socket *s, uint64_t at_us)
{
	if (s != NULL && s->node != NULL)
		lower(&s->node->due_us, at_us);
}

void network_cut(struct node *x, struct node *y)
{
	x->blocked_until_us[y->index] = y->blocked_until_us[x->index] = NEVER;
}

void socket_close(struct socket *s, const char *cause)
{
	struct node *n = s->node;
	if (n != NULL) {
		unsigned i = 0;
		while (n->socket[i] != s)
			i++;
		n->socket[i] = n->socket[--n->sockets];
		if (n->mesh != NULL)
			mesh_close(n->mesh, s->stream, cause);
		n->step_us = sim.now_us;
	}
	if (s->other != NULL)
		s->other->other = NULL;
	wake(s->other, sim.now_us);
	pipe_clear(&s->in);
	mem_free(s);
}

static bool accept_from(struct node *to, struct socket *s, unsigned from)
{
	struct mesh_stream *stream = to->mesh != NULL ? mesh_accept(to->mesh, "inbound") : NULL;
	if (stream == NULL)
		return false;
	s->other = socket_create(to, stream, from);
	s->other->other = s;
	to->step_us = to->due_us = sim.now_us;
	return true;
}

struct socket *socket_open_raw(struct node *to)
{
	struct socket *s = socket_create(NULL, NULL, to->index);
	(void)accept_from(to, s, to->index);
	return s;
}

/* The receiver gets each TLS record once its last byte has crossed the link. */
uint64_t pipe_write_at(struct pipe *p, struct slice bytes, uint64_t delay_us, uint64_t bytes_per_s)
{
	if (bytes_per_s == 0)
		return pipe_write(p, bytes, delay_us);
	struct wire rest = wire_of(bytes);
	while (rest.left > 0 && p->bytes.len < sim.pipe_bytes) {
		uint64_t len = TLS_RECORD_BYTES;
		lower(&len, rest.left);
		lower(&len, sim.pipe_bytes - p->bytes.len);
		if (p->last_us > sim.now_us + delay_us)
			delay_us = p->last_us - sim.now_us;
		(void)pipe_write(p, wire_take(&rest, len), delay_us + len * SECOND / bytes_per_s);
	}
	return bytes.len - rest.left;
}

uint64_t socket_write(struct socket *s, struct slice bytes)
{
	if (s->other == NULL)
		return bytes.len;
	struct pipe *p = &s->other->in;
	uint64_t delay_us = sim.latency_us;
	if (s->node != NULL && sim.now_us < s->node->delayed_until_us)
		delay_us += MS << below(10);
	if (s->node != NULL && sim.now_us < s->node->throttled_until_us)
		delay_us += (p->bytes.len + bytes.len) * THROTTLED_US_PER_BYTE;
	lower(&delay_us, SECOND);
	uint64_t written = pipe_write_at(p, bytes, delay_us, sim.bytes_per_s);
	if (written > 0)
		wake(s->other, p->next_us);
	return written;
}

static uint64_t later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t next_event_us(const struct socket *s)
{
	const struct node *remote = &sim.node[s->remote];
	uint64_t open_us = remote->blocked_until_us[s->node->index];
	if (s->connect_us != 0)
		return later(later(s->connect_us, remote->mesh != NULL ? remote->resume_us : 0),
			     later(open_us, s->node->blocked_until_us[s->remote]));
	if ((s->in.bytes.len == 0 && s->other != NULL) || s->is_half_open ||
	    !mesh_wants_input(s->stream))
		return NEVER;
	return later(open_us, s->in.next_us);
}

static void handle_event(struct socket *s)
{
	static struct buf arrived;
	if (s->connect_us != 0) {
		s->connect_us = 0;
		if (accept_from(&sim.node[s->remote], s, s->node->index))
			mesh_connected(s->node->mesh, s->stream);
		else
			socket_close(s, "connection refused");
	} else if (s->in.bytes.len == 0) {
		socket_close(s, "end of file");
	} else {
		if (s->in.bytes.len == sim.pipe_bytes)
			wake(s->other, sim.now_us);
		buf_clear(&arrived);
		pipe_read(&s->in, &arrived);
		mesh_receive(s->stream, slice_of_buf(&arrived));
		if (s->in.bytes.len == 0 && s->other == NULL && one_in(2))
			socket_close(s, "end of file");
	}
}

bool network_receive(struct node *n)
{
	bool has_event = false;
	for (unsigned i = n->sockets; i-- > 0;) {
		if (next_event_us(n->socket[i]) <= sim.now_us) {
			handle_event(n->socket[i]);
			has_event = true;
		}
	}
	return has_event;
}

void network_send(struct node *n)
{
	const char *address;
	for (struct mesh_stream *stream; (stream = mesh_dial(n->mesh, &address)) != NULL;) {
		bool is_name = address[0] == '*';
		unsigned remote = is_name ? below(sim.nodes) : node_index(address);
		if (is_name)
			mesh_resolved(stream, sim.nodes, node_address(remote));
		socket_create(n, stream, remote)->connect_us = sim.now_us + 2 * sim.latency_us;
	}
	for (unsigned i = n->sockets; i-- > 0;) {
		struct socket *s = n->socket[i];
		for (struct slice out; (out = mesh_output(s->stream)).len > 0;) {
			const uint64_t written = socket_write(s, out);
			mesh_sent(s->stream, written);
			if (written < out.len)
				break;
		}
		if (mesh_is_finished(s->stream))
			socket_close(s, NULL);
		else
			lower(&n->due_us, next_event_us(s));
	}
}
