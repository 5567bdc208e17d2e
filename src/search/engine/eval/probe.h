/* Measures the iterators of a match, for FT.PROFILE. A probe stands between an iterator and its
 * parent, so a match without probes pays nothing for them. */
#ifndef BULKHEAD_SEARCH_ENGINE_EVAL_PROBE_H
#define BULKHEAD_SEARCH_ENGINE_EVAL_PROBE_H

#include "eval/iterator.h"
#include "query/query.h"

/* Deeper iterators count as part of their parent, since clients limit the nesting of replies. */
enum { PROBE_DEPTH_MAX = 24 };

/* It outlives its iterator. The top of a tree is a zeroed probe without a node. */
struct probe {
	const struct query_node *node; /* NULL also for INKEYS */
	uint64_t time_ns;              /* to open, move and score it, with its children */
	uint64_t reads; /* documents at which it has stopped, or that it has tested */
	uint32_t estimate;
	uint32_t depth, child_count;
	struct probe *first, *last, *next;
};

/* Adds a child, and starts its clock. Returns NULL if the parent is NULL or too deep. */
struct probe *probe_open(struct probe *parent, const struct query_node *node,
			 struct search_budget *budget);
/* Stops the clock. This and the next function allow NULL for the probe. */
void probe_close(struct probe *probe);
/* Closes the probe, and returns an iterator that owns and measures `it`. */
struct iterator *probe_attach(struct probe *probe, struct iterator *it);
/* Returns the iterator behind all probes. */
struct iterator *probe_unwrap(struct iterator *it);
/* Frees the descendants. */
void probe_fini(struct probe *top);

#endif
