/* The replicated state of a filter (ADR 128).
 *
 * Each creation makes a *version*, named by its dot. A removal takes the versions that its origin
 * had seen, with all their edits. Clients read the latest version, combined with the others of the
 * same shape if the type's edits commute.
 *
 * Each node that edits a version has a *share* in it, named by the dot of its first edit. Only that
 * node extends a share, so of two copies the later one includes the other. A share's *subtotal* is
 * what it has added to the tables of sums, which lets states merge without counting anything twice.
 * A type whose edits do not commute has one share per version.
 *
 *   metadata            the shares, sorted by version and dot
 *   derived, by dot     a version's value, if there are several versions; else it is the data
 *   derived, by ~dot    a share's subtotal, if its version has several shares
 *
 * So a filter that one node writes is stored once.
 */
#ifndef BULKHEAD_TYPES_FILTER_CRDT_VERSIONS_H
#define BULKHEAD_TYPES_FILTER_CRDT_VERSIONS_H

#include "object/object.h"
#include "types/filter/store/mutate_filter.h"

/* Part of files and of the peer protocol. */
struct share {
	uint64_t version, dot;
	uint64_t last; /* the dot of its latest edit */
};

struct versions {
	struct object *o;
	struct buf *memory;
	struct share *shares;
	size_t count;
	bool is_spread;             /* the versions' values are under derived names */
	bool is_stale;              /* if so, the data has to be built from them again */
	struct value_window joined; /* or only this part of it */
	bool has_changed;
};

/* Positions in windows. Each table has one for its size, and then those of its bytes. A window with
 * the first empties the table, so windows with all the others must follow. */
static inline uint64_t table_position(uint64_t table)
{
	return table * 2 * FILTER_TABLE_BYTES_MAX;
}

static inline uint64_t byte_position(uint64_t table, uint64_t offset)
{
	return table_position(table) + sizeof(uint64_t) + offset;
}

/* Iterates over the edits that build a window of a value, which may be NULL. *at begins as 0. */
bool window_next_edit(const struct filter *f, struct value_window w, uint64_t *at,
		      struct filter_edit *ret);

#define SHARES_EACH(share_, v_) \
	for (struct share *share_ = (v_)->shares; share_ < (v_)->shares + (v_)->count; share_++)

static inline bool versions_commute(const struct versions *v)
{
	return filter_rule(v->o->type, FILTER_HEADER) != FILTER_OVERWRITE;
}

static inline bool share_is_first(const struct versions *v, const struct share *s)
{
	return s == v->shares || s[-1].version != s->version;
}

struct versions versions_load(struct object *o);
/* Writes the metadata, if it has changed. */
void versions_store_meta(const struct versions *v);
/* The same after a merge, which also brings the data up to date. */
void versions_store(struct versions *v);

/* Returns the number of the version's shares; 0 if there is no such version. */
size_t version_shares(const struct versions *v, uint64_t version);
/* Returns NULL only if the node's data has diverged. */
const struct filter *version_value(const struct versions *v, uint64_t version);
/* Stores the value of a new version. Its shares must follow. */
void version_add(struct versions *v, uint64_t version, struct filter_edits value);
/* Leaves the data alone. */
void version_remove(struct versions *v, uint64_t version);
/* Applies a share's next edits, and adds the share if it is new. With `is_local`, the data already
 * has them. */
void version_edit(struct versions *v, struct share share, struct filter_edits edits, bool is_local);
/* Takes what a window of a peer's value of the version has more, and sums up the subtotals. */
void version_join(struct versions *v, uint64_t version, struct filter_edits theirs,
		  struct value_window w);
/* Makes the subtotal of the version's only share explicit, if it has only one. */
void version_split(struct versions *v, uint64_t version);

/* Pointers to shares last until one is added or removed. */
struct share *share_find(const struct versions *v, uint64_t version, uint64_t dot);
/* Adds the share, or updates it. */
void share_put(struct versions *v, struct share share);
void share_remove(struct versions *v, struct share *s);
/* Moves the subtotal of a share into another of its version, and removes the share. */
void share_fold(struct versions *v, struct share *from, uint64_t into);
/* Returns NULL if it is implicit. */
const struct filter *share_subtotal(const struct versions *v, uint64_t dot);
void share_set_subtotal(const struct versions *v, uint64_t dot, struct filter_edits sums,
			struct value_window w);

#endif
