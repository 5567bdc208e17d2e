#include "merge/merge.h"

#include "bulkhead/store/notify.h"

void event_raise(struct last_event *last, const struct object *o, size_t mark)
{
	const struct slice name = { o->key->ptr, o->key->len };
	if (o->event == NULL || !(o->sh->notify & o->event_class) || o->data_db != o->db)
		return;
	/* The store's "new" comes before the event and its "del" after. */
	if (object_data(o) != NULL)
		mark = notify_mark(o->sh);
	if (o->event_field.ptr != NULL) {
		size_t subkeys = notify_subkey_mark(o->sh);
		notify_subkey(o->sh, o->event_field.ptr, o->event_field.len);
		notify_subkeys(o->sh, mark, subkeys, o->db, o->key, o->event);
	}
	if (o->event == last->name && o->db == last->db && slice_equals(name, last->key))
		return;
	*last = (struct last_event){ o->event, o->db, name };
	notify_first(o->sh, mark, o->db, o->key, o->event_class, o->event);
}

int event_type_before(const struct shard *sh, unsigned db, const struct key *k)
{
	if (!(sh->notify & (NOTIFY_OVERWRITTEN | NOTIFY_TYPE_CHANGED)))
		return NOTIFY_NO_TYPE;
	return notify_type_of(keyspace_find(sh, db, k));
}

void event_raise_overwritten(const struct object *o, int old_type)
{
	if (old_type != NOTIFY_NO_TYPE && o->event != NULL && strcmp(o->event, "set") == 0)
		notify_overwritten(o->sh, o->db, o->key, old_type, TYPE_STRING);
}
