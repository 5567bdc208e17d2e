/* A compiled selection, which turns values into documents (schema/document.h). Any process; it
 * belongs to one thread at a time. */
#ifndef BULKHEAD_SEARCH_CHANGES_PROJECTION_H
#define BULKHEAD_SEARCH_CHANGES_PROJECTION_H

#include "bulkhead/search/schema/document.h"

struct projection;

/* Returns the enum value_type of the keys that an index covers. */
int projection_type(bool is_json);

/* The selection's names must outlive the result. A name that is no JSON path matches nothing. */
struct projection *projection_create(const struct document_selection *selection, bool is_json);
/* NULL is allowed. */
void projection_destroy(struct projection *p);

#endif
