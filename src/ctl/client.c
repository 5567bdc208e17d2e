#include "client.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/net.h"
#include "bulkhead/ipc/import.h"
#include "bulkhead/tls/stream.h"

enum {
	SEND_BYTES = 64 << 10, /* that are sent at once, if there are more requests */
	COPIED_BYTES_MAX = 64 << 10,
	RECEIVE_BYTES = 64 << 10,
	REASON_BYTES = 200,
	CONNECT_MS = 10000,
	FOLLOWER_WAIT_MS = 1000,
	/* Unanswered requests take the server's memory, which a full dataset needs. */
	UNANSWERED_BYTES_MAX = 1 << 20,
};

#define KEY_EXISTS "BUSYKEY "

static void fail(struct client *c, const char *what, const char *why, size_t n)
{
	if (!c->failure[0])
		snprintf(c->failure, sizeof(c->failure), "%s: %.*s", what, (int)n, why);
}

static void lose(struct client *c, const char *what, const char *why, size_t n)
{
	c->is_lost |= (c->follower.arg || c->router.arg) && !c->failure[0];
	fail(c, what, why, n);
}

void client_fail(struct client *c, const char *why)
{
	fail(c, "cannot continue", why, strlen(why));
}

void client_lose(struct client *c, const char *why)
{
	lose(c, "the cluster's data is uncertain", why, strlen(why));
}

static void fail_errno(struct client *c)
{
	const char *why = errno != 0 ? strerror(errno) : "connection closed";

	lose(c, "lost the connection to the server", why, strlen(why));
}

/* ---- replies ---- */

static bool is_about_key(const struct client_request *r)
{
	return r->about == ABOUT_KEY || r->about == ABOUT_KEY_IF_ABSENT;
}

static void describe(char *out, size_t size, const struct client_request *r)
{
	char name[4 * CLIENT_NAME_BYTES + 8];
	size_t known = r->name_len < CLIENT_NAME_BYTES ? r->name_len : CLIENT_NAME_BYTES;

	losses_quote(name, sizeof(name), r->name, known, CLIENT_NAME_BYTES);
	if (is_about_key(r))
		snprintf(out, size, "key %s%s in database %u", name,
			 known < r->name_len ? "..." : "", r->db);
	else if (r->about == ABOUT_LIBRARY)
		snprintf(out, size, "a function library");
	else
		snprintf(out, size, "%s at byte %llu, database %u", name,
			 (unsigned long long)r->position, r->db);
}

static bool begins_with(const char *p, size_t n, const char *prefix)
{
	return n >= strlen(prefix) && memcmp(p, prefix, strlen(prefix)) == 0;
}

/* `codes` ends with NULL. */
static bool has_code(const char *error, size_t n, const char *const *codes)
{
	while (*codes && !begins_with(error, n, *codes))
		codes++;
	return *codes != NULL;
}

/* The errors of a server that does not work as the primary now. */
static const char *const outages[] = { "CLUSTERDOWN ", "LOADING ",    "MASTERDOWN ",
				       "NOQUORUM ",    "NOREPLICAS ", "READONLY ",
				       "TRYAGAIN ",    "UNCERTAIN ",  NULL };

/* Errors that are about the server's state and not about the request. Going on after one would
 * leave out data that the server could take at another time. */
static bool is_final(const char *error, size_t n)
{
	static const char discarded[] = "EXECABORT Transaction discarded because of: ";
	static const char *const codes[] = { "BUSY ", "MISCONF ",    "NOAUTH ", "NOPERM ",
					     "OOM ",  "WORKERLOST ", NULL };
	const size_t at = begins_with(error, n, discarded) ? strlen(discarded) : 0;

	return has_code(error + at, n - at, codes) || has_code(error + at, n - at, outages);
}

static bool is_outage(const char *p, size_t n)
{
	return begins_with(p, n, "-MOVED ") || (p[0] == '-' && has_code(p + 1, n - 1, outages));
}

