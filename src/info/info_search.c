/* The section search of INFO. */
#include "bulkhead/ipc/searchpage.h"
#include "sections.h"

void info_search(const struct info *i)
{
	const struct searchpage *page = i->node->search;
	if (!page)
		return;
#define FIGURE(name, help) info_number(i, "search_" #name, page->name);
#include "bulkhead/ipc/searchpage.def"
#undef FIGURE
	/* Under Redis' names. */
	info_number(i, "search_number_of_indexes", page->indexes);
	info_number(i, "search_used_memory_indexes", page->index_bytes);
}
