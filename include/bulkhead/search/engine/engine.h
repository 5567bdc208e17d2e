/* Indexes and the requests that read them (ADR 131). It runs in the search process, does no I/O,
 * and knows no shard.
 *
 * The host keeps a readers-writer lock per index: a function with a const index may run beside
 * others of its kind, and any other needs the index for itself. A request belongs to one thread at
 * a time, and may outlive its index. All deadlines of data are the first Unix time in milliseconds
 * at which it is gone; 0 means never. */
#ifndef BULKHEAD_SEARCH_ENGINE_ENGINE_H
#define BULKHEAD_SEARCH_ENGINE_ENGINE_H

#include "bulkhead/search/schema/definition.h"
#include "bulkhead/search/schema/omission.h"

struct search_cursors;
struct search_index;
struct search_request;
struct vector_index;

/* Retains the schema. */
struct search_index *search_index_create(struct schema *schema);
void search_index_destroy(struct search_index *index);
struct schema *search_index_schema(const struct search_index *index);
/* Switches to a schema for which schema_extends() holds. The host then puts all keys again. */
void search_index_alter(struct search_index *index, struct schema *schema);

struct search_key {
	struct arg name;
	uint64_t deadline_ms; /* of a hash whose fields all expire: at most the last of theirs */
};

/* Adds or replaces a key of the schema's type, with a document of the schema's selection. Only the
 * fields that differ are indexed again. A document that fails FILTER is left out. So is one that
 * does not fit the schema, which FT.INFO counts. */
void search_index_put(struct search_index *index, const struct search_key *key,
		      struct arg document);
/* Records that the host has no document for a key. Every match fails until the key is put, is
 * removed or expires, because the document might have been a hit. */
void search_index_omit(struct search_index *index, const struct search_key *key,
		       enum search_omission cause);
/* Sets the error of a search that lacks this key, and returns false. */
bool search_fail_for_omission(struct search_error *error, struct arg key,
			      enum search_omission cause);
/* For these two, the key need not be in the index. */
void search_index_set_deadline(struct search_index *index, const struct search_key *key);
void search_index_remove(struct search_index *index, struct arg key);

/* Puts a key without a deadline, or with NULL removes it, and appends to `undo` how to take that
 * back. It counts no failure. The name must outlive `undo`. */
void search_index_try(struct search_index *index, struct arg key, const struct arg *document,
		      struct buf *undo);
/* Takes those changes back, and frees `undo`. Their keys must have had no others since, and no
 * sweep may be under way, because the keys get other ids. */
void search_index_revert(struct search_index *index, struct buf *undo);

/* Returns the size of the key's document, or 0 if the index has none. */
uint64_t search_index_document_bytes(const struct search_index *index, struct arg key);

/* The memory that indexing a document's words and tags takes at its peak. */
struct search_cost {
	uint64_t alone_bytes; /* in an empty index */
	uint64_t added_bytes; /* without the terms that the index has now */
};

/* Returns an estimate for search_index_put(). It reads the whole document, and changes nothing. */
struct search_cost search_index_cost(struct search_index *index, struct arg key,
				     struct arg document);

/* A rescan takes a mark, puts the keys that exist, and sweeps out those that were last put before
 * the mark. Rescans may overlap. */
struct search_sweep {
	uint64_t mark;
	uint32_t position; /* begins at 0 */
	/* Returns true for the keys that the rescan has looked for. NULL: all. */
	bool (*covers)(const void *scope, struct arg key);
	const void *scope;
};

uint64_t search_index_mark(struct search_index *index);
/* Examines at most `steps` keys. Returns true once the sweep is complete. If it covers all
 * keys and none was put since the mark, it frees them at once, which is much faster. */
bool search_index_sweep(struct search_index *index, struct search_sweep *sweep, uint32_t steps);

/* Returns the earliest deadline of a key or field, or UINT64_MAX. Before a match at that time or
 * later, the host calls search_index_expire() until it returns true. Each call handles at most
 * `steps` keys. */
uint64_t search_index_deadline_ms(const struct search_index *index);
bool search_index_expire(struct search_index *index, uint64_t now_ms, uint32_t steps);
/* The index keeps what has expired until the host puts or removes the key. Returns the latest
 * deadline of that, or 0. */
uint64_t search_index_last_expiry_ms(const struct search_index *index);
/* Brings back what has expired after `now_ms`, with an `undo` as for search_index_try(). */
void search_index_rewind(struct search_index *index, uint64_t now_ms, struct buf *undo);

