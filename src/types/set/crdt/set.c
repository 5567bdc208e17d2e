/* A replicated set: a collection whose cells have no value. */
#include "cell/cell-local.h"
#include "crdt-local.h"
#include "object/object-local.h"
#include "types/set/store/mutate_set.h"

static void edit_set(const struct object *o, struct slice member,
		     bool (*edit)(struct set_edit *ed, struct set_member *m))
{
	struct set_member m = set_member_of(member.ptr, member.len);
	struct set_edit ed;
	mut_set_open(&ed, o->sh, o->data_db, o->key, object_data(o));
	(void)edit(&ed, &m);
	(void)mut_set_close(&ed);
}

static void put_element(const struct object *o, struct slice member, struct slice value,
			uint64_t expire_ms)
{
	(void)value;
	(void)expire_ms;
	edit_set(o, member, mut_set_add);
}

static void remove_element(const struct object *o, struct slice member)
{
	edit_set(o, member, mut_set_remove);
}

static bool outlives_removal(const struct effect *e)
{
	return e->kind == EFFECT_SET_ADD || e->kind == EFFECT_SET_REFRESH;
}

static const char *const events[EVENT__COUNT] = {
	[EVENT_WRITE] = "sadd",
	[EVENT_REMOVE] = "srem",
};

static const struct collection_type elements = {
	COLLECTION_METHODS(put_element, remove_element, set_count),
};

const struct object_type set_object = {
	COLLECTION_OBJECT(elements, CELL_NOTHING, events, outlives_removal),
};
