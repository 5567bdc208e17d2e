/* Outbound connections, which bulkhead-dialer makes (dialer.c). Results are matched by address,
 * so a slow name lookup serves a later attempt. The mesh times out a request that was lost. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "gossip.h"

static void request(const struct gossip *g, const struct connection *c)
{
	if (g->dialer >= 0)
		(void)send(g->dialer, c->address, strlen(c->address), MSG_NOSIGNAL);
}

void dial_attach(struct gossip *g, int dialer)
{
	if (g->dialer >= 0)
		close(g->dialer);
	g->dialer = dialer;
	list_each (it, &g->connections) {
		const struct connection *c = list_container(it, struct connection, link);
		if (c->state == CONNECTION_DIALING)
			request(g, c);
	}
}

void dial_due_peers(struct gossip *g)
{
	const char *address;
	for (struct mesh_stream *s; (s = mesh_dial(g->mesh, &address)) != NULL;) {
		struct connection *c = connection_add(g, CONNECTION_DIALING, -1, address);
		c->stream = s;
		request(g, c);
	}
}

static struct connection *find_dialing(struct gossip *g, const char *address)
{
	list_each (it, &g->connections) {
		struct connection *c = list_container(it, struct connection, link);
		if (c->state == CONNECTION_DIALING && strcmp(c->address, address) == 0)
			return c;
	}
	return NULL;
}

static void note_resolved(const struct connection *c, unsigned addresses)
{
	union socket_address remote = { .v6 = { 0 } };
	socklen_t len = sizeof(remote);
	char text[MESH_ADDRESS_SIZE];
	if (getpeername(c->fd, &remote.any, &len) != 0)
		return;
	socket_address_text(&remote, text);
	mesh_resolved(c->stream, addresses, text);
}

void dial_read_result(struct gossip *g)
{
	static struct control_message msg;
	struct control_dial result;
	int rc = control_recv(g->dialer, &msg);
	if (rc == -EAGAIN || rc == -EPROTO) /* the latter: no descriptor was free */
		return;
	if (rc <= 0) {
		dial_attach(g, -1); /* the supervisor starts another */
		return;
	}
	memcpy(&result, msg.payload, sizeof(result));
	result.address[sizeof(result.address) - 1] = result.error[sizeof(result.error) - 1] = '\0';
	struct connection *c = find_dialing(g, result.address);
	if (c == NULL) {
		if (msg.fd >= 0)
			close(msg.fd);
	} else if (msg.fd < 0) {
		connection_close(g, c, result.error);
	} else {
		c->fd = msg.fd;
		note_resolved(c, result.resolved);
		c->state = CONNECTION_HANDSHAKE;
		c->tls = tls_session_connect(g->tls, c->fd, NULL);
		c->awaits_writable = true;
	}
}
