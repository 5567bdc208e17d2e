#include "ctl-local.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/rdb/file.h"
#include "bulkhead/rdb/indexes.h"
#include "bulkhead/search/schema/portable.h"

struct reader {
	FILE *file;
	struct input in;
	struct rdb_file rdb;
};

static size_t fill(void *file, void *to, size_t n)
{
	return fread(to, 1, n, file);
}

/* A longer value than `value_max` is not held in memory. Returns false with errno on failure. */
static bool reader_open(struct reader *r, const char *path, uint64_t value_max)
{
	r->file = fopen(path, "re");
	if (r->file == NULL)
		return false;
	input_init(&r->in, fill, r->file);
	rdb_file_init(&r->rdb, &r->in);
	r->rdb.whole_max = r->rdb.value_max = value_max;
	return true;
}

static void reader_close(struct reader *r)
{
	rdb_file_fini(&r->rdb);
	input_fini(&r->in);
	fclose(r->file);
}

/* ---- search indexes ---- */

static bool has_index(const struct export_head *head)
{
	static const char field[] = "\xfa\x0e" RDB_AUX_INDEX; /* the opcode and the name's length */
	_Static_assert(sizeof(RDB_AUX_INDEX) - 1 == 0x0e, "the name's length");

	return memmem(head->bytes, head->len, field, sizeof(field) - 1) != NULL;
}

void export_warn_of_indexes(struct export_head *head, const char *bytes, size_t len)
{
	const size_t taken = MIN(len, sizeof(head->bytes) - head->len);

	if (taken == 0 || has_index(head))
		return;
	memcpy(head->bytes + head->len, bytes, taken);
	head->len += taken;
	if (has_index(head))
		fputs("bulkheadctl export: warning: " RDB_INDEXES_WARNING "\n", stderr);
}

static bool needs_escape(uint8_t c)
{
	return !isprint(c) || c == '"' || c == '\\';
}

static void print_word(struct arg word)
{
	bool is_quoted = word.len == 0;

	for (uint32_t i = 0; i < word.len; i++)
		is_quoted |= needs_escape(word.ptr[i]) || word.ptr[i] == ' ' || word.ptr[i] == '\'';
	fputs(is_quoted ? " \"" : " ", stdout);
	for (uint32_t i = 0; i < word.len; i++) {
		const uint8_t c = word.ptr[i];

		printf(!isprint(c) ? "\\x%02x" : needs_escape(c) ? "\\%c" : "%c", c);
	}
	fputs(is_quoted ? "\"" : "", stdout);
}

static void print_command(const char *name, const struct arg *args, uint32_t count)
{
	fputs(name, stdout);
	for (uint32_t i = 0; i < count; i++)
		print_word(args[i]);
	putchar('\n');
}

static bool print_field(const struct rdb_file *f, struct schema **index)
{
	const struct arg name = word_of_buf(&f->name), text = word_of_buf(&f->text);
	struct search_error error;

	if (word_equals(name, word_of(RDB_AUX_INDEX))) {
		schema_release(*index);
		if ((*index = schema_load_portable(text, &error)) == NULL)
			return false;
		print_command("FT.CREATE", (*index)->words, (*index)->word_count);
	} else if (word_equals(name, word_of(RDB_AUX_ALIAS)) && *index != NULL) {
		print_command("FT.ALIASADD", (struct arg[]){ text, (*index)->name }, 2);
	}
	return true;
}

bool export_print_indexes(const char *path)
{
	struct schema *index = NULL;
	struct reader r;

	if (!reader_open(&r, path, SCHEMA_BYTES_MAX)) /* the first item after them is not needed */
		return false;
	bool is_good = rdb_file_open(&r.rdb);

	while (is_good && rdb_file_next(&r.rdb) == RDB_ITEM_AUX)
		is_good = print_field(&r.rdb, &index);
	is_good = is_good && !ferror(r.file) && fflush(stdout) == 0;
	schema_release(index);
	reader_close(&r);
	return is_good;
}

/* ---- the file that an export would replace ---- */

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
	enum { VALUE_BYTES_MAX = 1 << 20 };
	struct reader r;

	if (!reader_open(&r, path, VALUE_BYTES_MAX))
		return errno == ENOENT || errno == ENOTDIR ? EXPORT_CONTENT_NONE
							   : EXPORT_CONTENT_FOREIGN;
	const enum export_content content = inspect(&r.rdb);

	reader_close(&r);
	return content;
}
