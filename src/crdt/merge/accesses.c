/* A worker's side of sharing reads with the peers' eviction (crdt/accesses.h).
 *
 * A read is sent only if it changes the key's access word: once a second under LRU, and under LFU
 * once a minute or when the counter rises. Writes need no help, since a merge is an access.
 *
 * Invariant: merging an access neither writes nor is passed on.
 */
#include "merge/merge.h"

#include "bulkhead/crdt/accesses.h"
#include "bulkhead/store/mutate.h"

enum {
	MESSAGE_BYTES = 32 << 10,
	UNSENT_MAX = 256 << 10, /* of the noted accesses, and of the output that they follow */
	COPY_BUCKETS_MAX = 1024,
};

static bool is_lru(const struct shard *sh)
{
	return sh->policy == EVICT_ALLKEYS_LRU || sh->policy == EVICT_VOLATILE_LRU;
}

/* Also a key without a TTL under a volatile policy: it may get one later. */
static void put(const struct shard *sh, unsigned partition, unsigned db, const struct entry *e,
		struct buf *out)
{
	uint32_t len;
	const uint8_t *key = entry_key(e, &len);
	const uint64_t value = evict_policy_is_lfu(sh->policy) ? entry_lfu(sh, e)
							       : entry_idle_seconds(e, sh->now_ms);
	if (len <= ACCESS_KEY_MAX && (evict_policy_is_lfu(sh->policy) || is_lru(sh)))
		access_put(out, &(struct access){ partition,
						  db,
						  evict_policy_is_lfu(sh->policy),
						  value,
						  { key, len } });
}

void accesses_note(struct replica *r, unsigned db, const struct key *k, const struct entry *e)
{
	if (r->shares_accesses && r->accesses.len < UNSENT_MAX)
		put(r->sh, k->partition, db, e, &r->accesses);
}

void accesses_report(struct replica *r, bool is_poll, struct buf *out)
{
	if (is_poll)
		r->shares_accesses = r->has_peers;
	if (r->accesses.len < (is_poll ? 1 : MESSAGE_BYTES) || out->len > UNSENT_MAX)
		return;
	worker_message_put(out, WORKER_ACCESSES, slice_of_buf(&r->accesses));
	buf_clear(&r->accesses);
}

void accesses_reset(struct replica *r)
{
	r->shares_accesses = false;
	buf_free(&r->accesses);
}

static void merge_one(struct shard *sh, struct entry *e, const struct access *a, bool is_copy)
{
	if (is_lru(sh) && !(is_copy && a->is_lfu))
		mut_set_idle(sh, e, is_copy ? a->value : 0);
	if (!evict_policy_is_lfu(sh->policy) || !a->is_lfu)
		return;
	unsigned own = is_copy ? 0 : entry_lfu(sh, e);
	mut_set_lfu(sh, e, own > a->value ? own : (unsigned)a->value);
}

static enum refusal merge_all(struct replica *r, void *arg)
{
	struct wire *in = arg;
	bool is_copy = wire_u8(in) != 0;
	for (struct access a; access_read(in, &a);) {
		const struct key k = key_in_partition(a.partition, a.key);
		struct entry *e =
			replica_owns(r, a.partition) ? keyspace_find(r->sh, a.db, &k) : NULL;
		if (e != NULL)
			merge_one(r->sh, e, &a, is_copy);
	}
	return REFUSAL_NONE;
}

void accesses_merge(struct replica *r, struct wire *in)
{
	(void)replica_transact(r, merge_all, in);
}

struct copy {
	const struct shard *sh;
	struct access_position at;
	struct buf *out;
};

static void copy_entry(void *entry, void *arg)
{
	const struct copy *c = arg;
	put(c->sh, c->at.partition, c->at.db, entry, c->out);
}

void accesses_copy(struct replica *r, struct wire *in, struct buf *out)
{
	uint64_t node_id = wire_varint(in);
	struct buf accesses = { 0 };
	struct copy c = { r->sh, access_position_read(in), &accesses };
	if (!wire_require(in, replica_owns(r, c.at.partition)))
		return;
	for (unsigned n = 0;
	     n < COPY_BUCKETS_MAX && c.at.db < BH_MEMBER_DBS && accesses.len < MESSAGE_BYTES; n++) {
		const struct keyspace *ks = keyspace_at(r->sh, c.at.db, c.at.partition);
		c.at.cursor = ks != NULL ? dict_scan(&ks->keys, c.at.cursor, copy_entry, &c) : 0;
		c.at.db += c.at.cursor == 0;
	}
	size_t begin = worker_message_begin(out, WORKER_ACCESSES_COPY);
	wire_put_varint(out, node_id);
	access_position_put(out, c.at);
	buf_append(out, accesses.data, accesses.len);
	wire_end_section(out, begin);
	buf_free(&accesses);
}
