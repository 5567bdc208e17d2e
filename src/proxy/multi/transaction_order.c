/* Tells the shards what the overtaken commands of a transaction would have changed, so that they
 * can refuse it if that matters (command/overtaken.h). */
#include "multi/transaction-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/command/overtaken.h"
#include "pubsub/pubsub.h"
#include "routing/routing.h"

static void put_step(struct buf *out, enum overtaken_action action, enum channel_kind kind,
		     struct arg name)
{
	const struct overtaken_step step = { (uint16_t)action, (uint16_t)kind, name.len };
	buf_append(out, &step, sizeof(step));
	if (name.len > 0)
		buf_append(out, name.ptr, name.len);
}

bool transaction_can_be_overtaken(const struct command *cmd)
{
	return cmd->id == COMMAND_migrate ||
	       ((cmd->flags & CMD_PUBSUB) && (cmd->traits & TRAIT_WHILE_SUBSCRIBED));
}

void transaction_order_begin(const struct client *c, struct buf *out)
{
	put_step(out, OVERTAKEN_BEGIN, 0, (struct arg){ 0 });
	for (enum channel_kind kind = CHANNEL_EXACT; kind <= CHANNEL_SHARD; kind++) {
		struct arg *names = pubsub_names(c, kind);
		for (unsigned i = 0; i < pubsub_count(c, kind); i++)
			put_step(out, OVERTAKEN_SUBSCRIBED, kind, names[i]);
		mem_free(names);
	}
}

static void put_subscription(const struct transaction_item *it, struct buf *out)
{
	const unsigned id = it->cmd->id;
	const bool is_on = id == COMMAND_subscribe || id == COMMAND_psubscribe;
	enum channel_kind kind = CHANNEL_EXACT;
	if (id == COMMAND_ssubscribe)
		return; /* it fails in a transaction */
	if (id == COMMAND_psubscribe || id == COMMAND_punsubscribe)
		kind = CHANNEL_PATTERN;
	else if (id == COMMAND_sunsubscribe)
		kind = CHANNEL_SHARD;
	if (it->q.argc == 1)
		put_step(out, OVERTAKEN_UNSUBSCRIBE_ALL, kind, (struct arg){ 0 });
	for (uint32_t i = 1; i < it->q.argc; i++)
		put_step(out, is_on ? OVERTAKEN_SUBSCRIBE : OVERTAKEN_UNSUBSCRIBE, kind,
			 it->argv[i]);
}

static uint64_t put_migrate(const struct transaction_item *it, struct buf *out)
{
	enum { FIRST_OPTION = 6 };
	static struct scratch room;
	bool stays = false;
	uint64_t shards = 0;
	for (uint32_t i = FIRST_OPTION; i < it->q.argc && !arg_is(&it->argv[i], "keys"); i++) {
		stays |= arg_is(&it->argv[i], "copy");
		i += arg_is(&it->argv[i], "auth") ? 1 : arg_is(&it->argv[i], "auth2") ? 2 : 0;
	}
	struct key_ref *keys = scratch_take(&room, it->q.argc * sizeof(*keys));
	const int n = command_keys(it->cmd, it->q.argc, it->argv, keys, it->q.argc);
	for (int i = 0; i < n && (uint32_t)i < it->q.argc; i++) {
		const struct arg name = it->argv[keys[i].index];
		put_step(out, stays ? OVERTAKEN_COPY : OVERTAKEN_MOVE, 0, name);
		shards |= 1ull << route_shard_of(name.ptr, name.len);
	}
	return shards;
}

uint64_t transaction_order_add(const struct transaction_item *it, struct buf *out)
{
	if (it->q.shard == REFUSED)
		return 0;
	if (it->cmd->id == COMMAND_migrate)
		return put_migrate(it, out);
	put_subscription(it, out);
	return 0;
}

void transaction_order_end(const struct transaction *t, struct buf *out)
{
	const char *name = t->obstacle->name;
	put_step(out, OVERTAKEN_END, 0, arg_of_text(name));
}
