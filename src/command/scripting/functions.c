/* Libraries of functions of one shard: what needs no Lua. All shards have the same ones, so the
 * first shard answers for all. */
#include <string.h>

#include "bulkhead/base/bytes.h"
#include "bulkhead/command/script_flags.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/replicated.h"
#include "exec/exec-local.h"
#include "exec/exec.h"
#include "scripting/scripting.h"
#include "util/util.h"

enum { DUMP_LIBRARY = 0xf5, FOOTER_VERSION_BYTES = 2, FOOTER_BYTES = 10 };

static void remove_library(struct shard *sh, const struct library *lib)
{
	library_versions_note_removal(sh, lib);
	libraries_remove(sh, lib);
}

void libraries_remove_all(struct shard *sh, bool of_search)
{
	const uint64_t before = scripts_of(sh)->library_count;
	for (const struct library *lib = scripts_of(sh)->libraries, *next; lib; lib = next) {
		next = lib->next;
		if (library_is_of_search(lib) == of_search)
			remove_library(sh, lib);
	}
	library_versions_note_flush(sh, of_search, scripts_of(sh)->library_count != before);
}

void run_shard_search_remove(struct exec *x)
{
	const struct library *lib = libraries_find(x->sh, x->argv[1].ptr, x->argv[1].len);
	if (lib)
		remove_library(x->sh, lib);
	resp_write_ok(x->reply);
}

void run_ft__list(struct exec *x)
{
	const size_t begin = x->reply->len;
	struct catalog_entry entry;
	uint64_t count = 0;
	if (!scripts_are_complete(x))
		return;
	for (const struct library *lib = scripts_of(x->sh)->libraries; lib; lib = lib->next) {
		if (!catalog_read(lib, &entry) || entry.kind != CATALOG_INDEX)
			continue;
		resp_write_bulk(x->reply, entry.name.ptr, entry.name.len);
		count++;
	}
	resp_insert_head(x->reply, begin, x->resp, '~', count);
}

void run_ft_aliaslist(struct exec *x)
{
	const size_t begin = x->reply->len;
	const struct arg index = x->argv[1];
	struct catalog_entry entry;
	uint64_t count = 0;
	if (!scripts_are_complete(x))
		return;
	if (!catalog_find(x->sh, CATALOG_INDEX, index, &entry)) {
		exec_error(x, "Unknown index name");
		return;
	}
	for (const struct library *lib = scripts_of(x->sh)->libraries; lib; lib = lib->next) {
		if (!catalog_read(lib, &entry) || entry.kind != CATALOG_ALIAS ||
		    entry.text.len != index.len ||
		    memcmp(entry.text.ptr, index.ptr, index.len) != 0)
			continue;
		resp_write_bulk(x->reply, entry.name.ptr, entry.name.len);
		count++;
	}
	resp_insert_head(x->reply, begin, x->resp, '~', count);
}

void run_function_delete(struct exec *x)
{
	if (memchr(x->argv[2].ptr, ':', x->argv[2].len) != NULL) { /* no function library */
		exec_error(x, "ERR Library not found");
		return;
	}
	const struct library *lib = libraries_find(x->sh, x->argv[2].ptr, x->argv[2].len);
	if (!lib && x->sh->page->scripts_lost) {
		resp_write_ok(x->reply); /* the others know whether it was there */
		return;
	}
	/* A client that deletes it on every node may find that its first request has arrived. */
	if (!lib && (!replicated_merges_libraries(x->sh) ||
		     !library_version_find(x->sh, x->argv[2].ptr, x->argv[2].len))) {
		exec_error(x, "ERR Library not found");
		return;
	}
	if (lib)
		remove_library(x->sh, lib);
	resp_write_ok(x->reply);
}

