/* Lets indexes and Redis replicas follow one replaced partition without reading all others.
 * Detached tables stay readable until their transaction ends. */
#include "bulkhead/store/replaced.h"

#include "bulkhead/store/effect.h"
#include "bulkhead/store/keyspace.h"

struct walk {
	struct effect key;
	bool is_old;
	void (*visit)(const struct effect *key, const struct entry *entry, bool is_old, void *arg);
	void *arg;
};

struct flushed_partition replaced_tables(const struct shard *sh, unsigned partition)
{
	struct flushed_partition tables;
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++)
		tables.db[db] = keyspace_at(sh, db, partition);
	return tables;
}

static uint64_t count_keys(const struct flushed_partition *tables)
{
	uint64_t count = 0;
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++)
		count += tables->db[db] != NULL ? tables->db[db]->keys.count : 0;
	return count;
}

static void visit_entry(void *entry, void *arg)
{
	struct walk *w = arg;
	w->key.key = entry_key(entry, &w->key.key_len);
	w->visit(&w->key, entry, w->is_old, w->arg);
}

static void visit_tables(struct walk *w, const struct flushed_partition *tables)
{
	for (w->key.db = 0; w->key.db < BH_MEMBER_DBS; w->key.db++) {
		const struct keyspace *ks = tables->db[w->key.db];
		if (ks != NULL)
			dict_each(&ks->keys, visit_entry, w);
	}
}

bool replaced_visit(const struct shard *sh, const struct effect *e, uint64_t keys_max,
		    void (*visit)(const struct effect *key, const struct entry *entry, bool is_old,
				  void *arg),
		    void *arg)
{
	const struct flushed_partition *old = e->context;
	struct flushed_partition now = { 0 };
	if (e->kind != EFFECT_FLUSH)
		now = replaced_tables(sh, e->partition);
	struct walk w = {
		{ .kind = EFFECT_KEY_REMOVE, .partition = e->partition }, true, visit, arg
	};
	if (old == NULL || count_keys(old) + count_keys(&now) > keys_max)
		return false;
	visit_tables(&w, old);
	w.is_old = false;
	visit_tables(&w, &now);
	return true;
}
