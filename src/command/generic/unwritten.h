/* Admission for commands that create a value of any type. Such a value may have pages that take
 * memory only once they are written, as a filter has. */
#ifndef BULKHEAD_COMMAND_GENERIC_UNWRITTEN_H
#define BULKHEAD_COMMAND_GENERIC_UNWRITTEN_H

#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "exec/exec-local.h"

/* Aborts the command and returns false if it has added such pages since arena_unwritten_bytes() was
 * `before`, and the node has no room to write them all. */
static inline bool admit_unwritten(struct exec *x, uint64_t before)
{
	enum { SMALL_BYTES = 4096 }; /* like any small value, for which the request was admitted */
	if (arena_unwritten_bytes(x->sh) <= before + SMALL_BYTES || memory_may_promise(x->sh, 0))
		return true;
	exec_abort(x, "OOM the node has no room to fill this filter and all its others; raise "
		      "'maxmemory' or 'node-memory'");
	return false;
}

#endif
