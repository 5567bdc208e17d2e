/* The cursors of FT.AGGREGATE … WITHCURSOR, in the search process (ADR 202). The table locks
 * itself: any thread may call these functions.
 *
 * A cursor is found only through an index with the definition that it came from, or an extension of
 * it. So the host's ACL check of the index in FT.CURSOR also protects the rows.
 */
#ifndef BULKHEAD_SEARCH_ENGINE_CURSORS_H
#define BULKHEAD_SEARCH_ENGINE_CURSORS_H

#include "bulkhead/search/engine/engine.h"

enum { CURSOR_PAGE_ROWS = 1000 }; /* without COUNT */

/* A cursor's id is CURSOR_HAS_NODE, the node's id, and random bits, so that one from an earlier
 * process finds nothing. JavaScript keeps such numbers exact. */
enum { CURSOR_RANDOM_BITS = 40 };
#define CURSOR_HAS_NODE (INT64_C(1) << 52)

/* Returns the id of the member that has made the cursor, or 0 if the cursor names none. */
static inline unsigned search_cursor_node(int64_t id)
{
	return id / CURSOR_HAS_NODE == 1 ? (unsigned)(id % CURSOR_HAS_NODE >> CURSOR_RANDOM_BITS)
					 : 0;
}

/* Uses getrandom(2), here only. All cursors together hold at most `bytes_max`. */
struct search_cursors *search_cursors_create(uint64_t bytes_max, unsigned node_id);
void search_cursors_destroy(struct search_cursors *table);
/* Changes that limit. Open cursors stay. */
void search_cursors_set_limit(struct search_cursors *table, uint64_t bytes_max);

/* Runs FT.CURSOR READ, DEL or GC. call->args[0] is the subcommand, and args[1] the name or alias
 * that the host has resolved to `schema`. Returns NULL if it has appended the reply. Otherwise the
 * request makes the page, and the cursor is busy until that is destroyed. */
struct search_request *search_cursors_command(struct schema *schema, const struct search_call *call,
					      struct buf *out);

/* Frees the cursors that have been idle for too long; for a timer. Returns how many. */
uint32_t search_cursors_expire(struct search_cursors *table);
/* Frees the cursors of an index that was dropped. */
void search_cursors_drop(struct search_cursors *table, const struct schema *schema);

/* Counts the cursors of one index, or with NULL of all. */
uint64_t search_cursors_count(struct search_cursors *table, const struct schema *schema);

#endif
