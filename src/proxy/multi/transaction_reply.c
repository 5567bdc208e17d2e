/* The reply of an EXEC that has commands for the proxy.
 *
 * These are run one after the other when the shards have answered, except for those before the cut
 * (transaction_lead.c), and their replies take their places among the shards'. Some have to ask
 * other processes (CLIENT PAUSE, CONFIG SET, SUBSCRIBE …): their replies come as pendings behind
 * that of EXEC, which stays open until it is whole, and so lets nothing else out.
 *
 * The queue before the cut is walked twice. The first walk runs the proxy commands, and keeps their
 * replies and durations. The second follows the shards' reply: it puts the replies together, and
 * fills the slow log and the latency events in the order of the queue. SLOWLOG and LATENCY run only
 * then. Counters need no second walk, except those of errors.
 */
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "multi/transaction-local.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "stats/stats.h"

/* What the logs and their commands depend on, and a later command before the cut may change. */
struct view {
	int64_t slowlog_log_slower_than, slowlog_max_len, latency_monitor_threshold, resp;
	char name[CLIENT_NAME_MAX];
};

/* The start of a command before the cut. The last one is the cut itself. */
struct step {
	size_t at;       /* in the queue */
	size_t reply_at; /* in `led` */
	size_t view_at;  /* in `views` */
	int64_t usec;    /* that the command took; -1: there is nothing to log */
};

/* The shards have committed, so a reply that does not fit cannot abort the transaction. */
static void add_reply(struct buf *all, const struct buf *one)
{
	if (one->len > sizeof(ERR_REPLY_DROPPED) &&
	    !budget_allows(POOL_REQUEST, all->len + one->len))
		resp_write_error(all, ERR_REPLY_DROPPED);
	else
		buf_append(all, one->data, one->len);
}

static void run_here(struct client *c, const struct transaction_item *it, transaction_run_fn run)
{
	static struct buf out; /* the handler may close its client */
	buf_clear(&out);
	c->capture = &out;
	run(c, it->cmd, it->q.argc, it->argv, it->q.shard == REFUSED);
	c->capture = NULL;
	if (!(c->flags & CLIENT_CLOSING))
		add_reply(&c->answering->answer->reply, &out);
	buf_trim(&out, PROXY_READ_BYTES);
}

/* Returns the next element of the shards' reply, or nothing. */
static struct arg next_element(struct transaction *t)
{
	size_t bytes;
	const char *from = t->of_shards.data + t->used;
	if (resp_skip(from, t->of_shards.len - t->used, &bytes) != RESP_READ_DONE)
		return (struct arg){ 0 };
	t->used += bytes;
	t->elements++;
	return (struct arg){ (const uint8_t *)from, (uint32_t)bytes };
}

/* Moves past the head of the shards' reply. Returns false if that is no array. */
static bool open_elements(struct transaction *t)
{
	struct resp_head head;
	if (t->used == 0 &&
	    resp_read_head(t->of_shards.data, t->of_shards.len, &head) == RESP_READ_DONE &&
	    head.type == '*' && !head.is_nil) {
		t->used = head.bytes;
		if (t->settings)
			(void)next_element(t); /* for the settings at the start */
	}
	return t->used > 0;
}

/* The leading commands have run, so the error must not say that all was discarded. */
static void repeat_refusal(struct transaction *t)
{
	static const char prefix[] = "-EXECABORT Transaction discarded because of: ";
	const struct buf *error = &t->of_shards;
	const size_t len = sizeof(prefix) - 1;
	const size_t skip = error->len > len && memcmp(error->data, prefix, len) == 0 ? len : 1;
	buf_append(&t->answer->reply, error->data, 1);
	buf_append(&t->answer->reply, error->data + skip, error->len - skip);
}

/* Takes the shards' reply for the place of a search. Returns the search's answer if it has run. */
static const struct buf *pass_place(struct transaction *t, const struct transaction_item *it)
{
	const struct queued_search *search =
		transaction_searches_next(t, it->cmd, &t->searches.replied);
	t->searches.running = search;
	if (!search || !open_elements(t))
		return NULL;
	const struct arg reply = next_element(t);
	if (t->searches.replied == 1)
		(void)transaction_searches_take_plans(t, reply);
	const bool has_run = search->answer.len > 0 && !search->plan.place.is_of_cursor;
	return has_run && it->q.shard != REFUSED ? &search->answer : NULL;
}

static void end(struct client *c)
{
	struct transaction *t = c->answering;
	struct pending *answer = t->answer;
	transaction_apply_notes(c, t, UINT32_MAX);
	invalid_tell_early(c, &t->invalidations);
	c->exec_time_us = 0;
	c->answering = NULL;
	t->answer = NULL;
	transaction_free(t);
	pending_finish(answer);
	pubsub_release(c);
}

