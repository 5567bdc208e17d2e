/* A segment carries a stream's bytes from the first unacknowledged one on, and acknowledges the
 * other direction. So any segment makes up for all earlier ones, and old ones do no harm. The bytes
 * wait in the mesh's own output until they are acknowledged.
 *
 *   connection   chosen by the node that dials; it grows with each attempt
 *   from_dialer  true if the sender is that node
 *   offset, data the position in the stream, and the bytes in hexadecimal
 *   ack          how many bytes the sender has received
 *   closed       the sender has closed the connection, or does not know it
 */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "maelstrom.h"

enum { SEGMENT_BYTES = 32 << 10, GATHER_US = 10 * 1000, RESEND_US = 100 * 1000 };

struct channel {
	struct mesh_stream *stream; /* NULL: closed */
	json_int_t connection;      /* the latest, also when closed */
	uint64_t acked, sent, received;
	uint64_t sent_us;
	bool is_ack_due;
};

/* One connection in each direction; a new one replaces the old. */
static struct remote {
	const char *name;
	struct channel dialed, accepted;
} remotes[NODES_MAX];
static unsigned remote_count;
static struct mesh *mesh;

void transport_open(struct mesh *m, const char *const *names, unsigned count)
{
	mesh = m;
	for (remote_count = 0; remote_count < count; remote_count++)
		remotes[remote_count].name = names[remote_count];
}

static struct remote *find_remote(const char *name)
{
	for (unsigned i = 0; i < remote_count; i++) {
		if (strcmp(remotes[i].name, name) == 0)
			return &remotes[i];
	}
	return NULL;
}

static void close_channel(struct channel *c, const char *cause)
{
	if (c->stream != NULL)
		mesh_close(mesh, c->stream, cause);
	c->stream = NULL;
}

/* ---- sending ---- */

static void send_segment(const struct remote *to, bool is_dialer, const struct channel *c,
			 struct slice bytes, bool is_closed)
{
	char *hex = mem_alloc(2 * bytes.len + 1);
	num_format_hex(hex, bytes.ptr, bytes.len);
	message_send(to->name, json_pack("{s:s, s:I, s:b, s:I, s:s, s:I, s:b}", "type", "segment",
					 "connection", c->connection, "from_dialer", is_dialer,
					 "offset", (json_int_t)c->acked, "data", hex, "ack",
					 (json_int_t)c->received, "closed", is_closed));
	mem_free(hex);
}

/* Returns when the next segment is due. */
static uint64_t send_channel(struct remote *to, struct channel *c, uint64_t now_us)
{
	if (c->stream == NULL)
		return UINT64_MAX;
	struct slice bytes = mesh_output(c->stream);
	bool is_finished = mesh_is_finished(c->stream);
	bytes.len = bytes.len < SEGMENT_BYTES ? bytes.len : SEGMENT_BYTES;
	if (bytes.len == 0 && !c->is_ack_due && !is_finished)
		return UINT64_MAX;
	uint64_t due_us = c->sent_us + (c->acked + bytes.len > c->sent ? GATHER_US : RESEND_US);
	if (now_us < due_us && !is_finished)
		return due_us;
	send_segment(to, c == &to->dialed, c, bytes, is_finished);
	c->sent = c->acked + bytes.len;
	c->sent_us = now_us;
	c->is_ack_due = false;
	if (is_finished)
		close_channel(c, NULL);
	return now_us + RESEND_US;
}

uint64_t transport_send(uint64_t now_us)
{
	uint64_t due_us = UINT64_MAX;
	const char *address;
	for (struct mesh_stream *s; (s = mesh_dial(mesh, &address)) != NULL; due_us = now_us) {
		struct remote *to = find_remote(address);
		if (to == NULL) {
			mesh_close(mesh, s, "no such node");
			continue;
		}
		close_channel(&to->dialed, "replaced by a new connection");
		to->dialed = (struct channel){ .stream = s, .connection = (json_int_t)now_us };
		mesh_connected(mesh, s);
	}
	for (struct remote *to = remotes; to < remotes + remote_count; to++) {
		uint64_t dialed_us = send_channel(to, &to->dialed, now_us);
		uint64_t accepted_us = send_channel(to, &to->accepted, now_us);
		due_us = dialed_us < due_us ? dialed_us : due_us;
		due_us = accepted_us < due_us ? accepted_us : due_us;
	}
	return due_us;
}

/* ---- receiving ---- */

struct segment {
	json_int_t connection, offset, ack;
	int is_from_dialer, is_closed;
	uint8_t data[SEGMENT_BYTES];
	size_t len;
};

static unsigned hex_value(char digit)
{
	return (unsigned)(digit <= '9' ? digit - '0' : digit - 'a' + 10);
}

static bool decode(json_t *body, struct segment *ret)
{
	const char *hex;
	size_t digits;
	if (json_unpack(body, "{s:I, s:b, s:I, s:s%, s:I, s:b}", "connection", &ret->connection,
			"from_dialer", &ret->is_from_dialer, "offset", &ret->offset, "data", &hex,
			&digits, "ack", &ret->ack, "closed", &ret->is_closed) != 0 ||
	    ret->offset < 0 || ret->ack < 0 || digits % 2 != 0 || digits > 2 * SEGMENT_BYTES ||
	    strspn(hex, "0123456789abcdef") != digits)
		return false;
	for (ret->len = 0; ret->len < digits / 2; ret->len++, hex += 2)
		ret->data[ret->len] = (uint8_t)(hex_value(hex[0]) << 4 | hex_value(hex[1]));
	return true;
}

static bool receive(struct channel *c, const struct segment *s)
{
	uint64_t offset = (uint64_t)s->offset, ack = (uint64_t)s->ack, end = offset + s->len;
	if (ack > c->sent || offset > c->received)
		return false;
	if (ack > c->acked) {
		mesh_sent(c->stream, ack - c->acked);
		c->acked = ack;
	}
	if (end > c->received && mesh_wants_input(c->stream)) {
		mesh_receive(c->stream,
			     (struct slice){ s->data + (c->received - offset), end - c->received });
		c->received = end;
	}
	c->is_ack_due |= s->len > 0;
	if (s->is_closed)
		close_channel(c, "connection closed");
	return true;
}

bool transport_receive(const char *from, json_t *segment)
{
	struct segment s;
	struct remote *remote = find_remote(from);
	if (remote == NULL || !decode(segment, &s))
		return false;
	struct channel *c = s.is_from_dialer ? &remote->accepted : &remote->dialed;
	if (s.is_from_dialer && s.connection > c->connection) {
		close_channel(c, "replaced by a new connection");
		*c = (struct channel){ .stream = mesh_accept(mesh, from),
				       .connection = s.connection };
	}
	if (c->stream != NULL && s.connection == c->connection)
		return receive(c, &s);
	if (!s.is_closed)
		send_segment(remote, !s.is_from_dialer,
			     &(struct channel){ .connection = s.connection }, (struct slice){ 0 },
			     true);
	return true;
}
