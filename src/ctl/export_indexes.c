#include "export_indexes.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/rdb/indexes.h"
#include "bulkhead/search/schema/portable.h"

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
	const struct arg name = { (const uint8_t *)f->name.data, (uint32_t)f->name.len };
	const struct arg text = { (const uint8_t *)f->text.data, (uint32_t)f->text.len };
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

static size_t fill(void *file, void *to, size_t n)
{
	return fread(to, 1, n, file);
}

bool export_print_indexes(const char *path)
{
	FILE *file = fopen(path, "re");
	struct schema *index = NULL;
	struct input in;
	struct rdb_file f;

	if (file == NULL)
		return false;
	input_init(&in, fill, file);
	rdb_file_init(&f, &in);
	f.whole_max = f.value_max = SCHEMA_BYTES_MAX; /* the first item after them is not needed */
	bool is_good = rdb_file_open(&f);

	while (is_good && rdb_file_next(&f) == RDB_ITEM_AUX)
		is_good = print_field(&f, &index);
	is_good = is_good && !ferror(file) && fflush(stdout) == 0;
	schema_release(index);
	rdb_file_fini(&f);
	input_fini(&in);
	fclose(file);
	return is_good;
}
