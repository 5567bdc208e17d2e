/* The rows of docs/<group>.def and of each type's docs.def as data. */
#include "docs.h"

/* clang-format off */
#define LIST(type, ...) (const type[]){ __VA_ARGS__ }
#define TIPS(...) LIST(char *const, __VA_ARGS__, NULL)
#define HISTORY(...) LIST(struct change_docs, __VA_ARGS__, { NULL, NULL })
#define UNKNOWN_KEYS(...) LIST(struct unknown_keys, __VA_ARGS__, { NULL, 0 })
#define ARGS(...) LIST(struct arg_docs, __VA_ARGS__, { .name = NULL })

/* No "##" in front of __VA_ARGS__: it would keep nested macros from being expanded. */
#define KEY(n, spec, ...) { .type = ARG_KEY, .name = n, .key_spec = spec, __VA_ARGS__ }
#define STRING(n, ...) { .type = ARG_STRING, .name = n, __VA_ARGS__ }
#define INTEGER(n, ...) { .type = ARG_INTEGER, .name = n, __VA_ARGS__ }
#define DOUBLE(n, ...) { .type = ARG_DOUBLE, .name = n, __VA_ARGS__ }
#define PATTERN(n, ...) { .type = ARG_PATTERN, .name = n, __VA_ARGS__ }
#define UNIX_TIME(n, ...) { .type = ARG_UNIX_TIME, .name = n, __VA_ARGS__ }
#define TOKEN(n, word, ...) { .type = ARG_TOKEN, .name = n, .token = word, __VA_ARGS__ }
#define ONEOF(n, ...) { .type = ARG_ONEOF, .name = n, __VA_ARGS__ }
#define BLOCK(n, ...) { .type = ARG_BLOCK, .name = n, __VA_ARGS__ }

#define DOCS(row, ...) [COMMAND_##row] = { __VA_ARGS__ },
#define TYPE_PATH(path) #path
#define TYPE_FILE(folder) TYPE_PATH(types/folder/docs.def)
/* clang-format on */

static const struct command_docs rows[COMMAND__COUNT] = {
#include "cluster.def"
#include "connection.def"
#include "generic.def"
#include "pubsub.def"
#include "scripting.def"
#include "search.def"
#include "server.def"
#include "transactions.def"
#include "types/types.def"
};

const struct command_docs *command_docs(const struct command *cmd)
{
	return &rows[cmd->id];
}
