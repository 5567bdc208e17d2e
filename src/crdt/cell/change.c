/* Turns effects into changes to cells, and encodes them for peers.
 *
 * Invariant: a change removes only items that its origin had seen.
 */
#include "cell/cell-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/base/settings.h"
#include "object/object-local.h"
#include "object/stamps.h"
#include "replica-local.h"

enum change_event change_event_of(const struct effect *e)
{
	BH_ASSERT(e->kind != EFFECT_TYPE_OP); /* only its type knows whether that is a removal */
	switch (e->kind) {
	case EFFECT_COUNTER_ADD:
	case EFFECT_HASH_ADD:
	case EFFECT_ZSET_ADD:
		return EVENT_INCREMENT;
	case EFFECT_COUNTER_ADD_FLOAT:
	case EFFECT_HASH_ADD_FLOAT:
		return EVENT_INCREMENT_FLOAT;
	case EFFECT_TTL_SET:
	case EFFECT_HASH_TTL_SET:
		return e->expire_ms != 0 ? EVENT_EXPIRE : EVENT_PERSIST;
	case EFFECT_KEY_REMOVE:
	case EFFECT_HASH_REMOVE:
	case EFFECT_SET_REMOVE:
	case EFFECT_ZSET_REMOVE:
	case EFFECT_ZSET_REMOVE_RANGE:
		return e->reason == REMOVE_EXPIRED ? EVENT_EXPIRED : EVENT_REMOVE;
	default:
		return EVENT_WRITE;
	}
}

/* The store announces the removal of a key itself. */
void change_set_event(struct object *o, enum change_event event)
{
	static const unsigned classes[TYPE__COUNT] = {
#define TYPE(number, id, folder, name, event_class) event_class,
#include "types/types.def"
#undef TYPE
	};
	bool is_generic = o->type == TYPE_STRING && event >= EVENT_EXPIRE;
	o->event = object_methods(o)->events[event];
	o->event_class = is_generic ? NOTIFY_GENERIC : classes[o->type];
}

struct change change_make(const struct object *o, const struct cell *c, unsigned clear)
{
	struct change change = { .dot = o->sh->tx.fixed_stamp,
				 .clear = clear,
				 .items = cell_make(o->r) };
	if (c->count > 0)
		change.origin = replica_own_span(o->r, o->key->partition);
	CELL_EACH (item, c) {
		if (!(clear & CLEAR_OWN_PARTS) || !item_is_live_part(item) ||
		    span_covers(&change.origin, item->dot))
			continue;
		struct item part = *item;
		part.reset = part.added;
		cell_put(&change.items, &part);
	}
	return change;
}

static unsigned clear_for(const struct object *o, const struct cell *c, enum change_event event)
{
	switch (event) {
	case EVENT_INCREMENT:
	case EVENT_INCREMENT_FLOAT:
		return cell_exists(c) ? 0 : CLEAR_TTLS; /* a new counter inherits no TTL */
	case EVENT_EXPIRE:
	case EVENT_PERSIST:
		return CLEAR_TTLS;
	case EVENT_EXPIRED:
		/* The TTL stays for a while, or an increment in flight would never expire. */
		if (retention_holds_ttl(o->r, cell_expiry(c)))
			return CLEAR_VALUES | CLEAR_OWN_PARTS;
		return CLEAR_OVERWRITE;
	default:
		return CLEAR_OVERWRITE;
	}
}

struct change change_record(const struct object *o, struct cell *c, const struct effect *e,
			    const struct item *value)
{
	enum change_event event = change_event_of(e);
	struct change change = change_make(o, c, clear_for(o, c, event));
	if (event == EVENT_INCREMENT || event == EVENT_INCREMENT_FLOAT) {
		counter_increment(o, c, e, slice_of_buf(&o->r->prior.value), &change);
		return change;
	}
	if (event == EVENT_WRITE)
		cell_put(&change.items, value);
	if (effect_fields(e->kind) & FIELD_EXPIRE) {
		const struct item ttl = { .kind = ITEM_TTL,
					  .dot = change.dot,
					  .expire_ms = e->expire_ms };
		cell_put(&change.items, &ttl);
	}
	(void)cell_apply(c, &change);
	return change;
}

bool change_collect(const struct object *o, const struct cell *c, bool is_vacant,
		    struct change *ret)
{
	*ret = change_make(o, c, 0);
	CELL_EACH (item, c) {
		if (item->kind == ITEM_TTL && is_vacant &&
		    !retention_holds_ttl(o->r, cell_expiry(c)))
			ret->clear = CLEAR_TTLS;
		if (item->kind == ITEM_PART && !item_is_live_part(item) &&
		    (span_covers(&ret->origin, item->dot) ||
		     retention_drops_part(o->r, o->key->partition, item->dot)))
			cell_put(&ret->items,
				 &(struct item){ .kind = ITEM_DROP, .dot = item->dot });
	}
	return ret->clear != 0 || ret->items.count > 0;
}

void change_encode(const struct change *change, enum change_event event, struct buf *out)
{
	wire_put_u8(out, event);
	wire_put_u8(out, change->clear);
	cell_encode(&change->items, change->dot, true, out);
}

void change_encode_key_removal(struct buf *out)
{
	wire_put_u8(out, KEY_OP_CHANGE);
	change_encode(&(struct change){ .clear = CLEAR_OVERWRITE }, EVENT_REMOVE, out);
}

bool change_decode(struct object *o, struct op *op, struct change *ret)
{
	struct wire *in = &op->payload;
	unsigned event = wire_u8(in);
	*ret = (struct change){ op->dot, op->seen, *op->origin, wire_u8(in), cell_make(o->r) };
	if (!wire_require(in, event < EVENT__COUNT &&
				      (ret->clear &
				       ~(unsigned)(CLEAR_OVERWRITE | CLEAR_WEAK_TTLS)) == 0))
		return false;
	change_set_event(o, event);
	op->is_write = event != EVENT_NONE && event != EVENT_PERSIST && event != EVENT_EXPIRED;
	return cell_decode(&ret->items, op->dot, wire_take(in, in->left));
}
