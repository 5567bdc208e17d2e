/* The rows of table.def as data. */
#include "bulkhead/command/table.h"

#include "table/finders.h"

/* What follows the '|' of a subcommand's name; the compiler computes it. */
#define LAST_PART(name) \
	(__builtin_strchr(name, '|') != NULL ? __builtin_strchr(name, '|') + 1 : (name))

/* clang-format off */
#define COMMAND(row, row_name, row_parent, row_arity, row_where, row_merge, row_flags, row_acl,   \
                first, last, step, row_key_flags, finder, row_group, row_since, row_complexity,   \
                row_summary, ...)                                                                 \
	[COMMAND_##row] = {                                                                       \
		.name = row_name,                                                                 \
		.display = LAST_PART(row_name),                                                   \
		.arity = row_arity,                                                               \
		.id = COMMAND_##row,                                                              \
		.parent = row_parent,                                                             \
		.where = row_where,                                                               \
		.merge = row_merge,                                                               \
		.flags = row_flags,                                                               \
		.acl = row_acl,                                                                   \
		.first_key = first,                                                               \
		.last_key = last,                                                                 \
		.key_step = step,                                                                 \
		.key_flags = row_key_flags,                                                       \
		.find_keys = finder,                                                              \
		.group = row_group,                                                               \
		.since = row_since,                                                               \
		.complexity = row_complexity,                                                     \
		.summary = row_summary,                                                           \
		__VA_ARGS__                                                                       \
	},
/* clang-format on */

const struct command command_table[COMMAND__COUNT] = {
#include "bulkhead/command/table.def"
};