void run_function_flush(struct exec *x)
{
	if (x->argc > 3) {
		exec_error(x, "ERR unknown subcommand or wrong number of arguments for 'flush'. "
			      "Try FUNCTION HELP.");
		return;
	}
	if (!script_flush_mode_is_valid(x, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option"))
		return;
	libraries_remove_all(x->sh, false);
	resp_write_ok(x->reply);
}

/* ---- shard_function_put ---- */

/* Another shard or a proxy has made it. */
static bool is_library(const struct library_head *h, const struct arg *data)
{
	uint64_t at = (uint64_t)h->name_len + h->code_len;
	struct library_function f;
	for (uint32_t i = 0; i < h->functions; i++) {
		if (at > data->len || data->len - at < sizeof(f))
			return false;
		memcpy(&f, data->ptr + at, sizeof(f));
		at += sizeof(f) + (uint64_t)f.name_len + f.text_len;
	}
	return at == data->len && h->functions <= FUNCTIONS_MAX;
}

/* In strong mode all libraries travel with a cut, as one value. */
static bool fits_set(const struct shard *sh, const struct arg *data, uint32_t name_len)
{
	const struct library *old = libraries_find(sh, data->ptr, name_len);
	uint64_t bytes = data->len;
	for (const struct library *lib = scripts_of(sh)->libraries; lib != NULL; lib = lib->next)
		bytes += lib != old ? lib->data_len : 0;
	return bytes <= LIBRARY_SET_BYTES_MAX;
}

/* Gives the definition a version also on a member without peers, and puts later writes after the
 * stamps of SKIPINITIALSCAN. */
static void prepare_for_index(struct shard *sh, const struct catalog_entry *entry)
{
	if (replicated_membership(sh) != 0)
		replicated_begin_version_3(sh);
	tx_stamp_seen(sh, catalog_skip_stamp(entry));
}

void run_shard_function_put(struct exec *x)
{
	const struct arg *data = &x->argv[2];
	struct library_head h;
	if (x->argv[1].len != sizeof(h)) {
		x->is_foreign = true; /* of a proxy that breaks the rules */
		return;
	}
	memcpy(&h, x->argv[1].ptr, sizeof(h));
	if (!is_library(&h, data)) {
		x->is_foreign = true;
		return;
	}
	if (replicated_membership(x->sh) != 0 &&
	    (uint64_t)h.name_len + data->len > LIBRARY_REPLICATED_BYTES_MAX) {
		exec_errorf(
			x, "ERR a replicated library can have at most %d MiB with its descriptions",
			LIBRARY_REPLICATED_BYTES_MAX >> 20);
		return;
	}
	if (x->sh->recording.is_strong && !fits_set(x->sh, data, h.name_len)) {
		exec_errorf(x,
			    "ERR with consistency = strong all libraries together can have at "
			    "most %d MiB",
			    LIBRARY_SET_BYTES_MAX >> 20);
		return;
	}
	if (!exec_may_store(x, data->len, 1))
		return;
	struct catalog_entry entry, old;
	bool is_altered = false;
	if (catalog_decode((struct arg){ data->ptr, h.name_len },
			   (struct arg){ data->ptr + h.name_len, h.code_len }, &entry)) {
		prepare_for_index(x->sh, &entry);
		is_altered = catalog_find(x->sh, entry.kind, entry.name, &old) != NULL &&
			     catalog_is_same_index(&entry, &old);
	}
	libraries_put(x->sh, h.name_len, h.code_len, h.functions, data->ptr, data->len);
	library_versions_note_put(x->sh, libraries_find(x->sh, data->ptr, h.name_len), is_altered);
	resp_write_ok(x->reply);
}

/* ---- LIST ---- */

struct list_options {
	const struct arg *pattern;
	bool with_code;
};

static bool read_list_options(struct exec *x, struct list_options *o)
{
	for (uint32_t i = 2; i < x->argc; i++) {
		const struct arg *a = &x->argv[i];
		if (!o->with_code && exec_arg_is(a, "withcode")) {
			o->with_code = true;
		} else if (!o->pattern && exec_arg_is(a, "libraryname")) {
			if (++i == x->argc) {
				exec_error(x, "ERR library name argument was not given");
				return false;
			}
			o->pattern = &x->argv[i];
		} else {
			exec_errorf(x, "ERR Unknown argument %.*s",
				    a->len < 128 ? (int)a->len : 128, (const char *)a->ptr);
			return false;
		}
	}
	return true;
}

static void write_function(struct exec *x, const struct library_function *f, const uint8_t *name,
			   const uint8_t *text)
{
	struct buf *b = x->reply;
	resp_write_map_head(b, x->resp, 3);
	resp_write_bulk_str(b, "name");
	resp_write_bulk(b, name, f->name_len);
	resp_write_bulk_str(b, "description");
	if (f->has_text)
		resp_write_bulk(b, text, f->text_len);
	else
		resp_write_nil(b, x->resp);
	resp_write_bulk_str(b, "flags");
	resp_write_set_head(b, x->resp, (size_t)__builtin_popcount(f->flags));
	for (unsigned i = 0; i < SCRIPT_FLAG_COUNT; i++) {
		if (f->flags >> i & 1)
			resp_write_simple(b, script_flag_word(i));
	}
}

static void write_library(struct exec *x, const struct library *lib, bool with_code)
{
	struct library_function f;
	const uint8_t *name, *text;
	uint64_t at = 0;
	struct buf *b = x->reply;
	resp_write_map_head(b, x->resp, with_code ? 4 : 3);
	resp_write_bulk_str(b, "library_name");
	resp_write_bulk(b, library_name(lib), lib->name_len);
	resp_write_bulk_str(b, "engine");
	resp_write_bulk_str(b, "LUA");
	resp_write_bulk_str(b, "functions");
	resp_write_array_head(b, lib->functions);
	while (library_next(lib, &at, &f, &name, &text))
		write_function(x, &f, name, text);
	if (!with_code)
		return;
	resp_write_bulk_str(b, "library_code");
	resp_write_bulk(b, library_code(lib), lib->code_len);
}

void run_function_list(struct exec *x)
{
	struct list_options o = { .pattern = NULL };
	uint64_t found = 0;
	if (!read_list_options(x, &o) || !scripts_are_complete(x))
		return;
	if (!exec_may_reply(x, scripts_of(x->sh)->library_bytes))
		return;
	struct glob pattern = { 0 };
	if (o.pattern && !pattern_read(x, o.pattern, true, &pattern))
		return;
	size_t begin = x->reply->len;
	for (const struct library *lib = scripts_of(x->sh)->libraries; lib; lib = lib->next) {
		if (library_is_of_search(lib) ||
		    (o.pattern && !glob_matches(&pattern, library_name(lib), lib->name_len)))
			continue;
		write_library(x, lib, o.with_code);
		found++;
	}
	glob_fini(&pattern);
	resp_insert_head(x->reply, begin, x->resp, '*', found);
}

/* ---- DUMP ---- */

void run_function_dump(struct exec *x)
{
	struct buf payload = { 0 };
	if (!scripts_are_complete(x) || !exec_may_reply(x, 2 * scripts_of(x->sh)->library_bytes))
		return;
	for (const struct library *lib = scripts_of(x->sh)->libraries; lib; lib = lib->next) {
		if (library_is_of_search(lib))
			continue;
		put_le(&payload, DUMP_LIBRARY, 1);
		rdb_text_write(&payload, library_code(lib), lib->code_len);
	}
	put_le(&payload, RDB_VERSION_WRITTEN, FOOTER_VERSION_BYTES);
	put_le(&payload, crc64_jones(0, payload.data, payload.len), sizeof(uint64_t));
	resp_write_bulk(x->reply, payload.data, payload.len);
	buf_free(&payload);
}

bool library_dump_is_valid(const struct arg *payload, const uint8_t **ret_end)
{
	if (payload->len < FOOTER_BYTES)
		return false;
	const uint8_t *foot = payload->ptr + payload->len - FOOTER_BYTES;
	const uint64_t crc = get_le(foot + FOOTER_VERSION_BYTES, sizeof(crc));
	*ret_end = foot;
	return rdb_version_is_known(get_le(foot, FOOTER_VERSION_BYTES)) &&
	       crc == crc64_jones(0, payload->ptr, payload->len - sizeof(crc));
}

int library_dump_next(const uint8_t **at, const uint8_t *end, struct buf *code)
{
	if (*at == end)
		return 0;
	if (*(*at)++ != DUMP_LIBRARY)
		return -1;
	return rdb_text_read(at, end, SCRIPT_BYTES_MAX, code) ? 1 : -1;
}