/* For the command that begins at `at`. */
static void add_key_reply(struct transaction *t, size_t at)
{
	if (!open_elements(t)) {
		repeat_refusal(t);
		return;
	}
	if (transaction_rules_at(t, at, &t->rules_used))
		(void)next_element(t);
	const struct arg reply = next_element(t);
	if (reply.len > 0)
		buf_append(&t->answer->reply, reply.ptr, reply.len);
	else
		resp_write_error(&t->answer->reply,
				 "ERR internal error: a shard's reply is missing");
}

/* Appends the proxy's reply to a command, and passes the shards' reply if it is placed. */
static void add_own_reply(struct transaction *t, const struct transaction_item *it, struct arg own)
{
	const struct arg placed =
		it->q.is_placed && open_elements(t) ? next_element(t) : (struct arg){ 0 };
	if (own.len > 0 && it->q.is_placed && transaction_is_report(it->cmd))
		transaction_merge_report(t, it->cmd, own, placed);
	else
		buf_append(&t->answer->reply, own.ptr, own.len);
}

static void run_placed(struct client *c, const struct transaction_item *it, transaction_run_fn run)
{
	struct transaction *t = c->answering;
	struct buf *all = &t->answer->reply;
	const size_t from = all->len;
	t->runs_placed = t->is_unsent || open_elements(t);
	run_here(c, it, run);
	if (c->flags & CLIENT_CLOSING)
		return;
	t->runs_placed = false;
	if (c->wait == WAIT_PARKED || t->is_unsent)
		return;
	const uint32_t bytes = (uint32_t)(all->len - from);
	void *own = mem_memdup(all->data + from, bytes);
	all->len = from;
	add_own_reply(t, it, (struct arg){ own, bytes });
	mem_free(own);
}

/* ---- before the cut ---- */

static struct view view_of(const struct client *c)
{
	struct view v = { proxy.settings.slowlog_log_slower_than, proxy.settings.slowlog_max_len,
			  proxy.settings.latency_monitor_threshold, c->resp, "" };
	memcpy(v.name, c->name, sizeof(v.name));
	return v;
}

/* The caller restores the present one before any other client's command runs. */
static void use_view(struct client *c, const struct view *v)
{
	proxy.settings.slowlog_log_slower_than = v->slowlog_log_slower_than;
	proxy.settings.slowlog_max_len = v->slowlog_max_len;
	proxy.settings.latency_monitor_threshold = v->latency_monitor_threshold;
	c->resp = (int)v->resp;
	memcpy(c->name, v->name, sizeof(c->name));
}

static struct step *current_step(const struct transaction *t)
{
	return (struct step *)(void *)t->steps.data + t->step;
}

static void add_step(struct client *c)
{
	struct transaction *t = c->answering;
	if (t->steps.len > 0 && current_step(t)->at == t->at)
		return; /* it was parked */
	const struct view v = view_of(c);
	if (t->views.len == 0 ||
	    memcmp(t->views.data + t->views.len - sizeof(v), &v, sizeof(v)) != 0)
		buf_append(&t->views, &v, sizeof(v));
	const struct step step = { t->at, t->answer->reply.len, t->views.len - sizeof(v), -1 };
	t->step = t->steps.len / sizeof(step);
	buf_append(&t->steps, &step, sizeof(step));
}

/* A command that fails must not wait: a later INFO or CONFIG RESETSTAT would precede its error. Of
 * those that can stand before the cut, only SLOWLOG GET has errors, which its arguments decide. */
static bool waits_for_notes(const struct transaction_item *it)
{
	uint64_t count;
	if (it->cmd->id == COMMAND_slowlog_get &&
	    !slowlog_parse_count(it->q.argc, it->argv, &count))
		return false;
	return it->q.shard != REFUSED && transaction_is_of_logs(it->cmd);
}

bool transaction_keeps_time(const struct client *c, const struct command *cmd, uint64_t ns)
{
	const struct transaction *t = c->answering;
	if (t->steps.len == 0)
		return false;
	current_step(t)->usec = (int64_t)(ns / 1000);
	if (t->is_unsent)
		(void)stats_count_command(cmd, ns);
	return true;
}

/* The first walk. `at` is the command's place in the queue. */
static void lead(struct client *c, struct transaction_item *it, size_t at, transaction_run_fn run)
{
	struct transaction *t = c->answering;
	if (t->refuse)
		transaction_judge(c, t, it, at, t->refuse);
	transaction_keep_mode(c, t, it, at);
	transaction_keep_rules(t, it, at, c->user);
	if (waits_for_notes(it))
		(void)stats_count_command(it->cmd, 0);
	else if (it->q.is_placed)
		run_placed(c, it, run);
	else if (transaction_is_ours(it))
		run_here(c, it, run);
	else
		transaction_count_substitute(it->cmd);
}

static void end_second_walk(struct transaction *t)
{
	buf_free(&t->led);
	buf_free(&t->steps);
	buf_free(&t->views);
}

