/* Restores a large list, hash, set or sorted set after a merge without a copy of it, so that a
 * rejected write costs what it has changed.
 *
 * A trial of the merge shows whether it changes only elements, members and the TTL, and which
 * members. Their old states are read before the real merge, and written again after it. A list has
 * no names, so the real merge's edits are logged, and undone from the last to the first.
 *
 * Invariant: a key that reversal_find() returns exists throughout the merge and the reversal, and
 * its log has every visible change. Otherwise `has_failed` is set, and the merge must be refused.
 */
#include "history/revert.h"

#include <stdlib.h>

#include "bulkhead/store/value.h"
#include "object/key.h"
#include "types/hash/store/mutate_hash.h"
#include "types/list/store/mutate_list.h"
#include "types/set/store/mutate_set.h"
#include "types/zset/store/mutate_zset.h"

enum {
	LARGE_BYTES = 64 << 10, /* a smaller value is copied faster than the merge is tried */
	SIZE_SAMPLES = 8,
};

struct key_changes {
	struct unsent_write write; /* first, for the search */
	unsigned type;
	bool needs_copy, has_ttl_change;
	uint64_t expire_ms, element_bytes, bytes;
	struct buf steps, texts; /* struct step, and their byte strings */
};

/* A member as it was, or an edit of a list. */
struct step {
	bool was_there;  /* the member, or the elements; otherwise the merge has added one */
	size_t texts_at; /* the member and a field's value, or the elements */
	uint64_t index, count, expire_ms;
	double score;
};

#define EACH(type, item, b) \
	for (type *item = (void *)(b)->data; \
	     (char *)item - (char *)(b)->data < (ptrdiff_t)(b)->len; item++)

int compare_keys_of_writes(const void *a, const void *b)
{
	const struct unsent_write *x = a, *y = b;
	if (x->db != y->db)
		return x->db < y->db ? -1 : 1;
	if (x->key.len != y->key.len)
		return x->key.len < y->key.len ? -1 : 1;
	return x->key.len > 0 ? memcmp(x->key.ptr, y->key.ptr, x->key.len) : 0;
}

static struct key key_of(const struct unsent_write *w)
{
	return key_in_partition(w->partition, w->key);
}

static struct key_changes *search(const struct reversal *v, const struct unsent_write *w)
{
	if (v->keys.len == 0)
		return NULL;
	struct key_changes *c = bsearch(w, v->keys.data, v->keys.len / sizeof(*c), sizeof(*c),
					compare_keys_of_writes);
	return c != NULL && !c->needs_copy ? c : NULL;
}

static struct wire texts_of(const struct key_changes *c, const struct step *s)
{
	struct wire in = wire_of(slice_of_buf(&c->texts));
	(void)wire_take(&in, s->texts_at);
	return in;
}

bool reversal_handles(enum value_type type)
{
	return type == TYPE_LIST || type == TYPE_HASH || type == TYPE_SET || type == TYPE_ZSET;
}

void reversal_consider(struct reversal *v, struct replica *r, const struct unsent_write *w)
{
	const struct key k = key_of(w);
	const struct entry *e = keyspace_find(r->sh, w->db, &k);
	const uint64_t bytes = e != NULL ? value_bytes(r->sh, e, SIZE_SAMPLES) : 0;
	if (bytes < LARGE_BYTES || !reversal_handles(entry_type(e)))
		return;
	struct key_changes c = { .write = *w, .type = entry_type(e), .expire_ms = entry_expire(e) };
	if (c.type == TYPE_LIST)
		c.element_bytes = bytes / list_count(e);
	v->r = r;
	buf_append(&v->keys, &c, sizeof(c));
}

/* ---- following a merge ---- */

static void note_member(struct key_changes *c, const struct effect *e)
{
	buf_append(&c->steps, &(struct step){ .texts_at = c->texts.len }, sizeof(struct step));
	wire_put_bytes(&c->texts, (struct slice){ e->member, e->member_len });
}

static void note_edit(const struct reversal *v, struct key_changes *c, const struct effect *e)
{
	const struct step s = { .was_there = e->kind == EFFECT_LIST_REMOVE,
				.texts_at = c->texts.len,
				.index = e->offset,
				.count = e->count };
	if (!v->is_real) {
		c->bytes += sizeof(s) + (s.was_there ? s.count * c->element_bytes : e->value_len);
		return;
	}
	buf_append(&c->steps, &s, sizeof(s));
	if (s.was_there)
		buf_append(&c->texts, v->removed.data, v->removed.len);
}

static void note_change(struct reversal *v, struct key_changes *c, const struct effect *e)
{
	if (e->kind == EFFECT_TTL_SET) {
		c->has_ttl_change = true;
	} else if (effect_value_type(e) != (int)c->type || e->kind == EFFECT_LIST_SET ||
		   e->kind == EFFECT_ZSET_REMOVE_RANGE) {
		c->needs_copy = true;
		v->has_failed |= v->is_real;
	} else if (c->type == TYPE_LIST) {
		note_edit(v, c, e);
	} else if (!v->is_real) {
		note_member(c, e);
	}
}

static void follow(struct effect_sink *sink, const struct effect *e)
{
	struct reversal *v = (struct reversal *)(void *)sink;
	const struct unsent_write w = { .db = e->db, .key = { e->key, e->key_len } };
	struct key_changes *c = effect_is_hidden(e) ? NULL : search(v, &w);
	if (c != NULL)
		note_change(v, c, e);
	buf_clear(&v->removed);
	effect_tap_pass(&v->tap, e);
}

void reversal_begin(struct reversal *v)
{
	if (v->r == NULL)
		return;
	v->tap.sink.emit = follow;
	effect_tap_attach(&v->r->sh->sink, &v->tap);
	v->r->list_removal = v->is_real ? &v->removed : NULL;
}

