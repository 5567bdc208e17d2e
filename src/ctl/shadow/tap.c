#include "shadow/shadow-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"

enum { IDLE_BUFFER_MAX = 16 << 10 };

struct tap {
	uint32_t session;
	struct mirror_link *link;
	struct connection_state state;
	struct buf requests;
	struct resp_parser parser;
	struct replies replies;
	struct list unanswered;
	struct list queued; /* since MULTI, which is the first */
	size_t bytes, bytes_max;
	bool is_opaque; /* replies are not followed any more */
	bool is_blind;  /* nor are requests */
};

static const struct resp_limits limits = { .max_bulk_bytes = UINT32_MAX,
					   .max_args = INT32_MAX,
					   .big_arg_bytes = SIZE_MAX };

/* ---- calls that are not mirrored ------------------------------------------------------------ */

static void take(struct tap *t, struct call *c, bool has_succeeded)
{
	list_remove(&c->node);
	t->bytes -= c->bytes;
	keys_end(c, has_succeeded);
}

static void skip(struct call *c)
{
	report_count(c, OUTCOME_SKIPPED);
	call_destroy(c);
}

static void skip_all(struct tap *t, struct list *calls, bool may_have_run)
{
	struct call *c;

	while ((c = call_first(calls))) {
		take(t, c, false);
		if (may_have_run)
			keys_make_uncertain(c);
		skip(c);
	}
}

static void make_opaque(struct tap *t, const char *why)
{
	if (!t->is_opaque)
		report_notice("connection %u is relayed but no longer mirrored: %s", t->session,
			      why);
	t->is_opaque = true;
	skip_all(t, &t->queued, true);
	skip_all(t, &t->unanswered, true);
	replies_fini(&t->replies);
}

/* ---- replies -------------------------------------------------------------------------------- */

static void note_state(struct tap *t, const struct call *c)
{
	uint32_t auth = call_is(c, COMMAND_hello) ? call_find_arg(c, 2, "auth") : 0;

	t->state.is_resp3 = t->replies.is_resp3;
	if (call_is(c, COMMAND_select) && c->argc == 2)
		(void)num_parse_i64((const char *)c->argv[1].ptr, c->argv[1].len, &t->state.db);
	if (call_is(c, COMMAND_auth) && c->argc > 1)
		mirror_link_set_login(t->link, c->argc > 2 ? &c->argv[1] : NULL,
				      &c->argv[c->argc - 1]);
	if (auth != 0 && auth + 2 < c->argc)
		mirror_link_set_login(t->link, &c->argv[auth + 1], &c->argv[auth + 2]);
	if (call_is(c, COMMAND_reset)) {
		t->state.db = 0;
		mirror_link_set_login(t->link, NULL, NULL);
	}
	if ((c->traits & CALL_SUBSCRIBES) || call_is(c, COMMAND_reset))
		judge_note_subscription();
}

/* False if the call is not mirrored; it is destroyed then. */
static bool prepare(struct tap *t, struct call *c, const char *reply, size_t len, bool is_queued)
{
	take(t, c, !reply_is_error(reply));
	c->state = t->state;
	if ((c->traits & CALL_CONNECTION) && !reply_is_error(reply))
		note_state(t, c);
	if (call_prepare(c, reply, len, is_queued))
		return true;
	skip(c);
	return false;
}

static void submit(struct tap *t, struct call *c)
{
	bool changes_state = c->traits & CALL_CONNECTION;

	if (!mirror_add(t->link, c) && changes_state)
		t->state.epoch++;
}

/* The whole transaction becomes one call, and only if the primary has run it. */
static void end_transaction(struct tap *t, struct call *exec, const char *reply, size_t len)
{
	struct call *c = call_first(&t->queued);
	struct resp_head h;
	size_t at, bytes;

	take(t, exec, true);
	if (resp_read_head(reply, len, &h) != RESP_READ_DONE || h.type != '*' || h.is_nil) {
		skip_all(t, &t->queued, false);
		skip(exec);
		return;
	}
	take(t, c, true);
	call_destroy(c);
	exec->state = t->state;
	exec->traits = 0;
	buf_append_str(&exec->request, "*1\r\n$5\r\nMULTI\r\n");
	for (at = h.bytes; (c = call_first(&t->queued)); at += bytes) {
		if (resp_skip(reply + at, len - at, &bytes) != RESP_READ_DONE)
			break;
		if (!prepare(t, c, reply + at, bytes, true))
			continue;
		buf_append(&exec->request, c->request.data, c->request.len);
		buf_free(&c->request);
		exec->traits |= c->traits & (CALL_BARRIER | CALL_CONNECTION);
		list_append(&exec->parts, &c->node);
	}
	skip_all(t, &t->queued, true);
	buf_append_str(&exec->request, "*1\r\n$4\r\nEXEC\r\n");
	buf_append(&exec->expected, reply, h.bytes);
	submit(t, exec);
}

