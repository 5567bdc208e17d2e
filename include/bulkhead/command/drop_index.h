/* What proxies and workers both know about FT.DROPINDEX and FT.DROP (ADR 133). */
#ifndef BULKHEAD_COMMAND_DROP_INDEX_H
#define BULKHEAD_COMMAND_DROP_INDEX_H

#include "bulkhead/command/table.h"

/* A worker's error while another primary has keys of the index. One of that node's partitions
 * and its id follow. The proxy makes it a redirection, since the address depends on the client. */
#define ERR_KEYS_ELSEWHERE "TRYAGAIN the index still has keys in partition "

/* Replaces the name of a command that has followed such a redirection. */
#define DROP_INDEX_CONTINUED "(continued)"

/* Older clients send an empty argument in place of none. */
static inline bool drop_index_has_option(uint32_t argc, const struct arg *argv)
{
	return argc == 3 && argv[2].len > 0;
}

/* Returns true if the command, which may be any, drops an index together with its keys. The option
 * itself is not checked. */
static inline bool drop_index_deletes_keys(const struct command *cmd, uint32_t argc,
					   const struct arg *argv)
{
	return cmd->id ==
	       (drop_index_has_option(argc, argv) ? COMMAND_ft_dropindex : COMMAND_ft_drop);
}

#endif
