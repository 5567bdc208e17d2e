/* A shard's libraries sorted by name. Index definitions can make their list thousands long, so
 * searching it for every name would stall the worker. */
#ifndef BULKHEAD_CRDT_LIBRARY_TABLE_H
#define BULKHEAD_CRDT_LIBRARY_TABLE_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/store/scripts.h"

struct library_table {
	struct library_row *rows;
	size_t count;
};

/* The result is in scratch memory, and valid until the next call. */
struct library_table library_table_of(const struct shard *sh);
/* Returns the library with this name, or NULL if there is none or it has been taken before. */
const struct library *library_table_take(const struct library_table *t, struct slice name);

#endif
