/* What COMMAND DOCS and COMMAND INFO tell of a command beyond its row of the command table: nothing
 * that decides how it runs. The rows are in src/types/NAME/docs.def and docs/<group>.def:
 *
 *   DOCS(row of the command table, .member = …, …)
 *
 * The members are those of struct command_docs. Arguments are written with a macro for each type,
 * KEY("key", 0), INTEGER("offset", .token = "X"), ONEOF("mode", .args = ARGS(…)); names, types and
 * tokens are Redis' own, because programs read them. A change names what came with a version.
 */
#ifndef BULKHEAD_INFO_DOCS_DOCS_H
#define BULKHEAD_INFO_DOCS_DOCS_H

#include <stdbool.h>

#include "bulkhead/command/table.h"

enum arg_type {
	ARG_KEY,
	ARG_STRING,
	ARG_INTEGER,
	ARG_DOUBLE,
	ARG_PATTERN,
	ARG_UNIX_TIME,
	ARG_TOKEN, /* a word that stands for itself */
	ARG_ONEOF, /* one of `args` */
	ARG_BLOCK, /* all of `args` */
};

enum arg_flag {
	ARG_OPTIONAL = 1 << 0,
	ARG_MULTIPLE = 1 << 1,
	ARG_MULTIPLE_TOKEN = 1 << 2, /* with its token in front of each */
};

struct arg_docs {
	const char *name;  /* NULL: the end of a list */
	const char *token; /* word in front of it, or NULL */
	const char *since, *deprecated_since;
	const struct arg_docs *args;
	enum arg_type type;
	unsigned flags;
	/* of a key, or a pattern of keys: which of the command's key specifications finds it */
	int key_spec;
};

struct change_docs {
	const char *since, *text; /* NULL, NULL: the end */
};

/* Keys of which the command line does not tell where they are. */
struct unknown_keys {
	const char *notes; /* NULL: the end */
	unsigned flags;    /* enum key_flag */
};

struct command_docs {
	const char *deprecated_since, *replaced_by;
	bool is_system;        /* not for applications */
	const char *key_notes; /* about the command's key specification */
	/* Behind which the keys are found, from argument key_from on; with a fixed first key and
	 * two words one more each, which is overwritten. Without a word key_from is the number of
	 * keys; 0: 1. */
	const char *key_word, *key_word_too;
	int key_from;
	int key_step;                            /* of counted keys; 0: 1 */
	const struct unknown_keys *unknown_keys; /* behind the first one */
	const char *const *tips;                 /* ends with NULL, as do the others */
	const struct change_docs *history;
	const struct arg_docs *args;
};

/* Never NULL: a command without a row has nothing but its place in the command table. */
const struct command_docs *command_docs(const struct command *cmd);

#endif
