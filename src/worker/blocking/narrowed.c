/* Optimistic concurrency control: the proxy has read the other keys, and their versions are checked
 * while this transaction holds the lock of the partition that it has written. Versions only grow,
 * so it is enough to compare their sum. The model is tests/model/peek.pml. */
#include "blocking/blocking.h"

#include "bulkhead/base/scratch.h"

bool narrowed_is_allowed(const struct request_head *head)
{
	const struct command *cmd = &command_table[head->command];
	return cmd->pop != POP_SYNTAX_NONE && !command_is_move(cmd) &&
	       head->kind == REQUEST_SINGLE && !(head->flags & REQUEST_MEMBER);
}

/* Returns false if the partition is being written, or if a write is queued whose other parts this
 * shard or a client may have seen. */
static bool read_version(const struct worker *w, unsigned shard, unsigned partition, uint64_t *ret)
{
	const struct arena_view *view = &w->views[shard];
	return arena_read_begin(view, partition, ret) &&
	       arena_read_includes(view, bakery_write_horizon(w->proxypages, w->proxy_count, shard,
							      partition)) &&
	       !shardpage_is_in_round(view->page) && arena_read_is_valid(view, partition, *ret);
}

static bool assumption_holds(const struct worker *w, const struct exec *x, uint32_t expected)
{
	static struct scratch room;
	struct key_ref *keys = scratch_take(&room, x->argc * sizeof(*keys));
	const int n = command_keys(x->cmd, x->argc, x->argv, keys, x->argc);
	uint32_t versions = 0;
	atomic_thread_fence(memory_order_seq_cst); /* our lock is visible before theirs are read */
	for (int i = 0; i < n && keys[i].index < x->assumed_end; i++) {
		const struct arg *key = &x->argv[keys[i].index];
		const unsigned partition = key_partition(key->ptr, key->len);
		const unsigned shard = partition_shard(partition, w->shards);
		uint64_t version = 0;
		if (shard != w->index && !read_version(w, shard, partition, &version))
			return false;
		versions += (uint32_t)version;
	}
	return versions == expected;
}

void narrowed_validate(const struct worker *w, const struct link *l,
		       const struct request_head *head, struct exec *x)
{
	/* A dead proxy's client would never get the element. */
	x->needs_all = x->needs_all || x->waiting->is_waiting || l->is_dead ||
		       !assumption_holds(w, x, head->versions);
	x->waiting->is_waiting = false;
}
