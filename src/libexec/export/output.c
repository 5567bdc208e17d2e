#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/rdb/indexes.h"
#include "bulkhead/search/schema/arguments.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/keyspace.h"
#include "export-local.h"

enum { WRITE_BYTES = 256 << 10, KEEP_BYTES = 2 << 20 };

static void write_out(struct output *o)
{
	int err = o->fd >= 0 ? io_write_all(o->fd, o->save.out.data, o->save.out.len) : 0;
	if (err == -EPIPE || err == -ECONNRESET)
		exit(EX_IOERR); /* nobody reads it any more */
	if (err != 0)
		fatal(EX_IOERR, "the RDB file cannot be written: %s", strerror(-err));
	o->bytes += o->save.out.len;
	rdb_save_clear(&o->save);
	buf_trim(&o->save.out, KEEP_BYTES);
}

void output_begin(struct output *o, int fd, unsigned version)
{
	*o = (struct output){ .fd = fd };
	rdb_save_begin(&o->save, version);
}

void output_step(struct output *o)
{
	if (o->save.out.len >= WRITE_BYTES)
		write_out(o);
}

/* The newest is the first in the list, and none needs another. */
void output_libraries(struct output *o, const struct shard *sh)
{
	for (const struct library *lib = scripts_of(sh)->libraries; lib != NULL; lib = lib->next) {
		if (library_is_of_search(lib))
			continue;
		rdb_save_library(&o->save, library_code(lib), lib->code_len);
		output_step(o);
	}
}

void output_indexes(struct output *o, const struct shard *sh)
{
	const struct library *const first = scripts_of(sh)->libraries;
	struct catalog_entry index, alias;
	for (const struct library *lib = first; lib != NULL; lib = lib->next) {
		if (!catalog_read(lib, &index) || index.kind != CATALOG_INDEX)
			continue;
		rdb_save_aux_bytes(&o->save, RDB_AUX_INDEX, index.text.ptr, index.text.len);
		for (const struct library *other = first; other != NULL; other = other->next) {
			if (catalog_read(other, &alias) && alias.kind == CATALOG_ALIAS &&
			    word_equals(alias.text, index.name))
				rdb_save_aux_bytes(&o->save, RDB_AUX_ALIAS, alias.name.ptr,
						   alias.name.len);
		}
		o->has_indexes = true;
		output_step(o);
	}
}

struct visit {
	struct output *output;
	const struct shard *sh;
};

static void write_key(void *arg, unsigned db, const struct entry *e)
{
	const struct visit *v = arg;
	rdb_save_key(&v->output->save, v->sh, db, e);
	v->output->keys++;
	output_step(v->output);
}

void output_keys(struct output *o, const struct shard *sh)
{
	copy_each_key(sh, write_key, &(struct visit){ o, sh });
}

void output_end(struct output *o)
{
	rdb_save_end(&o->save);
	write_out(o);
	buf_free(&o->save.out);
}
