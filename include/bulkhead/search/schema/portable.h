/* Definitions for another server. Any process. */
#ifndef BULKHEAD_SEARCH_SCHEMA_PORTABLE_H
#define BULKHEAD_SEARCH_SCHEMA_PORTABLE_H

#include "bulkhead/search/schema/definition.h"

/* Like schema_load(), but drops SKIPINITIALSCAN, with which a server that already has the keys
 * would index none of them. */
struct schema *schema_load_portable(struct arg stored, struct search_error *error);

#endif
