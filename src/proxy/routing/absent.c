/* Fails the requests in the ring of an absent shard (ADR 164; tests/model/absent.pml).
 *
 * Invariant: a request that has got an error does not start later, unless it is a part of a split
 * command. That has a sequence number, so it still precedes every later request to its shard.
 *
 *	proxy                                  next worker
 *	set REQUEST_WITHDRAWN in the ring      show that it lives
 *	full fence                             full fence
 *	look whether the worker is dead        before each request: look at REQUEST_WITHDRAWN
 *	then look how far it has come
 *
 * So a proxy that still sees a dead worker knows that the requests which it has not reached will
 * never run. Any other request may have run, and its error says so.
 */
#include "routing/routing.h"

#include "bulkhead/ipc/fence.h"
#include "reply/reply.h"

struct withdrawn {
	uint64_t token, position;
	uint64_t fence_key; /* 0 unless it is a two-phase commit */
};

/* Blocking commands and those of the proxy have their own ways to give up. */
static bool choose(const struct request_head *head, uint64_t position, void *all)
{
	const struct pending *p = pending_find(head->token);
	const bool is_multi = head->kind == REQUEST_MULTI;
	if (!p || !pending_may_fail(p) || (is_multi && !(head->flags & REQUEST_FENCED)))
		return false;
	const struct command *cmd = &command_table[p->command];
	if (cmd->where == RUN_PROXY || (cmd->flags & CMD_BLOCKING))
		return false;
	const struct withdrawn w = { head->token, position, is_multi ? head->order : 0 };
	buf_append(all, &w, sizeof(w));
	return true;
}

/* A two-phase commit can succeed without another step of a shard that it only reads. */
static bool was_reached(const struct shard_link *l, const struct withdrawn *w)
{
	if (w->fence_key != 0 && fence_state_in(&l->page->fence, w->fence_key) != FENCE_NONE)
		return true;
	return w->position < shards_applied(l);
}

void absent_fail_requests(struct shard_link *l, const char *not_executed, const char *otherwise)
{
	struct buf all = { 0 };
	request_writer_withdraw(&l->writer, choose, &all);
	atomic_thread_fence(memory_order_seq_cst);
	const size_t count =
		fence_worker_is_dead(&l->page->fence) ? all.len / sizeof(struct withdrawn) : 0;
	for (size_t i = 0; i < count; i++) {
		const struct withdrawn *w = (const struct withdrawn *)(void *)all.data + i;
		struct pending *p = pending_find(w->token);
		/* As for a new request, only a transaction that writes gets EXECABORT (ADR 108). */
		if (p && pending_may_fail(p) && !was_reached(l, w))
			pending_fail(p, p->has_write ? busy_error(p, not_executed) : not_executed);
	}
	buf_free(&all);
	pending_fail_shard(l->index, not_executed, otherwise);
}
