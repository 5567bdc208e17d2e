/* Defragments a sorted set's tree. Moving a member also updates the dict. */
#include "reclaim/defrag-local.h"
#include "types/zset/store/zset-local.h"

enum { PHASE_ELEMENTS, PHASE_INDEX };

static void move_member(struct defrag *d, void *item, void *arg)
{
	struct zset_item *it = item;
	const struct zset_member *old = defrag_move(d, &it->member);
	if (old != NULL)
		dict_replace(d->sh, arg, zset_member_type.hash(old), old, it->member);
}

bool zset_defrag(struct defrag *d, void *value)
{
	struct zset *z = value;
	struct defrag_cursor *c = &d->value;
	if (c->phase != PHASE_ELEMENTS)
		return defrag_dict(d, &z->members, &c->position, NULL, NULL);
	if (defrag_otree(d, &z->order, &zset_order_type, &c->position, move_member, &z->members))
		c->phase = PHASE_INDEX;
	return false;
}
