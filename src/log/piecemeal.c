/* A value of many blocks, written in pieces between which it may change.
 *
 * Of an element it is known whether it has been written, whatever became of the value: by its place
 * in the order of dict_scan() in hashes, sets and sorted sets, by its index in lists, by its offset
 * in strings, by its id in streams. An effect on what has been written is told, on the rest not. So
 * at any time the file has the written part as it is now. Expiry and stamp are told at the end. */
#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/dots.h"
#include "checkpoint-local.h"
#include "types/hash/store/hash.h"
#include "types/list/store/list.h"
#include "types/set/store/set.h"
#include "types/zset/store/zset.h"

enum { STRING_PIECE = 32768, BYTES_PER_SEEK = 32, SEEK_BYTES_MAX = 4 << 20 };

/* ---- writing ---- */

struct telling {
	struct checkpoint *c;
	struct effect effect;
	const struct entry *entry;
};

void piecemeal_begin(struct checkpoint *c, unsigned db, const struct entry *e)
{
	struct piecemeal *v = &c->value;
	struct buf group = v->group;
	buf_clear(&group);
	*v = (struct piecemeal){
		.is_active = true,
		.db = (uint16_t)db,
		.type = entry_type(e),
		.group = group,
	};
}

static bool is_written(const struct piecemeal *v, const void *member, uint64_t len)
{
	return v->at > 0 && dict_position(hash_bytes(member, len)) < v->at;
}

static void tell_member(struct telling *t, const void *member, uint64_t len)
{
	if (is_written(&t->c->value, member, len))
		return; /* a bucket may begin before the cursor */
	uint64_t dot = element_dot(t->entry, member, len);
	t->effect.stamp = dot != 0 ? dot : t->entry->stamp;
	t->effect.member = member;
	t->effect.member_len = len;
	checkpoint_tell(t->c, &t->effect);
}

static void tell_field(const struct hash_item *item, void *arg)
{
	struct telling *t = arg;
	t->effect.expire_ms = item->expire_ms;
	t->effect.value = item->value;
	t->effect.value_len = item->value_len;
	tell_member(t, item->field, item->field_len);
}

static bool tell_set_member(struct set_member *m, void *arg)
{
	tell_member(arg, m->bytes, m->len);
	return true;
}

static void tell_element(const struct zset_element *element, void *arg)
{
	struct telling *t = arg;
	t->effect.score = element->score;
	tell_member(t, element->bytes, element->len);
}

static uint64_t scan(struct telling *t, const struct entry *e, uint64_t cursor)
{
	switch (t->effect.kind) {
	case EFFECT_HASH_SET:
		return hash_scan(e, HASH_EVERY, cursor, tell_field, t);
	case EFFECT_SET_ADD:
		return set_scan(e, cursor, tell_set_member, t);
	default:
		return zset_scan(e, cursor, tell_element, t);
	}
}

static bool write_members(struct telling *t, const struct entry *e)
{
	struct piecemeal *v = &t->c->value;
	do {
		v->at = scan(t, e, v->at);
		t->c->looks++;
	} while (v->at != 0 && !checkpoint_has_enough(t->c));
	return v->at == 0;
}

/* A step whose mark is void seeks pack by pack from the nearer end. A copy has no pauses between
 * its steps, so it makes this one longer, and its time stays linear even if that happens often. */
static void repay_seek(struct checkpoint *c, const struct entry *e, const struct list_place *place)
{
	uint64_t rest = list_count(e) - place->index;
	uint64_t packs = (rest < place->index ? rest : place->index) / place->pack->count;
	uint64_t bytes = packs * BYTES_PER_SEEK;
	c->budget += bytes < SEEK_BYTES_MAX ? bytes : SEEK_BYTES_MAX;
}

static bool write_list(struct telling *t, const struct entry *e)
{
	struct piecemeal *v = &t->c->value;
	char digits[PACK_DIGITS_MAX];
	struct list_place place;
	bool is_marked = list_seek_from(e, &v->mark, v->at, &place);
	bool more = is_marked || list_seek(e, (int64_t)v->at, &place);
	if (more && !is_marked && t->c->is_partition)
		repay_seek(t->c, e, &place);
	while (more && !checkpoint_has_enough(t->c)) {
		t->effect.value = pack_text(place.at, digits, &t->effect.value_len);
		t->effect.offset = v->at++;
		checkpoint_tell(t->c, &t->effect);
		more = list_next(&place);
	}
	if (more)
		v->mark = list_mark_at(e, &place);
	return !more;
}

static void tell_length(struct telling *t, uint64_t len)
{
	struct effect length = t->effect;
	length.scope = EFFECT_LOCAL;
	length.offset = len;
	length.value_len = 0;
	checkpoint_tell(t->c, &length);
}

/* The last byte comes first: then whoever reads it knows the length at once. A peer must not stop
 * to fill the gap, so it is told the length after the first piece instead. */
static bool write_string(struct telling *t, const struct entry *e)
{
	struct piecemeal *v = &t->c->value;
	char digits[24];
	uint64_t len;
	const uint8_t *bytes = entry_string(e, digits, &len);
	if (v->at == 0 && !t->c->is_partition) {
		t->effect.offset = len - 1;
		t->effect.value = bytes + len - 1;
		t->effect.value_len = 1;
		checkpoint_tell(t->c, &t->effect);
	}
	do {
		uint64_t rest = len - v->at;
		t->effect.offset = v->at;
		t->effect.value = bytes + v->at;
		t->effect.value_len = rest < STRING_PIECE ? rest : STRING_PIECE;
		checkpoint_tell(t->c, &t->effect);
		if (v->at == 0 && t->c->is_partition)
			tell_length(t, len);
		v->at += t->effect.value_len;
	} while (v->at < len && !checkpoint_has_enough(t->c));
	return v->at == len;
}