/* The shards have answered a request that was sent at the cut. */
static void begin_second_walk(struct client *c)
{
	struct transaction *t = c->answering;
	struct buf *all = &t->answer->reply;
	t->is_leading = false;
	t->led = *all;
	*all = (struct buf){ 0 };
	t->at = t->step = 0;
	if (open_elements(t) || t->has_set_up) {
		resp_write_array_head(all, t->count);
		return;
	}
	if (t->of_shards.len > 0 && t->of_shards.data[0] == '-')
		transaction_log_logins(c, t);
	buf_append(all, t->of_shards.data, t->of_shards.len);
	t->at = t->queue.len;
	end_second_walk(t);
}

/* Logs the command of the current step, which has ended. */
static void log_step(const struct client *c, const struct transaction *t)
{
	const struct step *step = current_step(t);
	struct transaction_item it;
	size_t at = step->at;
	if (step->usec < 0 || !transaction_next(t, &at, &it))
		return;
	latency_command(it.cmd, (uint64_t)step->usec);
	slowlog_add(c, (uint64_t)step->usec, it.cmd, it.q.argc, it.argv);
}

static void follow(struct client *c, const struct transaction_item *it, transaction_run_fn run)
{
	struct transaction *t = c->answering;
	const struct step *step = current_step(t);
	const struct arg own = { (const uint8_t *)t->led.data + step->reply_at,
				 (uint32_t)(step[1].reply_at - step->reply_at) };
	if (!transaction_is_ours(it)) {
		add_key_reply(t, step->at);
		return;
	}
	transaction_apply_notes(c, t, t->elements);
	if (it->cmd->id == COMMAND_config_resetstat && own.len > 0 && own.ptr[0] != '-')
		t->counted = t->noted; /* it has erased these errors */
	add_own_reply(t, it, own);
	if (waits_for_notes(it))
		run_here(c, it, run);
}

/* One step of the second walk. */
static void walk_again(struct client *c, transaction_run_fn run)
{
	struct transaction *t = c->answering;
	struct transaction_item it;
	const struct view present = view_of(c);
	const struct step *step = current_step(t) + (t->at > 0);
	c->exec_time_us = t->sent_us;
	use_view(c, (const void *)(t->views.data + step->view_at));
	if (t->at > 0) {
		log_step(c, t);
		t->step++;
	}
	if (t->at < t->cut && transaction_next(t, &t->at, &it))
		follow(c, &it, run);
	else
		end_second_walk(t);
	use_view(c, &present);
}

/* ---- after the cut ---- */

/* `at` is its place in the queue. */
static void pass(struct client *c, struct transaction_item *it, size_t at, transaction_run_fn run)
{
	struct transaction *t = c->answering;
	const struct buf *early = pass_place(t, it);
	c->exec_time_us = t->sent_us;
	if (!transaction_is_ours(it)) {
		transaction_count_substitute(it->cmd);
		add_key_reply(t, at);
		return;
	}
	transaction_apply_notes(c, t, t->elements);
	transaction_count_errors(t);
	if (t->refuse && it->q.is_unlogged)
		(void)t->refuse(c, it->cmd, it->q.argc, it->argv);
	if (t->refuse && !early)
		transaction_judge(c, t, it, at, t->refuse);
	if (early)
		buf_append(&t->answer->reply, early->data, early->len);
	else if (it->q.is_placed)
		run_placed(c, it, run);
	else
		run_here(c, it, run);
}

void transaction_continue(struct client *c, transaction_run_fn run)
{
	struct transaction *t = c->answering;
	struct transaction_item it;
	while (pending_gather(t->answer)) {
		if (t->is_unsent)
			add_step(c);
		else if (t->is_leading)
			begin_second_walk(c);
		const size_t at = t->at;
		if (t->is_unsent && at >= t->cut) {
			transaction_lead_send(c);
		} else if (!t->is_unsent && t->steps.len > 0) {
			walk_again(c, run);
		} else if (transaction_next(t, &t->at, &it)) {
			(t->is_unsent ? lead : pass)(c, &it, at, run);
		} else {
			end(c);
			return;
		}
		if (c->flags & CLIENT_CLOSING)
			return;
		if (c->wait == WAIT_PARKED) {
			t->at = at; /* once more, when there is room */
			return;
		}
	}
}

void transaction_answer(struct client *c, struct transaction *t, struct buf *of_shards)
{
	t->answer = pending_create(c, &command_table[COMMAND_exec], 1);
	if (of_shards) {
		t->of_shards = *of_shards;
		*of_shards = (struct buf){ 0 };
		(void)open_elements(t);
	}
	resp_write_array_head(&t->answer->reply, t->count);
	c->answering = t;
	/* What was sent behind EXEC waits: its error would stand in this reply. */
	c->flags |= CLIENT_FENCED | CLIENT_BARRIER;
	client_wrote(c);
}
