/* The rows of table.def as data. */

#include "table/table.h"

/* What follows the '|' of a subcommand's name; the compiler computes it. */
#define LAST_PART(name) \
	(__builtin_strchr(name, '|') != NULL ? __builtin_strchr(name, '|') + 1 : (name))

/* clang-format off */
/* The ACL categories of a command that a client can send: those in its row, and those that follow
 * from its flags. A read-only script or administrative command is not in @read. */
#define CATEGORIES(flags, own)                                                                    \
	((own) | ((flags) & CMD_FAST ? ACL_FAST : ACL_SLOW)                                       \
	       | ((flags) & CMD_WRITE ? ACL_WRITE : 0)                                            \
	       | ((flags) & CMD_READONLY && !((own) & (ACL_SCRIPTING | ACL_ADMIN)) ? ACL_READ : 0) \
	       | ((flags) & CMD_ADMIN ? ACL_ADMIN | ACL_DANGEROUS : 0)                            \
	       | ((flags) & CMD_PUBSUB ? ACL_PUBSUB : 0)                                          \
	       | ((flags) & CMD_BLOCKING ? ACL_BLOCKING : 0))

#define KEYS(first, last, step, flags) \
	.first_key = (first), .last_key = (last), .key_step = (step), .key_flags = (flags)
#define NO_KEYS KEYS(0, 0, 0, 0)

#define COMMAND(number, row, row_name, row_parent, row_arity, row_where, keys, row_flags,         \
                row_acl, row_group, row_since, row_complexity, row_summary, ...)                  \
	[COMMAND_##row] = {                                                                       \
		.name = row_name,                                                                 \
		.display = LAST_PART(row_name),                                                   \
		.arity = row_arity,                                                               \
		.id = COMMAND_##row,                                                              \
		.parent = row_parent,                                                             \
		.where = row_where,                                                               \
		keys,                                                                             \
		.flags = row_flags,                                                               \
		.acl = (row_flags) & CMD_INTERNAL ? 0 : CATEGORIES(row_flags, row_acl),           \
		.group = row_group,                                                               \
		.since = row_since,                                                               \
		.complexity = row_complexity,                                                     \
		.summary = row_summary,                                                           \
		__VA_ARGS__                                                                       \
	},
/* clang-format on */

/* A number that is used twice (-Woverride-init) or that leaves a gap does not compile. */
const struct command command_table[COMMAND__COUNT] = {
#include "bulkhead/command/table.def"
};
