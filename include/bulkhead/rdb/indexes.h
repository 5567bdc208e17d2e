/* The definitions of search indexes in RDB files. Any process; no I/O.
 *
 * Redis stores them as auxiliary data of its search module, and a server without that module
 * refuses the whole file. So Bulkhead only reads that form. It writes plain auxiliary fields, which
 * Redis and Valkey skip.
 */
#ifndef BULKHEAD_RDB_INDEXES_H
#define BULKHEAD_RDB_INDEXES_H

#include "bulkhead/base/arg.h"
#include "bulkhead/rdb/file.h"

#define RDB_AUX_INDEX "bulkhead-index" /* a definition: FT.CREATE's arguments as a RESP array */
#define RDB_AUX_ALIAS "bulkhead-alias" /* the name of an alias of the previous index */

#define RDB_INDEXES_WARNING \
	"Redis and Valkey load this file without its search indexes; `bulkheadctl export FILE` " \
	"prints the commands that create them"

#define RDB_MODULE_INDEXES "ft_index0"
#define RDB_MODULE_DICTIONARIES \
	"scdtype00" /* for spelling; older versions write it even if empty */

/* The words are the arguments of FT.CREATE, at least the name, and may have options that Bulkhead
 * lacks. All bytes are valid during the call. */
struct rdb_index_visitor {
	void (*index)(void *arg, const struct arg *words, uint32_t count, bool has_synonyms);
	void (*alias)(void *arg, struct arg alias); /* of the previous index */
	void *arg;
};

/* Returns true for a RDB_ITEM_MODULE of those two names. Only its bytes are kept, in f->value. */
bool rdb_file_is_of_search(const struct rdb_file *f);

/* Reads a RDB_ITEM_MODULE. Returns NULL, or why the item or the rest of it cannot be read. */
const char *rdb_file_indexes(const struct rdb_file *f, const struct rdb_index_visitor *visitor);

#endif
