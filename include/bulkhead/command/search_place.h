/* The place of a search in an EXEC that may write after it (ADR 141). The proxy marks it with
 *
 *   shard_search_cut INDEX <struct search_place>
 *
 * and drops that command's reply. If the version of any place is wrong, the coordinator undoes the
 * transaction. Its reply is then a bulk string with the right version of each place.
 */
#ifndef BULKHEAD_COMMAND_SEARCH_PLACE_H
#define BULKHEAD_COMMAND_SEARCH_PLACE_H

#include <stdint.h>

enum { SEARCH_PLACE_INDEX_ARG = 1, SEARCH_PLACE_ARG = 2, SEARCH_PLACE_ARGC = 3 };

struct search_place {
	/* 0: the search will run after the commit. Otherwise it has run already, after the attempt
	 * that returned this number. */
	uint64_t version;
	/* FT.CURSOR runs after the commit. Running it early makes it hold its remaining rows. */
	uint32_t is_of_cursor;
	uint32_t has_obstacle; /* it follows a command after which it cannot run early */
};

#endif
