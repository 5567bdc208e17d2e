/*
 * Connections of bulkheadctl. The socket is made under a umask that lets only its owner in, before
 * it listens: a mode set afterwards would leave a moment in which anybody could connect. The peer's
 * user id is checked besides.
 *
 * A client that does not read its answers, sends nothing, or stays after the end of the answer is
 * cut off; when all places are taken, the one that has been idle like that for longest makes room,
 * so that silent connections, however many, keep no operator out. Clients are freed only in their
 * own callbacks and, idle ones, when a new one comes, so whoever answers one may go on using it.
 */
#include "admin/admin-local.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/supervisor/inherit.h"
#include "bulkhead/supervisor/service.h"

static struct {
	struct supervisor *sup;
	admin_run_fn run; /* gets each command line */
	int fd;
	ev_io acceptor;
	struct list clients;
	uint32_t n_clients;
	uint64_t last_id;
} server = { .clients = { &server.clients, &server.clients } };

struct datagram {
	struct list link;
	size_t len;
	char bytes[];
};

struct admin_client *admin_next(const struct admin_client *previous)
{
	struct list *next = previous ? previous->link.next : server.clients.next;

	return next == &server.clients ? NULL : list_container(next, struct admin_client, link);
}

/* ---- a client's end ------------------------------------------------------------------------- */

static void drop_queue(struct admin_client *client)
{
	list_each_safe (it, &client->queue) {
		list_remove(it);
		mem_free(list_container(it, struct datagram, link));
	}
	client->queued = 0;
}

static void end_audit(struct admin_client *client, enum audit_result result)
{
	if (!client->audited)
		return;
	client->audited->result = result;
	audit_log_add(client->audited);
	mem_free(client->audited);
	client->audited = NULL;
}

struct audit_event admin_audit_event(int fd, uint32_t n, const char *const *words)
{
	struct audit_event e = { .kind = AUDIT_CONTROL, .result = AUDIT_STARTED };
	struct ucred peer;
	socklen_t len = sizeof(peer);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0) {
		snprintf(e.user, sizeof(e.user), "uid %u", (unsigned)peer.uid);
		snprintf(e.address, sizeof(e.address), "pid %d", (int)peer.pid);
	}
	AUDIT_ADD_STR(e.action, words[0]);
	for (uint32_t i = 1; i < n && !strstr(words[i], ADMIN_SECRET_MARK); i++)
		AUDIT_ADD_STR(e.object, words[i]);
	return e;
}

void admin_audit(struct admin_client *client, uint32_t n, const char *const *words)
{
	struct audit_event e = admin_audit_event(client->fd, n, words);

	if (client->peer.node_id != 0)
		snprintf(e.address, sizeof(e.address), "node %u", client->peer.node_id);
	audit_log_add(&e);
	client->audited = mem_memdup(&e, sizeof(e));
}

static void publish_reserved_dbs(const struct supervisor *sup)
{
	uint64_t dbs = 0;

	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client))
		dbs |= client->holds_import_mode ? client->reserved_dbs : 0;
	sup->node.clock_page->import.reserved_dbs = dbs;
}

/* Only from this client's own callbacks, from make_room(), and at the node's end. */
static void free_client(struct admin_client *client)
{
	struct ev_loop *loop = client->sup->node.loop;

	ev_io_stop(loop, &client->reader);
	ev_io_stop(loop, &client->writer);
	ev_timer_stop(loop, &client->idle);
	drop_queue(client);
	if (client->holds_import_mode && --client->sup->node.clock_page->import.holders == 0)
		log_info("import mode released: the last importer has disconnected");
	client->sup->node.clock_page->import.fillers -= client->holds_import_room;
	client->reserved_dbs = 0;
	if (client->holds_import_mode)
		publish_reserved_dbs(client->sup);
	if (client->fd >= 0)
		close(client->fd);
	if (client->job && client->operation.stage == OPERATION_RUNNING)
		log_info("bulkheadctl disconnected; the restart it requested continues");
	end_audit(client, AUDIT_UNKNOWN);
	mem_free(client->job);
	mem_free(client->cluster_command);
	list_remove(&client->link);
	server.n_clients--;
	mem_free(client);
}

/* Stops serving; the idle timer's callback frees the client in the next turn of the loop. */
static void cut_off(struct admin_client *client)
{
	struct ev_loop *loop = client->sup->node.loop;

	client->is_gone = true;
	ev_io_stop(loop, &client->reader);
	ev_io_stop(loop, &client->writer);
	ev_timer_stop(loop, &client->idle);
	ev_timer_set(&client->idle, 0.0, 0.0);
	ev_timer_start(loop, &client->idle);
}

static void set_idle_limit(struct admin_client *client)
{
	ev_timer_stop(client->sup->node.loop, &client->idle);
	ev_timer_set(&client->idle, ADMIN_IDLE_MS / 1000.0, 0.0);
	ev_timer_start(client->sup->node.loop, &client->idle);
}

