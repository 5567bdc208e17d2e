/* Searches in MULTI (ADR 141).
 *
 *   EXEC ──> attempt ──> committed: the searches without an answer run now
 *    ^          │ undone, because a later write names a searched document
 *    └── those searches run, and their answers are kept
 *
 * Invariant: between attempts nothing has changed, the client is in MULTI, and EXEC is its next
 * command. So a pause, a failover, a handover or a reshard treats it like any other EXEC.
 */
#include "multi/transaction-local.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/resp/length.h"
#include "budget.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "session/session.h"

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

void transaction_searches_note(struct transaction *t, const struct command *cmd)
{
	struct transaction_searches *ts = &t->searches;
	if (cmd->traits & TRAIT_SEARCHES) {
		struct queued_search s = { .at = t->queue.len };
		s.plan.place.is_of_cursor = cmd->id == COMMAND_ft_cursor;
		s.plan.place.order = ts->has_obstacle ? SEARCH_MUST_FOLLOW : SEARCH_MAY_LEAD;
		buf_append(&ts->all, &s, sizeof(s));
	} else if (cmd->where == RUN_PROXY) {
		ts->has_obstacle |= may_affect_searches(cmd);
	} else if (cmd->flags & (CMD_WRITE | CMD_SCRIPT)) {
		ts->has_write_after_search = ts->all.len > 0;
	}
}

void transaction_searches_place(struct transaction *t, bool is_watching)
{
	const uint32_t count = (uint32_t)(t->searches.all.len / sizeof(struct queued_search));
	if (count > 1 || t->count > t->of_proxy || is_watching)
		t->searches.place_count = count;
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

static void forget_overlays(struct search_overlays *o)
{
	if (o->id != 0)
		proxy.client_hooks->forget_overlays(o->id);
	buf_free(&o->bytes);
	o->id = o->connection = 0;
}

void transaction_searches_free(struct transaction *t)
{
	forget_answers(t);
	for (uint32_t i = 0; i < t->searches.place_count; i++)
		buf_free(&search_at(t, i)->needs);
	buf_free(&t->searches.all);
	forget_overlays(&t->searches.overlays);
	buf_free(&t->searches.exec);
}

bool transaction_searches_take_plans(struct transaction *t, struct arg reply)
{
	struct transaction_searches *ts = &t->searches;
	const size_t plan_bytes = ts->place_count * sizeof(struct search_plan);
	struct arg plans;
	const bool has_plans = resp_take_bulks(&reply, 1, &plans) && plans.len >= plan_bytes;
	forget_overlays(&ts->overlays);
	if (has_plans)
		buf_append(&ts->overlays.bytes, plans.ptr + plan_bytes, plans.len - plan_bytes);
	for (uint32_t i = 0; i < ts->place_count; i++) {
		struct search_plan *plan = &search_at(t, i)->plan;
		if (has_plans)
			memcpy(plan, plans.ptr + i * sizeof(*plan), sizeof(*plan));
		else
			*plan = (struct search_plan){ .place = plan->place };
		ts->overlays.id = MAX(ts->overlays.id, plan->overlay.id);
	}
	return has_plans;
}

static struct transaction *executing(const struct client *c)
{
	return c->answering ? c->answering : c->transaction;
}

const struct search_overlay *transaction_overlay(const struct client *c)
{
	const struct queued_search *s = executing(c) ? executing(c)->searches.running : NULL;
	return s && s->plan.overlay.id != 0 ? &s->plan.overlay : NULL;
}

struct search_overlays *transaction_overlays(const struct client *c)
{
	return &executing(c)->searches.overlays;
}

bool transaction_expects_held_cursor(const struct client *c)
{
	const struct queued_search *s = executing(c) ? executing(c)->searches.running : NULL;
	return s && !c->answering && s->plan.place.version == SEARCH_VERSION_HELD;
}

bool transaction_searches_postpone(struct transaction *t)
{
	struct transaction_searches *ts = &t->searches;
	for (uint32_t i = 0; i < ts->place_count; i++) {
		if (ts->attempts > 0 || search_at(t, i)->plan.place.is_of_cursor)
			return false;
	}
	for (uint32_t i = 0; i < ts->place_count; i++) {
		struct queued_search *s = search_at(t, i);
		s->plan.place.order = SEARCH_MUST_FOLLOW;
		buf_append(&s->needs, &(char){ SEARCH_NEEDS_MARK }, 1); /* no rehearsal */
	}
	return true;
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

static bool has_lost_snapshot(const struct buf *reply)
{
	static const char error[] = "-" ERR_SNAPSHOT_LOST "\r\n";
	return reply->len == strlen(error) && memcmp(reply->data, error, reply->len) == 0;
}

/* A rehearsal that has failed leaves only the mark, so that it is not repeated. */
static void take_needs(struct transaction_searches *ts, struct queued_search *s)
{
	const char mark = SEARCH_NEEDS_MARK;
	const bool has_needs = s->answer.data[0] == mark;
	if (!has_needs && !s->plan.overlay.is_rehearsal)
		return;
	ts->needs_bytes -= s->needs.len;
	buf_clear(&s->needs);
	buf_append(&s->needs, has_needs ? s->answer.data : &mark, has_needs ? s->answer.len : 1);
	ts->needs_bytes += s->needs.len;
	s->plan.place.version = SEARCH_VERSION_NEEDY;
}

static enum dispatch_result run_early(struct client *c, struct queued_search *s,
				      transaction_run_fn run)
{
	struct transaction_searches *ts = &c->transaction->searches;
	if (s->answer.len == 0)
		ask(c, s, run);
	if (s->answer.len == 0)
		return DISPATCH_WAIT;
	if (has_lost_snapshot(&s->answer)) {
		s->plan.place.version = SEARCH_VERSION_STALE;
		ts->answered = ts->place_count - 1; /* the others have lost it too */
		return DISPATCH_NEXT;
	}
	const bool has_failed = has_given_up(&s->answer) ||
				(s->plan.place.is_of_cursor && s->answer.data[0] == '-');
	if (!has_failed && budget_allows(POOL_REQUEST, ts->answer_bytes + s->answer.len)) {
		ts->answer_bytes += s->answer.len;
		take_needs(ts, s);
		return DISPATCH_NEXT;
	}
	if (has_failed)
		client_errorf(c, NOT_RUN "of: %.*s", (int)s->answer.len - 3, s->answer.data + 1);
	else
		client_error(c, NOT_RUN "of: " ERR_OOM_NODE);
	return DISPATCH_DONE;
}

static void on_barrier(struct pending *p, void *unused)
{
	(void)unused;
	if (p->client && p->reply.len > 0) {
		struct transaction_searches *ts = &p->client->transaction->searches;
		ts->has_had_barrier = true;
		ts->overlays.is_behind = p->reply.data[0] == '-';
	}
	buf_free(&p->reply);
}

enum dispatch_result transaction_searches_run(struct client *c, transaction_run_fn run)
{
	struct transaction_searches *ts = &c->transaction->searches;
	if (ts->attempts == ATTEMPTS_MAX) {
		client_error(c, NOT_RUN "of: TRYAGAIN other clients keep changing the documents "
					"that it writes after searching them");
		return DISPATCH_DONE;
	}
	if (!ts->has_had_barrier && proxy.client_hooks->await_barrier(c)) {
		c->last->on_done = on_barrier;
		return DISPATCH_WAIT;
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
