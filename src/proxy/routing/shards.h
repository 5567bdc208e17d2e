/* The links to the shards: their state and doorbells. */
#ifndef BULKHEAD_PROXY_ROUTING_SHARDS_H
#define BULKHEAD_PROXY_ROUTING_SHARDS_H

#include "bulkhead/feed/reader.h"
#include "bulkhead/mesh/mesh.h"
#include "proxy.h"

#define SHARD_IS_HELD "WORKERLOST shard is held because it cannot start, command not executed"
#define SHARD_IS_HELD_IN_FLIGHT \
	"WORKERLOST shard is held because it cannot start, command may still take effect"
/* Clients retry after LOADING, so it is only for commands that have no effect. */
#define SHARD_TIMED_OUT "LOADING shard unavailable, command not executed"
#define SHARD_TIMED_OUT_IN_FLIGHT "WORKERLOST shard unavailable, command may still take effect"

void shards_start(void);
/* Fails the requests for shards that are down and no longer waited for. */
void shards_check_deadlines(void);
/* Returns true once l->reader is usable. */
bool shards_has_reader(struct shard_link *l);
/* Returns the shards that have unread replies or are not attached yet. */
uint64_t shards_to_read(void);
bool shards_have_replies(void);
/* A request to this shard is no longer in flight. */
void shards_note_reply(struct shard_link *l);
/* Does the shard look at our ring? Until it does it does not wait for our publications either, so
 * no multi may be sent: it would run those of others first that have larger keys. */
bool shards_is_attached(struct shard_link *l);
void shards_ring_bells(void);
/* From the cron: applies shard-timeout-ms, and frees the memory of idle rings. */
void shards_cron(void);
/* The set of shards that are not up. */
uint64_t shards_absent(void);
uint64_t shards_in_flight(void);
uint64_t shards_horizon(unsigned shard);
/* Returns the horizon for a request that is sent in this turn. */
uint64_t shards_stamp(unsigned shard);
/* Call between requests. Tells the other proxies if this one has none in flight. */
void shards_note_idle(void);
/* Returns true if no unfinished batch, cross-shard command or round can change a key that has no
 * queued write (PROTOCOLS 3, "Direct reads"). Call it after loading the keys' sequence locks. */
bool shards_is_readable(unsigned shard);
/* Is the shard available, and yet to finish a cross-shard request, batch or round that has begun?
 * Its key counters may then lag behind what a client has seen on another shard. */
bool shards_is_behind(unsigned shard);
/* Returns the position in the request ring before which all requests have run. */
uint64_t shards_applied(const struct shard_link *l);
/* Returns the end of the shard's replies, including those that it holds for the disk or a majority;
 * and whether all up to such a mark have been taken. */
uint64_t shards_written_tail(const struct shard_link *l);
bool shards_has_read_to(const struct shard_link *l, uint64_t mark);
/* NULL if new requests may be sent to the shard, else the error to answer. */
const char *shards_refusal(unsigned shard);
/* That of the first of these shards that has one. */
const char *shards_first_refusal(uint64_t shards);
/* Like shards_refusal(), for what may wait there for a slow script. */
const char *shards_absence(unsigned shard);
/* Returns true if some of these shards refuse requests, and only because the node hands over after
 * their crash. Blocking commands then wait for the handover to end them. */
bool shards_await_handover(uint64_t shards);
/* For saves and exports, which need every shard. Returns an error that names the first shard that
 * is held or past shard-timeout-ms, or NULL. The text is valid until the next call. */
const char *shards_outage(void);
/* A shard that has not got its data yet, while the node starts from files; else NULL. */
const struct shard_link *shards_loading(void);
/* In causal mode: is the node catching up, so that clients must not use its data? */
bool shards_are_gated(void);
/* Returns whether the shards have what the peers had when this node started or joined. */
enum mesh_catch_up shards_catch_up(void);
/* The shards that are up and not BUSY. */
uint64_t shards_serving(void);
/* Does a request keep the shard from running others for longer than one should take? */
bool shards_is_occupied(const struct shardpage *page);
/* Where to run what any shard can: the first one, unless something long occupies it. */
unsigned shards_any(void);

/* Returns the pages of the present shards and proxies, for reading the feed of Redis replicas.
 * Valid until the end of the turn. */
const struct feed_node *feed_node(void);

#endif
