/* The coordinator does not need the replies of an EXEC's commands or of a delegated member; only
 * the client does. So a participant sends them to the proxy itself, and the coordinator need not
 * wait for each. */
#include "crossshard/crossshard.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/command/run.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "request/request.h"

enum { KEEP_BYTES = 64 << 10 };

static struct buf replies;
static uint64_t member_ns; /* that a delegated member has taken */

/* Of the group's delegated members. The coordinator counts their calls, and the proxy their
 * latency. */
static struct tally tallies[GROUP_MEMBERS_MAX];
static unsigned tally_count;

static void note_member(const struct exec *x, uint64_t begin_ns)
{
	member_ns = clock_mono_ns() - begin_ns;
	if (tally_count < GROUP_MEMBERS_MAX)
		tallies[tally_count++] = (struct tally){ .command = x->cmd->id,
							 .is_error = x->is_error,
							 .usec = (uint32_t)(member_ns / 1000) };
}

void part_reply_end_group(struct worker *w, bool is_committed)
{
	struct shard_stats *stats = &w->page->stats;
	for (const struct tally *t = tallies; is_committed && t < tallies + tally_count; t++) {
		stats->commands[t->command].usec += t->usec;
		stats->commands[t->command].failed += t->is_error;
		stats->error_replies += t->is_error;
	}
	tally_count = 0;
}

/* Adds a RESP2 reply as a script would return it: Lua has only one nil. Returns false if it
 * contains an error, or an integer that Lua would round. */
static bool add_as_returned(const struct buf *reply, int resp)
{
	const int64_t exact_max = 1ll << 53;
	struct resp_head h;
	for (size_t at = 0, len; at < reply->len; at += len) {
		if (resp_read_head(reply->data + at, reply->len - at, &h) != RESP_READ_DONE ||
		    h.type == '-' ||
		    (h.type == ':' && (h.value > exact_max || h.value < -exact_max)))
			return false;
		len = h.bytes + (h.type == '$' && !h.is_nil ? (size_t)h.value + 2 : 0);
		if (h.is_nil)
			resp_write_nil(&replies, resp);
		else
			buf_append(&replies, reply->data + at, len);
	}
	return true;
}

bool part_reply_add(struct worker *w, struct link *l, const struct request_head *head,
		    struct exec *x, uint64_t begin_ns)
{
	const bool is_element = head->command == COMMAND_mget; /* x reads one of its keys */
	const bool is_member = !is_element && head->command != COMMAND_shard_exec;
	if ((is_element || x->in_script) && x->is_error)
		return false;
	if (exec_lacked_memory(x) || !memory_allows_reply(&w->shard, &replies, x->reply->len)) {
		exec_abort(x, ERR_OOM_NODE);
		return false;
	}
	if (replies.len == 0) {
		/* The replies die with this process. A successor withdraws if it finds undo data,
		 * which a read alone would not leave. */
		tx_touch_quiet(&w->shard, link_position(w, l), sizeof(struct link_position));
		if (!is_member || !x->is_error)
			buf_append_str(&replies, TRANSACTION_PART_HEAD);
	}
	const size_t skip = is_element ? sizeof("*1\r\n") - 1 : 0;
	if (!x->in_script)
		buf_append(&replies, x->reply->data + skip, x->reply->len - skip);
	else if (!add_as_returned(x->reply, head->resp))
		return false;
	x->host = &w->host;
	if (is_member)
		note_member(x, begin_ns);
	else if (!is_element)
		command_count(x, begin_ns);
	buf_clear(x->reply);
	return true;
}

size_t part_reply_bytes(void)
{
	return replies.len;
}

void part_reply_record(struct worker *w, struct link *l, const struct request_head *head,
		       uint64_t position)
{
	/* If the reply finds no memory, the client must learn that the transaction has run. */
	const unsigned command = head->command == COMMAND_mget ? COMMAND_mget : COMMAND_shard_exec;
	struct exec x = { .cmd = &command_table[command], .is_part = true };
	const struct buf own = w->reply;
	x.is_error = replies.len > 0 && replies.data[0] == '-';
	w->last_ns -= member_ns;
	w->reply = replies;
	w->running = replies.len > 0 ? &x : NULL;
	(void)serve_record(w, l, head, position, &x, 0);
	w->running = NULL;
	w->reply = own;
}

void part_reply_clear(struct worker *w)
{
	calls_forget(w);
	member_ns = 0;
	buf_reset(&replies, KEEP_BYTES);
}
