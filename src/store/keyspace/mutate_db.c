/* Mutators of whole databases. Worker only, in the open transaction.
 *
 * Both take time in proportion to the number of partitions, not of keys: a flush moves the tables
 * to the graveyard, where lazyfree_step() takes them apart, and a swap exchanges two rows'
 * names. */
#include "keyspace/mutate-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/refills.h"
#include "bulkhead/store/replaced.h"
#include "bulkhead/store/tx.h"

static void set_counter(struct shard *sh, uint64_t *counter, uint64_t value)
{
	tx_touch_quiet(sh, counter, sizeof(*counter));
	*counter = value;
}

static void detach(struct shard *sh, struct keyspace_root *root, struct keyspace **place)
{
	struct keyspace *ks = *place;
	tx_touch(sh, place, sizeof(*place));
	*place = NULL;
	tx_touch(sh, &ks->next, sizeof(ks->next));
	ks->next = root->graveyard;
	root->graveyard = ks;
	root->graveyard_len += ks->keys.count;
	tx_note_discard(sh, sh->page->hlc);
}

/* What a database counts of its keys. */
struct counts {
	uint64_t keys, expires, subexpires;
};

/* The database has lost these and got those. */
static void recount(struct shard *sh, unsigned db, const struct counts *less,
		    const struct counts *more)
{
	struct shardpage *page = sh->page;
	set_counter(sh, &page->keys[db], page->keys[db] - less->keys + more->keys);
	set_counter(sh, &page->expires[db], page->expires[db] - less->expires + more->expires);
	set_counter(sh, &page->subexpires[db],
		    page->subexpires[db] - less->subexpires + more->subexpires);
}

static void add_counts(struct counts *sum, const struct keyspace *ks)
{
	if (ks == NULL)
		return;
	sum->keys += ks->keys.count;
	sum->expires += ks->expires.count;
	sum->subexpires += ks->subexpires.count;
}

static void flush_hidden(struct shard *sh, unsigned db, unsigned first, unsigned last)
{
	struct keyspace_root *root = keyspace_root_of(sh);
	tx_touch(sh, &root->graveyard, sizeof(root->graveyard) + sizeof(root->graveyard_len));
	for (unsigned p = first; p <= last; p++) {
		const struct replicated_partition *part = &root->replicated[p];
		for (unsigned table = 0; part->hidden != NULL && table < HIDDEN__COUNT; table++) {
			const unsigned hidden = hidden_db(db, table);
			if (hidden_keyspace(part, hidden) != NULL)
				detach(sh, root, &part->hidden[hidden_slot(hidden)]);
		}
	}
}

static void flush_one(struct shard *sh, unsigned db, unsigned first, unsigned last)
{
	struct keyspace_root *root = keyspace_root_of(sh);
	struct counts lost = { 0 };
	static const struct counts nothing;
	if (root->member.membership != 0 && db < BH_MEMBER_DBS)
		flush_hidden(sh, db, first, last);
	sh->page->avg_ttl_ms[db] = 0;
	if (sh->page->keys[db] == 0)
		return;
	struct keyspace **row = keyspace_make_row(sh, db);
	tx_touch(sh, &root->graveyard, sizeof(root->graveyard) + sizeof(root->graveyard_len));
	for (unsigned p = first; p <= last; p++) {
		if (row[p] == NULL)
			continue;
		add_counts(&lost, row[p]);
		detach(sh, root, keyspace_slot(sh, db, p));
	}
	recount(sh, db, &lost, &nothing);
}

static void flush_staged(struct shard *sh, unsigned db, unsigned partition)
{
	flush_hidden(sh, db, partition, partition);
	if (keyspace_at(sh, db, partition) != NULL)
		detach(sh, keyspace_root_of(sh), keyspace_slot(sh, db, partition));
}

void mut_flush_partitions(struct shard *sh, unsigned db, unsigned first, unsigned last)
{
	BH_ASSERT((db < BH_DBS || db == EFFECT_ALL_DBS) && last < BH_PARTITIONS);
	const bool had_keys = shardpage_sum(sh->page, sh->page->keys) > 0;
	for (unsigned i = 0; i < shardpage_dbs(sh->page); i++)
		if (db == EFFECT_ALL_DBS || db == i)
			flush_one(sh, i, first, last);
	/* A dictionary has pieces of the values that are gone. */
	if (had_keys && shardpage_sum(sh->page, sh->page->keys) == 0)
		dictionaries_retire(sh);
	sh->page->stats.lazyfree_pending = keyspace_root_of(sh)->graveyard_len;
}

static void emit_flush(struct shard *sh, unsigned db, unsigned partition,
		       const struct flushed_partition *flushed)
{
	if (sh->sink == NULL)
		return;
	struct effect effect = {
		.kind = EFFECT_FLUSH,
		.scope = EFFECT_GLOBAL,
		.partition = (uint16_t)partition,
		.db = (uint16_t)db,
		.stamp = tx_stamp(sh),
		.context = flushed,
	};
	mut_emit(sh, &effect);
}

void mut_flush(struct shard *sh, unsigned db)
{
	mut_flush_partitions(sh, db, 0, BH_PARTITIONS - 1);
	tracking_flushed(sh);
	sh->page->changes++;
	emit_flush(sh, db, EFFECT_ALL_PARTITIONS, NULL);
}

