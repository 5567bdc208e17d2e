/* The state of an FT.SEARCH, which search.c parses and search_reply.c answers. */
#ifndef BULKHEAD_SEARCH_ENGINE_COMMAND_SEARCH_H
#define BULKHEAD_SEARCH_ENGINE_COMMAND_SEARCH_H

#include "command/command.h"

/* A named value of each result. */
struct column {
	struct arg name;
	int distance; /* its number, or -1 */
	bool is_key;
	struct request_source source;
};

/* One HIGHLIGHT or SUMMARIZE. */
struct highlight_clause {
	bool is_summary;
	struct arguments fields;
	struct excerpt_tags tags;
	struct excerpt_summary summary;
};

struct search {
	struct search_request request;
	bool omits_content, has_sort_keys, has_payloads;
	struct arg sort_by;        /* ptr is NULL without SORTBY */
	struct arguments returned; /* next is NULL without RETURN */
	struct column *columns;
	uint32_t column_count;
	struct highlight_clause *clauses;
	uint32_t clause_count;
	struct excerpt_style *styles; /* for each field of the schema; NULL without clauses */
	struct excerpter excerpter;
	struct buf decoded; /* a JSON string for it */
	struct buf reply;
	size_t charged_bytes; /* of the reply, to the budget */
};

void search_reply_begin(struct search_request *r, const struct search_index *index);
bool search_reply_add(struct search_request *r, const struct hit *hit, struct arg content);
void search_reply_finish(struct search_request *r, struct buf *out);

/* Reads a clause after its keyword. */
bool highlight_read(struct search *s, struct arguments *a, bool is_summary);
/* Sets the styles, once the columns are known. */
bool highlight_plan(struct search *s, struct search_error *error);
/* Returns a value as the styles show it. It is valid until the next call. */
struct arg highlight_apply(struct search *s, const struct hit *hit,
			   const struct request_source *source, struct arg text);

#endif
