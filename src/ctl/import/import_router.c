/*
 * Answers an import's requests as one server would, from a cluster in which each partition has its
 * own primary. Requests for one partition run in their order.
 *
 *   keys in one partition   pipelined to its primary
 *   no keys                 to every primary if it concerns their data, and else to one
 *   DEL, MSET and the like  one request for each key
 *   keys in several         import_spanning.c
 *   MULTI                   queued here; at EXEC the commands run as above, so not atomically
 */

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "import/import_cluster.h"

enum { TRANSACTION_BYTES_MAX = 1 << 30 };

struct import_router {
	struct import *im;
	uint64_t db;
	struct parsed_request parsed;
	uint32_t room; /* in parsed.argv and parsed.keys */
	/* The requests whose replies come next. */
	struct routed_request batch[CLIENT_PENDING_MAX];
	size_t count;
	struct buf replies;
	/* What earlier calls have brought of the open transaction. */
	struct buf queued;
	uint64_t queued_count;
	bool is_in_transaction;
};

static struct resp_head read_head(const char *p, const char *end)
{
	struct resp_head head;
	const enum resp_read result = resp_read_head(p, (size_t)(end - p), &head);

	BH_ASSERT(result == RESP_READ_DONE);
	return head;
}

/* The import has written or validated the request. Returns its end. */
static const char *parse(struct import_router *r, const char *p, const char *end)
{
	struct parsed_request *q = &r->parsed;
	struct resp_head head = read_head(p, end);
	bool unused;

	q->whole = (struct routed_request){ .bytes = p, .db = r->db };
	q->argc = (uint32_t)head.value;
	if (q->argc > r->room) {
		r->room = q->argc;
		q->argv = mem_realloc(q->argv, r->room * sizeof(*q->argv));
		q->keys = mem_realloc(q->keys, r->room * sizeof(*q->keys));
	}
	p += head.bytes;
	for (uint32_t i = 0; i < q->argc; i++) {
		head = read_head(p, end);
		q->argv[i] = (struct arg){ (const uint8_t *)p + head.bytes, (uint32_t)head.value };
		p += head.bytes + (size_t)head.value + 2;
	}
	q->whole.len = (size_t)(p - q->whole.bytes);
	q->cmd = command_find(q->argc, q->argv, &unused);
	BH_ASSERT(q->cmd);
	q->key_count = command_arity_ok(q->cmd, q->argc)
			       ? command_keys(q->cmd, q->argc, q->argv, q->keys, r->room)
			       : -1;
	if (q->key_count > 0)
		q->whole.partition = parsed_partition(q, 0);
	else if (q->key_count == 0 && q->cmd->id == COMMAND_spublish)
		q->whole.partition = key_partition(q->argv[1].ptr, q->argv[1].len);
	return p;
}

/* ---- the batch ---- */

static void run_batch(struct import_router *r)
{
	if (r->count > 0 && import_partitions_run(r->im, r->batch, r->count, &r->replies)) {
		for (const struct routed_request *b = r->batch; b < r->batch + r->count; b++)
			buf_append(&r->im->server->in, r->replies.data + b->reply_at, b->reply_len);
	}
	r->count = 0;
	buf_clear(&r->replies);
}

static void add_to_batch(struct import_router *r, struct routed_request request)
{
	r->batch[r->count++] = request;
	if (r->count == CLIENT_PENDING_MAX)
		run_batch(r);
}

/* Adds the reply that has been written to r->replies from `at` on. */
static void add_reply(struct import_router *r, size_t at)
{
	add_to_batch(r,
		     (struct routed_request){ .reply_at = at, .reply_len = r->replies.len - at });
}

static void answer(struct import_router *r, const char *reply)
{
	const size_t at = r->replies.len;

	buf_append_str(&r->replies, reply);
	add_reply(r, at);
}

/* ---- commands ---- */

static void select_db(struct import_router *r, const struct arg *number)
{
	uint64_t db;

	if (!num_parse_u64((const char *)number->ptr, number->len, &db) || db >= r->im->databases) {
		answer(r, "-ERR DB index is out of range\r\n");
		return;
	}
	r->db = db;
	answer(r, "+OK\r\n");
}

static bool is_for_all(const struct command *cmd)
{
	return cmd->id == COMMAND_flushall || cmd->id == COMMAND_flushdb ||
	       cmd->id == COMMAND_info || cmd->parent == COMMAND_script;
}

