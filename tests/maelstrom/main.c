#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "maelstrom.h"

enum { READ_BYTES = 64 << 10, LINE_BYTES_MAX = 16 << 20 };

static const char usage[] =
	"usage: bulkhead-maelstrom lin-kv|g-set|g-counter|pn-counter\n"
	"A node for Maelstrom, which passes it JSON messages on standard input and output:\n"
	"  maelstrom test -w g-set --bin bulkhead-maelstrom g-set\n";

static const struct workload *workload;
static json_t *init; /* the message that has the names; NULL until it arrives */
static const char *names[NODES_MAX], *own_name;
static bool is_strong;

static void send_from(const char *src, const char *dest, json_t *body)
{
	json_t *message = json_pack("{s:s, s:s, s:o}", "src", src, "dest", dest, "body", body);
	BH_ASSERT(message != NULL);
	(void)json_dumpf(message, stdout, JSON_COMPACT); /* main() checks the stream */
	putchar('\n');
	json_decref(message);
}

void message_send(const char *dest, json_t *body)
{
	send_from(own_name, dest, body);
}

json_t *message_error(int code, const char *text)
{
	return json_pack("{s:s, s:i, s:s}", "type", "error", "code", code, "text", text);
}

static json_t *serve_init(json_t *body)
{
	const json_t *all = json_object_get(body, "node_ids");
	size_t count = json_array_size(all), self = count;
	if (init != NULL && !json_equal(json_object_get(init, "node_ids"), all))
		return message_error(ERROR_MALFORMED, "the node is already initialized");
	if (count > NODES_MAX)
		return message_error(ERROR_NOT_SUPPORTED, "a cluster has at most 32 nodes");
	if (workload_is_linearizable(workload) && count > 1 && count < VOTERS_MIN)
		return message_error(ERROR_NOT_SUPPORTED, "lin-kv needs one node, or at least 3");
	for (size_t i = 0; i < count; i++) {
		const json_t *name = json_array_get(all, i);
		if (!json_is_string(name) || json_string_length(name) >= MESH_NAME_SIZE)
			return message_error(ERROR_MALFORMED, "node_ids must be short strings");
		self = json_equal(name, json_object_get(body, "node_id")) ? i : self;
	}
	if (self == count)
		return message_error(ERROR_MALFORMED, "node_ids must include node_id");
	if (init == NULL) {
		init = json_incref(body);
		for (size_t i = 0; i < count; i++)
			names[i] = json_string_value(json_array_get(all, i));
		own_name = names[self];
		is_strong = workload_is_linearizable(workload) && count > 1;
		transport_open(node_open(names, (unsigned)count, (unsigned)self, is_strong), names,
			       (unsigned)count);
	}
	return json_pack("{s:s}", "type", "init_ok");
}

static void serve_request(const char *src, const char *dest, const char *type, json_t *body)
{
	const uint64_t now_us = clock_mono_ns() / 1000;
	bool must_wait = false;
	json_t *reply;
	if (strcmp(type, "init") == 0) {
		reply = serve_init(body);
	} else if (init == NULL) {
		reply = message_error(ERROR_UNAVAILABLE, "the node has not received init");
	} else if (is_strong && !node_leads(now_us)) {
		reply = message_error(ERROR_UNAVAILABLE, "the node is not the primary");
	} else if (!replies_have_room()) {
		reply = message_error(ERROR_UNAVAILABLE, "too many replies wait for a majority");
	} else {
		reply = workload_serve(workload, type, body);
		must_wait = is_strong;
	}
	json_object_set(reply, "in_reply_to", json_object_get(body, "msg_id"));
	if (must_wait)
		replies_hold(src, reply, now_us);
	else
		send_from(dest, src, reply);
}

static void handle_line(const char *line, size_t len)
{
	json_error_t error;
	json_t *message = json_loadb(line, len, JSON_ALLOW_NUL, &error), *body;
	const char *src, *dest, *type;
	if (message == NULL ||
	    json_unpack_ex(message, &error, 0, "{s:s, s:s, s:o, s:{s:s}}", "src", &src, "dest",
			   &dest, "body", &body, "body", "type", &type) != 0) {
		log_warn("ignored a line that is not a Maelstrom message: %s", error.text);
	} else if (strcmp(type, "segment") == 0) {
		if (init != NULL && !transport_receive(src, body))
			log_warn("ignored a malformed segment");
	} else if (json_is_integer(json_object_get(body, "msg_id"))) {
		serve_request(src, dest, type, body);
	} else {
		log_warn("ignored a request without msg_id");
	}
	json_decref(message);
}

/* Returns false at the end of the input. */
static bool read_lines(struct buf *in)
{
	buf_reserve(in, READ_BYTES);
	ssize_t n = read(STDIN_FILENO, in->data + in->len, READ_BYTES);
	if (n < 0 && errno != EINTR && errno != EAGAIN)
		fatal(EX_IOERR, "cannot read standard input: %m");
	in->len += n > 0 ? (size_t)n : 0;
	if (n == 0 && in->len > 0)
		buf_append_str(in, "\n");
	size_t at = 0;
	for (const char *end; (end = memchr(in->data + at, '\n', in->len - at)) != NULL;) {
		handle_line(in->data + at, (size_t)(end - in->data) - at);
		at = (size_t)(end - in->data) + 1;
	}
	buf_consume(in, at);
	if (in->len > LINE_BYTES_MAX)
		fatal(EX_DATAERR, "a line of the input is longer than %d bytes", LINE_BYTES_MAX);
	return n != 0;
}

/* Returns the milliseconds until the next step; -1: none is due. */
static int step(void)
{
	if (init == NULL)
		return -1;
	uint64_t now_us = clock_mono_ns() / 1000;
	uint64_t node_us = node_step(now_us), transport_us = transport_send(now_us);
	uint64_t due_us = replies_release(now_us);
	due_us = node_us < due_us ? node_us : due_us;
	due_us = transport_us < due_us ? transport_us : due_us;
	return due_us > now_us ? (int)((due_us - now_us + 999) / 1000) : 0;
}

int main(int argc, char **argv)
{
	bool wants_help = argc == 2 && strcmp(argv[1], "--help") == 0;
	workload = argc == 2 ? workload_find(argv[1]) : NULL;
	if (workload == NULL) {
		fputs(usage, wants_help ? stdout : stderr);
		return wants_help ? EX_OK : EX_USAGE;
	}
	log_open("maelstrom", -1);
	struct buf in = { 0 };
	for (bool is_open = true;;) {
		int timeout_ms = step();
		if (fflush(stdout) != 0 || ferror(stdout))
			fatal(EX_IOERR, "cannot write standard output: %m");
		if (!is_open)
			break;
		if (poll(&(struct pollfd){ .fd = STDIN_FILENO, .events = POLLIN }, 1, timeout_ms) >
		    0)
			is_open = read_lines(&in);
	}
	buf_free(&in);
	return EX_OK;
}