/* In a transaction, only the error names the command. */
static bool is_about_swapdb(const struct client_request *r, const char *error, size_t n)
{
	const size_t len = strlen("SWAPDB ");

	return begins_with(error, n, "ERR SWAPDB ") ||
	       (r->about == ABOUT_COMMAND && r->name_len >= len &&
		strncasecmp(r->name, "SWAPDB ", len) == 0);
}

/* Returns true for an error after which the data is as on the source. RedisBloom logs and
 * replicates a command even if it has answered one of the last two. */
static bool is_outcome(const char *error, size_t n)
{
	return begins_with(error, n, "Alias does not exist") || /* allowed by FT._ALIASDELIFX */
	       begins_with(error, n, "ERR non scaling filter is full") ||
	       begins_with(error, n, "CMS: INCRBY overflow");
}

/* The n bytes of an error, without its '-' and its end. */
static void take_error(struct client *c, const struct client_request *r, const char *error,
		       size_t n)
{
	char what[256], why[REASON_BYTES];

	if (is_final(error, n) || (c->needs_all_slots && begins_with(error, n, "MOVED "))) {
		fail(c, "the server rejects further data", error, n);
		return;
	}
	if (is_about_swapdb(r, error, n)) {
		fail(c, "the source has swapped two databases, so the imported data is wrong",
		     error, n);
		return;
	}
	if (r->about == ABOUT_NOTHING || r->about == ABOUT_ATTEMPT)
		return;
	if (is_outcome(error, n))
		return;
	c->refused_keys += is_about_key(r);
	if (c->keeps_keys && begins_with(error, n, KEY_EXISTS)) {
		c->kept_keys++;
		return;
	}
	describe(what, sizeof(what), r);
	if (begins_with(error, n, KEY_EXISTS))
		snprintf(why, sizeof(why), "the key exists already (--replace overwrites)");
	else
		snprintf(why, sizeof(why), "%.*s", (int)n, error);
	if (log_hides_user_data) /* an error quotes the arguments that it is about */
		why[strcspn(why, "'\"`")] = '\0';
	losses_add(c->losses, what, why);
}

/* The reply in p[0 .. n), or the elements of one of EXEC. */
static void take_reply(struct client *c, const struct client_request *r, const char *p, size_t n)
{
	struct resp_head head;
	size_t at, used;

	if (r->about == ABOUT_ANSWER)
		buf_clear(&c->answer);
	if (r->about == ABOUT_ANSWER || r->about == ABOUT_FORWARDED) {
		buf_append(&c->answer, p, n);
		return;
	}
	if (r->about == ABOUT_ATTEMPT)
		*r->is_refused = p[0] == '-' || (p[0] == ':' && p[1] == '0');
	if ((r->about == ABOUT_KEY && begins_with(p, n, "$-")) || /* of SET with NX */
	    (r->about == ABOUT_KEY_IF_ABSENT && begins_with(p, n, ":0")))
		take_error(c, r, KEY_EXISTS, strlen(KEY_EXISTS));
	if (p[0] == '-')
		take_error(c, r, p + 1, n - 3);
	if (p[0] != '*' || resp_read_head(p, n, &head) != RESP_READ_DONE)
		return;
	for (at = head.bytes; at < n && resp_skip(p + at, n - at, &used) == RESP_READ_DONE;
	     at += used) {
		if (p[at] == '-')
			take_error(c, r, p + at + 1, used - 3);
	}
}

/* Returns true if the reply answers the oldest unanswered request. */
static bool follow_reply(struct client *c, const char *p, size_t n)
{
	if (begins_with(p, n, "-" ERR_STEPPED_DOWN))
		c->has_stepped_down = true;
	else if (is_outage(p, n) || (c->answered == c->sent && c->replay.repeated == 0))
		lose(c, "the server rejects further data", p + 1, n - 3);
	else
		return replay_note_reply(&c->replay, p[0] == '-');
	return false;
}

