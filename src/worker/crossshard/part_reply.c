/* The coordinator of an EXEC does not need its commands' replies; only the client does. So a
 * participant sends them to the proxy itself, and the coordinator need not wait for each. */
#include "crossshard/part_reply.h"

#include "bulkhead/command/run.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "request/calls.h"
#include "request/links.h"
#include "request/steps.h"

enum { KEEP_BYTES = 64 << 10 };

static struct buf replies;

bool part_reply_add(struct worker *w, struct link *l, const struct request_head *head,
		    struct exec *x, uint64_t begin_ns)
{
	const bool is_element = head->command == COMMAND_mget; /* x reads one of its keys */
	if (is_element && x->is_error)
		return false;
	if (exec_lacked_memory(x) || !memory_allows_reply(&w->shard, &replies, x->reply->len)) {
		exec_abort(x, ERR_OOM_NODE);
		return false;
	}
	if (replies.len == 0) {
		/* The replies die with this process. A successor withdraws if it finds undo data,
		 * which a read alone would not leave. */
		tx_touch_quiet(&w->shard, link_position(w, l), sizeof(struct link_position));
		buf_append_str(&replies, TRANSACTION_PART_HEAD);
	}
	const size_t skip = is_element ? sizeof("*1\r\n") - 1 : 0;
	buf_append(&replies, x->reply->data + skip, x->reply->len - skip);
	x->host = &w->host;
	if (!is_element)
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
	w->reply = replies;
	w->running = replies.len > 0 ? &x : NULL;
	(void)serve_record(w, l, head, position, &x, 0);
	w->running = NULL;
	w->reply = own;
}

void part_reply_clear(struct worker *w)
{
	calls_forget(w);
	buf_clear(&replies);
	if (replies.cap > KEEP_BYTES)
		buf_free(&replies);
}
