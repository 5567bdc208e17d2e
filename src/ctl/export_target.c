#include "export_target.h"

#include <errno.h>
#include <stdio.h>

#include "bulkhead/rdb/file.h"

enum { VALUE_BYTES_MAX = 1 << 20 }; /* a longer first value is not held in memory */

static size_t fill(void *file, void *to, size_t n)
{
	return fread(to, 1, n, file);
}

static enum export_content inspect(struct rdb_file *f)
{
	enum rdb_item item;
	uint8_t first;

	if (!input_peek(f->in, &first))
		return EXPORT_CONTENT_NONE;
	if (!rdb_file_open(f))
		return EXPORT_CONTENT_FOREIGN;
	do
		item = rdb_file_next(f);
	while (item == RDB_ITEM_AUX);
	return item == RDB_ITEM_END ? EXPORT_CONTENT_NONE : EXPORT_CONTENT_DATA;
}

enum export_content export_inspect(const char *path)
{
	FILE *file = fopen(path, "re");
	struct input in;
	struct rdb_file f;

	if (!file)
		return errno == ENOENT || errno == ENOTDIR ? EXPORT_CONTENT_NONE
							   : EXPORT_CONTENT_FOREIGN;
	input_init(&in, fill, file);
	rdb_file_init(&f, &in);
	f.whole_max = f.value_max = VALUE_BYTES_MAX;
	const enum export_content content = inspect(&f);

	rdb_file_fini(&f);
	input_fini(&in);
	fclose(file);
	return content;
}