static void on_answer(struct tap *t, struct call *c, const char *reply, size_t len)
{
	bool is_open = !list_empty(&t->queued);
	bool is_queued = is_open && len == 9 && memcmp(reply, "+QUEUED\r\n", len) == 0;

	if (is_queued && ((c->traits & CALL_SUBSCRIBES) || call_is(c, COMMAND_hello))) {
		make_opaque(t, "a transaction changes the form of replies");
	} else if (is_queued || (call_is(c, COMMAND_multi) && !reply_is_error(reply))) {
		list_remove(&c->node);
		list_append(&t->queued, &c->node);
	} else if (is_open && call_is(c, COMMAND_exec)) {
		end_transaction(t, c, reply, len);
	} else if (call_is(c, COMMAND_exec) || call_is(c, COMMAND_multi) ||
		   (is_open && !call_is(c, COMMAND_reset))) {
		if (call_is(c, COMMAND_discard) && !reply_is_error(reply))
			skip_all(t, &t->queued, false);
		take(t, c, false);
		skip(c);
	} else {
		skip_all(t, &t->queued, false);
		if (prepare(t, c, reply, len, false))
			submit(t, c);
	}
}

void tap_reply_bytes(struct tap *t, const char *bytes, size_t n)
{
	enum reply_kind kind = REPLY_OTHER;

	if (t->is_opaque)
		return;
	buf_append(&t->replies.in, bytes, n);
	while (kind != REPLY_INCOMPLETE && !t->is_opaque) {
		struct call *c = call_first(&t->unanswered);
		const char *reply;
		size_t len;

		kind = replies_next(&t->replies, c, &reply, &len);
		if (kind == REPLY_BAD || (kind == REPLY_ANSWER && !c))
			make_opaque(t, "the primary sent an unexpected reply");
		else if (kind == REPLY_ANSWER)
			on_answer(t, c, reply, len);
		else if (kind == REPLY_MESSAGE)
			report_message(true);
	}
	if (t->replies.in.len > t->bytes_max)
		make_opaque(t, "a reply is larger than --buffer");
}

/* ---- requests ------------------------------------------------------------------------------- */

static void on_request(struct tap *t)
{
	struct call *c = call_create(t->parser.argv, t->parser.argc, t->session);

	keys_begin(c);
	list_append(&t->unanswered, &c->node);
	t->bytes += c->bytes;
	if (t->is_opaque || (c->traits & CALL_OPAQUE))
		make_opaque(t, "it uses MONITOR, SYNC or CLIENT REPLY");
	else if (t->bytes > t->bytes_max)
		make_opaque(t, "its unanswered requests are larger than --buffer");
}

void tap_request_bytes(struct tap *t, const char *bytes, size_t n)
{
	enum resp_result result = RESP_EMPTY;
	size_t used = 0;

	if (t->is_blind)
		return;
	buf_append(&t->requests, bytes, n);
	while (used < t->requests.len) {
		result = resp_parse(&t->parser, t->requests.data + used, t->requests.len - used);
		if (result != RESP_COMMAND && result != RESP_EMPTY)
			break;
		if (result == RESP_COMMAND)
			on_request(t);
		used += t->parser.consumed;
	}
	if (used > 0)
		buf_consume(&t->requests, used);
	t->is_blind = result == RESP_ERROR || t->requests.len > t->bytes_max;
	if (t->is_blind)
		make_opaque(t, "a request is malformed or larger than --buffer");
	if (t->is_blind || (t->requests.len == 0 && t->requests.cap > IDLE_BUFFER_MAX))
		buf_free(&t->requests);
}

struct tap *tap_create(size_t bytes_max)
{
	static uint32_t sessions;
	struct tap *t = mem_calloc(1, sizeof(*t));

	sessions = sessions % INT32_MAX + 1;
	t->session = sessions;
	t->bytes_max = bytes_max;
	t->link = mirror_link_create();
	resp_parser_init(&t->parser, &limits);
	replies_init(&t->replies);
	list_init(&t->unanswered);
	list_init(&t->queued);
	return t;
}

void tap_destroy(struct tap *t)
{
	if (replies_are_subscribed(&t->replies))
		judge_note_subscription();
	skip_all(t, &t->queued, !list_empty(&t->unanswered));
	skip_all(t, &t->unanswered, true);
	mirror_link_release(t->link);
	resp_parser_fini(&t->parser);
	replies_fini(&t->replies);
	buf_free(&t->requests);
	mem_free(t);
}
