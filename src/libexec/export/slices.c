/* Writes a large hash, set or sorted set in slices that each fit into memory. Paging its table
 * would cost a disk access per element.
 *
 * An effect on an element goes to the slice that the element's hash selects. All other effects are
 * *shared*, and go to every slice. Invariant: after each effect, a slice's collection has exactly
 * those elements of the real one that belong to the slice, and is absent if there are none.
 *
 * A slice that runs empty forgets the key's TTL. One that has a TTL has not been empty since the
 * TTL was set, so neither has the key, and the TTL is right. If a TTL was set and no slice has it,
 * the answer is unknown, and the batch is not sliced.
 *
 * An RDB file has the number of elements first, so the slices are loaded once to count, and once
 * more for each key: a lineage can end in several, in other databases or under other names. */
#include <stdlib.h>

#include "export-local.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/dots.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/range.h"

enum { SHARED_BYTES_MAX = 1 << 20, KEYS_MAX = 16 };

struct sliced_key {
	unsigned db;
	struct buf name;
	struct rdb_sliced whole;
	uint64_t stamp;  /* of its last write */
	unsigned newest; /* the slice with that write, and so with the time of the last use */
};

struct slicing {
	struct split split; /* first, for the cast */
	struct buf shared;  /* the positions of the shared effects, as ascending uint64_t */
	uint64_t shared_bytes;
	bool has_elements, has_ttl;
	/* The last shared effect, if it is a TTL_SET. */
	struct {
		bool is_pending, expires;
		unsigned db;
		struct buf name;
	} ttl;
	unsigned current; /* the slice that is being counted */
	bool is_refused;
	unsigned key_count;
	struct sliced_key keys[KEYS_MAX];
};

static bool is_on_element(const struct effect *e)
{
	return rdb_slice_removal(effect_type(e->kind)) != EFFECT__NONE &&
	       e->kind != EFFECT_ZSET_REMOVE_RANGE;
}

static unsigned slice_of(const struct split *split, const uint8_t *member, uint64_t len)
{
	return (unsigned)(hash_xxh3(member, len) % split->count);
}

static bool has_name(const struct buf *name, const uint8_t *bytes, uint32_t len)
{
	return name->len == len && (len == 0 || memcmp(name->data, bytes, len) == 0);
}

static const struct entry *find(const struct shard *sh, unsigned db, const void *name, size_t len)
{
	struct key k;
	key_init(&k, len > 0 ? name : "", len);
	return keyspace_find(sh, db, &k);
}

/* ---- splitting ---- */

/* Clients often renew a TTL with every write. Of such a series, only the last effect is shared. */
static bool list_shared(void *arg, const struct record *r)
{
	struct slicing *s = arg;
	const struct effect *e = r->stored.effect;
	if (is_on_element(e)) {
		s->has_elements = true;
		return true;
	}
	if (e->kind == EFFECT_TTL_SET && s->ttl.is_pending && s->ttl.db == e->db &&
	    has_name(&s->ttl.name, e->key, e->key_len)) {
		s->shared.len -= sizeof(r->position);
	} else {
		s->shared_bytes += r->stored.len;
		s->has_ttl |= s->ttl.expires || (e->kind == EFFECT_IMAGE_SET && e->expire_ms != 0);
	}
	buf_append(&s->shared, &r->position, sizeof(r->position));
	s->ttl.is_pending = e->kind == EFFECT_TTL_SET;
	s->ttl.expires = s->ttl.is_pending && e->expire_ms != 0;
	s->ttl.db = e->db;
	buf_clear(&s->ttl.name);
	buf_append(&s->ttl.name, e->key, e->key_len);
	return s->shared_bytes <= SHARED_BYTES_MAX;
}

static unsigned route_by_element(const struct split *split, const struct record *r)
{
	const struct buf *shared = &((const struct slicing *)split)->shared;
	const struct effect *e = r->stored.effect;
	const size_t size = sizeof(r->position);
	if (is_on_element(e))
		return slice_of(split, e->member, e->member_len);
	if (bsearch(&r->position, shared->data, shared->len / size, size, num_compare_u64))
		return ROUTE_TO_ALL;
	return ROUTE_TO_NONE;
}

/* ---- loading ---- */

struct pruning {
	const struct batch *slice;
	struct effect removal;
	struct buf removals; /* encoded */
};

static void note_foreign(const struct element *el, void *arg)
{
	struct pruning *p = arg;
	const struct split *split = p->slice->split;
	if (&split->parts[slice_of(split, el->member, el->member_len)] == p->slice)
		return;
	p->removal.member = el->member;
	p->removal.member_len = el->member_len;
	effect_encode(&p->removal, &p->removals);
}

