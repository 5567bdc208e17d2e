/* Repairs one divergent key.
 *
 * Invariant: the new state keeps its dots and makes no delta, so the writes that are still on their
 * way merge into it as they do on the other nodes.
 */
#include "audit/audit.h"

#include <inttypes.h>

#include "bulkhead/base/num.h"
#include "bulkhead/store/tx.h"
#include "merge/merge.h"
#include "object/object-local.h"
#include "plain/plain.h"
#include "replica-local.h"

#define SAVED_FOR_MS (7 * 24 * 3600 * 1000ull)

/* Returns a number whose digits, as a hash tag, select the partition. */
static unsigned tag_of(unsigned partition)
{
	for (unsigned tag = 0;; tag++) {
		char digits[NUM_I64_MAX];
		struct key k;
		key_init(&k, digits, num_format_i64(digits, tag));
		if (k.partition == partition)
			return tag;
	}
}

/* An ordinary write, which reaches the peers. */
static void save_value(struct replica *r, struct replacement *with)
{
	struct shard *sh = r->sh;
	struct key k;
	if (keyspace_find(sh, with->db, &with->key) == NULL ||
	    !replica_may_write(r, with->key.partition))
		return;
	buf_printf(&with->saved_as, "bulkhead-audit:{%u}:%u:%" PRIu64 ":",
		   tag_of(with->key.partition), r->config.node_id, sh->now_ms);
	buf_append(&with->saved_as, with->key.ptr, with->key.len);
	key_init(&k, with->saved_as.data, with->saved_as.len);
	struct entry *copy = mut_value_copy(sh, keyspace_find(sh, with->db, &with->key), with->db,
					    &k, keyspace_find(sh, with->db, &k));
	(void)mut_ttl_set(sh, with->db, &k, copy, sh->now_ms + SAVED_FOR_MS);
}

static void drop_objects(struct replica *r, unsigned db, const struct key *k)
{
	for (unsigned left = key_types(r->sh, db, k); left != 0; left &= left - 1) {
		struct object o = key_locate(r, db, k, (unsigned)__builtin_ctz(left));
		if (object_methods(&o)->drop_derived != NULL)
			object_methods(&o)->drop_derived(&o);
		object_drop(&o, o.meta_db, k);
		object_drop(&o, o.data_db, k);
	}
}

static enum refusal replace(struct replica *r, void *arg)
{
	struct replacement *with = arg;
	struct digest d;
	save_value(r, with);
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	drop_objects(r, with->db, &with->key);
	if (replica_is_plain(r, with->key.partition)
		    ? !effects_load_key(r, with->db, &with->key, with->state)
		    : !merge_load_key(r, with->db, &with->key, with->seen, &with->state))
		return REFUSAL_MALFORMED;
	for (digest_begin(r, with->db, &with->key, &d); d.types != 0;)
		digest_step(r, with->db, &with->key, &d);
	return d.sum == with->digest ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

enum refusal replace_key(struct replica *r, struct replacement *with)
{
	return replica_transact(r, replace, with);
}
