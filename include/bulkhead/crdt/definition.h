/* Named definitions that every node has, outside the partitions (ADR 75). Each name is a
 * last-writer-wins register. Gossip exchanges the same notices with its peers and the processes
 * that hold the definitions:
 *
 *   notice   type u8 | name | version varint | is_present u8 | tie u64 | in a BODY, the body
 *   batch    kind u8 | complete notices in the order of their names, each a section
 *
 * The receiver of a newer OFFER asks for the BODY. The OFFER of a removal is complete by itself.
 *
 * Pure; any process. The decoder trusts nothing.
 */
#ifndef BULKHEAD_CRDT_DEFINITION_H
#define BULKHEAD_CRDT_DEFINITION_H

#include "bulkhead/crdt/wire.h"

/* The numbers are part of the peer protocol. */
enum definition_kind {
	DEFINITION_LIBRARY, /* held by every shard: crdt/library.h */
	/* Held by the supervisor. */
	DEFINITION_USER,
	DEFINITION_PROFILE, /* of a member's settings and users */
	DEFINITION_IMPORT,  /* the lease of a live import */
	DEFINITION_KINDS
};

enum {
	/* A removal is forgotten once it is this much older than the stable watermark. */
	DEFINITION_REMOVAL_KEPT_MS = 3600 * 1000,
	DEFINITION_NAMES_MAX = 65536, /* of one kind, with the removals */
	DEFINITION_BATCH_BYTES_MAX = 64 << 10,
	DEFINITION_NOTICE_BYTES_MAX = 60 << 10, /* in a batch */
};

/* In place of a removal's time. Every release keeps a removal until that time has passed. */
#define DEFINITION_TIE_PERMANENT INT64_MAX
#define DEFINITION_TIE_KEPT (INT64_MAX - 1)

enum notice_type { NOTICE_OFFER, NOTICE_ASK, NOTICE_BODY };

/* Ordered by these fields in turn. All 0: nothing is known of the name. */
struct definition_state {
	uint64_t version;
	bool is_present;
	uint64_t tie; /* a hash of the definition, or the time of the removal */
};

struct definition_notice {
	enum notice_type type;
	struct slice name;
	struct definition_state state;
	struct slice body;
};

static inline int definition_state_compare(const struct definition_state *a,
					   const struct definition_state *b)
{
	if (a->version != b->version)
		return a->version < b->version ? -1 : 1;
	if (a->is_present != b->is_present)
		return a->is_present ? 1 : -1;
	return (a->tie > b->tie) - (a->tie < b->tie);
}

static inline int definition_name_compare(struct slice a, struct slice b)
{
	const int order = memcmp(a.ptr, b.ptr, a.len < b.len ? a.len : b.len);
	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static inline bool definition_is_obsolete(const struct definition_state *s, uint64_t stable_ms)
{
	return !s->is_present && s->tie + DEFINITION_REMOVAL_KEPT_MS < stable_ms;
}

static inline void definition_notice_put(struct buf *out, const struct definition_notice *n)
{
	wire_put_u8(out, n->type);
	wire_put_bytes(out, n->name);
	wire_put_varint(out, n->state.version);
	wire_put_u8(out, n->state.is_present);
	wire_put_u64(out, n->state.tie);
	buf_append(out, n->body.ptr, n->body.len);
}

/* Consumes the rest of the input. Returns false if it is malformed; the body is not examined. */
static inline bool definition_notice_read(struct wire *in, struct definition_notice *ret)
{
	const unsigned type = wire_u8(in);
	*ret = (struct definition_notice){ .type = type, .name = wire_bytes(in) };
	struct definition_state *s = &ret->state;
	s->version = wire_varint(in);
	s->is_present = wire_u8(in) != 0;
	s->tie = wire_u64(in);
	ret->body = wire_take(in, in->left);
	return wire_require(in,
			    type <= NOTICE_BODY && ret->name.len > 0 && s->version <= INT64_MAX &&
				    (s->is_present || (s->version > 0 && s->tie <= INT64_MAX)) &&
				    (type == NOTICE_BODY ? s->is_present : ret->body.len == 0));
}

static inline void definition_put_section(struct buf *out, const struct definition_notice *n)
{
	const size_t begin = wire_begin_section(out);
	definition_notice_put(out, n);
	wire_end_section(out, begin);
}

/* Adds a notice to a batch, which may be an empty buffer. Returns false if it is full. */
static inline bool definition_batch_add(struct buf *batch, enum definition_kind kind,
					const struct definition_notice *n)
{
	const size_t before = batch->len;
	if (before == 0)
		wire_put_u8(batch, kind);
	definition_put_section(batch, n);
	if (batch->len > DEFINITION_BATCH_BYTES_MAX)
		batch->len = before;
	return batch->len > before;
}

/* Reads a notice after a batch's kind. Returns false at the end, and if it is malformed. */
static inline bool definition_batch_next(struct wire *in, struct definition_notice *ret)
{
	if (in->left == 0)
		return false;
	struct wire notice = wire_of(wire_section(in));
	const bool is_valid = notice.left <= DEFINITION_NOTICE_BYTES_MAX &&
			      definition_notice_read(&notice, ret) &&
			      ret->type == (ret->state.is_present ? NOTICE_BODY : NOTICE_OFFER);
	(void)wire_require(in, is_valid);
	return is_valid;
}

#endif
