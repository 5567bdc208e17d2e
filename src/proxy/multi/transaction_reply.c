/* The reply of an EXEC that has commands for the proxy.
 *
 * These are run one after the other when the shards have answered, except for those before the cut
 * (transaction_lead.c), and their replies take their places among the shards'. Some have to ask
 * other processes (CLIENT PAUSE, CONFIG SET, SUBSCRIBE …): their replies come as pendings behind
 * that of EXEC, which stays open until it is whole, and so lets nothing else out.
 */
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "multi/transaction-local.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "reply/pending.h"
#include "reply/reply.h"

/* In the reply of EXEC: where an element of the shards' reply belongs. */
struct gap {
	size_t at;
	bool is_placed; /* the element is no reply for the client */
	const struct command *cmd;
	uint32_t own_bytes; /* of the proxy's own reply from `at` on, which the element corrects */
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
	if (out.cap > PROXY_READ_BYTES)
		buf_free(&out);
}

/* Returns the next element of the shards' reply, or nothing. */
static struct arg next_element(struct transaction *t)
{
	size_t bytes;
	const char *from = t->of_shards.data + t->used;
	if (resp_skip(from, t->of_shards.len - t->used, &bytes) != RESP_READ_DONE)
		return (struct arg){ 0 };
	t->used += bytes;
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

static void take_element(struct transaction *t)
{
	size_t bytes;
	const char *from = t->of_shards.data + t->used;
	if (resp_skip(from, t->of_shards.len - t->used, &bytes) != RESP_READ_DONE) {
		resp_write_error(&t->answer->reply,
				 "ERR internal error: a shard's reply is missing");
		return;
	}
	buf_append(&t->answer->reply, from, bytes);
	t->used += bytes;
}

/* Takes the shards' reply for the place of a search. Returns the search's answer if it has run. */
static const struct buf *pass_place(struct transaction *t, const struct transaction_item *it)
{
	const struct queued_search *search =
		transaction_searches_next(t, it->cmd, &t->searches.replied);
	t->searches.running = search;
	if (!search || t->of_shards.len == 0)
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
	transaction_apply_notes(c, t, true);
	c->exec_time_us = 0;
	c->answering = NULL;
	t->answer = NULL;
	transaction_free(t);
	pending_finish(answer);
	pubsub_release(c);
}

static void add_key_reply(struct transaction *t)
{
	if (open_elements(t))
		take_element(t);
	else
		repeat_refusal(t);
}

/* `own` is the proxy's reply if the placed command is a report, and empty otherwise. */
static void add_placed_reply(struct transaction *t, const struct command *cmd, const void *own,
			     uint32_t bytes)
{
	const struct arg placed = open_elements(t) ? next_element(t) : (struct arg){ 0 };
	if (bytes > 0)
		transaction_merge_report(&t->answer->reply, cmd, (struct arg){ own, bytes },
					 placed);
}

/* The shards have answered a request that was sent at the cut. */
static void fill_gaps(struct transaction *t)
{
	const struct gap *gaps = (const void *)t->gaps.data;
	struct buf *all = &t->answer->reply, led = *all;
	size_t from = 0;
	t->is_leading = false;
	*all = (struct buf){ 0 };
	if (open_elements(t) || t->has_set_up) {
		for (size_t i = 0; i < t->gaps.len / sizeof(*gaps); i++) {
			buf_append(all, led.data + from, gaps[i].at - from);
			from = gaps[i].at + gaps[i].own_bytes;
			if (gaps[i].is_placed)
				add_placed_reply(t, gaps[i].cmd, led.data + gaps[i].at,
						 gaps[i].own_bytes);
			else
				add_key_reply(t);
		}
		buf_append(all, led.data + from, led.len - from);
	} else {
		buf_append(all, t->of_shards.data, t->of_shards.len);
		t->at = t->queue.len;
	}
	buf_free(&led);
}

static void run_placed(struct client *c, struct transaction_item *it, size_t at,
		       transaction_run_fn run)
{
	struct transaction *t = c->answering;
	struct buf *all = &t->answer->reply;
	struct gap gap = { .at = all->len, .is_placed = true, .cmd = it->cmd };
	t->runs_placed = t->is_unsent || open_elements(t);
	if (t->is_unsent)
		transaction_keep_mode(c, t, it, at);
	run_here(c, it, run);
	if (c->flags & CLIENT_CLOSING)
		return;
	t->runs_placed = false;
	if (c->wait == WAIT_PARKED)
		return;
	gap.own_bytes = transaction_is_report(it->cmd) ? (uint32_t)(all->len - gap.at) : 0;
	if (t->is_unsent) {
		buf_append(&t->gaps, &gap, sizeof(gap));
		t->places_behind++;
		return;
	}
	void *own = mem_memdup(all->data + gap.at, gap.own_bytes);
	all->len -= gap.own_bytes;
	add_placed_reply(t, it->cmd, own, gap.own_bytes);
	mem_free(own);
}

/* Applies the notes of the key commands that precede the command at `at`. */
static void catch_up(struct client *c, const struct transaction_item *it, size_t at)
{
	struct transaction *t = c->answering;
	if (t->sent_us == 0 || at < t->caught_up)
		return;
	c->exec_time_us = t->sent_us;
	t->caught_up = at + 1;
	/* Places without a command here: the settings at the start, and the leading commands. */
	for (; t->places_behind > 0; t->places_behind--)
		transaction_apply_notes(c, t, false);
	if (it->q.is_placed || at >= t->last_key)
		transaction_apply_notes(c, t, !it->q.is_placed);
}

/* `at` is its place in the queue. */
static void pass(struct client *c, struct transaction_item *it, size_t at, transaction_run_fn run)
{
	struct transaction *t = c->answering;
	const struct buf *early = pass_place(t, it);
	catch_up(c, it, at);
	if (t->refuse && !early && (t->is_unsent || transaction_is_ours(it)))
		transaction_judge(c, t, it, at, t->refuse);
	if (early) {
		buf_append(&t->answer->reply, early->data, early->len);
	} else if (it->q.is_placed) {
		run_placed(c, it, at, run);
	} else if (transaction_is_ours(it)) {
		run_here(c, it, run);
	} else if (t->is_unsent) {
		transaction_keep_mode(c, t, it, at);
		buf_append(&t->gaps, &(struct gap){ .at = t->answer->reply.len },
			   sizeof(struct gap));
	} else {
		add_key_reply(t);
	}
}

void transaction_continue(struct client *c, transaction_run_fn run)
{
	struct transaction *t = c->answering;
	struct transaction_item it;
	while (pending_gather(t->answer)) {
		if (t->is_leading && !t->is_unsent)
			fill_gaps(t);
		const size_t at = t->at;
		if (t->is_unsent && at >= t->cut) {
			transaction_lead_send(c);
		} else if (transaction_next(t, &t->at, &it)) {
			pass(c, &it, at, run);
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
