/* The error for an index that does not exist. Clients match each command's words. Any process. */
#ifndef BULKHEAD_COMMAND_UNKNOWN_INDEX_H
#define BULKHEAD_COMMAND_UNKNOWN_INDEX_H

#include <stdio.h>

#include "bulkhead/command/table.h"

enum { UNKNOWN_INDEX_BYTES = 160 };

/* Returns the text for a command with TRAIT_SEARCHES, which may be in `room`. */
static inline const char *unknown_index_error(const struct command *cmd, struct arg index,
					      char room[UNKNOWN_INDEX_BYTES])
{
	if (cmd->id == COMMAND_ft_info || cmd->id == COMMAND_ft_tagvals)
		return "Unknown index name";
	if (cmd->id == COMMAND_ft_cursor)
		return "Cursor not found: no such index";
	snprintf(room, UNKNOWN_INDEX_BYTES, "%.*s: no such index",
		 index.len < 128 ? (int)index.len : 128, (const char *)index.ptr);
	return room;
}

#endif