static void take_replies(struct client *c)
{
	size_t at = 0, used;

	while (c->follower.arg ? at < c->in.len && !c->failure[0] : c->answered < c->sent) {
		const struct client_request *r = &c->requests[c->answered % CLIENT_PENDING_MAX];
		enum resp_read found =
			resp_skipper_next(&c->skipper, c->in.data + at, c->in.len - at, &used);

		if (found == RESP_READ_BAD)
			fail(c, "the server", "sent a reply that is not RESP", 15);
		if (found != RESP_READ_DONE)
			break;
		const char *reply = c->in.data + at;

		resp_skipper_init(&c->skipper);
		at += used;
		if (c->follower.arg && !follow_reply(c, reply, used))
			continue;
		take_reply(c, r, reply, used);
		c->applied = r->position;
		c->answered++;
	}
	buf_consume(&c->in, at);
}

/* Takes what is there, without waiting. */
static void receive(struct client *c)
{
	while (!c->failure[0] && !c->has_stepped_down) {
		ssize_t n;

		buf_reserve(&c->in, RECEIVE_BYTES);
		errno = 0;
		n = tls_stream_recv(c->tls, c->fd, c->in.data + c->in.len, RECEIVE_BYTES);
		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			return;
		if (n <= 0) {
			fail_errno(c);
			return;
		}
		c->in.len += (size_t)n;
		take_replies(c);
		if (n < RECEIVE_BYTES)
			return;
	}
}

/* ---- requests ---- */

static void await(struct client *c, short events)
{
	int n = tls_stream_poll(c->tls, c->fd, events,
				c->follower.arg ? FOLLOWER_WAIT_MS : c->timeout_ms);

	if (c->follower.arg)
		c->follower.on_wait(c->follower.arg);
	if (n == 0 && !c->follower.arg)
		fail(c, "the server", "does not answer", 15);
	else if (n > 0 && (n & (POLLIN | POLLHUP | POLLERR)))
		receive(c);
}

/* Takes over a connection to the next primary. */
static void change_server(struct client *c)
{
	struct client *next =
		c->follower.find_successor ? c->follower.find_successor(c->follower.arg) : NULL;
	char select[32];

	snprintf(select, sizeof(select), "SELECT %llu", (unsigned long long)c->replay.db);
	if (next && client_call(next, select) && next->answer.data[0] == '+' && next->in.len == 0) {
		struct tls_session *old_tls = c->tls;
		const int old_fd = c->fd;

		c->tls = next->tls;
		c->fd = next->fd;
		next->tls = old_tls;
		next->fd = old_fd;
		c->has_stepped_down = false;
		replay_rewind(&c->replay);
	} else {
		client_lose(c, "the primary has changed without a handover");
	}
	if (next)
		client_close(next);
}

/* With a follower: sends all requests that the present primary has not been sent. */
static void send_replay(struct client *c)
{
	struct replay *r = &c->replay;

	while (c->follower.arg && !c->failure[0] &&
	       (c->has_stepped_down || r->sent < r->bytes.len)) {
		if (c->has_stepped_down) {
			change_server(c);
			continue;
		}
		const ssize_t sent = tls_stream_send(c->tls, c->fd, r->bytes.data + r->sent,
						     r->bytes.len - r->sent);

		if (sent >= 0)
			r->sent += (size_t)sent;
		else /* after an error, the last replies say how to go on */
			await(c, errno == EAGAIN || errno == EINTR ? POLLIN | POLLOUT : POLLIN);
	}
}

static void send_bytes(struct client *c, const char *p, size_t n)
{
	c->taken_bytes += n;
	if (c->follower.arg && !c->failure[0]) {
		buf_append(&c->replay.bytes, p, n);
		return; /* client_flush() sends whole requests */
	}
	while (n > 0 && !c->failure[0]) {
		ssize_t sent = tls_stream_send(c->tls, c->fd, p, n);

		if (sent >= 0) {
			p += sent;
			n -= (size_t)sent;
		} else if (errno == EAGAIN) {
			await(c, POLLIN | POLLOUT);
		} else if (errno != EINTR) {
			fail_errno(c);
		}
	}
}