static void on_idle(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)loop;
	(void)events;
	free_client(w->data);
}

/* ---- answers
 * ---------------------------------------------------------------------------------- */

/* Returns false if the datagram has to wait. */
static bool send_now(struct admin_client *client, const char *bytes, size_t len)
{
	ssize_t n = send(client->fd, bytes, len, MSG_NOSIGNAL | MSG_DONTWAIT);

	if (n >= 0)
		return true;
	if (errno == EAGAIN || errno == EINTR || errno == ENOBUFS)
		return false;
	cut_off(client);
	return true;
}

static void flush_client(struct admin_client *client)
{
	while (!list_empty(&client->queue) && !client->is_gone) {
		struct datagram *d = list_container(client->queue.next, struct datagram, link);

		if (!send_now(client, d->bytes, d->len))
			return;
		list_remove(&d->link);
		mem_free(d);
		client->queued--;
	}
	ev_io_stop(client->sup->node.loop, &client->writer);
}

static void on_client_writable(struct ev_loop *loop, ev_io *w, int events)
{
	(void)loop;
	(void)events;
	flush_client(w->data);
}

void admin_send_to_peer(struct supervisor *sup, const struct admin_peer *peer, unsigned kind,
			const char *text, size_t len)
{
	struct buf head = { 0 };

	buf_append(&head, &peer->node_id, sizeof(peer->node_id));
	wire_put_u64(&head, peer->token);
	wire_put_u8(&head, kind);
	if (sup->gossip.is_granted)
		channel_offer(&sup->gossip.channel, 0, CONTROL_PEER_ADMIN, head.data, head.len,
			      text, len);
	buf_free(&head);
}

static void send_datagram(struct admin_client *client, enum admin_answer kind, const char *text,
			  size_t len)
{
	struct datagram *d;

	BH_ASSERT(len < ADMIN_ANSWER_MAX);
	if (client->is_gone || client->is_ended)
		return;
	if (client->fd < 0) {
		if (client->peer.node_id != 0)
			admin_send_to_peer(client->sup, &client->peer, kind, text, len);
		if (kind == ADMIN_END)
			cut_off(client);
		return;
	}
	if (client->queued >= ADMIN_QUEUE_MAX) {
		log_warn(
			"control socket: disconnected a bulkheadctl that is not reading its reply");
		cut_off(client);
		return;
	}
	d = mem_alloc(sizeof(*d) + len + 1);
	list_init(&d->link);
	d->len = len + 1;
	d->bytes[0] = (char)kind;
	memcpy(d->bytes + 1, text, len);
	list_append(&client->queue, &d->link);
	client->queued++;
	ev_io_start(client->sup->node.loop, &client->writer);
	flush_client(client);
}

/* Splits behind the last line end that fits. */
static void send_text(struct admin_client *client, enum admin_answer kind, const char *text,
		      size_t len)
{
	while (len > 0) {
		size_t n = len;

		if (n >= ADMIN_ANSWER_MAX) {
			const char *newline = memrchr(text, '\n', ADMIN_ANSWER_MAX - 1);

			n = newline ? (size_t)(newline - text) + 1 : ADMIN_ANSWER_MAX - 1;
		}
		send_datagram(client, kind, text, n);
		text += n;
		len -= n;
	}
}

static void send_format(struct admin_client *client, enum admin_answer kind, const char *fmt,
			va_list ap)
{
	char text[2048];
	int n = vsnprintf(text, sizeof(text), fmt, ap);

	if (n > 0)
		send_text(client, kind, text,
			  (size_t)n < sizeof(text) ? (size_t)n : sizeof(text) - 1);
}

void admin_out(struct admin_client *client, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	send_format(client, ADMIN_OUT, fmt, ap);
	va_end(ap);
}

void admin_err(struct admin_client *client, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	send_format(client, ADMIN_ERR, fmt, ap);
	va_end(ap);
}

void admin_text(struct admin_client *client, const struct buf *text)
{
	send_text(client, ADMIN_OUT, text->data, text->len);
}

static bool is_importer(const struct admin_client *client)
{
	return client->holds_import_mode || client->holds_import_room;
}

void admin_end(struct admin_client *client, int code)
{
	char text[16];
	int n = snprintf(text, sizeof(text), "%d", code);

	end_audit(client, code == 0 ? AUDIT_OK : AUDIT_FAILED);
	send_datagram(client, ADMIN_END, text, (size_t)n);
	client->is_ended = true;
	client->waits_for_stop = false;
	if (!client->is_gone && !is_importer(client))
		set_idle_limit(client);
}

void admin_fail(struct admin_client *client, int code, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	send_format(client, ADMIN_ERR, fmt, ap);
	va_end(ap);
	admin_end(client, code);
}