void mut_flush_partition(struct shard *sh, unsigned db, unsigned partition)
{
	struct flushed_partition flushed;
	for (unsigned i = 0; i < BH_MEMBER_DBS; i++)
		flushed.db[i] =
			db == i || db == EFFECT_ALL_DBS ? keyspace_at(sh, i, partition) : NULL;
	if (db >= STAGED_DB)
		flush_staged(sh, db, partition);
	else
		mut_flush_partitions(sh, db, partition, partition);
	sh->page->changes++;
	emit_flush(sh, db, partition, &flushed);
}

/* Moves a staged table to its place, which is empty. Returns true if clients see keys in it. */
static bool unstage(struct shard *sh, unsigned db, unsigned partition)
{
	static const struct counts nothing;
	struct counts gained = { 0 };
	struct keyspace *ks = keyspace_at(sh, STAGED_DB + db, partition);
	if (ks == NULL)
		return false;
	struct keyspace **from = keyspace_slot(sh, STAGED_DB + db, partition);
	struct keyspace **to = keyspace_slot(sh, db, partition);
	tx_touch(sh, from, sizeof(*from));
	tx_touch(sh, to, sizeof(*to));
	*from = NULL;
	*to = ks;
	if (db >= BH_DBS)
		return false;
	add_counts(&gained, ks);
	recount(sh, db, &nothing, &gained);
	return gained.keys > 0;
}

void mut_partition_adopt(struct shard *sh, unsigned partition)
{
	const struct flushed_partition replaced = replaced_tables(sh, partition);
	struct keyspace_root *root = keyspace_root_of(sh);
	bool is_seen = false;
	tx_touch(sh, &root->graveyard, sizeof(root->graveyard) + sizeof(root->graveyard_len));
	for (unsigned db = 0; db < ALL_DBS; db = next_member_db(db)) {
		static const struct counts nothing;
		struct counts lost = { 0 };
		const struct keyspace *old = keyspace_at(sh, db, partition);
		if (old != NULL && db < BH_DBS) {
			add_counts(&lost, old);
			recount(sh, db, &lost, &nothing);
		}
		if (old != NULL)
			detach(sh, root, keyspace_slot(sh, db, partition));
		is_seen |= unstage(sh, db, partition) || lost.keys > 0;
	}
	sh->page->stats.lazyfree_pending = root->graveyard_len;
	sh->page->changes++;
	if (is_seen)
		tracking_flushed(sh);
	refills_note_all(sh);
	const struct effect effect = {
		.kind = EFFECT_PARTITION_ADOPT,
		.context = &replaced,
		.scope = EFFECT_LOCAL,
		.partition = (uint16_t)partition,
		.stamp = tx_stamp_at(sh->now_ms),
	};
	mut_emit(sh, &effect);
}

static uint16_t *touch_row_number(struct shard *sh, unsigned db)
{
	(void)keyspace_make_row(sh, db);
	struct db_group *group = keyspace_group(keyspace_root_of(sh), db);
	tx_touch(sh, group->row_of, sizeof(group->row_of));
	return &group->row_of[db % DB_GROUP];
}

static void swap_rows(struct shard *sh, unsigned a, unsigned b)
{
	tx_lock_all_partitions(sh);
	uint16_t *row_a = touch_row_number(sh, a), *row_b = touch_row_number(sh, b);
	const uint16_t row = *row_a;
	*row_a = *row_b;
	*row_b = row;
}

void mut_swapdb(struct shard *sh, unsigned a, unsigned b)
{
	struct shardpage *page = sh->page;
	BH_ASSERT(a < BH_DBS && b < BH_DBS);
	uint64_t keys = page->keys[a], expires = page->expires[a];
	uint64_t subexpires = page->subexpires[a];
	swap_rows(sh, a, b);
	refills_note_all(sh);
	set_counter(sh, &page->keys[a], page->keys[b]);
	set_counter(sh, &page->keys[b], keys);
	set_counter(sh, &page->expires[a], page->expires[b]);
	set_counter(sh, &page->expires[b], expires);
	set_counter(sh, &page->subexpires[a], page->subexpires[b]);
	set_counter(sh, &page->subexpires[b], subexpires);
	page->avg_ttl_ms[a] = page->avg_ttl_ms[b] = 0;
	tracking_flushed(sh);
	sh->page->changes++;
	if (sh->sink == NULL)
		return;
	struct effect effect = {
		.kind = EFFECT_SWAPDB,
		.scope = EFFECT_GLOBAL,
		.partition = EFFECT_ALL_PARTITIONS,
		.db = (uint16_t)a,
		.offset = b,
		.stamp = tx_stamp(sh),
	};
	mut_emit(sh, &effect);
}

void mut_swapdb_partitions(struct shard *sh, unsigned a, unsigned b, unsigned first, unsigned last)
{
	BH_ASSERT(a < BH_DBS && b < BH_DBS && last < BH_PARTITIONS);
	struct keyspace **row_a = keyspace_make_row(sh, a), **row_b = keyspace_make_row(sh, b);
	struct counts of_a = { 0 }, of_b = { 0 };
	for (unsigned p = first; p <= last; p++) {
		struct keyspace *ks = row_a[p];
		add_counts(&of_a, row_a[p]);
		add_counts(&of_b, row_b[p]);
		tx_lock_partition(sh, p);
		tx_touch(sh, &row_a[p], sizeof(row_a[p]));
		tx_touch(sh, &row_b[p], sizeof(row_b[p]));
		row_a[p] = row_b[p];
		row_b[p] = ks;
	}
	recount(sh, a, &of_a, &of_b);
	recount(sh, b, &of_b, &of_a);
}