/* The reply to INFO is an array of all nodes' replies. */
static void broadcast(struct import_router *r)
{
	struct buf *out = &r->im->server->in;
	const size_t count = import_partitions_broadcast(r->im, &r->parsed.whole, &r->replies);

	if (r->parsed.cmd->id == COMMAND_info) {
		resp_write_array_head(out, count);
		buf_append(out, r->replies.data, r->replies.len);
	} else {
		import_join_replies(&r->replies, out);
	}
	buf_clear(&r->replies);
}

/* A script's keys cannot be renamed, so the node decides whether it has all of them. */
static bool is_spanning(const struct parsed_request *q)
{
	for (int i = 1; i < q->key_count && !(q->cmd->flags & CMD_SCRIPT); i++) {
		if (parsed_partition(q, i) != q->whole.partition)
			return true;
	}
	return false;
}

static void run_command(struct import_router *r)
{
	const struct parsed_request *q = &r->parsed;

	if (q->cmd->id == COMMAND_select && q->argc == 2) {
		select_db(r, &q->argv[1]);
	} else if (is_for_all(q->cmd)) {
		run_batch(r);
		broadcast(r);
	} else if (is_spanning(q)) {
		run_batch(r);
		import_spanning_run(r->im, q, &r->im->server->in);
	} else {
		add_to_batch(r, q->whole);
	}
}

/* ---- transactions ---- */

static void run_transaction(struct import_router *r, const char *p, const char *end)
{
	const size_t at = r->replies.len;

	resp_write_array_head(&r->replies, r->queued_count);
	add_reply(r, at);
	while (p < end) {
		p = parse(r, p, end);
		run_command(r);
	}
}

/* `begin` is where the transaction's commands start, or continue, among the present requests. */
static void end_transaction(struct import_router *r, const char *begin)
{
	const char *end = r->parsed.whole.bytes;

	if (r->parsed.cmd->id == COMMAND_discard) {
		answer(r, "+OK\r\n");
	} else if (r->queued.len == 0) {
		run_transaction(r, begin, end);
	} else {
		buf_append(&r->queued, begin, (size_t)(end - begin));
		run_transaction(r, r->queued.data, r->queued.data + r->queued.len);
		run_batch(r);
	}
	buf_free(&r->queued);
	r->queued_count = 0;
	r->is_in_transaction = false;
}

static void route_requests(struct import_router *r, const char *p, const char *end)
{
	const char *begin = p;

	while (p < end) {
		p = parse(r, p, end);
		const unsigned id = r->parsed.cmd->id;

		if (id == COMMAND_multi && r->is_in_transaction) {
			client_fail(r->im->server, "the source has nested a transaction");
		} else if (id == COMMAND_multi) {
			r->is_in_transaction = true;
			begin = p;
			answer(r, "+OK\r\n");
		} else if (!r->is_in_transaction) {
			run_command(r);
		} else if (id == COMMAND_exec || id == COMMAND_discard) {
			end_transaction(r, begin);
		} else {
			r->queued_count++;
			answer(r, "+QUEUED\r\n");
		}
	}
	run_batch(r);
	if (r->is_in_transaction)
		buf_append(&r->queued, begin, (size_t)(end - begin));
	if (r->queued.len > TRANSACTION_BYTES_MAX)
		client_fail(r->im->server, "a transaction of the source exceeds 1 GiB");
}

static void route(void *arg, const struct buf *requests)
{
	struct import_router *r = arg;

	if (clock_mono_ms() - r->im->cluster->polled_ms >= RENEW_MS)
		(void)import_partitions_renew(r->im);
	if (import_partitions_connect(r->im) && requests->len > 0)
		route_requests(r, requests->data, requests->data + requests->len);
}

static void destroy(void *arg)
{
	struct import_router *r = arg;

	mem_free(r->parsed.argv);
	mem_free(r->parsed.keys);
	buf_free(&r->replies);
	buf_free(&r->queued);
	mem_free(r);
}

struct client *import_router_open(struct import *im)
{
	struct import_router *r = mem_calloc(1, sizeof(*r));
	struct client *server = client_adopt(-1, NULL);

	r->im = im;
	server->losses = &im->losses;
	server->router = (struct client_router){ route, destroy, r };
	return server;
}
