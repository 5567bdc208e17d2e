/* Folding: short metadata moves into the entry of its key while nobody writes it (ADR 205).
 *
 * A hidden key repeats the name and needs an entry and a slot, which is more than a counter or a
 * short list takes itself. A folded one still exists for files, effects and peers, but
 * keyspace_find() misses it. So the metadata of strings and lists is looked up here.
 *
 * In this file `db` is a table of metadata. Worker only. Functions that may change the shard run in
 * the open transaction, and emit no effect.
 */
#ifndef BULKHEAD_STORE_FOLD_H
#define BULKHEAD_STORE_FOLD_H

#include "bulkhead/store/replicated.h"

/* Returns true if the table has keys, folded or not. `ks` may be NULL. */
static inline bool fold_table_has_keys(const struct keyspace *ks)
{
	return ks != NULL && (ks->keys.count > 0 || ks->folded > 0);
}

/* These three accept any database, and do no more than keyspace_find() in most. */
bool fold_exists(const struct shard *sh, unsigned db, const struct key *k);
/* Returns the entry for reading its value, or NULL. That of a folded key has no name, lies outside
 * the arena, and is valid until the next call of a function here. */
const struct entry *fold_read(const struct shard *sh, unsigned db, const struct key *k);
/* Unfolds the key if needed, and returns its entry or NULL. No other entry moves. */
struct entry *fold_open(struct shard *sh, unsigned db, const struct key *k);

/* Like fold_read(), for the entry of a key in visible_db(db): NULL unless it holds the metadata. */
const struct entry *fold_read_from(const struct entry *e, unsigned db);
/* Unfolds all that an entry of `visible` holds. The entry stays where it is. */
void fold_undo(struct shard *sh, unsigned visible, const struct key *k, struct entry *e);

/* The rest moves entries, so nobody may hold a pointer to one. */

/* All 0 at first. */
struct fold_walk {
	unsigned table;
	uint64_t cursor;
};

/* Folds the quiet ones among some keys. Returns true if another step is worthwhile. */
bool fold_step(struct shard *sh, struct fold_walk *walk);
/* An effect on a key of any database has been replayed. Folds as much as keeps a recovery or a
 * state sync from needing more memory than the data had. */
void fold_after_replay(struct shard *sh, const struct effect *e, const struct key *k);

#endif
