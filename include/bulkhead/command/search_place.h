/* The place of a search in an EXEC that may write (ADR 141). The proxy marks it with
 *
 *   shard_search_cut INDEX <struct search_place>
 *
 * and drops that command's reply. The coordinator's *plans* are a bulk string: a struct search_plan
 * for each place, and then the bytes of the overlays. If a place differs from its plan, the
 * transaction is undone and the plans are its reply. Otherwise they may be that of the first mark.
 */
#ifndef BULKHEAD_COMMAND_SEARCH_PLACE_H
#define BULKHEAD_COMMAND_SEARCH_PLACE_H

#include <stdint.h>

enum { SEARCH_PLACE_INDEX_ARG = 1, SEARCH_PLACE_ARG = 2, SEARCH_PLACE_ARGC = 3 };

enum search_order {
	SEARCH_MAY_LEAD,
	SEARCH_SHOULD_FOLLOW,
	SEARCH_MUST_FOLLOW,
	SEARCH_HAS_FAILED, /* early: it follows, and its overlay omits the earlier writes */
};

struct search_place {
	/* 0: the search will run after the commit. Otherwise it has run already, after the attempt
	 * that returned this number. */
	uint64_t version;
	uint32_t needs_copy; /* of the whole index, as an attempt has found out */
	/* FT.CURSOR runs after the commit. Running it early makes it hold its remaining rows. */
	uint8_t is_of_cursor;
	uint8_t opens_cursor;
	uint16_t order; /* enum search_order */
};

/* The parts of an overlay (changes/overlay.h). Without a head there is none. */
enum { SEARCH_HEAD, SEARCH_EARLIER, SEARCH_LATER, SEARCH_SPANS };

struct search_span {
	uint32_t at, len; /* in the bytes after the plans */
};

struct search_plan {
	struct search_place place;
	struct search_span overlay[SEARCH_SPANS];
	uint64_t is_trailing; /* no later write names a document of its index */
};

#endif
