/* Searches in a MULTI that writes (ADR 141).
 *
 *   EXEC ──> attempt ──> committed: the searches without an answer run now
 *    ^          │ undone, because a write names a searched document
 *    └── those searches run, and their answers are kept
 *
 * Invariant: between attempts nothing has changed, the client is in MULTI, and EXEC is its next
 * command. So a pause, a failover, a handover or a reshard treats it like any other EXEC.
 */
#include "multi/transaction-local.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/resp/length.h"
#include "budget.h"
#include "reply/reply.h"
#include "routing/blocked.h"

#define NOT_RUN "EXECABORT Transaction discarded because "

enum {
	/* Other clients may keep changing the documents, and a script may write the time. */
	LEADING_ATTEMPTS_MAX = 16,
	ATTEMPTS_MAX = 64,
};

static struct queued_search *search_at(const struct transaction *t, uint32_t i)
{
	return (struct queued_search *)(void *)t->searches.all.data + i;
}

static bool may_affect_searches(const struct command *cmd)
{
	return (cmd->flags & (CMD_WRITE | CMD_NO_AUTH)) || (cmd->acl & ACL_ADMIN);
}

void transaction_searches_note(struct transaction *t, const struct command *cmd, uint32_t argc,
			       const struct arg *argv)
{
	struct transaction_searches *ts = &t->searches;
	if (cmd->traits & TRAIT_SEARCHES) {
		struct queued_search s = { .at = t->queue.len };
		s.plan.place.is_of_cursor = cmd->id == COMMAND_ft_cursor;
		for (uint32_t i = 3; i < argc; i++)
			s.plan.place.opens_cursor |= arg_is(&argv[i], "withcursor");
		s.plan.place.order = ts->has_obstacle ? SEARCH_MUST_FOLLOW : SEARCH_MAY_LEAD;
		buf_append(&ts->all, &s, sizeof(s));
	} else if (cmd->where == RUN_PROXY) {
		ts->has_obstacle |= may_affect_searches(cmd);
	} else if (cmd->flags & (CMD_WRITE | CMD_SCRIPT)) {
		ts->has_write = true;
		ts->has_write_after_search = ts->all.len > 0;
	}
	if (ts->has_write)
		ts->place_count = (uint32_t)(ts->all.len / sizeof(struct queued_search));
}

struct queued_search *transaction_searches_next(const struct transaction *t,
						const struct command *cmd, uint32_t *passed)
{
	if (*passed == t->searches.place_count || !(cmd->traits & TRAIT_SEARCHES))
		return NULL;
	return search_at(t, (*passed)++);
}

static void forget_answers(struct transaction *t)
{
	for (uint32_t i = 0; i < t->searches.place_count; i++)
		buf_free(&search_at(t, i)->answer);
	t->searches.answer_bytes = t->searches.answered = 0;
}

static void postpone(struct queued_search *s, enum search_order order)
{
	buf_free(&s->answer);
	s->plan.place.version = 0;
	s->plan.place.order = (uint16_t)MAX(s->plan.place.order, order);
}

void transaction_searches_postpone(struct transaction *t)
{
	for (uint32_t i = 0; i < t->searches.place_count; i++)
		postpone(search_at(t, i), SEARCH_MUST_FOLLOW);
}

void transaction_searches_free(struct transaction *t)
{
	forget_answers(t);
	buf_free(&t->searches.all);
	buf_free(&t->searches.overlays);
	buf_free(&t->searches.exec);
}

bool transaction_searches_take_plans(struct transaction *t, struct arg reply)
{
	struct transaction_searches *ts = &t->searches;
	const size_t plan_bytes = ts->place_count * sizeof(struct search_plan);
	struct arg plans;
	const bool has_plans = resp_take_bulks(&reply, 1, &plans) && plans.len >= plan_bytes;
	buf_free(&ts->overlays);
	if (has_plans)
		buf_append(&ts->overlays, plans.ptr + plan_bytes, plans.len - plan_bytes);
	for (uint32_t i = 0; i < ts->place_count; i++) {
		struct search_plan *plan = &search_at(t, i)->plan;
		if (has_plans)
			memcpy(plan, plans.ptr + i * sizeof(*plan), sizeof(*plan));
		else
			*plan = (struct search_plan){ .place = plan->place };
	}
	return has_plans;
}

size_t transaction_overlay_bytes(const struct client *c)
{
	const struct transaction *t = c->answering ? c->answering : c->transaction;
	const struct search_plan *plan =
		t && t->searches.running ? &t->searches.running->plan : NULL;
	size_t bytes = 0;
	if (!plan || plan->overlay[SEARCH_HEAD].len == 0)
		return 0;
	for (const struct search_span *s = plan->overlay; s < plan->overlay + SEARCH_SPANS; s++) {
		if ((uint64_t)s->at + s->len > t->searches.overlays.len)
			return 0;
		bytes += sizeof(s->len) + s->len;
	}
	return bytes;
}

