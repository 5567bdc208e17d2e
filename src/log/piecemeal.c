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
#include "bulkhead/store/fold.h"
#include "checkpoint-local.h"

static const struct piece_ops *const types[TYPE__COUNT] = {
#define TYPE(number, id, folder, ...) &folder##_pieces,
#include "types/types.def"
#undef TYPE
};

/* ---- its key ---- */

const struct entry *named_key_find(const struct shard *sh, const struct named_key *k,
				   struct key *ret)
{
	key_init(ret, k->name.data, k->name.len);
	ret->partition = (uint8_t)k->partition; /* differs for derived names of hidden keys */
	return fold_read(sh, k->db, ret);
}

bool named_key_is_changed(const struct named_key *k, const struct effect *e)
{
	return e->kind != EFFECT_PARTITION_DROP && e->kind != EFFECT_PARTITION_ADOPT &&
	       e->kind != EFFECT_FLUSH && e->partition == k->partition && e->db == k->db &&
	       e->key_len == k->name.len &&
	       (e->key_len == 0 || memcmp(e->key, k->name.data, e->key_len) == 0);
}

void named_key_follow_swap(struct named_key *k, const struct effect *swap)
{
	if (k->db == swap->db)
		k->db = (uint16_t)swap->offset;
	else if (k->db == swap->offset)
		k->db = swap->db;
}

/* ---- writing ---- */

struct telling {
	struct checkpoint *c;
	struct effect effect;
	const struct entry *entry;
	bool keeps_dots;
};

void piecemeal_begin(struct checkpoint *c, unsigned db, unsigned partition, const struct entry *e)
{
	struct piecemeal *v = &c->value;
	uint32_t len;
	const uint8_t *name = entry_key(e, &len);
	const size_t state_bytes = types[entry_type(e)]->state_bytes;
	*v = (struct piecemeal){
		.is_active = true,
		.key = { (uint16_t)db, (uint16_t)partition, v->key.name },
		.type = entry_type(e),
		.state = v->state,
		.name = v->name,
	};
	checkpoint_keep_name(&v->key.name, name, len);
	buf_clear(&v->name);
	if (state_bytes > 0) {
		buf_reserve(&v->state, state_bytes);
		memset(v->state.data, 0, state_bytes);
	}
}

static bool is_written(const struct piecemeal *v, const void *member, uint64_t len)
{
	return v->at > 0 && dict_position(hash_bytes(member, len)) < v->at;
}

static void tell_element(const struct element *el, void *arg)
{
	struct telling *t = arg;
	if (is_written(&t->c->value, el->member, el->member_len))
		return; /* a bucket may begin before the cursor */
	t->effect.stamp = t->keeps_dots && el->dot != 0 ? el->dot : t->entry->stamp;
	t->effect.member = el->member;
	t->effect.member_len = el->member_len;
	t->effect.value = el->value;
	t->effect.value_len = el->value_len;
	t->effect.expire_ms = el->expire_ms;
	t->effect.score = el->score;
	if (el->compressed.bytes != NULL)
		checkpoint_tell_compressed(t->c, t->effect, el->compressed);
	else
		checkpoint_tell(t->c, &t->effect);
}

bool piecemeal_write_elements(struct checkpoint *c, const struct effect *base,
			      const struct entry *e, enum effect_kind kind)
{
	struct piecemeal *v = &c->value;
	struct telling t = { c, *base, e, checkpoint_keeps_dots(c) };
	t.effect.kind = kind;
	do {
		v->at = elements_scan(e, v->at, tell_element, &t);
		c->looks++;
	} while (v->at != 0 && !checkpoint_has_enough(c));
	return v->at == 0;
}

bool piecemeal_go_on(struct checkpoint *c)
{
	struct piecemeal *v = &c->value;
	struct key k;
	const struct entry *e = v->is_followed ? NULL : named_key_find(c->sh, &v->key, &k);
	/* Without an entry its elements have gone one by one, and with them the written ones. */
	if (e != NULL) {
		struct effect effect = checkpoint_effect(v->key.db, &k, e);
		BH_ASSERT(entry_type(e) == v->type);
		if (!types[v->type]->write(c, &effect, e))
			return false;
		effect.kind = EFFECT_TTL_SET;
		effect.expire_ms = entry_expire(e);
		checkpoint_tell(c, &effect);
	}
	v->is_active = false;
	return true;
}

/* ---- following ---- */

bool piecemeal_has_element(struct piecemeal *v, struct effect *e)
{
	return is_written(v, e->member, e->member_len);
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
	} else if (effect_value_type(e) != (int)v->type) {
		/* Another value. If the old one was not removed it had become empty. */
		v->is_followed = true;
		checkpoint_tell(c, e);
	} else if (types[v->type]->has(v, e)) {
		checkpoint_tell(c, e);
	}
}

void piecemeal_follow(struct checkpoint *c, struct effect *e)
{
	struct piecemeal *v = &c->value;
	if (!v->is_followed && named_key_is_changed(&v->key, e)) {
		follow_value(c, e);
		return;
	}
	const bool is_staged = v->key.db >= STAGED_DB;
	const bool has_key = e->partition == v->key.partition;
	if (e->kind == EFFECT_FLUSH &&
	    (e->db == visible_db(v->key.db) || (e->db == EFFECT_ALL_DBS && !is_staged)))
		v->is_followed |= e->partition == EFFECT_ALL_PARTITIONS || has_key;
	else if (e->kind == EFFECT_PARTITION_DROP || e->kind == EFFECT_PARTITION_ADOPT)
		v->is_followed |= has_key && !is_staged;
	else if (e->kind == EFFECT_SWAPDB)
		named_key_follow_swap(&v->key, e);
	checkpoint_tell(c, e);
}
