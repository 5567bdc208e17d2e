/* The place of a search in an EXEC (ADR 141). The proxy marks it with
 *
 *   shard_search_cut INDEX <struct search_place, and the search's needs>
 *
 * and drops that command's reply. The coordinator's *plans* are a bulk string: a struct search_plan
 * for each place, and then the bytes of the overlays. If a place differs from its plan, the
 * transaction is undone and the plans are its reply. Otherwise they may be that of the first mark.
 *
 * A search before the commit may answer with its *needs* (changes/overlay.h): the content that its
 * overlay lacks. The proxy passes them on in the next attempts.
 *
 * The coordinator opens the overlays' snapshot by having each shard run
 * `shard_search_cut -ID KEEPS_LARGE`.
 */
#ifndef BULKHEAD_COMMAND_SEARCH_PLACE_H
#define BULKHEAD_COMMAND_SEARCH_PLACE_H

#include <stdint.h>

/* A client gets it only after the commit, because an earlier search is repeated. */
#define ERR_SNAPSHOT_LOST \
	"SNAPSHOTLOST the transaction was executed, but the snapshot for this search was lost"

#define ERR_NO_VALUE \
	"OOM the transaction writes too much for this search to return those documents; use " \
	"NOCONTENT, or search outside MULTI"

enum { SEARCH_PLACE_INDEX_ARG = 1, SEARCH_PLACE_ARG = 2, SEARCH_PLACE_ARGC = 3 };

enum search_order { SEARCH_MAY_LEAD, SEARCH_SHOULD_FOLLOW, SEARCH_MUST_FOLLOW };

/* No attempt has these, so the next one makes new plans. */
enum { SEARCH_VERSION_STALE = 2, SEARCH_VERSION_NEEDY = 4 };
/* The cursor must hold its rows already, since it could not make them as of its place. */
enum { SEARCH_VERSION_HELD = 6 };

enum { SEARCH_NEEDS_MARK = '?' }; /* precedes them in an answer; no reply begins with it */

struct search_place {
	/* 0: the search will run after the commit. Otherwise it has run already, after the attempt
	 * that returned this number. */
	uint64_t version;
	uint32_t needs_copy; /* of the whole index, as an attempt has found out */
	/* FT.CURSOR runs after the commit. Running it early makes it hold its remaining rows. */
	uint16_t is_of_cursor;
	uint16_t order; /* enum search_order */
};

struct search_span {
	uint32_t at, len; /* in the bytes after the plans */
};

/* What an overlay's records are (changes/overlay.h). */
enum search_side {
	SEARCH_EARLIER, /* the writes before the place, on the state before the transaction */
	SEARCH_LATER,   /* what the writes after it have replaced, on the state after the commit */
	SEARCH_WHOLE,   /* earlier records of all documents; they need no snapshot */
};

struct search_overlay {
	uint64_t id; /* of the attempt's overlays and snapshot; 0: the search has no overlay */
	struct search_span head, records;
	struct search_span content; /* what the search's needs have asked for */
	uint16_t side;              /* enum search_side */
	uint16_t is_rehearsal;      /* the search only answers with its needs */
	uint16_t is_continued;      /* a later search has the same head and side */
	/* No later write changes the index. So without the overlay, the search still shows the
	 * earlier writes and only whole transactions. */
	uint16_t is_optional;
};

struct search_plan {
	struct search_place place;
	struct search_overlay overlay;
};

#endif