/* An image is a whole small collection. Removes the elements of other slices from it. */
static void prune_image(const struct batch *slice, struct shard *sh, const struct effect *image)
{
	const struct entry *entry = find(sh, image->db, image->key, image->key_len);
	struct pruning p = { .slice = slice, .removal = *image };
	p.removal.kind = rdb_slice_removal((int)entry_type(entry));
	if (p.removal.kind == EFFECT__NONE)
		return;
	elements_each(entry, note_foreign, &p);
	for (size_t at = 0, len; at < p.removals.len; at += len) {
		struct effect e;
		len = effect_decode(p.removals.data + at, p.removals.len - at, &e);
		const bool is_removed = len > 0 && effect_apply(sh, &e);
		BH_ASSERT(is_removed);
	}
	buf_free(&p.removals);
}

static bool apply_to_slice(const struct batch *slice, struct shard *sh, const struct effect *e)
{
	if (e->kind == EFFECT_ZSET_REMOVE_RANGE) {
		struct effect part = *e;
		return !range_narrow(sh, &part) || effect_apply(sh, &part);
	}
	if ((e->kind == EFFECT_TTL_SET || e->kind == EFFECT_KEY_REMOVE) &&
	    !find(sh, e->db, e->key, e->key_len))
		return true;
	if (e->kind == EFFECT_KEY_MOVE && !find(sh, (unsigned)e->offset, e->member, e->member_len))
		return true;
	if (!effect_apply(sh, e))
		return false;
	if (e->kind == EFFECT_IMAGE_SET)
		prune_image(slice, sh, e);
	return true;
}

/* A slice with very long elements may still be too large. */
static const struct shard *load_slice(const struct slicing *s, unsigned index)
{
	const struct shard *sh = batch_load(&s->split.parts[index], apply_to_slice);
	return sh != NULL ? sh : batch_load_paged(&s->split.parts[index], apply_to_slice);
}

/* ---- counting ---- */

/* Returns NULL if there are too many keys. */
static struct sliced_key *key_for(struct slicing *s, unsigned db, const struct entry *e)
{
	uint32_t len;
	const uint8_t *name = entry_key(e, &len);
	for (unsigned i = 0; i < s->key_count; i++) {
		if (s->keys[i].db == db && has_name(&s->keys[i].name, name, len))
			return &s->keys[i];
	}
	if (s->key_count == KEYS_MAX)
		return NULL;
	struct sliced_key *key = &s->keys[s->key_count++];
	key->db = db;
	buf_append(&key->name, name, len);
	return key;
}

static void count_element(const struct element *el, void *arg)
{
	struct rdb_sliced *whole = arg;
	whole->elements++;
	if (el->expire_ms != 0 &&
	    (whole->field_expire_ms == 0 || el->expire_ms < whole->field_expire_ms))
		whole->field_expire_ms = el->expire_ms;
}

static void count_key(void *arg, unsigned db, const struct entry *e)
{
	struct slicing *s = arg;
	struct sliced_key *key = key_for(s, db, e);
	if (key == NULL || rdb_slice_removal((int)entry_type(e)) == EFFECT__NONE) {
		s->is_refused = true;
		return;
	}
	elements_each(e, count_element, &key->whole);
	if (entry_expire(e) != 0)
		key->whole.expire_ms = entry_expire(e);
	if (e->stamp >= key->stamp) {
		key->stamp = e->stamp;
		key->newest = s->current;
	}
}

/* Returns false if the keys cannot be written from the slices. */
static bool count_keys(struct slicing *s)
{
	for (s->current = 0; s->current < s->split.count && !s->is_refused; s->current++) {
		copy_each_key(load_slice(s, s->current), count_key, s);
		batch_unload();
	}
	for (unsigned i = 0; i < s->key_count; i++)
		s->is_refused |= (s->has_ttl || s->ttl.expires) && s->keys[i].whole.expire_ms == 0;
	return !s->is_refused;
}

/* ---- writing ---- */

static void write_key(const struct slicing *s, const struct sliced_key *key, struct output *o)
{
	for (unsigned i = 0; i < s->split.count; i++) {
		const struct shard *sh = load_slice(s, (key->newest + i) % s->split.count);
		const struct entry *e = find(sh, key->db, key->name.data, key->name.len);
		if (i == 0)
			rdb_save_sliced_key(&o->save, sh, key->db, e, &key->whole);
		if (e != NULL)
			rdb_save_slice(&o->save, e, &key->whole);
		batch_unload();
		output_step(o);
	}
	o->keys++;
}

bool slices_write(const struct batch *b, struct output *o)
{
	struct slicing s = {
		.split = { .whole = b, .route = route_by_element, .count = batch_parts_needed(b) },
	};
	bool is_sliced = batch_read(b, list_shared, &s) && s.has_elements;
	if (is_sliced) {
		split_init(&s.split);
		is_sliced = count_keys(&s);
		for (unsigned i = 0; i < s.key_count && is_sliced; i++)
			write_key(&s, &s.keys[i], o);
		split_fini(&s.split);
	}
	for (unsigned i = 0; i < s.key_count; i++)
		buf_free(&s.keys[i].name);
	buf_free(&s.shared);
	buf_free(&s.ttl.name);
	return is_sliced;
}