static bool write_some(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	static const enum effect_kind kinds[TYPE__COUNT] = {
		[TYPE_STRING] = EFFECT_STRING_PATCH, [TYPE_LIST] = EFFECT_LIST_INSERT,
		[TYPE_SET] = EFFECT_SET_ADD,         [TYPE_ZSET] = EFFECT_ZSET_SET,
		[TYPE_HASH] = EFFECT_HASH_SET,
	};
	struct telling t = { c, *base, e };
	BH_ASSERT(entry_type(e) == c->value.type);
	t.effect.kind = kinds[c->value.type];
	switch (c->value.type) {
	case TYPE_STRING:
		return write_string(&t, e);
	case TYPE_LIST:
		return write_list(&t, e);
	case TYPE_STREAM:
		return piecemeal_stream_go_on(c, base, stream_of(e));
	default:
		return write_members(&t, e);
	}
}

bool piecemeal_go_on(struct checkpoint *c)
{
	struct piecemeal *v = &c->value;
	struct key k;
	key_init(&k, c->last.data, c->last.len);
	k.partition = (uint8_t)c->partition; /* differs for derived names of hidden keys */
	const struct entry *e = v->is_followed ? NULL : keyspace_find(c->sh, v->db, &k);
	/* Without an entry its elements have gone one by one, and with them the written ones. */
	if (e != NULL) {
		struct effect effect = checkpoint_effect(v->db, &k, e);
		if (!write_some(c, &effect, e))
			return false;
		effect.kind = EFFECT_TTL_SET;
		effect.expire_ms = entry_expire(e);
		checkpoint_tell(c, &effect);
	}
	v->is_active = false;
	return true;
}

/* ---- following ---- */

/* Changes the effect to what it means for the elements that have been written; false: nothing. */
static bool list_has(struct piecemeal *v, struct effect *e)
{
	if (e->kind == EFFECT_LIST_REMOVE)
		list_mark_follow(&v->mark, e->offset, e->count, 0);
	else
		list_mark_follow(&v->mark, e->offset, e->kind == EFFECT_LIST_SET, 1);
	if (e->offset >= v->at)
		return false;
	if (e->kind == EFFECT_LIST_INSERT) {
		v->at++;
	} else if (e->kind == EFFECT_LIST_REMOVE) {
		if (e->count > v->at - e->offset)
			e->count = v->at - e->offset;
		v->at -= e->count;
	}
	return true;
}

static bool has(struct piecemeal *v, struct effect *e)
{
	switch (v->type) {
	case TYPE_STRING:
		return e->offset < v->at;
	case TYPE_LIST:
		return list_has(v, e);
	case TYPE_STREAM:
		return piecemeal_stream_has(v, e);
	default:
		return is_written(v, e->member, e->member_len);
	}
}

/* The value is removed, wherever its writing was: there may be nothing of it yet. */
static void tell_removal(struct checkpoint *c, const struct effect *e)
{
	struct effect set = *e;
	set.kind = EFFECT_STRING_SET;
	set.reason = 0;
	checkpoint_tell(c, &set);
	checkpoint_tell(c, e);
}

static void follow_value(struct checkpoint *c, struct effect *e)
{
	struct piecemeal *v = &c->value;
	if (e->kind == EFFECT_TTL_SET)
		return;
	if (e->kind == EFFECT_KEY_REMOVE) {
		v->is_followed = true;
		tell_removal(c, e);
	} else if (effect_type(e->kind) != (int)v->type) {
		/* Another value. If the old one was not removed it had become empty. */
		v->is_followed = true;
		checkpoint_tell(c, e);
	} else if (has(v, e)) {
		checkpoint_tell(c, e);
	}
}

static void follow_swap(struct piecemeal *v, const struct effect *e)
{
	if (v->db == e->db)
		v->db = (uint16_t)e->offset;
	else if (v->db == e->offset)
		v->db = e->db;
}

void piecemeal_follow(struct checkpoint *c, struct effect *e)
{
	struct piecemeal *v = &c->value;
	bool is_of_value = !v->is_followed && e->kind != EFFECT_PARTITION_DROP &&
			   e->kind != EFFECT_FLUSH && e->partition == c->partition &&
			   e->db == v->db && e->key_len == c->last.len &&
			   memcmp(e->key, c->last.data, e->key_len) == 0;
	if (is_of_value) {
		follow_value(c, e);
		return;
	}
	bool is_staged = v->db >= STAGED_DB;
	if (e->kind == EFFECT_FLUSH &&
	    (e->db == visible_db(v->db) || (e->db == EFFECT_ALL_DBS && !is_staged)))
		v->is_followed |=
			e->partition == EFFECT_ALL_PARTITIONS || e->partition == c->partition;
	else if (e->kind == EFFECT_PARTITION_DROP)
		v->is_followed |= e->partition == c->partition && !is_staged;
	else if (e->kind == EFFECT_SWAPDB)
		follow_swap(v, e);
	checkpoint_tell(c, e);
}