static void route_requests(struct client *c)
{
	if (!c->failure[0])
		c->router.route(c->router.arg, &c->out);
	buf_clear(&c->out);
	if (!c->failure[0])
		take_replies(c);
}

void client_flush(struct client *c)
{
	if (c->router.arg) {
		route_requests(c);
		return;
	}
	send_bytes(c, c->out.data, c->out.len);
	buf_clear(&c->out);
	send_replay(c);
	receive(c);
	send_replay(c);
}

static void await_at_most(struct client *c, uint64_t pending)
{
	client_flush(c);
	while (c->sent - c->answered > pending && !c->failure[0]) {
		await(c, POLLIN);
		send_replay(c);
	}
}

struct buf *client_begin(struct client *c, const char *name, uint64_t argument_count)
{
	resp_write_array_head(&c->out, 1 + argument_count);
	resp_write_bulk_str(&c->out, name);
	return &c->out;
}

void client_put(struct client *c, const void *bytes, size_t n)
{
	if (n <= COPIED_BYTES_MAX || c->router.arg) {
		buf_append(&c->out, bytes, n);
		return;
	}
	send_bytes(c, c->out.data, c->out.len);
	buf_clear(&c->out);
	send_bytes(c, bytes, n);
}

/* Returns how many of the newest unanswered requests fit into `bytes`. */
static uint64_t requests_within(const struct client *c, uint64_t bytes)
{
	uint64_t first = c->answered;

	while (first < c->sent &&
	       c->request_bytes - c->requests[first % CLIENT_PENDING_MAX].begin > bytes)
		first++;
	return c->sent - first;
}

static bool has_too_many_bytes(const struct client *c)
{
	const struct client_request *oldest = &c->requests[c->answered % CLIENT_PENDING_MAX];

	return !c->router.arg && c->request_bytes - oldest->begin > UNANSWERED_BYTES_MAX;
}

void client_sent(struct client *c, enum client_about about, uint32_t db, uint64_t position,
		 const void *name, size_t name_len)
{
	struct client_request *r = &c->requests[c->sent % CLIENT_PENDING_MAX];

	r->about = about;
	r->db = db;
	r->position = position;
	r->begin = c->request_bytes;
	c->request_bytes = c->taken_bytes + c->out.len;
	r->name_len = (uint32_t)name_len;
	if (name_len > 0)
		memcpy(r->name, name, name_len < CLIENT_NAME_BYTES ? name_len : CLIENT_NAME_BYTES);
	c->sent++;
	if (c->sent - c->answered == CLIENT_PENDING_MAX)
		await_at_most(c, CLIENT_PENDING_MAX / 2);
	else if (has_too_many_bytes(c))
		await_at_most(c, requests_within(c, UNANSWERED_BYTES_MAX / 2));
	else if (c->out.len >= SEND_BYTES || c->replay.sent < c->replay.bytes.len)
		client_flush(c);
}

uint64_t client_sent_attempt(struct client *c, bool *is_refused)
{
	c->requests[c->sent % CLIENT_PENDING_MAX].is_refused = is_refused;
	client_sent(c, ABOUT_ATTEMPT, 0, c->applied, NULL, 0);
	return c->sent;
}

void client_await(struct client *c, uint64_t count)
{
	if (c->answered < count)
		await_at_most(c, c->sent - count);
}

void client_finish(struct client *c)
{
	await_at_most(c, 0);
}

void client_ask(struct client *c, uint32_t argc, const char *const *argv)
{
	resp_write_array_head(&c->out, argc);
	for (uint32_t i = 0; i < argc; i++)
		resp_write_bulk_str(&c->out, argv[i]);
	client_sent(c, ABOUT_ANSWER, 0, c->applied, NULL, 0);
}