struct search_statistics {
	uint64_t documents, failures;
	uint64_t omitted, too_large, quarantined; /* search_index_omit(): all, and two causes */
	uint64_t bytes;                           /* of everything, vectors included */
	uint64_t largest_bytes;                   /* of a document; 0 if all are small */
	uint64_t vector_bytes, unlinked_vectors;
};

/* Takes time in proportion to the number of fields. */
struct search_statistics search_index_statistics(const struct search_index *index);
/* Returns the vectors of a field, for the graph cache, or NULL if it has another type. */
struct vector_index *search_index_vectors(const struct search_index *index, uint32_t field);

/* What only the host knows about an index. */
struct search_progress {
	bool is_scanning;
	bool has_failed; /* for lack of memory */
	double scanned;  /* from 0 to 1 */
	double indexing_ms;
	uint64_t uses;
	uint64_t cursors, all_cursors, cursors_max;
};

/* Appends the reply to FT.INFO. */
void search_index_info(const struct search_index *index, const struct search_progress *progress,
		       int resp, struct buf *out);

enum search_command {
	SEARCH_SEARCH,
	SEARCH_AGGREGATE,
	SEARCH_TAGVALS,
	SEARCH_HYBRID,
	SEARCH_EXPLAIN,
	SEARCH_EXPLAINCLI,
	SEARCH_PROFILE,
};

struct search_limits {
	uint32_t dialect;               /* DEFAULT_DIALECT */
	uint32_t prefix_min;            /* MINPREFIX */
	uint32_t expansions_max;        /* MAXEXPANSIONS */
	uint64_t timeout_ms;            /* TIMEOUT; 0: none */
	uint64_t search_results_max;    /* MAXSEARCHRESULTS */
	uint64_t aggregate_results_max; /* MAXAGGREGATERESULTS */
	uint64_t bytes_max;             /* of one request's rows, groups and reply */
	uint64_t cursors_max;           /* of the index */
	uint32_t cursor_idle_ms;        /* the default and the maximum of MAXIDLE */
};

struct search_call {
	enum search_command command;
	const struct arg *args; /* after the index name */
	uint32_t count;
	int resp;
	struct search_limits limits;
	uint64_t started_ms;              /* monotonic; the timeout counts from here */
	uint64_t deadline_ms;             /* likewise; it times out then at the latest. 0: none */
	struct search_cursors *cursors;   /* for WITHCURSOR and FT.CURSOR */
	const _Atomic bool *is_cancelled; /* optional; must outlive the request */
	bool may_page;                    /* the pages of a cursor may show different moments */
	bool only_holds;   /* FT.CURSOR makes all remaining rows for later reads, and answers OK */
	bool expects_held; /* with that: it fails if it has rows to make */
	uint32_t short_pages; /* earlier attempts that ended with SEARCH_IS_SHORT */
};

/* Phase 1. Copies the arguments and retains the schema. Returns NULL if it has set the error. */
struct search_request *search_request_create(struct schema *schema, const struct search_call *call,
					     struct search_error *error);
void search_request_destroy(struct search_request *r);
/* Returns the monotonic time of the request's timeout, or UINT64_MAX. */
uint64_t search_request_deadline_ms(const struct search_request *r);
/* Returns how many of the schema's fields, from the first on, it may read from the index. */
uint32_t search_request_field_count(const struct search_request *r);
/* Returns what the request needs from the shards for each hit, or NULL for nothing. The index
 * itself supplies the fields of the schema, except vectors. */
const struct document_selection *search_request_selection(const struct search_request *r);

/* Phase 2. Finds the hits in an index of the request's schema or an extension of it. Calling it
 * again discards the earlier hits and content. */
void search_request_match(struct search_request *r, const struct search_index *index);

/* Phase 3 needs no index. Returns the number of hits that still need their content. That becomes 0
 * early if the request fails or has seen enough. */
size_t search_request_pending(const struct search_request *r);
/* Returns one of those; 0 is the next. It is valid until the next match. */
const struct search_key *search_request_key(const struct search_request *r, size_t ahead);
/* Consumes the content of the next hit. */
void search_request_supply(struct search_request *r, struct arg content);

enum search_outcome {
	SEARCH_SUCCEEDED,
	SEARCH_FAILED, /* for none of the following reasons */
	SEARCH_TIMED_OUT,
	SEARCH_LACKS_MEMORY, /* limits.bytes_max */
	/* The hits did not fill the page of a cursor. The host then makes the request again, which
	 * takes more. */
	SEARCH_IS_SHORT,
};

/* Phase 4 needs no index. Appends the reply, or the error of any phase. */
enum search_outcome search_request_finish(struct search_request *r, struct buf *out);

#endif
