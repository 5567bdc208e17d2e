/* Folds the metadata of strings, which is also that of the TTL of any key. */
#ifndef BULKHEAD_TYPES_STRING_STORE_FOLD_CELL_H
#define BULKHEAD_TYPES_STRING_STORE_FOLD_CELL_H

#include "replication/fold-local.h"

extern const struct fold_ops cell_fold;

#endif
