/* Searches in MULTI that a write follows (ADR 141).
 *
 *   EXEC ──> attempt ──> committed: the searches without an answer run now
 *    ^          │ undone, because a later write changes a searched index
 *    └── those searches run, and their answers are kept
 *
 * Invariant: between attempts nothing has changed, the client is in MULTI, and EXEC is its next
 * command. So a pause, a failover, a handover or a reshard treats it like any other EXEC.
 */
#include "multi/transaction-local.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "reply/reply.h"
#include "routing/blocked.h"

#define NOT_RUN "EXECABORT Transaction discarded because "

enum { ATTEMPTS_MAX = 64 };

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
		const struct queued_search s = { .at = t->queue.len,
						 .place.is_of_cursor = cmd->id == COMMAND_ft_cursor,
						 .place.has_obstacle = ts->obstacle != NULL,
						 .follows = ts->obstacle };
		buf_append(&ts->all, &s, sizeof(s));
	} else if (cmd->where == RUN_PROXY) {
		if (may_affect_searches(cmd))
			ts->obstacle = cmd;
	} else if (cmd->flags & (CMD_WRITE | CMD_SCRIPT)) {
		ts->place_count = (uint32_t)(ts->all.len / sizeof(struct queued_search));
	}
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

void transaction_searches_free(struct transaction *t)
{
	forget_answers(t);
	buf_free(&t->searches.all);
	buf_free(&t->searches.exec);
}

bool transaction_searches_retry(struct client *c, struct transaction *t, struct buf *reply)
{
	struct transaction_searches *ts = &t->searches;
	const size_t bytes = ts->place_count * sizeof(uint64_t);
	struct resp_head head;
	if (resp_read_head(reply->data, reply->len, &head) != RESP_READ_DONE || head.type != '$' ||
	    reply->len != head.bytes + bytes + 2)
		return false;
	for (uint32_t i = 0; i < ts->place_count; i++)
		memcpy(&search_at(t, i)->place.version,
		       reply->data + head.bytes + i * sizeof(uint64_t), sizeof(uint64_t));
	forget_answers(t);
	buf_clear(reply);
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
	};
	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		const size_t len = strlen(errors[i]);
		if (reply->len > len && reply->data[0] == '-' &&
		    memcmp(reply->data + 1, errors[i], len) == 0)
			return true;
	}
	return false;
}

static enum dispatch_result run_early(struct client *c, struct queued_search *s,
				      transaction_run_fn run)
{
	struct transaction_searches *ts = &c->transaction->searches;
	if (s->follows) {
		client_errorf(c,
			      NOT_RUN "it searches between '%s' and a change to that index; send "
				      "'%s' before MULTI",
			      s->follows->name, s->follows->name);
		return DISPATCH_DONE;
	}
	if (s->answer.len == 0)
		ask(c, s, run);
	if (s->answer.len == 0)
		return DISPATCH_WAIT;
	ts->answer_bytes += s->answer.len;
	if (has_given_up(&s->answer) || (s->place.is_of_cursor && s->answer.data[0] == '-'))
		client_errorf(c, NOT_RUN "of: %.*s", (int)s->answer.len - 3, s->answer.data + 1);
	else if (!budget_allows(POOL_REQUEST, ts->answer_bytes))
		client_error(c, NOT_RUN "of: " ERR_OOM_NODE);
	else
		return DISPATCH_NEXT;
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
			s->place.version != 0 ? run_early(c, s, run) : DISPATCH_NEXT;
		if (r != DISPATCH_NEXT)
			return r;
	}
	return DISPATCH_NEXT;
}
