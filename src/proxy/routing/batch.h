/* Keeps a connection's pipelined requests in order across shards. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_BATCH_H
#define BULKHEAD_PROXY_ROUTING_BATCH_H

#include "proxy.h"

/* Ring space that every record must leave for the end marker and a PAD before it. */
enum { BATCH_MARKER_ROOM = 2 * sizeof(struct request_head) };

/* Returns true if no ring orders a request to `shards` after c's previous one. */
static inline bool batch_is_needed(const struct client *c, uint64_t shards)
{
	return c->last_shards != 0 && (c->last_shards & shards) == 0;
}

/* Adds `shard` to the open batch, unless that leaves no space for a record of `record_bytes`.
 * On failure, sets c->waits_for, and the caller parks the client. */
bool batch_join(struct client *c, unsigned shard, uint32_t record_bytes);

/* Ensures that a sequence number covers c's previous request. Fails like batch_join(). */
static inline bool batch_cover_previous(struct client *c)
{
	if (!c->is_last_ordered)
		c->is_last_ordered = batch_join(c, (unsigned)__builtin_ctzll(c->last_shards), 0);
	return c->is_last_ordered;
}

/* Returns true if no log orders a write to `shards` after c's previous one. */
static inline bool batch_needs_link(const struct client *c, uint64_t shards)
{
	return c->write_shards != 0 && (c->write_shards & shards) == 0;
}

/* Records that c has sent a write to `shards`. */
static inline void batch_note_write(struct client *c, uint64_t shards)
{
	c->write_shards = proxy.settings.appendonly ? shards : 0;
}

/* Returns true if the first of these shards is neither down nor busy with a script. */
bool batch_is_ready(uint64_t shards);

/* Returns true if c's write to `shards` must wait for c's replies instead of a link: a shard that
 * is busy or down would keep the other one's WAL from becoming durable. */
static inline bool batch_cannot_link(const struct client *c, uint64_t shards)
{
	return batch_needs_link(c, shards) &&
	       !(batch_is_ready(c->write_shards) && batch_is_ready(shards));
}

/* Makes the open batch a cross-shard operation in the WALs of `shard` and of c's previous write, so
 * that no copy has what follows here without what precedes there. Fails like batch_join(). */
bool batch_link(struct client *c, unsigned shard, uint32_t record_bytes);

/* Orders a record for the shard after c's previous request, and a write after c's previous one in
 * the WALs too. Fails like batch_join(). */
static inline bool batch_keep_order(struct client *c, const struct command *cmd, unsigned shard,
				    uint32_t record_bytes)
{
	if (batch_is_needed(c, 1ull << shard) &&
	    !(batch_cover_previous(c) && batch_join(c, shard, record_bytes)))
		return false;
	return !batch_needs_link(c, 1ull << shard) || !command_is_logged(cmd) ||
	       batch_link(c, shard, record_bytes);
}

/* Publishes the record just written, or stages it if the shard is in the open batch. */
static inline void batch_submit_quietly(struct shard_link *l)
{
	if (l->batch_begin)
		request_writer_stage(&l->writer);
	else
		request_writer_publish(&l->writer);
}

/* The same, and the worker is woken in this turn. */
static inline void batch_submit(struct shard_link *l)
{
	batch_submit_quietly(l);
	proxy.bells_due |= 1ull << l->index;
}

/* What singles may have written since their shard's last batch. The next one orders them too. */
extern struct batch_writes {
	struct partset partitions;
	uint64_t shards; /* any of their partitions */
} batch_writes;

/* While `key` is being published: it may order a write to any partition of the shard. */
void batch_publish_shard_write(unsigned shard, uint64_t key);

/* Publishes the open batch, if any. Call before ringing doorbells, and before reserving ring space
 * for a cross-shard transaction. */
void batch_publish(void);

#endif
