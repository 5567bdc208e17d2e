#include "library_table.h"

#include <stdlib.h>

#include "bulkhead/base/scratch.h"
#include "bulkhead/crdt/definition.h"

struct library_row {
	struct slice name;
	const struct library *library; /* NULL once it has been taken */
};

static int compare_rows(const void *a, const void *b)
{
	const struct library_row *x = a, *y = b;
	return definition_name_compare(x->name, y->name);
}

struct library_table library_table_of(const struct shard *sh)
{
	static struct scratch_buf memory;
	struct buf *rows = scratch_buffer(&memory);
	for (const struct library *lib = scripts_of(sh)->libraries; lib != NULL; lib = lib->next) {
		const struct library_row row = { { library_name(lib), lib->name_len }, lib };
		buf_append(rows, &row, sizeof(row));
	}
	const struct library_table t = { (void *)rows->data, rows->len / sizeof(*t.rows) };
	qsort(t.rows, t.count, sizeof(*t.rows), compare_rows);
	return t;
}

const struct library *library_table_take(const struct library_table *t, struct slice name)
{
	const struct library_row key = { .name = name };
	struct library_row *row = bsearch(&key, t->rows, t->count, sizeof(key), compare_rows);
	if (row == NULL)
		return NULL;
	const struct library *lib = row->library;
	row->library = NULL;
	return lib;
}
