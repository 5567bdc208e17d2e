/* What the commands of the four filter types share. All have CMD_COPIES_ARGS, and their first
 * argument is the key. Error texts are those of Redis, many of which lack a code. */
#ifndef BULKHEAD_TYPES_FILTER_COMMAND_FILTER_COMMAND_H
#define BULKHEAD_TYPES_FILTER_COMMAND_FILTER_COMMAND_H

#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/common/command/handler.h"
#include "types/filter/store/mutate_filter.h"

#define ERR_FILTER_ABSENT "ERR not found"
#define ERR_FILTER_EXISTS "ERR item exists"
#define ERR_FILTER_MEMORY "ERR Insufficient memory to create filter"
#define ERR_FILTER_OPTION "Unknown argument received"

enum { FILTER_CAPACITY_MAX = 1 << 30 };

/* Each returns the condition, and answers an error if it is false. */
static inline bool filter_require(struct exec *x, bool condition, const char *error)
{
	if (!condition)
		exec_error(x, error);
	return condition;
}
bool filter_require_arity(struct exec *x, bool condition);

/* Returns the position of the word among the arguments from `first` on, or 0. */
uint32_t filter_find_option(const struct exec *x, uint32_t first, const char *word);
/* Returns a letter of argument i in lower case, or 0 if it is shorter. Redis tells the options of
 * BF.INSERT and CF.INSERT apart by as few letters as possible, and logs them as they were sent. */
int filter_letter(const struct exec *x, uint32_t i, uint32_t position);
/* Reads a number in (0, 1). */
bool filter_parse_fraction(struct exec *x, uint32_t i, const char *error, double *ret);

/* Returns the value of the key in argument i, or answers `absent` or WRONGTYPE and returns NULL. */
const struct filter *filter_lookup(struct exec *x, uint32_t i, enum value_type type,
				   const char *absent);
/* Returns the key's value, or NULL if it has none of the type. Answers nothing. */
const struct filter *filter_lookup_quietly(struct exec *x, enum value_type type);

struct filter_change {
	struct key key;
	struct filter_editor ed;
};

/* Opens the key for writing, and returns its entry, which may be NULL or of any type. */
const struct entry *filter_open_any(struct exec *x, struct filter_change *c);
/* The same, but it answers WRONGTYPE, or `absent` unless that is NULL, and returns false. */
bool filter_open(struct exec *x, enum value_type type, const char *absent, struct filter_change *c);
/* Must follow any edit. Raises a keyspace event, named like the command, if something changed. */
void filter_close(struct exec *x, struct filter_change *c);

/* Appends a name and its number, as the INFO commands do. */
void filter_reply_field(struct exec *x, const char *name, uint64_t number);

/* SCANDUMP and LOADCHUNK see the tables from `first` on as one array, whose first byte has the
 * cursor 1. A chunk lies in one table, and comes with the cursor of the byte after it. */

/* Answers with the first chunk, which describes the filter, and frees it. */
void filter_reply_header(struct exec *x, struct buf *header);
/* Answers with the chunk at the cursor. Returns false, without an answer, if there is none. */
bool filter_reply_chunk(struct exec *x, const struct filter *f, uint64_t first, int64_t cursor);

enum filter_load { FILTER_LOADED, FILTER_BEFORE_START, FILTER_AFTER_END, FILTER_TOO_LONG };
enum filter_load filter_load_chunk(struct filter_editor *ed, uint64_t first, int64_t cursor,
				   const struct arg *chunk);

#endif