void transaction_write_overlay(const struct client *c, struct buf *out)
{
	const size_t bytes = transaction_overlay_bytes(c);
	if (bytes == 0)
		return;
	const struct transaction *t = c->answering ? c->answering : c->transaction;
	const struct search_span *spans = t->searches.running->plan.overlay;
	buf_printf(out, "$%zu\r\n", bytes);
	for (unsigned i = 0; i < SEARCH_SPANS; i++) {
		const size_t begin = wire_begin_section(out);
		buf_append(out, t->searches.overlays.data + spans[i].at, spans[i].len);
		wire_end_section(out, begin);
	}
	buf_append_str(out, "\r\n");
}

bool transaction_searches_retry(struct client *c, struct transaction *t, struct buf *reply)
{
	struct transaction_searches *ts = &t->searches;
	const struct arg bytes = { (const uint8_t *)reply->data, (uint32_t)reply->len };
	if (ts->place_count == 0 || !transaction_searches_take_plans(t, bytes))
		return false;
	for (uint32_t i = 0; ts->attempts == LEADING_ATTEMPTS_MAX && i < ts->place_count; i++) {
		struct search_place *place = &search_at(t, i)->plan.place;
		if (place->order == SEARCH_MAY_LEAD)
			place->order = SEARCH_SHOULD_FOLLOW;
	}
	forget_answers(t);
	buf_free(reply);
	ts->attempts++;
	c->transaction = t;
	blocked_take_back(c, ts->exec.data, ts->exec.len, 0, clock_mono_ns());
	return true;
}

/* A search that a handover has cancelled leaves no answer. */
static void on_answer(struct pending *p, void *unused)
{
	(void)unused;
	if (!p->client)
		return;
	struct transaction *t = p->client->transaction;
	search_at(t, t->searches.answered)->answer = p->reply;
	p->reply = (struct buf){ 0 };
}

static void ask(struct client *c, struct queued_search *s, transaction_run_fn run)
{
	struct transaction_item it;
	size_t at = s->at;
	(void)transaction_next(c->transaction, &at, &it);
	c->transaction->searches.running = s;
	c->capture = &s->answer;
	run(c, it.cmd, it.q.argc, it.argv, it.q.shard == REFUSED);
	c->capture = NULL;
	if (c->wait != WAIT_ANSWER)
		return;
	buf_free(&s->answer);
	c->last->on_done = on_answer;
}

/* Returns true for an error that says nothing about the query or the index. Other errors do not
 * stop a transaction, as in Redis. */
static bool has_given_up(const struct buf *reply)
{
	static const char *const errors[] = {
		"TRYAGAIN ",
		"OOM ",
		"BUSY ",
		"LOADING ",
		"QUARANTINED ",
		"CLUSTERDOWN ",
		"NOQUORUM ",
		"READONLY ",
		"MOVED ",
		"Timeout limit",
		"ERR the search was cancelled",
		"ERR the search process cannot read",
	};
	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		const size_t len = strlen(errors[i]);
		if (reply->len > len && reply->data[0] == '-' &&
		    memcmp(reply->data + 1, errors[i], len) == 0)
			return true;
	}
	return false;
}

/* No write depends on a trailing search, and it may have failed only because of its overlay. */
static void postpone_trailing(struct transaction *t)
{
	for (uint32_t i = t->searches.answered; i < t->searches.place_count; i++) {
		if (search_at(t, i)->plan.is_trailing)
			postpone(search_at(t, i), SEARCH_HAS_FAILED);
	}
}

static enum dispatch_result run_early(struct client *c, struct queued_search *s,
				      transaction_run_fn run)
{
	struct transaction_searches *ts = &c->transaction->searches;
	if (s->answer.len == 0)
		ask(c, s, run);
	if (s->answer.len == 0)
		return DISPATCH_WAIT;
	const bool has_failed = has_given_up(&s->answer) ||
				(s->plan.place.is_of_cursor && s->answer.data[0] == '-');
	if (!has_failed && budget_allows(POOL_REQUEST, ts->answer_bytes + s->answer.len)) {
		ts->answer_bytes += s->answer.len;
		return DISPATCH_NEXT;
	}
	if (s->plan.is_trailing) {
		postpone_trailing(c->transaction);
		return DISPATCH_NEXT;
	}
	if (has_failed)
		client_errorf(c, NOT_RUN "of: %.*s", (int)s->answer.len - 3, s->answer.data + 1);
	else
		client_error(c, NOT_RUN "of: " ERR_OOM_NODE);
	return DISPATCH_DONE;
}

enum dispatch_result transaction_searches_run(struct client *c, transaction_run_fn run)
{
	struct transaction_searches *ts = &c->transaction->searches;
	if (ts->attempts == ATTEMPTS_MAX) {
		client_error(c, NOT_RUN "of: TRYAGAIN other clients keep changing the documents "
					"that it writes after searching them");
		return DISPATCH_DONE;
	}
	for (; ts->answered < ts->place_count; ts->answered++) {
		struct queued_search *s = search_at(c->transaction, ts->answered);
		const enum dispatch_result r =
			s->plan.place.version != 0 ? run_early(c, s, run) : DISPATCH_NEXT;
		if (r != DISPATCH_NEXT)
			return r;
	}
	return DISPATCH_NEXT;
}
