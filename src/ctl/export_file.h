/* What `bulkheadctl export` reads in an RDB file: its search indexes, and whether it has data. */
#ifndef BULKHEAD_CTL_EXPORT_FILE_H
#define BULKHEAD_CTL_EXPORT_FILE_H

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

enum export_content {
	EXPORT_CONTENT_NONE,    /* no file, no bytes, or an RDB file without keys and libraries */
	EXPORT_CONTENT_DATA,    /* any other RDB file, even a corrupt one */
	EXPORT_CONTENT_FOREIGN, /* no RDB file, or one that cannot be opened */
};

/* Tells what is lost if the file is replaced. Reads it up to its first key. */
enum export_content export_inspect(const char *path);

#endif
