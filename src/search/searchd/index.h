/* An index, and the changes that wait for it. At any time it has either readers or one writer. */
#ifndef BULKHEAD_SEARCH_SEARCHD_INDEX_H
#define BULKHEAD_SEARCH_SEARCHD_INDEX_H

#include "bulkhead/base/hash.h"
#include "bulkhead/search/engine/engine.h"
#include "images.h"
#include "searchd.h"

enum change_kind {
	CHANGE_PUT,
	CHANGE_DEADLINE,
	CHANGE_REMOVE,
	CHANGE_ALTER,
	CHANGE_SCAN_BEGIN, /* its document is a changes_scope; number 1: it only adds fields */
	CHANGE_SCAN_END,
	CHANGE_BOUNDARY,
	CHANGE_HOLD, /* the place of changes_hold() */
};

/* In a queue, it is followed by the key and the document. */
struct change {
	enum change_kind kind;
	uint32_t key_len, document_len;
	uint64_t number; /* a key's deadline, or a boundary's cut */
	union {
		enum search_omission omission;
		struct schema *schema; /* a reference */
	};
};

struct index_state {
	uint64_t cut;            /* the boundary at which it is; 0: between two */
	uint64_t passed_cut;     /* the last one that it has reached */
	uint64_t deadline_ms;    /* search_index_deadline_ms() */
	uint64_t expired_ms;     /* the time of the last expiry */
	uint64_t last_expiry_ms; /* search_index_last_expiry_ms() */
	uint64_t busy_ns;        /* spent on changes */
	uint32_t exact_fields;   /* the first ones, which searches may use even during a scan */
	uint32_t expansion;      /* SEARCH_EXPANSION, or more */
	bool is_complete;        /* no scan is under way */
	bool has_passed_hold;    /* CHANGE_HOLD */
	bool has_stale;          /* it may keep removed keys until that scan ends */
	bool has_fit;    /* it has been complete with this schema, maybe in an earlier process */
	bool is_starved; /* its next change has found no memory */
	bool can_defer;  /* that change is a large document, which later changes may pass */
	bool is_overdue; /* a cache has made no room for it below the line of a new index */
	bool must_defer; /* capacity.c has stopped waiting for the memory */
	uint64_t reusable_bytes;        /* of gaps in the heap, which the batch may fill */
	uint64_t wanted_bytes;          /* the size of that change */
	uint64_t needed_bytes;          /* the memory to index it */
	uint32_t deferred;              /* documents that are left out until they find memory */
	uint64_t deferred_needed_bytes; /* by the one that needs the least */
	struct search_statistics statistics;
};

enum { DEFERRED_MAX = 16 };

struct deferred_document {
	struct buf change; /* as in a queue */
	uint64_t needed_bytes;
};

/* What the writer uses without the mutex. Readers use only `engine`. */
struct index_writer {
	struct search_index *engine; /* NULL: not created yet, or discarded */
	struct index_state state;
	struct buf batch; /* changes, of which those before `at` are applied */
	size_t at;
	size_t inexact_end;      /* a removal that ends there has been applied early */
	struct search_cost cost; /* of the change at `at`; zeros unless it has been estimated */
	uint64_t reserved_bytes, unspent_bytes; /* of node-memory, during a task */
	struct deferred_document deferred[DEFERRED_MAX];
	struct search_sweep sweep;
	struct changes_scope scope; /* of the scan */
	struct image image;         /* the predecessor's, until it is loaded */
	bool needs_scan;            /* it lacks keys until a scan of all partitions */
	bool has_graphs;            /* the cache has been loaded */
	bool is_altered;            /* `graphs` is out of date */
};

/* For searchpage.built_names. */
static inline uint64_t index_name_bit(const struct schema *schema)
{
	return UINT64_C(1) << hash_xxh3(schema->name.ptr, schema->name.len) % 64;
}

struct index {
	struct list link, active_link;
	uint64_t rested_cut;   /* the last one when it left searchd.active */
	struct schema *schema; /* the latest; the engine gets it through the queue */
	struct buf queue;
	struct index_writer writer;
	struct index_state state;            /* the writer's, as of its last task */
	size_t batch_bytes;                  /* likewise: that are left */
	size_t queue_largest, batch_largest; /* the size of their largest change */
	struct buf graphs;                   /* graphs.c */
	unsigned readers;
	uint64_t claimed_pass; /* jobs.c: the last one in which a job waited for those; or 0 */
	bool is_writing;       /* a view (overlays.c) is both its writer and its only reader */
	bool is_wanted;        /* a job has waited for that view */
	bool is_saving;        /* graphs.c uses its vectors */
	bool is_dropped;
	bool is_scanned;             /* the reader has not ended its scan */
	bool is_awaited;             /* a search has waited for that */
	bool is_scan_paused;         /* its writer's last task has starved */
	bool is_loading, owes_image; /* handover.c */
	struct image image;          /* for the successor; its task's while it is owed */
	bool wants_statistics, is_measuring;
	size_t starved_bytes;      /* of its changes when the present batch first starved, or 0 */
	bool wants_boundary;       /* a search has missed its own */
	uint64_t asked_cut;        /* for that */
	uint64_t wanted_expiry_ms; /* a search waits for the keys up to then to be removed */
	uint64_t scan_begun_ms, uses;
	double scanned;         /* publish.c: the progress of its scan at the last tick */
	uint64_t held_since_ms; /* intake.c: when its queue became too long; 0: it is not */
	bool is_held;           /* likewise: its prefixes are in the search page */
	/* capacity.c */
	bool is_failed;         /* it is discarded, and ignores changes */
	bool exceeds_maxmemory; /* the reason for that */
	bool wants_deferred;    /* there is memory for a deferred document */
	uint64_t fit_bytes;     /* its size when it last had fit */
	uint32_t starved_ms, failures;
	uint64_t retry_ms;
	double size_ratio; /* the room for a retry, over that of all data */
};

static inline struct index *index_at(struct list *link)
{
	return list_container(link, struct index, link);
}

static inline struct index *active_index_at(struct list *link)
{
	return list_container(link, struct index, active_link);
}

#endif
