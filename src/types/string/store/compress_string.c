/* Compresses and expands a string. Its key keeps the stamp and the access word. */
#include "bulkhead/store/tx.h"
#include "keyspace/mutate-local.h"
#include "replication/fold-local.h"

void string_revise(struct revision *r, struct entry *e)
{
	struct shard *sh = r->sh;
	struct stored_value value = entry_stored_string(e);
	if (!compress_revise(r, &value))
		return;
	struct entry_plan plan = { .type = TYPE_STRING,
				   .encoding = ENCODING_RAW,
				   .expire_ms = entry_expire(e) };
	void *old_block = entry_value(e);
	tx_lock_partition(sh, r->key.partition);
	fold_before_change(sh, r->db, &r->key, e);
	entry_count_compressed(sh, e, -1);
	string_plan(sh, value, &plan);
	/* An embedded value gets an entry of its exact size. */
	if (old_block == NULL || plan.block == NULL || !entry_rewrite(sh, e, &plan)) {
		struct entry *fitted = entry_create(sh, r->key.ptr, r->key.len, &plan);
		fitted->stamp = e->stamp;
		memcpy(fitted->lru, e->lru, sizeof(e->lru));
		mut_replace_entry(sh, r->db, &r->key, e, fitted);
		e = fitted;
	}
	entry_count_compressed(sh, e, 1);
	arena_free(sh, old_block);
}
