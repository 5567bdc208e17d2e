#include "types/filter/command/filter_command.h"

#include <ctype.h>

#include "bulkhead/store/replicated.h"

enum { CHUNK_BYTES_MAX = 16 << 20 };

bool filter_require_arity(struct exec *x, bool condition)
{
	return condition || refuse_arity(x);
}

uint32_t filter_find_option(const struct exec *x, uint32_t first, const char *word)
{
	for (uint32_t i = first; i < x->argc; i++) {
		if (exec_arg_is(&x->argv[i], word))
			return i;
	}
	return 0;
}

int filter_letter(const struct exec *x, uint32_t i, uint32_t position)
{
	return position < x->argv[i].len ? tolower(x->argv[i].ptr[position]) : 0;
}

bool filter_parse_fraction(struct exec *x, uint32_t i, const char *error, double *ret)
{
	return exec_double(x, i, error, ret) && filter_require(x, *ret > 0 && *ret < 1, error);
}

/* ---- keys ---- */

const struct filter *filter_lookup(struct exec *x, uint32_t i, enum value_type type,
				   const char *absent)
{
	struct key k;
	exec_key(x, i, &k);
	const struct entry *e = exec_lookup(x, &k);
	if (x->is_aborted || !filter_require(x, e != NULL, absent) || !exec_is_type(x, e, type))
		return NULL;
	return filter_of(e);
}

const struct filter *filter_lookup_quietly(struct exec *x, enum value_type type)
{
	struct key k;
	exec_key(x, 1, &k);
	const struct entry *e = exec_lookup(x, &k);
	return e != NULL && entry_type(e) == type ? filter_of(e) : NULL;
}

const struct entry *filter_open_any(struct exec *x, struct filter_change *c)
{
	exec_key(x, 1, &c->key);
	filter_begin(&c->ed, x->sh, x->db, &c->key, exec_lookup_write(x, &c->key));
	c->ed.cause = (struct filter_cause){ x->cmd->id,  x->cmd->name, x->argv + 2,
					     x->argc - 2, false,        { 0 } };
	return c->ed.entry;
}

bool filter_open(struct exec *x, enum value_type type, const char *absent, struct filter_change *c)
{
	const struct entry *e = filter_open_any(x, c);
	return filter_require(x, e != NULL || absent == NULL, absent) && exec_is_type(x, e, type);
}

void filter_close(struct exec *x, struct filter_change *c)
{
	if (filter_end(&c->ed))
		exec_notify(x, &c->key, NOTIFY_MODULE, x->cmd->name);
	else if (c->ed.entry != NULL && !x->no_touch)
		mut_note_read(x->sh, x->db, &c->key, c->ed.entry);
}

void filter_reply_field(struct exec *x, const char *name, uint64_t number)
{
	resp_write_simple(x->reply, name);
	resp_write_int(x->reply, (int64_t)number);
}

/* ---- chunks ---- */

void filter_reply_header(struct exec *x, struct buf *header)
{
	resp_write_array_head(x->reply, 2);
	resp_write_int(x->reply, 1);
	resp_write_bulk(x->reply, header->data, header->len);
	buf_free(header);
}

/* Moves to the table that has the offset. Returns the bytes left in it; 0 if there is none. */
static uint64_t seek(const struct filter *f, uint64_t *table, uint64_t *offset)
{
	for (; *table < f->count; ++*table) {
		if (*offset < filter_table_bytes(f, *table))
			return filter_table_bytes(f, *table) - *offset;
		*offset -= filter_table_bytes(f, *table);
	}
	return 0;
}

bool filter_reply_chunk(struct exec *x, const struct filter *f, uint64_t first, int64_t cursor)
{
	uint64_t table = first, offset = (uint64_t)cursor - 1, len = seek(f, &table, &offset);
	if (len == 0)
		return false;
	len = len < CHUNK_BYTES_MAX ? len : CHUNK_BYTES_MAX;
	len = len < exec_string_max(x) ? len : exec_string_max(x); /* so that it can be loaded */
	if (exec_may_reply(x, len)) {
		resp_write_array_head(x->reply, 2);
		resp_write_int(x->reply, cursor + (int64_t)len);
		resp_write_bulk_head(x->reply, len);
		filter_append(f, table, offset, len, x->reply);
		buf_append(x->reply, "\r\n", 2);
	}
	return true;
}

enum filter_load filter_load_chunk(struct filter_editor *ed, uint64_t first, int64_t cursor,
				   const struct arg *chunk)
{
	if (cursor <= 0 || cursor < chunk->len)
		return FILTER_BEFORE_START;
	uint64_t table = first, offset = (uint64_t)cursor - chunk->len - 1;
	const uint64_t room = seek(ed->value, &table, &offset);
	if (room == 0)
		return FILTER_AFTER_END;
	if (chunk->len > room)
		return FILTER_TOO_LONG;
	/* Between members, the bits of a Bloom filter can only be set. */
	const enum filter_edit_kind kind =
		replicated_records_merges(ed->sh) ? FILTER_COMBINE : FILTER_PUT;
	for (uint64_t at = 0, n; at < chunk->len; at += n) {
		n = chunk->len - at < FILTER_PAGE_BYTES ? chunk->len - at : FILTER_PAGE_BYTES;
		filter_edit(ed,
			    &(struct filter_edit){ kind, table, offset + at, chunk->ptr + at, n });
	}
	return FILTER_LOADED;
}
