/* How function libraries replicate (ADR 75). Every shard of every node has all of them, so they
 * belong to no partition. Each name is a last-writer-wins register, and gossip exchanges the same
 * notices with its workers and its peers:
 *
 *   notice   kind u8 | name | version varint | is_present u8 | tie u64
 *   BODY     the same, then code length varint | functions varint | data as in store/scripts.h
 *
 * The receiver of a newer OFFER asks for the BODY. The OFFER of a removal is complete by itself.
 *
 * Pure; any process. The decoder trusts nothing.
 */
#ifndef BULKHEAD_CRDT_LIBRARY_H
#define BULKHEAD_CRDT_LIBRARY_H

#include "bulkhead/crdt/wire.h"

/* A removal is forgotten once it is this much older than the stable watermark. */
enum { LIBRARY_REMOVAL_KEPT_MS = 3600 * 1000 };

enum library_notice_kind { LIBRARY_OFFER, LIBRARY_ASK, LIBRARY_BODY };

/* Ordered by these fields in turn. All 0: nothing is known of the name. */
struct library_state {
	uint64_t version;
	bool is_present;
	uint64_t tie; /* the start of the code's SHA-1, or the time of the removal */
};

struct library_notice {
	enum library_notice_kind kind;
	struct slice name;
	struct library_state state;
	/* Of a BODY. */
	uint32_t code_len, functions;
	struct slice data;
};

int library_state_compare(const struct library_state *a, const struct library_state *b);
void library_notice_put(struct buf *out, const struct library_notice *notice);
/* Consumes the rest of the input. Returns false if it is malformed. */
bool library_notice_read(struct wire *in, struct library_notice *ret);

static inline bool library_state_is_obsolete(const struct library_state *s, uint64_t stable_ms)
{
	return !s->is_present && s->tie + LIBRARY_REMOVAL_KEPT_MS < stable_ms;
}

#endif
