#ifndef BULKHEAD_CTL_EXPORT_INDEXES_H
#define BULKHEAD_CTL_EXPORT_INDEXES_H

#include <stdbool.h>
#include <stddef.h>

/* The first bytes of a file, which include the name of its first index field. */
struct export_head {
	char bytes[256];
	size_t len;
};

/* Takes the next bytes of a file, and warns once if it has search indexes. FT._LIST cannot tell,
 * because its reply would wait for a stalled disk, which an export must not. */
void export_warn_of_indexes(struct export_head *head, const char *bytes, size_t len);

/* Prints the search indexes and aliases of an exported file as commands for redis-cli, one a line.
 * Returns false if it cannot read or print them. */
bool export_print_indexes(const char *path);

#endif