const struct buf *client_call_args(struct client *c, uint32_t argc, const char *const *argv)
{
	client_finish(c);
	client_ask(c, argc, argv);
	client_finish(c);
	return c->failure[0] ? NULL : &c->answer;
}

const struct buf *client_call(struct client *c, const char *words)
{
	enum { WORDS_MAX = 8 };
	const char *argv[WORDS_MAX];
	char copy[256], *rest = NULL;
	uint32_t argc = 0;

	snprintf(copy, sizeof(copy), "%s", words);
	for (char *w = strtok_r(copy, " ", &rest); w && argc < WORDS_MAX;
	     w = strtok_r(NULL, " ", &rest))
		argv[argc++] = w;
	return client_call_args(c, argc, argv);
}

const char *client_error(const struct client *c)
{
	static struct buf text;

	if (c->failure[0])
		return c->failure;
	if (!client_has_error(c, ""))
		return NULL;
	buf_clear(&text);
	buf_printf(&text, "%.*s%c", (int)c->answer.len - 3, c->answer.data + 1, '\0');
	return text.data;
}

bool client_has_error(const struct client *c, const char *start)
{
	return !c->failure[0] && begins_with(c->answer.data, c->answer.len, "-") &&
	       begins_with(c->answer.data + 1, c->answer.len - 1, start);
}

const char *client_setting(struct client *c, const char *name, char *value, size_t size)
{
	static const char pair[] = "*2\r\n"; /* the name and the value */
	const char *const argv[] = { "CONFIG", "GET", name };
	const struct buf *answer = client_call_args(c, 3, argv);
	struct resp_head head;
	size_t at = strlen(pair), used;

	value[0] = '\0';
	if (!answer || !begins_with(answer->data, answer->len, pair) ||
	    resp_skip(answer->data + at, answer->len - at, &used) != RESP_READ_DONE)
		return value;
	at += used;
	if (resp_read_head(answer->data + at, answer->len - at, &head) == RESP_READ_DONE)
		snprintf(value, size, "%.*s", (int)head.value, answer->data + at + head.bytes);
	return value;
}

uint64_t client_info(struct client *c, const char *section, const char *name)
{
	const char *const argv[] = { "INFO", section };

	return client_call_args(c, 2, argv) ? client_info_field(c, name) : 0;
}

uint64_t client_info_field(struct client *c, const char *name)
{
	char line[64];
	const char *at;

	buf_append(&c->answer, "", 1);
	snprintf(line, sizeof(line), "\n%s:", name);
	at = strstr(c->answer.data, line);
	return at ? strtoull(at + strlen(line), NULL, 10) : 0;
}

static int connect_unix(const char *path, char *error, size_t error_size)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
	if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	snprintf(error, error_size, "cannot connect to %s: %s", strrchr(path, '/') + 1,
		 strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}

int client_connect(const char *address, char *error, size_t error_size)
{
	char host[256];
	char *port, *name = host;

	if (address[0] == '/')
		return connect_unix(address, error, error_size);
	snprintf(host, sizeof(host), "%s", address);
	port = strrchr(host, ':');
	if (!port) {
		snprintf(error, error_size, "%s: no port", address);
		return -1;
	}
	*port++ = '\0';
	if (name[0] == '[' && name[strlen(name) - 1] == ']') {
		name[strlen(name) - 1] = '\0';
		name++;
	}
	return net_connect(name, port, CONNECT_MS, error, error_size);
}

struct client *client_adopt(int fd, struct tls_session *tls)
{
	struct client *c = mem_calloc(1, sizeof(*c));

	c->fd = fd;
	c->tls = tls;
	c->timeout_ms = -1;
	resp_skipper_init(&c->skipper);
	return c;
}

void client_close(struct client *c)
{
	tls_session_destroy(c->tls);
	if (c->router.arg)
		c->router.destroy(c->router.arg);
	else
		close(c->fd);
	buf_free(&c->out);
	buf_free(&c->in);
	buf_free(&c->answer);
	buf_free(&c->replay.bytes);
	mem_free(c);
}
