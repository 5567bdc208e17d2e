/* The overlays of the transactions that are searching (ADR 141). Unless stated otherwise, these
 * need the mutex. */
#ifndef BULKHEAD_SEARCH_SEARCHD_OVERLAYS_H
#define BULKHEAD_SEARCH_SEARCHD_OVERLAYS_H

#include "bulkhead/command/search_place.h"
#include "bulkhead/search/changes/overlay.h"
#include "index.h"

/* An index as the searches of one transaction see it. */
struct view {
	struct list link;
	struct overlay_set *set;
	struct search_overlay place; /* of its latest search */
	struct overlay overlay;
	struct search_index *whole; /* the temporary index of SEARCH_WHOLE */
	struct index *index;        /* that it holds; NULL: none */
	bool is_rewound;            /* that index, to the transaction's time */
	struct buf rewind_undo;
	struct search_error error; /* that view_apply() returns */
	unsigned jobs;
	bool is_busy;    /* a thread is matching, or reverting */
	bool is_ended;   /* no further search will use it */
	struct buf kept; /* records of the snapshot that the overlay has not taken yet */
	uint64_t kept_bytes[BH_SHARDS_MAX];
	uint64_t bytes, cost_ns;   /* of what it has applied to the index */
	uint64_t held_ns, idle_ns; /* since when */
};

/* Takes a FRAME_OVERLAYS. */
void overlays_add(unsigned proxy, uint64_t id, struct arg payload);
/* Ends those overlays and their snapshot; with NULL, all of that proxy. */
void overlays_forget(unsigned proxy, const uint64_t *id);
/* As jobs_take_task(). The task gives an index back, or frees a view. */
bool overlays_take_task(struct task *ret);
/* Returns the monotonic time at which there may be such a task without an event. */
uint64_t overlays_due_ms(void);

/* Returns the view for a request, or NULL with an error for the client. */
struct view *view_join(unsigned proxy, const struct search_overlay *place, const char **ret_error);
/* `has_failed` ends the view, so that a later search begins with a new one. */
void view_leave(struct view *v, bool has_failed);

enum view_state {
	VIEW_SAME, /* as the index, which its search can therefore share with others */
	VIEW_DIFFERS,
	VIEW_LOST, /* its snapshot */
};

/* Call it after a cut that has followed the request. */
enum view_state view_state(const struct view *v, const struct index *ix);
/* Returns true if the view must give its index back before it is used again. */
bool view_must_yield(const struct view *v);
/* Begins a match. `ix` is NULL for SEARCH_WHOLE, and otherwise free or held by this view. */
void view_begin(struct view *v, struct index *ix);
/* Without the mutex: brings the index to the search's place. Returns NULL or an error. */
const char *view_apply(struct view *v);
struct search_index *view_engine(const struct view *v);
void view_end(struct view *v);

#endif