void admin_hold_import_mode(struct admin_client *client)
{
	struct node_import *import = &client->sup->node.clock_page->import;

	if (import->holders >= ADMIN_IMPORTS_MAX) {
		admin_fail(client, EX_TEMPFAIL, "%d imports are already running\n",
			   ADMIN_IMPORTS_MAX);
		return;
	}
	client->holds_import_mode = true;
	publish_reserved_dbs(client->sup);
	if (import->holders++ == 0)
		log_info("import mode: keys do not expire while an importer is connected");
	admin_end(client, 0);
}

void admin_hold_import_room(struct admin_client *client)
{
	struct node_import *import = &client->sup->node.clock_page->import;

	client->holds_import_room = import->fillers < ADMIN_IMPORTS_MAX;
	import->fillers += client->holds_import_room;
	admin_end(client, client->holds_import_room ? 0 : EX_TEMPFAIL);
}

/* ---- requests
 * ----------------------------------------------------------------------------------- */

/* A request is one line of printable characters. */
static bool is_request_valid(const char *text, ssize_t n)
{
	if (n <= 0 || n > ADMIN_REQUEST_MAX)
		return false;
	for (ssize_t i = 0; i < n; i++) {
		if (text[i] < 0x20 || text[i] > 0x7e)
			return false;
	}
	return true;
}

static void on_client_readable(struct ev_loop *loop, ev_io *w, int events)
{
	struct admin_client *client = w->data;
	char line[ADMIN_REQUEST_MAX + 2];
	ssize_t n = recv(client->fd, line, sizeof(line) - 1, MSG_DONTWAIT);

	(void)events;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0) {
		free_client(client);
		return;
	}
	if (client->has_request)
		return; /* one request per connection; the answer under way stays whole */
	client->has_request = true;
	ev_timer_stop(loop, &client->idle);
	if (!is_request_valid(line, n)) {
		admin_fail(client, 64, "malformed request\n");
		return;
	}
	line[n] = '\0';
	log_debug("bulkheadctl: %.*s", (int)strcspn(line, ADMIN_SECRET_MARK), line);
	server.run(client, line);
}

/* Root and the server's own user may command it. */
static bool is_peer_allowed(int fd)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0)
		return false;
	if (peer.uid == 0 || peer.uid == geteuid())
		return true;
	log_warn("control socket: user id %u was refused", (unsigned)peer.uid);
	return false;
}

static struct admin_client *create_client(int fd)
{
	struct admin_client *client = mem_calloc(1, sizeof(*client));

	client->sup = server.sup;
	client->id = ++server.last_id;
	client->fd = fd;
	list_init(&client->link);
	list_init(&client->queue);
	ev_io_init(&client->reader, on_client_readable, fd, EV_READ);
	ev_io_init(&client->writer, on_client_writable, fd, EV_WRITE);
	ev_init(&client->idle, on_idle);
	client->reader.data = client->writer.data = client->idle.data = client;
	list_append(&server.clients, &client->link);
	server.n_clients++;
	return client;
}

/* Nobody works for it: it has not asked yet, or has its whole answer. */
static bool is_idle(const struct admin_client *client)
{
	return !client->has_request || (client->is_ended && !is_importer(client)) ||
	       client->is_gone;
}

/* False if every client waits for something that is under way. */
static bool make_room(void)
{
	if (server.n_clients < ADMIN_CLIENTS_MAX)
		return true;
	/* Oldest first. */
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (!is_idle(client))
			continue;
		log_debug("control socket: closed an idle connection to accept a new one");
		free_client(client);
		return true;
	}
	log_warn("control socket: connection refused, %d commands are in progress",
		 ADMIN_CLIENTS_MAX);
	return false;
}

static void on_connection(struct ev_loop *loop, ev_io *w, int events)
{
	int fd = accept4(w->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	(void)events;
	if (fd < 0)
		return;
	/* A stranger must not push anybody out. */
	if (!is_peer_allowed(fd) || !make_room()) {
		close(fd);
		return;
	}
	struct admin_client *client = create_client(fd);

	ev_io_start(loop, &client->reader);
	set_idle_limit(client);
}

uint64_t admin_id(const struct admin_client *client)
{
	return client->id;
}

struct admin_client *admin_find(uint64_t id)
{
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (client->id == id)
			return client;
	}
	return NULL;
}

struct admin_client *admin_add_own(void)
{
	if (server.n_clients >= ADMIN_CLIENTS_MAX)
		return NULL;
	struct admin_client *client = create_client(-1);

	client->has_request = true;
	return client;
}

struct admin_client *admin_add_peer(const struct admin_peer *peer)
{
	unsigned peers = 0;

	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client))
		peers += client->peer.node_id != 0;
	struct admin_client *client = peers < ADMIN_PEERS_MAX ? admin_add_own() : NULL;

	if (client)
		client->peer = *peer;
	return client;
}

