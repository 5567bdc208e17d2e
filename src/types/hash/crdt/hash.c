/* A replicated hash: a collection whose cells hold a value and a TTL. */
#include "cell/cell-local.h"
#include "crdt-local.h"
#include "object/object-local.h"
#include "types/hash/store/mutate_hash.h"

static void put_element(const struct object *o, struct slice member, struct slice value,
			uint64_t expire_ms)
{
	(void)mut_hash_set(o->sh, o->data_db, o->key, object_data(o), member.ptr, member.len,
			   value.ptr, value.len, expire_ms, NULL);
}

static void remove_element(const struct object *o, struct slice member)
{
	(void)mut_hash_remove(o->sh, o->data_db, o->key, object_data(o), member.ptr, member.len,
			      o->reason);
}

static uint64_t count(const struct entry *e)
{
	return hash_count(e, HASH_EVERY);
}

static uint64_t read_element(const struct entry *e, struct slice member, uint64_t value_max,
			     struct buf *value)
{
	struct hash_item item;
	if (!hash_find(e, HASH_EVERY, member.ptr, member.len, &item))
		return 0;
	if (item.value_len <= value_max)
		buf_append(value, hash_item_value(&item, NULL), item.value_len);
	return item.expire_ms;
}

static bool outlives_removal(const struct effect *e)
{
	return e->kind == EFFECT_HASH_SET || e->kind == EFFECT_HASH_ADD ||
	       e->kind == EFFECT_HASH_ADD_FLOAT;
}

static const char *const events[EVENT__COUNT] = {
	[EVENT_WRITE] = "hset",        [EVENT_REMOVE] = "hdel",
	[EVENT_INCREMENT] = "hincrby", [EVENT_INCREMENT_FLOAT] = "hincrbyfloat",
	[EVENT_EXPIRE] = "hexpire",    [EVENT_PERSIST] = "hpersist",
	[EVENT_EXPIRED] = "hexpired",
};

static const struct collection_type elements = {
	COLLECTION_METHODS(put_element, remove_element, count),
	.read = read_element,
	.expire_max = HASH_EXPIRE_MAX,
	.has_subkey_events = true,
};

const struct object_type hash_object = {
	COLLECTION_OBJECT(elements, CELL_BYTES, events, outlives_removal),
	.sweep = collection_sweep,
};
