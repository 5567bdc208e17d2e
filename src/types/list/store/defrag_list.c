/* Defragments a list, one node per step. */
#include "reclaim/defrag-local.h"
#include "types/list/store/list-local.h"

/* The position counts the remaining nodes, so that a growing list cannot prolong the pass. */
bool list_defrag(struct defrag *d, void *value)
{
	struct list *list = value;
	struct defrag_cursor *c = &d->value;
	struct list_node *node = list->defrag_next;
	if (c->position == 0) {
		node = list->first;
		c->position = list->nodes;
	}
	if (node == NULL)
		return true;
	struct list_node **ref = node->prev != NULL ? &node->prev->next : &list->first;
	if (defrag_move(d, ref) != NULL) {
		node = *ref;
		defrag_set(d, node->next != NULL ? &node->next->prev : &list->last, node);
		list_count_move(d->sh, list);
	}
	(void)defrag_move(d, &node->pack);
	c->position--;
	defrag_set(d, &list->defrag_next, c->position > 0 ? node->next : NULL);
	return list->defrag_next == NULL;
}