void admin_change_done(uint64_t client_id, const char *error)
{
	struct admin_client *client = admin_find(client_id);

	if (client && error)
		admin_err(client, "%s\n", error);
	if (client)
		admin_end(client, error ? 1 : 0);
}

void admin_reload_done(uint64_t client_id, const char *error, const struct buf *warnings)
{
	struct admin_client *client = admin_find(client_id);

	if (!client)
		return;
	if (error)
		admin_err(client, "reload refused, nothing was changed:\n%s\n", error);
	else
		admin_out(client, "configuration reloaded\n");
	if (!error && warnings->len > 0)
		admin_err(client, "warning:\n%.*s", (int)warnings->len, warnings->data);
	admin_end(client, error ? 1 : 0);
}

/* ---- the socket
 * ------------------------------------------------------------------------------------ */

/* Through /proc, so that the directory's path may be longer than a socket address. */
static int bind_in_dir(int fd, int dir_fd)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	mode_t old;
	int result;

	snprintf(address.sun_path, sizeof(address.sun_path), "/proc/self/fd/%d/%s", dir_fd,
		 ADMIN_SOCKET_NAME);
	old = umask(0177);
	result = bind(fd, (const struct sockaddr *)&address, sizeof(address));
	umask(old);
	return result;
}

static void create_socket(const struct supervisor *sup)
{
	server.fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (server.fd < 0)
		fatal(EX_OSERR, "cannot create the control socket: %m");
	/* The directory's lock is ours, so whatever has this name is left over. */
	if (unlinkat(sup->node.dir_fd, ADMIN_SOCKET_NAME, 0) != 0 && errno != ENOENT)
		fatal(EX_CANTCREAT, "cannot remove the old %s/%s: %m", sup->node.dir,
		      ADMIN_SOCKET_NAME);
	if (bind_in_dir(server.fd, sup->node.dir_fd) != 0 ||
	    listen(server.fd, ADMIN_CLIENTS_MAX) != 0)
		fatal(EX_CANTCREAT, "cannot create the control socket %s/%s: %m", sup->node.dir,
		      ADMIN_SOCKET_NAME);
}

void admin_open(struct supervisor *sup, int inherited_fd, admin_run_fn run)
{
	server.sup = sup;
	server.run = run;
	server.fd = inherited_fd;
	if (sup->node.is_dir_read_only)
		return;
	if (server.fd < 0)
		create_socket(sup);
	inherit_note(ADMIN_SOCKET_NAME, server.fd);
	ev_io_init(&server.acceptor, on_connection, server.fd, EV_READ);
	ev_io_start(sup->node.loop, &server.acceptor);
}

void admin_stop_aborted(const char *why)
{
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (!client->waits_for_stop)
			continue;
		admin_fail(client, 1, "the shutdown was aborted %s\n", why);
	}
}

void admin_stopped(struct supervisor *sup, const char *warning)
{
	for (struct admin_client *client; (client = admin_next(NULL));) {
		if (client->waits_for_stop) {
			if (warning)
				admin_err(client, "warning: %s\n", warning);
			if (sup->exit_code == EX_IOERR)
				admin_err(client,
					  "saving the data has failed; see the server log\n");
			admin_out(client, "stopped\n");
			admin_end(client, sup->exit_code);
			/* Open until the exit, which bulkheadctl waits for: the directory is still
			 * locked. */
			(void)fcntl(client->fd, F_DUPFD_CLOEXEC, 0);
		} else if (!client->is_ended) {
			admin_fail(client, 1, "the node has stopped\n");
		}
		mem_free(client->job);
		client->job = NULL;
		free_client(client);
	}
	if (server.fd >= 0) {
		ev_io_stop(sup->node.loop, &server.acceptor);
		unlinkat(sup->node.dir_fd, ADMIN_SOCKET_NAME, 0);
		close(server.fd);
	}
}

/* The follower of REPLICAOF imports too, but a new supervisor starts it again. */
static bool is_operators_import(const struct admin_client *client)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return client->holds_import_mode &&
	       (getsockopt(client->fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0 ||
		peer.pid == 0 || peer.pid != service_pid(SERVICE_FOLLOWER));
}

bool admin_is_in_stage(const struct admin_client *client, unsigned stage)
{
	return client->operation.stage == stage && !client->is_ended && !client->is_gone;
}

uint32_t admin_operations(void)
{
	uint32_t running = 0;

	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (is_operators_import(client))
			running |= OP(IMPORT);
		if (admin_is_in_stage(client, OPERATION_RUNNING) ||
		    (admin_is_in_stage(client, OPERATION_CHECKING) &&
		     client->operation.is_continued))
			running |= UINT32_C(1) << client->operation.kind;
	}
	return running;
}
