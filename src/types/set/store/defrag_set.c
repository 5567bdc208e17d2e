/* Defragments a set's table. */
#include "reclaim/defrag-local.h"
#include "types/set/store/set-local.h"

static void *move_set_item(struct defrag *d, void *item, void *arg)
{
	(void)arg;
	return defrag_block(d, item);
}

bool set_defrag(struct defrag *d, void *value)
{
	struct set_table *t = value;
	return defrag_dict(d, &t->dict, &d->value.position, move_set_item, NULL);
}
