/* Listing keys in cluster mode: by partition, and by slot. */
#include "generic/generic.h"

#include "bulkhead/command/queries.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"

enum { SLOT_LAST = 16383 };

static const struct key_scope *(*current_scope)(void);

void command_set_scope(const struct key_scope *(*current)(void))
{
	current_scope = current;
}

bool command_is_in_cluster_mode(void)
{
	return current_scope != NULL;
}

const struct key_scope *scope_current(void)
{
	return current_scope != NULL ? current_scope() : NULL;
}

static uint64_t listed_keys(const struct key_scope *scope, const struct shard *sh, unsigned db,
			    unsigned partition)
{
	const struct keyspace *ks = keyspace_at(sh, db, partition);
	return ks != NULL && scope->is_listed[partition] ? ks->keys.count : 0;
}

uint64_t scope_count(const struct key_scope *scope, const struct shard *sh, unsigned db)
{
	uint64_t count = 0;
	if (scope == NULL)
		return keyspace_count(sh, db);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		count += listed_keys(scope, sh, db, p);
	return count;
}

uint64_t scope_scan(const struct key_scope *scope, const struct shard *sh, unsigned db,
		    uint64_t cursor, unsigned last_partition,
		    void (*visit)(struct entry *e, void *arg), void *arg)
{
	if (scope == NULL)
		return keyspace_scan(sh, db, cursor, last_partition, visit, arg);
	for (unsigned p = (unsigned)(cursor >> DICT_CURSOR_BITS); p <= last_partition; p++) {
		if (listed_keys(scope, sh, db, p) > 0)
			return keyspace_scan(sh, db, cursor, p, visit, arg);
		cursor = (p + 1ull) << DICT_CURSOR_BITS;
	}
	return cursor;
}

struct entry *scope_random(const struct key_scope *scope, struct shard *sh, unsigned db)
{
	if (scope == NULL)
		return keyspace_random(sh, db);
	uint64_t count = scope_count(scope, sh, db);
	if (count == 0)
		return NULL;
	uint64_t rank = shard_random(sh) % count;
	unsigned p = 0;
	while (rank >= listed_keys(scope, sh, db, p))
		rank -= listed_keys(scope, sh, db, p++);
	return dict_random(&keyspace_at(sh, db, p)->keys, shard_random(sh));
}

/* ---- CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT ---- */

struct slot_walk {
	struct exec *x;
	int64_t slot, limit, found;
	bool writes_keys;
};

static void visit_slot(struct entry *e, void *arg)
{
	struct slot_walk *w = arg;
	uint32_t len;
	const uint8_t *key = entry_key(e, &len);
	if (w->found == w->limit || key_slot(key, len) != w->slot || exec_walk_skips(w->x, e))
		return;
	w->found++;
	if (w->writes_keys)
		resp_write_bulk(w->x->reply, key, len);
}

/* Keys are not indexed by slot, so this reads the slot's partition. Other shards have no keys of
 * it. */
static void walk_slot(const struct key_scope *scope, struct slot_walk *w)
{
	unsigned p = (unsigned)w->slot >> 6;
	uint64_t cursor = (uint64_t)p << DICT_CURSOR_BITS;
	while (scope->is_served[p] && cursor >> DICT_CURSOR_BITS == p && w->found < w->limit)
		cursor = keyspace_scan(w->x->sh, w->x->db, cursor, p, visit_slot, w);
}

static const struct key_scope *require_scope(struct exec *x)
{
	const struct key_scope *scope = scope_current();
	if (scope == NULL)
		exec_error(x, ERR_CLUSTER_DISABLED);
	return scope;
}

void run_cluster_countkeysinslot(struct exec *x)
{
	struct slot_walk w = { .x = x, .limit = INT64_MAX };
	const struct key_scope *scope = require_scope(x);
	if (scope == NULL || !exec_i64(x, 2, NULL, &w.slot))
		return;
	if (w.slot < 0 || w.slot > SLOT_LAST) {
		exec_error(x, "ERR Invalid slot");
		return;
	}
	walk_slot(scope, &w);
	resp_write_int(x->reply, w.found);
	exec_walk_end(x);
}

void run_cluster_getkeysinslot(struct exec *x)
{
	struct slot_walk w = { .x = x, .writes_keys = true };
	const struct key_scope *scope = require_scope(x);
	size_t at = x->reply->len;
	if (scope == NULL || !exec_i64(x, 2, NULL, &w.slot) || !exec_i64(x, 3, NULL, &w.limit))
		return;
	if (w.slot < 0 || w.slot > SLOT_LAST || w.limit < 0) {
		exec_error(x, "ERR Invalid slot or number of keys");
		return;
	}
	walk_slot(scope, &w);
	resp_insert_head(x->reply, at, x->resp, '*', (size_t)w.found);
	exec_walk_end(x);
}
