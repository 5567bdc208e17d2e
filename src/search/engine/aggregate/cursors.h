#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_CURSORS_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_CURSORS_H

#include "aggregate/command.h"
#include "bulkhead/search/engine/cursors.h"

/* Appends a page. If more follow the first, it opens a cursor, or fails the request's budget. */
void cursor_send_page(struct aggregate *a, struct buf *out);
/* Ends the request's use of its cursor, if it has one. */
void cursor_release(struct aggregate *a);

#endif
