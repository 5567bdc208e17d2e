/* A filter's blocks, for the store's own files. Changes run in the open transaction, and emit no
 * effect. */
#ifndef BULKHEAD_TYPES_FILTER_STORE_FILTER_LOCAL_H
#define BULKHEAD_TYPES_FILTER_STORE_FILTER_LOCAL_H

#include "types/filter/store/edit.h"

static inline uint64_t table_pages(const struct filter_table *t)
{
	return (t->bytes + FILTER_PAGE_BYTES - 1) / FILTER_PAGE_BYTES;
}

static inline uint64_t table_page_bytes(const struct filter_table *t, uint64_t page)
{
	const uint64_t rest = t->bytes - page * FILTER_PAGE_BYTES;
	return rest < FILTER_PAGE_BYTES ? rest : FILTER_PAGE_BYTES;
}

/* Returns the address of the pointer to a page. */
static inline uint8_t **table_slot(const struct filter_table *t, uint64_t page)
{
	return t->bytes <= FILTER_PAGE_BYTES ? (uint8_t **)&t->page : &t->pages[page];
}

/* Frees the pages from `first` on, and stops counting those that were never written. */
void table_free_pages(struct shard *sh, const struct filter_table *t, uint64_t first);
/* Returns a value without tables. */
struct filter *filter_create(struct shard *sh, enum value_type type);
/* Returns true if the edit has changed the value. */
bool filter_apply(struct shard *sh, struct filter *f, const struct filter_edit *edit);

#endif
