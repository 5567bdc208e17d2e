/* The state of an FT.SEARCH, which search.c parses and search_reply.c answers. */
#ifndef BULKHEAD_SEARCH_COMMAND_SEARCH_H
#define BULKHEAD_SEARCH_COMMAND_SEARCH_H

#include "command/request.h"

/* A named value of each result. */
struct column {
	struct arg name;
	int distance; /* its number, or -1 */
	bool is_key;
	struct request_source source;
};

struct search {
	struct search_request request;
	bool omits_content, has_sort_keys, has_payloads;
	struct arg sort_by;        /* ptr is NULL without SORTBY */
	struct arguments returned; /* next is NULL without RETURN */
	struct column *columns;
	uint32_t column_count;
	struct buf reply;
	size_t charged_bytes; /* of the reply, to the budget */
};

void search_reply_begin(struct search_request *r, const struct search_index *index);
bool search_reply_add(struct search_request *r, const struct hit *hit, struct arg content);
void search_reply_finish(struct search_request *r, struct buf *out);

#endif
