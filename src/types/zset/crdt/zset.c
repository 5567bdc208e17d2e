/* A replicated sorted set: a collection whose cells hold scores. */
#include "bulkhead/base/panic.h"
#include "cell/cell-local.h"
#include "crdt-local.h"
#include "object/object-local.h"
#include "types/zset/store/mutate_zset.h"

static void put_element(const struct object *o, struct slice member, struct slice value,
			uint64_t expire_ms)
{
	enum zset_added added;
	double score;
	(void)expire_ms;
	BH_ASSERT(value.len == sizeof(score));
	memcpy(&score, value.ptr, sizeof(score));
	(void)mut_zset_add(o->sh, o->data_db, o->key, object_data(o), member.ptr, member.len, 0,
			   &score, &added);
}

static void remove_element(const struct object *o, struct slice member)
{
	bool is_found;
	(void)mut_zset_remove(o->sh, o->data_db, o->key, object_data(o), member.ptr, member.len,
			      &is_found);
}

static uint64_t read_element(const struct entry *e, struct slice member, uint64_t value_max,
			     struct buf *value)
{
	double score;
	(void)value_max;
	if (zset_score(e, member.ptr, member.len, &score))
		buf_append(value, &score, sizeof(score));
	return 0;
}

static bool outlives_removal(const struct effect *e)
{
	return e->kind == EFFECT_ZSET_SET || e->kind == EFFECT_ZSET_ADD ||
	       e->kind == EFFECT_ZSET_REFRESH;
}

static const char *const events[EVENT__COUNT] = {
	[EVENT_WRITE] = "zadd",
	[EVENT_REMOVE] = "zrem",
	[EVENT_INCREMENT] = "zincr",
};

static const struct collection_type elements = {
	COLLECTION_METHODS(put_element, remove_element, zset_count),
	.read = read_element,
};

const struct object_type zset_object = {
	COLLECTION_OBJECT(elements, CELL_SCORE, events, outlives_removal),
	.sweep = collection_sweep,
};
