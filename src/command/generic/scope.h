/* The keyspace as restricted by a struct key_scope. A NULL scope stands for all partitions. */
#ifndef BULKHEAD_COMMAND_GENERIC_SCOPE_H
#define BULKHEAD_COMMAND_GENERIC_SCOPE_H

#include "bulkhead/command/scope.h"
#include "bulkhead/store/keyspace.h"

/* Returns NULL outside cluster mode. */
const struct key_scope *scope_current(void);

/* Like the keyspace_ functions of the same names, for the listed partitions. */
uint64_t scope_count(const struct key_scope *scope, const struct shard *sh, unsigned db);
uint64_t scope_scan(const struct key_scope *scope, const struct shard *sh, unsigned db,
		    uint64_t cursor, unsigned last_partition,
		    void (*visit)(struct entry *e, void *arg), void *arg);
struct entry *scope_random(const struct key_scope *scope, struct shard *sh, unsigned db);

#endif
