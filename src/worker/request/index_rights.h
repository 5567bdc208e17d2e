/* The rights that FT commands need on the indexes that they name. */
#ifndef BULKHEAD_WORKER_REQUEST_INDEX_RIGHTS_H
#define BULKHEAD_WORKER_REQUEST_INDEX_RIGHTS_H

#include "bulkhead/command/exec.h"

/* Returns true if the sender may run x. Otherwise answers NOPERM, and notes that for ACL LOG. */
bool index_rights_require(struct exec *x);

/* Answers for ACL DRYRUN: shard_search_dryrun USER SELECTORS COMMAND-NAME WORD... */
void index_rights_dry_run(struct exec *x);

#endif
