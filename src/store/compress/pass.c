/* The walk of a compression pass: by partition, database (hidden ones too) and bucket. Requests run
 * between steps, so each step looks its key up again. */
#include "compress/compress-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/trainer.h"
#include "bulkhead/store/tx.h"
#include "keyspace/entry-local.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/value-local.h"

enum { STEP_BLOCKS = 64 }; /* more than a bucket of fields has */

/* Returns the next cursor within the value. A key that has vanished is done. */
static uint64_t revise(struct revision *r, uint64_t cursor)
{
	struct shard *sh = r->sh;
	const struct keyspace *ks = keyspace_at(sh, r->db, r->key.partition);
	struct entry *e = ks != NULL ? keyspace_find_by_hash(ks, r->key.hash) : NULL;
	if (e == NULL ||
	    !arena_has_room_for_blocks(sh, STEP_BLOCKS * (uint64_t)COMPRESSED_BYTES_MAX,
				       STEP_BLOCKS))
		return 0;
	r->key.ptr = entry_key(e, &r->key.len);
	r->is_hot = r->pass != NULL && compress_is_hot(r->pass, e);
	tx_begin(sh);
	const struct compress_ops *ops = value_compress_ops(e);
	r->is_of_fields = ops != NULL;
	cursor = ops != NULL ? ops->revise(r, entry_value(e), cursor) : 0;
	if (entry_is_long_string(e))
		string_revise(r, e);
	tx_commit(sh);
	return cursor;
}

void compress_expand_hot(struct shard *sh)
{
	struct compression *c = &sh->compression;
	for (; c->hot_count > 0; c->hot_count--) {
		const struct hot_key *hot = &c->hot[c->hot_count - 1];
		struct revision r = { .sh = sh,
				      .db = hot->db,
				      .key = { .partition = hot->partition, .hash = hot->hash } };
		/* Nobody knows which fields are read. A hash becomes plain bucket by bucket. */
		(void)revise(&r, shard_random(sh) >> (64 - DICT_CURSOR_BITS));
	}
}

void compress_pass_init(struct compress_pass *p, struct shard *sh, uint64_t sample_bytes)
{
	BH_ASSERT(sample_bytes == 0 || sample_bytes >= 4 * (TRAINER_KEY_MAX + TRAINER_VALUE_MAX));
	*p = (struct compress_pass){ .sh = sh, .sample.bytes_max = sample_bytes };
}

void compress_pass_fini(struct compress_pass *p)
{
	buf_free(&p->waiting);
	buf_free(&p->sample.records);
}

static void look_at_key(void *item, void *arg)
{
	const struct entry *e = item;
	struct compress_pass *p = arg;
	if (entry_is_long_string(e)) {
		struct revision r = { .sh = p->sh, .pass = p, .db = p->db };
		r.key.ptr = entry_key(e, &r.key.len);
		r.is_hot = compress_is_hot(p, e);
		if (!compress_considers(&r, entry_stored_string(e)))
			return;
	} else if (value_compress_ops(e) == NULL ||
		   !(compress_covers_db(p->db) || value_has_compressed(e))) {
		return;
	}
	const uint64_t hash = entry_dict_type.hash(e);
	buf_append(&p->waiting, &hash, sizeof(hash));
}

static void step_waiting(struct compress_pass *p)
{
	struct revision r = { .sh = p->sh, .pass = p, .db = p->db };
	r.key.partition = (uint8_t)p->partition;
	memcpy(&r.key.hash, p->waiting.data + p->waiting.len - sizeof(uint64_t), sizeof(uint64_t));
	p->value_cursor = revise(&r, p->value_cursor);
	if (p->value_cursor == 0)
		p->waiting.len -= sizeof(uint64_t);
}

/* Skips to the next keyspace that exists, but at most to the start of the next partition. */
static void next_keyspace(struct compress_pass *p)
{
	const bool has_hidden = keyspace_root_of(p->sh)->replicated[p->partition].hidden != NULL;
	p->cursor = 0;
	p->is_at_table_end = false;
	while ((p->db = next_db(p->sh, p->db)) < (has_hidden ? STAGED_DBS_END : BH_DBS)) {
		if (keyspace_at(p->sh, p->db, p->partition) != NULL)
			return;
	}
	p->db = 0;
	p->partition++;
}

bool compress_pass_step(struct compress_pass *p)
{
	if (p->partition == BH_PARTITIONS)
		return false;
	const struct keyspace *ks = keyspace_at(p->sh, p->db, p->partition);
	p->is_urgent = p->is_urgent || compress_is_short(p->sh);
	if (p->waiting.len > 0) {
		step_waiting(p);
	} else if (ks == NULL || p->is_at_table_end) {
		next_keyspace(p);
	} else {
		p->cursor = dict_scan(&ks->keys, p->cursor, look_at_key, p);
		p->is_at_table_end = p->cursor == 0;
	}
	return true;
}
