/* Folded metadata. Worker only.
 *
 * An entry with ENTRY_FOLDED ends with a part for each hidden key that it holds:
 *
 *   length | PART_OF_SECOND | PART_HAS_NEXT   u8, then what the type's fold_ops have made
 *
 * The metadata's table counts them, so a lookup tries the key's own entry only if there are some.
 * Writes work on hidden keys alone: whatever rewrites or removes an entry unfolds it first.
 *
 * Unfolding and folding again cost about a tenth of a write. So metadata is folded once it has been
 * quiet for as long as it was in use before, within limits.
 *
 * Invariant: a hidden key is in its table or in the entry of its key, never in both, and unfolding
 * gives back exactly its value.
 */
#include "replication/fold-local.h"

#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "keyspace/mutate-local.h"

enum { PART_LEN = FOLDED_BYTES_MAX, PART_OF_SECOND = 64, PART_HAS_NEXT = 128 };

enum {
	QUIET_MS_MIN = 500,
	QUIET_MS_MAX = 10000,
	KEY_BYTES_MAX = 1024,
	STEP_KEYS = 64,
	STEP_SHARE = 10,   /* steps go on while they fold more than one key in so many */
	REPLAY_SAMPLE = 4, /* keys that are looked at for each effect */
};

/* A part has one bit for its type. */
enum { TYPES = 2, TABLES = BH_MEMBER_DBS * TYPES };

/* Returns the first or second type that has fold_ops. */
static enum value_type type_at(unsigned index)
{
	static enum value_type types[TYPES];
	static unsigned count;
	for (unsigned type = 0; count < TYPES; type++) {
		BH_ASSERT(type < TYPE__COUNT);
		if (value_types[type] != NULL && value_types[type]->fold != NULL)
			types[count++] = type;
	}
	return types[index];
}

/* ---- parts ---- */

static enum value_type type_of_part(const uint8_t *part)
{
	return type_at((*part & PART_OF_SECOND) != 0);
}

static unsigned db_of_part(unsigned visible, const uint8_t *part)
{
	return hidden_db(visible, HIDDEN_META + type_of_part(part));
}

static uint8_t *end_of_part(uint8_t *part)
{
	return part + 1 + (*part & PART_LEN);
}

static uint8_t *end_of_value(const struct entry *e)
{
	return entry_embedded(e) + e->value_len;
}

static uint8_t *first_part(const struct entry *e)
{
	return e != NULL && (e->flags & ENTRY_FOLDED) ? end_of_value(e) : NULL;
}

static uint8_t *next_part(uint8_t *part)
{
	return *part & PART_HAS_NEXT ? end_of_part(part) : NULL;
}

static const uint8_t *find_part(const struct entry *e, unsigned db)
{
	uint8_t *part = first_part(e);
	while (part != NULL && db_of_part(visible_db(db), part) != db)
		part = next_part(part);
	return part;
}

/* The plan's value is valid until the next call. */
static bool plan_part(const struct entry *e, const uint8_t *part, struct entry_plan *ret)
{
	static struct scratch room;
	return value_types[type_of_part(part)]->fold->unfold(
		part + 1, *part & PART_LEN, entry_expire(e),
		scratch_take(&room, UNFOLDED_BYTES_MAX), ret);
}

unsigned fold_verify(const struct entry *e, uint64_t usable)
{
	const uint8_t *end = (const uint8_t *)e + usable;
	struct entry_plan plan;
	unsigned count = 0;
	for (uint8_t *part = first_part(e); part != NULL; part = next_part(part)) {
		if (part >= end || end_of_part(part) > end || ++count > TYPES ||
		    !plan_part(e, part, &plan))
			return 0;
	}
	return count;
}

/* ---- looking up ---- */

/* Returns the entry of the key if there is reason to look there. */
static struct entry *find_holder(const struct shard *sh, unsigned db, const struct key *k)
{
	const struct keyspace *ks = keyspace_at(sh, db, k->partition);
	return ks != NULL && ks->folded > 0 ? keyspace_find(sh, visible_db(db), k) : NULL;
}

bool fold_exists(const struct shard *sh, unsigned db, const struct key *k)
{
	return fold_table_has_keys(keyspace_at(sh, db, k->partition)) &&
	       (keyspace_find(sh, db, k) != NULL || find_part(find_holder(sh, db, k), db) != NULL);
}

