/* From SORT's patterns to values. */
#include "generic/sort.h"

#include <string.h>

/* Lookups leave their traces (expired keys, times of use) in the undo area. A SORT that has nearly
 * filled it goes on looking without any. */
enum { UNDO_RESERVE = 64 << 20 };

struct sort_pattern sort_pattern_of(const struct arg *a)
{
	struct sort_pattern p = { .is_element = a->len == 1 && a->ptr[0] == '#' };
	const uint8_t *end = a->ptr + a->len, *arrow;
	const uint8_t *star = a->len > 0 ? memchr(a->ptr, '*', a->len) : NULL;
	if (star == NULL)
		return p;
	p.has_place = true;
	p.head = (struct arg){ a->ptr, (uint32_t)(star - a->ptr) };
	p.tail = (struct arg){ star + 1, (uint32_t)(end - star - 1) };
	arrow = memmem(p.tail.ptr, p.tail.len, "->", 2);
	if (arrow != NULL && arrow + 2 < end) {
		p.field = (struct arg){ arrow + 2, (uint32_t)(end - arrow - 2) };
		p.tail.len = (uint32_t)(arrow - p.tail.ptr);
	}
	return p;
}

/* A key that the command line does not name. The proxy lets every shard take part on which it may
 * lie (command_unnamed_shards()). */
static struct entry *lookup_unnamed(struct exec *x, const struct key *k)
{
	unsigned shard = partition_shard(k->partition, x->shards);
	bool is_own = shard == x->sh->index;
	if (!is_own && !(x->home && (x->home->shards >> shard & 1)))
		x->is_foreign = true;
	if (!is_own || x->sh->removes_expired ||
	    SHARDPAGE_UNDO_BYTES - x->sh->tx.undo_len > UNDO_RESERVE)
		return exec_lookup(x, k);
	struct entry *e = keyspace_find(x->sh, x->db, k);
	return e != NULL && !entry_is_expired(e, shard_expiry_ms(x->sh)) ? e : NULL;
}

static bool find_field(const struct exec *x, const struct entry *e, const struct arg *field,
		       struct sort_value *ret)
{
	if (entry_type(e) != TYPE_HASH ||
	    !hash_find(e, shard_expiry_ms(x->sh), field->ptr, field->len, &ret->item))
		return false;
	ret->is_expanded = ret->item.compressed.bytes != NULL;
	ret->bytes = hash_item_value(&ret->item, NULL);
	ret->len = ret->item.value_len;
	return true;
}

bool sort_find(struct exec *x, const struct sort_pattern *p, const void *element, uint64_t len,
	       struct buf *name, struct sort_value *ret)
{
	struct key k;
	ret->is_expanded = false;
	if (p->is_element) {
		ret->bytes = element;
		ret->len = len;
		return true;
	}
	if (!p->has_place)
		return false;
	buf_clear(name);
	buf_reserve(name, p->head.len + len + p->tail.len + 1); /* never NULL */
	buf_append(name, p->head.ptr, p->head.len);
	buf_append(name, element, len);
	buf_append(name, p->tail.ptr, p->tail.len);
	key_init(&k, name->data, name->len);
	const struct entry *e = lookup_unnamed(x, &k);
	if (e == NULL)
		return false;
	if (p->field.len > 0)
		return find_field(x, e, &p->field, ret);
	if (entry_type(e) != TYPE_STRING)
		return false;
	ret->is_expanded = entry_is_compressed(e);
	ret->bytes = entry_string(e, ret->digits, &ret->len);
	return true;
}
