#ifndef BULKHEAD_CTL_EXPORT_INDEXES_H
#define BULKHEAD_CTL_EXPORT_INDEXES_H

#include <stdbool.h>

/* Prints the search indexes and aliases of an exported file as commands for redis-cli, one a line.
 * Returns false if it cannot read or print them. */
bool export_print_indexes(const char *path);

#endif
