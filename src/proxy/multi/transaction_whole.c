/* A transaction that has arrived whole, and needs one shard, is sent without being queued. */
#include "multi/transaction-local.h"

#include "budget.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "stats/stats.h"

struct whole_table {
	struct transaction_head head;
	struct transaction_entry entries[TRANSACTION_WHOLE_MAX];
};

/* Returns the number of the request's arguments. */
static uint32_t fill_table(struct whole_table *t, const struct client *c,
			   const struct keyed_call *calls, unsigned count)
{
	uint32_t argc = TRANSACTION_ARGS, flags = 0;
	bool only_frees = true;
	for (unsigned i = 0; i < count; i++) {
		const struct command *cmd = calls[i].cmd;
		t->entries[i] = (struct transaction_entry){ .command = cmd->id,
							    .db = (uint16_t)c->db,
							    .shard = (uint16_t)calls->keys->shard,
							    .argc = calls[i].argc };
		flags |= cmd->flags & ~(uint32_t)CMD_FREES;
		only_frees &= (cmd->flags & (CMD_WRITE | CMD_FREES)) != CMD_WRITE;
		argc += calls[i].argc;
	}
	t->head = transaction_head_of(c, flags | (only_frees ? (uint32_t)CMD_FREES : 0), count);
	return argc;
}

void transaction_write_queued(struct buf *out, unsigned count)
{
	buf_append_str(out, "+OK\r\n");
	for (unsigned i = 0; i < count; i++)
		buf_append_str(out, "+QUEUED\r\n");
}

bool transaction_send_whole(struct client *c, const struct keyed_call *calls, unsigned count,
			    struct arg *argv)
{
	const struct command *cmd = &command_table[COMMAND_shard_exec];
	const unsigned shard = calls->keys->shard;
	struct route_sender sender;
	struct whole_table t;
	const uint32_t argc = fill_table(&t, c, calls, count);
	argv[0] = (struct arg){ (const uint8_t *)"exec", 4 };
	argv[1] = (struct arg){ (const uint8_t *)&t,
				(uint32_t)(sizeof(t.head) + count * sizeof(*t.entries)) };
	const uint32_t bytes = route_body_bytes(argc, argv);
	route_begin(&sender, c);
	if ((c->watch.shards & ~(1ull << shard)) != 0 || argv[1].len >= REQUEST_INLINE_MAX ||
	    budget_refusal(proxy.shards[shard].page, t.head.flags, bytes) != NULL ||
	    !budget_allows(POOL_REQUEST, bytes) || !route_prepare(&sender, c, cmd, shard, bytes))
		return false;
	transaction_write_queued(client_reply(c), count);
	client_reply_end(c);
	route_write(&sender, c, cmd, shard, argc, argv, bytes, false);
	c->last->has_write = (t.head.flags & CMD_WRITE) != 0;
	for (unsigned i = 0; i < count; i++)
		route_note_writes(&calls[i]);
	transaction_unwatch(c);
	stats_count_calls(&command_table[COMMAND_multi], 0, 1);
	return true;
}
