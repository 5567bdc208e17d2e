/* The interface of src/search/engine/command, with a section for each file. */
#ifndef BULKHEAD_SEARCH_ENGINE_COMMAND_COMMAND_H
#define BULKHEAD_SEARCH_ENGINE_COMMAND_COMMAND_H

#include "bulkhead/search/engine/engine.h"
#include "eval/eval.h"

/* ---- request.c ---- */

/* What the commands with a query share: the query with its options, and the hits. A command's own
 * state is a struct that begins with a struct search_request. */

struct request_ops {
	size_t size; /* of the command's struct, which starts zeroed */
	/* Reads the arguments after the query or field name. They live as long as the request. */
	bool (*parse)(struct search_request *r, struct arguments *args);
	/* Optional. Fills the hits in place of a match of the plan. */
	void (*match)(struct search_request *r, const struct search_index *index);
	/* Runs after each match, with the index still locked. Discards what was consumed before. */
	void (*begin)(struct search_request *r, const struct search_index *index);
	/* Gets each hit in order. The content is empty without a selection, and valid only during
	 * the call. Returns false if it needs no more hits, or has failed the budget. */
	bool (*consume)(struct search_request *r, const struct hit *hit, struct arg content);
	/* Appends the reply. If it fails the budget, the error replaces what it has appended. */
	void (*finish)(struct search_request *r, struct buf *out);
	/* Frees the command's members, also after parse() has failed. */
	void (*fini)(struct search_request *r);
};

extern const struct request_ops search_ops, aggregate_ops, tagvals_ops, hybrid_ops;

struct search_request {
	const struct request_ops *ops;
	struct schema *schema;
	struct search_call call;
	struct search_budget budget;

	struct query_options options;
	struct match_plan plan;
	struct document_selection selection;
	uint32_t field_count;           /* up to the last field that it names */
	struct text_fields word_fields; /* in which it looks for words */
	struct hits hits;
	size_t consumed;
	bool is_short;
	uint64_t parsed_bytes; /* of the budget, before a match */
	struct {
		uint64_t created_ns, parsed_ns, matched_ns;
	} times; /* monotonic; only for FT.PROFILE and FT.HYBRID */
};

enum request_option { REQUEST_OPTION_READ, REQUEST_OPTION_UNKNOWN, REQUEST_OPTION_BAD };

/* Reads one of PARAMS, DIALECT, TIMEOUT, VERBATIM, NOSTOPWORDS, LANGUAGE, SCORER, SLOP, INORDER,
 * INFIELDS, INKEYS, WITHCOUNT, WITHOUTCOUNT and FORMAT. */
enum request_option request_read_option(struct search_request *r, struct arguments *args);
/* Parses the query, after the last option. Sets the plan's query and distance names. */
bool request_parse_query(struct search_request *r, struct search_error *error);

/* As schema_find(), for a field that the request reads from the index. */
const struct schema_field *request_use_field(struct search_request *r, struct arg name);
/* Notes the fields of a parsed query likewise. */
void request_use_query(struct search_request *r, const struct query_node *node);

/* Appends the reply to FT.EXPLAIN or FT.EXPLAINCLI. */
void explain_write(struct search_request *r, struct buf *out);

/* Where the value of a name comes from. */
struct request_source {
	struct arg path;
	const struct schema_field *field; /* NULL if it is not in the schema */
	bool is_in_content;               /* else in the hit's record */
};

/* Resolves the name of a schema field, a hash field or a JSON path ("$" is the whole value), and
 * adds it to the selection unless the index has it. The name must live as long as the request. For
 * all fields of a hash, set selection.has_all_fields. */
struct request_source request_select(struct search_request *r, struct arg name);
/* Finds a hash field's bytes, or the JSON text of a path's first match. */
bool request_value(const struct request_source *source, const struct hit *hit, struct arg content,
		   struct arg *ret);

/* ---- excerpt.c ---- */

/* HIGHLIGHT and SUMMARIZE: marks the words of a text that a query has matched, and cuts the text
 * down to the passages around them. */

struct excerpt_tags {
	struct arg open, close;
};

struct excerpt_summary {
	uint32_t passages, words; /* FRAGS and LEN */
	struct arg separator;
};

/* What to do with one field. At least one member is set. */
struct excerpt_style {
	const struct excerpt_tags *tags;
	const struct excerpt_summary *summary;
};

/* Starts zeroed, and serves one request. */
struct excerpter {
	struct stop_words stop_words;
	struct stemmer stemmer;
	struct buf word, words, marks, passages, out;
	size_t charged_bytes; /* of those buffers */
};

/* Returns the new text of a hit's TEXT field. It is valid until the next call. */
struct arg excerpt_make(struct excerpter *x, struct search_request *r, const struct hit *hit,
			const struct schema_field *field, struct excerpt_style style,
			struct arg text);
/* Leaves it zeroed. */
void excerpter_fini(struct excerpter *x);

/* ---- profile.c ---- */

/* FT.PROFILE runs another command, and adds the time of its phases and iterators to the reply. The
 * whole node appears as one shard. */

/* Turns the call of FT.PROFILE into that of its command. Returns false if it has set the error. */
bool profile_unwrap(struct search_call *call, struct search_error *error);
/* Appends the reply of FT.SEARCH or FT.AGGREGATE, followed by its profile. */
void profile_finish(struct search_request *r, struct buf *out);
/* Appends the profile of FT.HYBRID, whose two matches have found these hits. */
void profile_write_hybrid(struct search_request *r, const struct hits *text,
			  const struct hits *vector, struct buf *out);

#endif
