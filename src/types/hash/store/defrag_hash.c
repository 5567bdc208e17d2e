/* Defragments a hash's table. Moving a field also updates the expiry index. */
#include "reclaim/defrag-local.h"
#include "types/hash/store/hash-local.h"

enum { PHASE_ELEMENTS, PHASE_INDEX };

static void *move_field(struct defrag *d, void *old, void *arg)
{
	struct hash_field *field = defrag_block(d, old);
	if (field != old)
		hash_table_reindex(d->sh, arg, old, field);
	return field;
}

bool hash_defrag(struct defrag *d, void *value)
{
	struct hash_table *t = value;
	struct defrag_cursor *c = &d->value;
	if (c->phase != PHASE_ELEMENTS)
		return defrag_otree(d, &t->expiring, &hash_due_type, &c->position, NULL, NULL);
	if (defrag_dict(d, &t->fields, &c->position, move_field, t))
		c->phase = PHASE_INDEX;
	return false;
}
