/* What the JSON commands share. Replies and error texts are those of Redis 8.8.
 *
 * A command first collects the matches of its path, then checks them all, and only then changes the
 * document. It changes them from the last to the first in document order, so that the locations of
 * the remaining ones stay valid.
 *
 * Functions that return bool have answered with an error if they return false.
 */
#ifndef BULKHEAD_TYPES_JSON_COMMAND_JSON_LOCAL_H
#define BULKHEAD_TYPES_JSON_COMMAND_JSON_LOCAL_H

#include "bulkhead/base/scratch.h"
#include "bulkhead/json/number.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/path.h"
#include "bulkhead/json/print.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/common/command/handler.h"
#include "types/json/store/document.h"

#define ERR_JSON_NO_KEY "ERR could not perform this operation on a key that doesn't exist"
#define ERR_JSON_NO_PATH "ERR Path does not exist"
#define ERR_JSON_NOT(what) ERR_JSON_NO_PATH " or not " what
#define ERR_JSON_EXPECTED(what) "WRONGTYPE wrong type of path value - expected " what
#define ERR_JSON_TOO_DEEP "ERR recursion limit exceeded"
#define ERR_JSON_NOT_INT "Couldn't parse as integer"
#define ERR_JSON_NEEDS_RESP3 "ERR FORMAT argument is not supported on RESP2"

struct match {
	struct json_value value;    /* valid until the document changes */
	struct json_bytes location; /* only for writes */
	uint32_t order;             /* among the matches */
	uint32_t reply_len;         /* 0: none */
	size_t reply_at;
};

/* One command's use of a key. Its memory is static, so only one is in use at a time. */
struct request {
	struct json_selection selection;
	struct exec *x;
	struct key key;
	struct json_key doc;
	struct json_path path;
	struct match *matches;
	size_t count;
	struct buf *memory, *locations;
	const char *error;
	bool wants_first_only, has_changed;
};

static inline struct json_bytes arg_bytes(const struct exec *x, uint32_t i)
{
	return (struct json_bytes){ (const char *)x->argv[i].ptr, x->argv[i].len };
}

/* Returns the element nearest to an index that may count from the end; 0 if there is none. */
static inline uint32_t json_nearest_index(int64_t index, int64_t count)
{
	index = index < 0 ? count + index : index < count ? index : count - 1;
	return index > 0 ? (uint32_t)index : 0;
}

/* ---- request.c ---- */

void json_request_init(struct request *r, struct exec *x);
/* Appends if there is memory for it, and else sets r->error. Answers nothing. */
bool json_append_checked(struct request *r, struct buf *b, const void *bytes, size_t len);
/* Looks up the key in argument i, whatever its type. */
void json_look_up(struct request *r, uint32_t i);
/* The same for a key that must be absent or a document. */
bool json_open_key(struct request *r, uint32_t i);
/* Compiles argument i, or the legacy root if there is none. json_select() reports its error. */
void json_use_path(struct request *r, uint32_t i);
/* All of these, for a key in argument 1. */
bool json_begin(struct request *r, struct exec *x, uint32_t path);
/* Collects the matches. The key must exist. */
bool json_select(struct request *r);
/* Parses argument i. The result is valid until the next call. */
bool json_read_value(struct exec *x, uint32_t i, struct json_parsed *ret);

/* Sorts the matches, last first, and drops repeated ones and those inside another. */
void json_keep_outermost(struct request *r);
/* Returns the match's value as it is now. */
struct json_value json_current(const struct request *r, const struct match *m);
/* Checks the limits for adding that many bytes and children at each of `places`. */
bool json_may_add(struct request *r, uint64_t places, uint64_t bytes, uint64_t children);
/* Takes the result of a mutator, which cannot fail after the checks. */
void json_note_change(struct request *r, bool has_fitted);
/* Raises the command's keyspace event if the document has changed. */
void json_notify(const struct request *r);

/* A command that changes each match of one kind, and answers for each. */
struct edit {
	enum json_kind kind;
	const char *none_error; /* for a legacy path without such a match */
	/* Optional: returns an error, or NULL. */
	const char *(*check)(struct edit *e, struct request *r, const struct match *m);
	/* Changes `now`, the match's value, and appends its reply. */
	void (*apply)(struct edit *e, struct request *r, const struct match *m,
		      struct json_value now, struct buf *reply);
	uint64_t bytes, children; /* that it adds to each */
	bool is_positional;       /* it moves elements; see legacy_match() */
	bool has_text_replies;    /* they are JSON text, to be joined into one string */
};

void json_edit(struct request *r, struct edit *e);

/* ---- reply.c ---- */

/* The words of the FORMAT option, and then the form of JSON.RESP. */
enum reply_form { FORM_STRING, FORM_STRINGS, FORM_EXPAND1, FORM_EXPAND, FORM_RESP };

struct reply_style {
	enum reply_form form;
	struct json_format format;
};

bool json_read_form(struct exec *x, uint32_t i, enum reply_form refused, enum reply_form *ret);
/* Returns the error if the value is too large or too deep to be added to the reply, else NULL. */
const char *json_reply_refusal(const struct exec *x, struct json_value v,
			       const struct reply_style *style);
void json_write_reply(struct buf *out, int resp, struct json_value v,
		      const struct reply_style *style);
/* Both. An error replaces the whole reply. */
bool json_reply(struct exec *x, struct json_value v, const struct reply_style *style);
void json_write_decoded(struct buf *out, struct json_value string);

#endif
