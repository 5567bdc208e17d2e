#include "routing/routing.h"

#include "reply/reply.h"
#include "session/session.h"

enum { ALONE_ARGS_MAX = 16 };

uint16_t single_flags(const struct client *c)
{
	uint16_t flags = (c->flags & CLIENT_NO_TOUCH) ? REQUEST_NO_TOUCH : 0;
	if (c->flags & CLIENT_TRACKS)
		flags |= REQUEST_TRACKS;
	if (replicaof_is_read_only(c))
		flags |= REQUEST_READ_ONLY;
	return debug_is_allowed(c) ? flags | REQUEST_MAY_DEBUG : flags;
}

struct pending *single_begin(struct client *c, const struct command *cmd, unsigned shard)
{
	struct pending *p = pending_create(c, cmd, 1);
	p->shard_mask = c->last_shards = 1ull << shard;
	c->busy_shards |= p->shard_mask;
	if (command_is_logged(cmd)) {
		c->written_shards |= p->shard_mask;
		batch_note_write(c, p->shard_mask);
	}
	c->is_last_ordered = proxy.shards[shard].batch_begin != NULL;
	proxy_stats()->commands_processed++;
	return p;
}

void route_locate(struct read_lookup *ret, const struct arg *key)
{
	key_init(&ret->key, key->ptr, key->len);
	ret->shard = partition_shard(ret->key.partition, proxy.shard_count);
	ret->view = &proxy.shards[ret->shard].view;
}

bool route_is_plain(const struct command *cmd)
{
	/* SET and BITFIELD have a find_keys only to tell how they use their key. */
	const bool may_have_others =
		cmd->find_keys && (cmd->where != RUN_ONE || !(cmd->key_flags & KEY_VARIABLE));
	return (cmd->where == RUN_ONE || cmd->where == RUN_SPLIT || cmd->where == RUN_HOME) &&
	       cmd->first_key == 1 && !may_have_others &&
	       !(cmd->flags & (CMD_SCRIPT | CMD_BLOCKING | CMD_NEEDS_RULES)) &&
	       !(cmd->key_flags & KEY_NOT_KEY);
}

void route_begin(struct route_sender *s, const struct client *c)
{
	s->head = (struct request_head){ .kind = REQUEST_SINGLE,
					 .client_id = c->id,
					 .db = (uint16_t)c->db,
					 .resp = (uint8_t)c->resp,
					 .flags = single_flags(c) };
	s->open_shards = 0;
}

/* Returns false if the shard takes no request now. */
static inline bool open_shard(struct route_sender *s, unsigned shard)
{
	if (s->open_shards >> shard & 1)
		return true;
	if (shards_refusal(shard))
		return false;
	s->open_shards |= 1ull << shard;
	s->horizons[shard] = shards_stamp(shard);
	return true;
}

bool route_prepare(struct route_sender *s, struct client *c, const struct command *cmd,
		   unsigned shard, uint32_t body_bytes)
{
	struct request_writer *ring = &proxy.shards[shard].writer;
	const uint32_t bytes = request_record_bytes(body_bytes);
	return open_shard(s, shard) && body_bytes <= request_inline_body_max(ring) &&
	       !batch_cannot_link(c, 1ull << shard) && batch_keep_order(c, cmd, shard, bytes) &&
	       request_writer_leaves(ring, bytes, ring->size / RING_RESERVE_PART);
}

bool route_is_unordered(const struct route_sender *s, unsigned shard)
{
	return arena_read_includes(&proxy.shards[shard].view, s->horizons[shard]);
}

void route_write(struct route_sender *s, struct client *c, const struct command *cmd,
		 unsigned shard, uint32_t argc, const struct arg *argv, uint32_t body_bytes,
		 bool is_quiet)
{
	struct shard_link *l = &proxy.shards[shard];
	const uint32_t bytes = request_record_bytes(body_bytes);
	struct request_head *record = request_writer_reserve(&l->writer, bytes);
	*record = s->head;
	record->bytes = bytes;
	record->command = cmd->id;
	record->token = pending_token(single_begin(c, cmd, shard));
	record->order = s->horizons[shard];
	record->shards = 1ull << shard;
	record->argc = argc;
	record->body_bytes = body_bytes;
	record->flags |= is_quiet ? REQUEST_QUIET : 0;
	request_body_write_inline(record + 1, argv, argc);
	if (is_quiet)
		quiet_submit(l);
	else
		batch_submit(l);
	l->in_flight++;
	proxy.in_flight++;
}

void route_note_writes(const struct keyed_call *call)
{
	const struct command *cmd = call->cmd;
	if (cmd->where == RUN_CHANNEL)
		(void)queued_note_key(cmd, call->keys->shard, &call->keys->key);
	for (uint32_t i = 0; i < call->key_count && (cmd->flags & CMD_WRITE); i++) {
		const struct read_lookup *k = &call->keys[i];
		if (queued_note_key(cmd, k->shard, &k->key))
			batch_writes.shards |= 1ull << k->shard;
		else
			partset_add(&batch_writes.partitions, k->key.partition);
	}
}

bool route_plain(struct route_sender *s, struct client *c, const struct keyed_call *call)
{
	const unsigned shard = call->keys->shard;
	const uint32_t body_bytes = route_body_bytes(call->argc, call->argv);
	if (!route_prepare(s, c, call->cmd, shard, body_bytes))
		return false;
	route_write(s, c, call->cmd, shard, call->argc, call->argv, body_bytes, false);
	route_note_writes(call);
	return true;
}

bool route_plain_script(struct route_sender *s, struct client *c, const struct keyed_call *call)
{
	const struct command *cmd = call->cmd;
	const unsigned shard = call->keys->shard;
	const uint32_t body_bytes = route_body_bytes(call->argc, call->argv);
	if (!c->first || (c->flags & CLIENT_RESTRICTED) || !scripts_is_confined(call) ||
	    !used_is_reported(cmd, &call->argv[1]) || !route_prepare(s, c, cmd, shard, body_bytes))
		return false;
	route_write(s, c, cmd, shard, call->argc, call->argv, body_bytes, false);
	c->last->is_confined = true;
	c->flags |= CLIENT_IN_SCRIPT | (cmd->traits & TRAIT_FINDS_SCRIPT ? CLIENT_NAMES_SCRIPT : 0);
	batch_writes.shards |= 1ull << shard;
	for (uint32_t i = 0; i < call->key_count && !(cmd->flags & CMD_READONLY); i++)
		queued_note_script(shard, &call->keys[i].key);
	return true;
}

bool route_plain_alone(struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv)
{
	struct route_sender sender;
	struct read_lookup key;
	if (cmd->last_key != 1 || cmd->where != RUN_ONE || !route_is_plain(cmd) || argc < 2 ||
	    argc > ALONE_ARGS_MAX || c->grouping >= GROUPING_NEEDED)
		return false;
	for (uint32_t i = 0; i < argc; i++) {
		if (argv[i].len >= REQUEST_INLINE_MAX)
			return false;
	}
	route_locate(&key, &argv[1]);
	route_begin(&sender, c);
	return route_plain(&sender, c, &(struct keyed_call){ cmd, argv, argc, 1, &key, false });
}
