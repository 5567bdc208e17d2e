#include "info-local.h"

const char *query_answer(enum command_id id, const struct query *q)
{
#define HANDLER(row) [COMMAND_##row] = query_##row,
	static const char *(*const handlers[COMMAND__COUNT])(
		const struct query *) = { QUERY_ROWS(HANDLER) };
#undef HANDLER
	return handlers[id] ? handlers[id](q) : ERR_CLUSTER_DISABLED;
}
