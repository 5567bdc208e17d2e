/*   set:  0 u8 | for each library: name length, code length, functions as varints | data as a byte
 *         string (store/scripts.h)
 */
#include "crdt-local.h"

#include <stdlib.h>

#include "bulkhead/base/scratch.h"
#include "bulkhead/crdt/definition.h"
#include "bulkhead/store/scripts.h"
#include "merge/merge.h"

void library_set_report(struct replica *r, struct buf *out)
{
	const struct scripts *s = scripts_of(r->sh);
	if (r->sh->index != 0 || r->libraries_offered == s->library_changes + 1)
		return;
	r->libraries_offered = s->library_changes + 1;
	size_t begin = worker_message_begin(out, WORKER_LIBRARIES);
	wire_put_u8(out, 0);
	for (const struct library *lib = s->libraries; lib != NULL; lib = lib->next) {
		wire_put_varint(out, lib->name_len);
		wire_put_varint(out, lib->code_len);
		wire_put_varint(out, lib->functions);
		wire_put_bytes(out, (struct slice){ lib->data, lib->data_len });
	}
	wire_end_section(out, begin);
}

struct item {
	uint32_t name_len, code_len, functions;
	struct slice data;
};

static bool read_item(struct wire *in, struct item *ret)
{
	const uint64_t name_len = wire_varint(in), code_len = wire_varint(in),
		       functions = wire_varint(in);
	*ret = (struct item){ (uint32_t)name_len, (uint32_t)code_len, (uint32_t)functions,
			      wire_bytes(in) };
	return !in->is_bad && (name_len | code_len | functions) <= UINT32_MAX &&
	       library_is_valid(ret->name_len, ret->code_len, ret->functions, ret->data.ptr,
				ret->data.len);
}

/* A shard's libraries sorted by name. Index definitions can make their list thousands long, so
 * searching it for every name would stall the worker. */
struct library_table {
	struct library_row *rows;
	size_t count;
};

struct library_row {
	struct slice name;
	const struct library *library; /* NULL once it has been taken */
};

static int compare_rows(const void *a, const void *b)
{
	const struct library_row *x = a, *y = b;
	return definition_name_compare(x->name, y->name);
}

/* The result is in scratch memory, and valid until the next call. */
static struct library_table library_table_of(const struct shard *sh)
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

/* Returns the library with this name, or NULL if there is none or it has been taken before. */
static const struct library *library_table_take(const struct library_table *t, struct slice name)
{
	const struct library_row key = { .name = name };
	struct library_row *row = bsearch(&key, t->rows, t->count, sizeof(key), compare_rows);
	if (row == NULL)
		return NULL;
	const struct library *lib = row->library;
	row->library = NULL;
	return lib;
}

/* Returns true if the shard has exactly this library. */
static bool take_item(const struct library_table *old, const struct item *item)
{
	const struct library *lib =
		library_table_take(old, (struct slice){ item->data.ptr, item->name_len });
	return lib != NULL && slice_equals((struct slice){ lib->data, lib->data_len }, item->data);
}

static enum refusal replace(struct replica *r, void *arg)
{
	struct wire all = wire_of(*(const struct slice *)arg);
	(void)wire_u8(&all);
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	const struct library_table old = library_table_of(r->sh);
	for (struct wire in = all; in.left > 0;) {
		struct item item;
		if (!read_item(&in, &item))
			return REFUSAL_MALFORMED;
		if (!take_item(&old, &item))
			libraries_put(r->sh, item.name_len, item.code_len, item.functions,
				      item.data.ptr, item.data.len);
	}
	for (const struct library *lib = scripts_of(r->sh)->libraries, *next; lib; lib = next) {
		next = lib->next;
		if (library_table_take(&old, (struct slice){ library_name(lib), lib->name_len }))
			libraries_remove(r->sh, lib);
	}
	return REFUSAL_NONE;
}

enum refusal library_set_replace(struct replica *r, struct slice set)
{
	return replica_transact(r, replace, &set);
}
