#include "object/size.h"

#include "bulkhead/store/memory.h"
#include "bulkhead/store/value.h"
#include "object/object-local.h"

/* One message can flush every partition, so the limit for a removal is the lower one. */
enum { KEY_BYTES = 128, SAMPLES = 8, STATE_PIECES = 2, REMOVALS_PER_PIECE = 16 };
enum { KEYS_MAX = 4096 }; /* of a table, for an estimate */
enum { COUNTED_BYTES_MAX = 1 << 20 };

struct scale {
	const struct shard *sh;
	uint64_t keys, bytes, limit;
	const struct object_type *const *types;
	bool is_stored;         /* values count as they are stored, not as they are sent */
	uint64_t counted_bytes; /* of the values that were not just sampled */
};

/* Samples miss one large element, or take all others to be as large. So a value is counted in full
 * if that seems cheap, or if the estimate is impossible. */
static uint64_t weigh_value(struct scale *s, const struct entry *e)
{
	uint64_t (*bytes)(const struct shard *, const struct entry *, uint64_t) =
		s->is_stored ? value_stored_bytes : value_bytes;
	const uint64_t sampled = bytes(s->sh, e, SAMPLES);
	if (s->counted_bytes + sampled > COUNTED_BYTES_MAX && sampled <= memory_data_bytes(s->sh))
		return sampled;
	s->counted_bytes += sampled;
	return bytes(s->sh, e, 0);
}

static void weigh_entry(void *item, void *arg)
{
	struct scale *s = arg;
	s->keys++;
	s->bytes += KEY_BYTES + slice_of_entry_key(item).len + weigh_value(s, item);
}

static void weigh_table(struct scale *s, unsigned db, unsigned partition)
{
	const struct keyspace *ks = keyspace_at(s->sh, db, partition);
	uint64_t cursor = 0;
	if (ks == NULL || s->bytes > s->limit)
		return;
	if (ks->keys.count * KEY_BYTES > s->limit) {
		s->bytes += ks->keys.count * KEY_BYTES;
		return;
	}
	do
		cursor = dict_scan(&ks->keys, cursor, weigh_entry, s);
	while (cursor != 0 && s->bytes <= s->limit);
}

static void weigh_db(struct scale *s, unsigned db, unsigned partition)
{
	weigh_table(s, db, partition);
	for (unsigned table = 0; table < HIDDEN__COUNT; table++)
		weigh_table(s, hidden_db(db, table), partition);
}

bool size_needs_copy(const struct replica *r, unsigned partition)
{
	struct scale s = { .sh = r->sh, .limit = STATE_PIECES * r->config.piece_bytes };
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++)
		weigh_db(&s, db, partition);
	return s.bytes > s.limit;
}

bool size_is_large_db(const struct replica *r, unsigned db, unsigned partition)
{
	struct scale s = { .sh = r->sh, .limit = r->config.piece_bytes / REMOVALS_PER_PIECE };
	weigh_db(&s, db, partition);
	return s.bytes > s.limit;
}

/* Samples can miss one large element, and a value that seems small is cheap to count. */
bool size_is_large_value(const struct replica *r, const struct entry *e)
{
	const uint64_t most = r->config.piece_bytes / 2;
	return e != NULL &&
	       (value_bytes(r->sh, e, SAMPLES) > most || value_bytes(r->sh, e, 0) > most);
}

struct largest {
	const struct replica *r;
	uint64_t keys, bytes;
};

static void note_largest(void *item, void *arg)
{
	struct largest *l = arg;
	const uint64_t bytes = l->r->types[entry_type(item)]->merge_piece == NULL
				       ? value_bytes(l->r->sh, item, SAMPLES)
				       : 0;
	l->keys++;
	l->bytes = bytes > l->bytes ? bytes : l->bytes;
}

uint64_t size_largest_whole(const struct replica *r, unsigned partition)
{
	struct largest l = { .r = r };
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		const struct keyspace *ks = keyspace_at(r->sh, db, partition);
		uint64_t cursor = 0;
		for (l.keys = 0; ks != NULL && l.keys < KEYS_MAX;) {
			cursor = dict_scan(&ks->keys, cursor, note_largest, &l);
			if (cursor == 0)
				break;
		}
	}
	return l.bytes;
}

static void weigh_memory(void *item, void *arg)
{
	struct scale *s = arg;
	const struct object_type *type = s->types[entry_type(item)];
	weigh_entry(item, s);
	if (type->unwritten_bytes != NULL)
		s->bytes -= type->unwritten_bytes(item);
}

static uint64_t estimate_table(const struct replica *r, unsigned db, unsigned partition)
{
	const struct keyspace *ks = keyspace_at(r->sh, db, partition);
	struct scale s = { .sh = r->sh, .types = r->types, .is_stored = true };
	uint64_t cursor = 0;
	if (ks == NULL)
		return 0;
	do
		cursor = dict_scan(&ks->keys, cursor, weigh_memory, &s);
	while (cursor != 0 && s.keys < KEYS_MAX);
	return cursor == 0 ? s.bytes : s.bytes / s.keys * ks->keys.count;
}

uint64_t size_estimate(const struct replica *r, unsigned partition)
{
	uint64_t bytes = 0;
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		bytes += estimate_table(r, db, partition);
		for (unsigned table = 0; table < HIDDEN__COUNT; table++)
			bytes += estimate_table(r, hidden_db(db, table), partition);
	}
	return bytes;
}
