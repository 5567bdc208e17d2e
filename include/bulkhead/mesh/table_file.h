/* Reads a saved member table, for programs that inspect a data directory. It is inline because the
 * mesh library does no I/O. */
#ifndef BULKHEAD_MESH_TABLE_FILE_H
#define BULKHEAD_MESH_TABLE_FILE_H

#include <string.h>

#include "bulkhead/base/io.h"
#include "bulkhead/mesh/table.h"

/* Returns false, with *ret undefined, if the directory has no valid table. Blocks on the disk. */
static inline bool membership_read(const char *dir, struct member_table *ret)
{
	struct buf path = { 0 }, text = { 0 };

	buf_printf(&path, "%s/" MEMBER_FILE_NAME "%c", dir, '\0');
	(void)io_read_file(path.data, MEMBERSHIP_TEXT_MAX, &text);
	/* In strong mode another line follows the table. */
	const char *end = text.len > 0 ? memmem(text.data, text.len, "\nend\n", 5) : NULL;

	text.len = end ? (size_t)(end + 5 - text.data) : 0;
	const bool is_valid = end && membership_decode(slice_of_buf(&text), ret);

	buf_free(&path);
	buf_free(&text);
	return is_valid;
}

#endif
