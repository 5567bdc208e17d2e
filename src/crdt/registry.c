/* The implementation of each value type. */
#include "crdt-local.h"

const struct object_type *const object_types[TYPE__COUNT] = {
#define TYPE(number, id, folder, ...) &folder##_object,
#include "types/types.def"
#undef TYPE
};

void registry_remove_collections(struct replica *r, const struct effect *e, const struct key *k)
{
	for (unsigned type = TYPE_STRING + 1; type < TYPE__COUNT; type++) {
		struct object o = key_object(r, e->db, k, type);
		if (e->reason != REMOVE_OVERWRITTEN)
			o.reason = e->reason;
		if (object_has_meta(&o))
			object_types[type]->record_removal(&o);
	}
}