void reversal_end(struct reversal *v)
{
	if (v->r == NULL)
		return;
	if (v->r->sh->sink == &v->tap.sink)
		effect_tap_detach(&v->r->sh->sink, &v->tap);
	v->r->list_removal = NULL;
}

/* Completes the step, and copies its texts to `out`. */
static void read_member(const struct shard *sh, const struct entry *e, struct slice member,
			struct step *s, struct buf *out)
{
	struct set_member m = set_member_of(member.ptr, member.len);
	struct hash_item item;
	s->texts_at = out->len;
	wire_put_bytes(out, member);
	if (entry_type(e) == TYPE_SET) {
		s->was_there = set_holds(e, &m);
	} else if (entry_type(e) == TYPE_ZSET) {
		s->was_there = zset_score(e, member.ptr, member.len, &s->score);
	} else if (hash_find(e, sh->now_ms, member.ptr, member.len, &item)) {
		s->was_there = true;
		s->expire_ms = item.expire_ms;
		wire_put_bytes(out, (struct slice){ item.value, item.value_len });
	}
}

void reversal_prepare(struct reversal *v)
{
	v->is_real = true;
	EACH(struct key_changes, c, &v->keys)
	{
		const struct key k = key_of(&c->write);
		const struct entry *e = keyspace_find(v->r->sh, c->write.db, &k);
		struct buf texts = { 0 };
		EACH(struct step, s, &c->steps)
		{
			struct wire in = texts_of(c, s);
			read_member(v->r->sh, e, wire_bytes(&in), s, &texts);
		}
		buf_free(&c->texts);
		c->texts = texts;
		c->bytes += c->steps.len + texts.len;
	}
}

const struct key_changes *reversal_find(const struct reversal *v, const struct unsent_write *w)
{
	return search(v, w);
}

uint64_t key_changes_bytes(const struct key_changes *c)
{
	return c->bytes;
}

/* ---- reverting ---- */

static void revert_edit(struct list_edit *ed, const struct step *s, struct wire values)
{
	if (!s->was_there) {
		mut_list_remove(ed, s->index, 1);
		return;
	}
	for (uint64_t index = s->index; index < s->index + s->count; index++) {
		const struct slice value = wire_bytes(&values);
		if (index == 0 || index >= ed->count) {
			mut_list_push(ed, index == 0, value.ptr, value.len);
			continue;
		}
		const struct list_place place =
			list_place_in(ed->sh, ed->pack, ed->list, ed->count, index);
		mut_list_insert(ed, &place, false, value.ptr, value.len);
	}
}

static void revert_list(struct shard *sh, const struct key_changes *c, const struct key *k)
{
	const struct step *steps = (const void *)c->steps.data;
	for (size_t i = c->steps.len / sizeof(*steps); i-- > 0;) {
		struct list_edit ed;
		mut_list_open(&ed, sh, c->write.db, k, keyspace_find(sh, c->write.db, k));
		revert_edit(&ed, &steps[i], texts_of(c, &steps[i]));
		(void)mut_list_close(&ed, LIST_FIT_NOT);
	}
}

static void revert_member(struct shard *sh, const struct key_changes *c, const struct key *k,
			  const struct step *s)
{
	const unsigned db = c->write.db;
	struct entry *e = keyspace_find(sh, db, k);
	struct wire in = texts_of(c, s);
	const struct slice m = wire_bytes(&in);
	if (c->type == TYPE_SET) {
		struct set_member member = set_member_of(m.ptr, m.len);
		struct set_edit ed;
		mut_set_open(&ed, sh, db, k, e);
		(void)(s->was_there ? mut_set_add(&ed, &member) : mut_set_remove(&ed, &member));
		(void)mut_set_close(&ed);
	} else if (c->type == TYPE_ZSET && s->was_there) {
		(void)mut_zset_add(sh, db, k, e, m.ptr, m.len, 0, &(double){ s->score },
				   &(enum zset_added){ 0 });
	} else if (c->type == TYPE_ZSET) {
		if (e != NULL)
			(void)mut_zset_remove(sh, db, k, e, m.ptr, m.len, &(bool){ false });
	} else if (s->was_there) {
		const struct slice value = wire_bytes(&in);
		(void)mut_hash_set(sh, db, k, e, m.ptr, m.len, value.ptr, value.len, s->expire_ms,
				   NULL);
	} else if (mut_hash_lookup(sh, db, k, &e, m.ptr, m.len, &(struct hash_item){ 0 })) {
		(void)mut_hash_remove(sh, db, k, e, m.ptr, m.len, REMOVE_DELETED);
	}
}

/* Those that were there come first, so that the key does not go with its last member. */
static void revert_members(struct shard *sh, const struct key_changes *c, const struct key *k)
{
	for (unsigned pass = 0; pass < 2; pass++) {
		EACH(const struct step, s, &c->steps)
		{
			if (s->was_there == (pass == 0))
				revert_member(sh, c, k, s);
		}
	}
}

void key_changes_revert(struct replica *r, const struct key_changes *c)
{
	const struct key k = key_of(&c->write);
	if (c->type == TYPE_LIST)
		revert_list(r->sh, c, &k);
	else
		revert_members(r->sh, c, &k);
	struct entry *e = keyspace_find(r->sh, c->write.db, &k);
	if (c->has_ttl_change && e != NULL)
		(void)mut_ttl_set(r->sh, c->write.db, &k, e, c->expire_ms);
}

void reversal_free(struct reversal *v)
{
	EACH(struct key_changes, c, &v->keys)
	{
		buf_free(&c->steps);
		buf_free(&c->texts);
	}
	buf_free(&v->keys);
	buf_free(&v->removed);
}