const struct entry *fold_read_from(const struct entry *e, unsigned db)
{
	static struct scratch room;
	const uint8_t *part = find_part(e, db);
	struct entry_plan plan;
	if (part == NULL)
		return NULL;
	BH_ASSERT(plan_part(e, part, &plan));
	struct entry *view = scratch_take(&room, sizeof(*view) + UNFOLDED_BYTES_MAX);
	*view = (struct entry){ .stamp = e->stamp };
	entry_init(view, NULL, 0, &plan);
	return view;
}

const struct entry *fold_read(const struct shard *sh, unsigned db, const struct key *k)
{
	const struct entry *meta = keyspace_find(sh, db, k);
	return meta != NULL ? meta : fold_read_from(find_holder(sh, db, k), db);
}

/* ---- unfolding ---- */

static void count_folded(struct shard *sh, struct keyspace *ks, int by)
{
	tx_touch(sh, &ks->folded, sizeof(ks->folded));
	ks->folded += (uint64_t)by;
}

void fold_undo(struct shard *sh, unsigned visible, const struct key *k, struct entry *e)
{
	BH_ASSERT(sh->tx.is_open);
	for (uint8_t *part = first_part(e); part != NULL; part = next_part(part)) {
		struct keyspace *ks = keyspace_make(sh, db_of_part(visible, part), k->partition);
		struct entry_plan plan;
		BH_ASSERT(plan_part(e, part, &plan));
		if (plan.block != NULL)
			plan.block = value_copy(sh, (uint8_t)(plan.type << 4 | plan.encoding),
						plan.block);
		struct entry *meta = entry_create(sh, k->ptr, k->len, &plan);
		meta->stamp = e->stamp;
		memcpy(meta->lru, e->lru, sizeof(meta->lru));
		dict_insert(sh, &ks->keys, &entry_dict_type, k->hash, meta);
		count_folded(sh, ks, -1);
		/* It becomes dead room, which others write without saving it. */
		tx_touch(sh, part, (size_t)(end_of_part(part) - part));
	}
	tx_touch(sh, e, sizeof(*e));
	e->flags &= (uint8_t)~ENTRY_FOLDED;
}

struct entry *fold_open(struct shard *sh, unsigned db, const struct key *k)
{
	struct entry *meta = keyspace_find(sh, db, k);
	struct entry *e = meta == NULL ? find_holder(sh, db, k) : NULL;
	if (e == NULL || find_part(e, db) == NULL)
		return meta;
	fold_undo(sh, visible_db(db), k, e);
	return keyspace_find(sh, db, k);
}

/* ---- folding ---- */

/* Returns an entry in the place of `e`, whose first `used` bytes it has, with room for `more`. */
static struct entry *make_room(struct shard *sh, unsigned visible, const struct key *k,
			       struct entry *e, size_t used, size_t more)
{
	if (used + more <= arena_usable(sh, e)) {
		tx_touch(sh, e, used + more);
		return e;
	}
	struct entry *moved = memcpy(arena_alloc(sh, used + more), e, used);
	mut_replace_entry(sh, visible, k, e, moved);
	return moved;
}

static void add_part(struct shard *sh, unsigned visible, const struct key *k, struct entry *e,
		     enum value_type type, const struct folded *f)
{
	uint8_t *other = first_part(e);
	const size_t used =
		(size_t)((other != NULL ? end_of_part(other) : end_of_value(e)) - (uint8_t *)e);
	e = make_room(sh, visible, k, e, used, 1 + f->len);
	if (other != NULL)
		*first_part(e) |= PART_HAS_NEXT;
	uint8_t *part = (uint8_t *)e + used;
	*part = (uint8_t)(f->len | (type == type_at(1) ? PART_OF_SECOND : 0));
	memcpy(part + 1, f->bytes, f->len);
	e->flags |= ENTRY_FOLDED;
}

static bool is_quiet(const struct entry *meta, uint64_t oldest_dot, uint64_t now_ms)
{
	const uint64_t last_ms = tx_stamp_ms(meta->stamp);
	const uint64_t used_ms = last_ms - MIN(last_ms, tx_stamp_ms(oldest_dot));
	return now_ms >= last_ms + MIN(MAX(used_ms, QUIET_MS_MIN), QUIET_MS_MAX);
}

/* A table of metadata in one partition. */
struct table {
	unsigned db, partition;
	enum value_type type;
	uint64_t now_ms; /* UINT64_MAX: everything is quiet */
};

