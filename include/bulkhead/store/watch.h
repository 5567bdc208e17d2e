/* Keys that clients watch (WATCH): whoever changes one marks those who watch it, so that their EXEC
 * answers nil.
 *
 * The table is private memory of the worker: a successor knows of no watch, and so answers nil. It
 * hears of changes as a sink of effects, attached only while somebody watches something. What a
 * transaction has marked, and the watchers that it has created, go with its rollback.
 *
 * Worker only; nothing here blocks.
 */
#ifndef BULKHEAD_STORE_WATCH_H
#define BULKHEAD_STORE_WATCH_H

#include "bulkhead/store/keyspace.h"

/* A connection from its first WATCH to EXEC or UNWATCH. Part of the messages of proxies. */
struct watcher_id {
	uint64_t client, serial;
	uint32_t slot, generation; /* of its proxy */
};

/* In place of the watcher, in a WATCH that its proxy may answer before the worker runs it. */
struct early_watch {
	struct watcher_id id;
	uint64_t at_ms;      /* the proxy's clock */
	uint64_t generation; /* of the worker that was resting */
};

/* Watches the key, which has not been written since `since_ms`. False if it did so before. */
bool watch_add(struct shard *sh, const struct watcher_id *id, unsigned db, const struct key *k,
	       uint64_t since_ms);
/* The same for a MIGRATE, which must be alone with its keys: false if another one has claimed this
 * key. Any other command may change it. */
bool watch_claim(struct shard *sh, const struct watcher_id *id, unsigned db, const struct key *k,
		 bool *ret_is_new);
/* What a watched key takes besides its name: its record, malloc's header and its buckets. */
enum { WATCH_KEY_OVERHEAD = 96 };
/* The memory that its keys take here. */
uint64_t watch_bytes(const struct shard *sh, const struct watcher_id *id);
/* Returns true if it is older than the open transaction, whose rollback would not restore it. */
bool watch_is_committed(const struct shard *sh, const struct watcher_id *id);
/* How often watch_add() was called for it; -1: one of its keys was changed, or has expired. */
int64_t watch_look(struct shard *sh, const struct watcher_id *id);
void watch_remove(struct shard *sh, const struct watcher_id *id);
/* Of all clients of a proxy that is dead. */
void watch_remove_proxy(struct shard *sh, unsigned slot, uint64_t generation);
/* Marks the key's watchers for a write that has no effect but aborts EXEC in Redis. */
void watch_touch(struct shard *sh, unsigned db, const struct key *k);
/* For effects that only change an encoding: watch_restore() unmarks the watchers marked since
 * watch_savepoint(). No watcher may be removed in between. */
struct watcher;
const struct watcher *watch_savepoint(const struct shard *sh);
void watch_restore(struct shard *sh, const struct watcher *savepoint);
/* The open transaction ends. Called by tx.c if sh->watches is set. */
void watch_settle(struct shard *sh, bool is_committed);

#endif