/* Returns false if the metadata stays where it is. */
static bool fold(struct shard *sh, const struct table *t, struct entry *meta)
{
	struct key k = { .partition = (uint8_t)t->partition };
	struct folded folded;
	k.ptr = entry_key(meta, &k.len);
	if (!is_quiet(meta, meta->stamp, t->now_ms) || k.len > KEY_BYTES_MAX ||
	    (meta->flags & ENTRY_TTL))
		return false;
	k.hash = hash_bytes(k.ptr, k.len);
	struct entry *e = keyspace_find(sh, visible_db(t->db), &k);
	if (e == NULL || !value_types[t->type]->fold->fold(meta, entry_expire(e), &folded) ||
	    !is_quiet(meta, folded.oldest_dot, t->now_ms))
		return false;
	struct keyspace *ks = keyspace_make(sh, t->db, t->partition);
	add_part(sh, visible_db(t->db), &k, e, t->type, &folded);
	dict_remove(sh, &ks->keys, k.hash, meta);
	value_release(sh, meta->type_enc, entry_value(meta));
	arena_free(sh, meta);
	count_folded(sh, ks, 1);
	return true;
}

/* Only on a member does a flush take the hidden tables along. */
static bool may_fold(const struct shard *sh)
{
	return replicated_keeps_metadata(sh);
}

struct sample {
	void *meta[STEP_KEYS];
	size_t count;
};

static void add_to_sample(void *item, void *arg)
{
	struct sample *s = arg;
	if (s->count < STEP_KEYS)
		s->meta[s->count++] = item;
}

static size_t fold_sample(struct shard *sh, const struct table *t, const struct sample *s)
{
	size_t folded = 0;
	for (size_t i = 0; i < s->count; i++)
		folded += fold(sh, t, s->meta[i]);
	return folded;
}

/* Moves the walk on to a table with keys to fold. Returns NULL at the end of the round. */
static const struct keyspace *find_table(const struct shard *sh, struct fold_walk *w,
					 struct table *ret)
{
	for (; w->table < BH_PARTITIONS * TABLES; w->table++, w->cursor = 0) {
		const unsigned partition = w->table / TABLES;
		const struct replicated_partition *p = &keyspace_root_of(sh)->replicated[partition];
		const unsigned visible = w->table % TABLES / TYPES;
		if (hidden_slot(hidden_db(visible, 0)) >= hidden_slot_count(p)) {
			w->table = (partition + 1) * TABLES - 1;
			continue;
		}
		const enum value_type type = type_at(w->table % TYPES);
		const unsigned db = hidden_db(visible, HIDDEN_META + type);
		const struct keyspace *ks = hidden_keyspace(p, db);
		if (ks != NULL && ks->keys.count > 0) {
			*ret = (struct table){ db, partition, type, sh->now_ms };
			return ks;
		}
	}
	w->table = 0;
	return NULL;
}

bool fold_step(struct shard *sh, struct fold_walk *walk)
{
	const bool was_at_start = walk->table == 0 && walk->cursor == 0;
	size_t seen = 0, folded = 0;
	const struct keyspace *ks;
	struct table t;
	while (may_fold(sh) && seen < STEP_KEYS && (ks = find_table(sh, walk, &t)) != NULL) {
		struct sample s;
		s.count = 0;
		walk->cursor = dict_scan(&ks->keys, walk->cursor, add_to_sample, &s);
		walk->table += walk->cursor == 0;
		seen += s.count;
		folded += fold_sample(sh, &t, &s);
	}
	return folded * STEP_SHARE > seen || (seen == 0 && !was_at_start && may_fold(sh));
}

/* A checkpoint has each key once. In a WAL, every effect that may add a hidden key pays for looking
 * at a few others, so the quiet ones stay a small part of the table. */
void fold_after_replay(struct shard *sh, const struct effect *e, const struct key *k)
{
	unsigned i = 0;
	while (i < TYPES && e->db != hidden_db(visible_db(e->db), HIDDEN_META + type_at(i)))
		i++;
	if (i == TYPES || !may_fold(sh))
		return;
	struct table t = { e->db, k->partition, type_at(i), tx_stamp_ms(e->stamp) };
	struct sample s;
	if (e->kind == EFFECT_IMAGE_SET) {
		t.now_ms = UINT64_MAX;
		(void)fold(sh, &t, keyspace_find(sh, e->db, k));
		return;
	}
	const struct keyspace *ks = keyspace_at(sh, e->db, k->partition);
	s.count = ks == NULL ? 0 : dict_sample(&ks->keys, e->stamp, s.meta, REPLAY_SAMPLE);
	(void)fold_sample(sh, &t, &s);
}
