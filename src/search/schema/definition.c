/* Every schema is built from its stored form, so a definition that FT.CREATE has accepted means the
 * same after a restart and on a replica. */
#include "bulkhead/base/mem.h"
#include "bulkhead/json/path.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/search/schema/expr.h"
#include "schema-local.h"

static bool check_size(size_t bytes, struct search_error *error)
{
	return bytes <= SCHEMA_BYTES_MAX ||
	       search_fail(error, "An index definition is limited to %d bytes", SCHEMA_BYTES_MAX);
}

static bool read_head(struct arg *rest, char type, uint32_t *ret)
{
	struct resp_head head;
	if (resp_read_head((const char *)rest->ptr, rest->len, &head) != RESP_READ_DONE ||
	    head.type != type || head.is_nil || (uint64_t)head.value + 2 > rest->len - head.bytes)
		return false;
	*rest = (struct arg){ rest->ptr + head.bytes, rest->len - (uint32_t)head.bytes };
	*ret = (uint32_t)head.value;
	return true;
}

static bool split_words(struct schema *s)
{
	struct arg rest = s->stored;
	if (!read_head(&rest, '*', &s->word_count))
		return false;
	struct arg *words = mem_calloc(s->word_count, sizeof(*words));
	s->words = words;
	for (uint32_t i = 0, len; i < s->word_count; i++) {
		if (!read_head(&rest, '$', &len))
			return false;
		words[i] = (struct arg){ rest.ptr, len };
		rest = (struct arg){ rest.ptr + len + 2, rest.len - len - 2 };
	}
	return rest.len == 0;
}

bool schema_check_path(struct arg text, struct search_error *error)
{
	struct buf nodes = { 0 }, literals = { 0 };
	struct json_path path = { .nodes = &nodes, .literals = &literals };
	bool is_valid =
		json_path_compile_for_search(&path, (struct json_bytes){ (const char *)text.ptr,
									 text.len });
	buf_free(&nodes);
	buf_free(&literals);
	return is_valid || search_fail(error, "Invalid JSONPath '%.*s' at offset %zu: %s",
				       WORD_PRINT(text), path.error_offset, path.error);
}

static void select_optional(struct schema *s, struct arg path)
{
	if (path.ptr)
		document_selection_add(&s->selection, path);
}

/* Selects a property of FILTER even if it names a field, since FT.ALTER can change that. */
static void select_property(struct schema *s, struct arg name)
{
	struct search_error error;
	if (!word_equals(name, word_of(KEY_PROPERTY)) &&
	    (!s->is_json || schema_check_path(name, &error)))
		document_selection_add(&s->selection, name);
}

static bool build_selection(struct schema *s, struct search_error *error)
{

	select_optional(s, s->language_field);
	select_optional(s, s->score_field);
	select_optional(s, s->payload_field);
	for (uint32_t i = 0; s->compiled_filter && i < expr_property_count(s->compiled_filter); i++)
		select_property(s, expr_property(s->compiled_filter, i));
	for (uint32_t i = 0; i < s->field_count; i++)
		s->fields[i].source = document_selection_add(&s->selection, s->fields[i].path);
	for (uint32_t i = 0; s->is_json && i < s->selection.count; i++)
		if (!schema_check_path(s->selection.names[i], error))
			return false;
	return true;
}

static bool build(struct schema *s, struct search_error *error)
{
	if (!split_words(s))
		return search_fail(error, "The stored index definition is corrupt");
	if (!schema_parse(s, &(struct arguments){ s->words, s->word_count, error }))
		return false;
	if (s->filter.ptr) {
		s->compiled_filter = expr_parse(s->filter, error);
		if (!s->compiled_filter)
			return false;
	}
	return build_selection(s, error);
}

struct schema *schema_load(struct arg stored, struct search_error *error)
{
	if (!check_size(stored.len, error))
		return NULL;
	struct schema *s = mem_calloc(1, sizeof(*s));
	s->references = 1;
	s->stored = (struct arg){ mem_memdup(stored.ptr, stored.len), stored.len };
	if (build(s, error))
		return s;
	schema_release(s);
	return NULL;
}

static bool prints_as(const struct schema *s, struct arg stored)
{
	struct buf text = { 0 };
	schema_print(s, &text);
	bool is_equal = word_equals(word_of_buf(&text), stored);
	buf_free(&text);
	return is_equal;
}

static struct schema *load_draft(const struct schema *draft, struct search_error *error)
{
	struct buf stored = { 0 };
	schema_print(draft, &stored);
	struct schema *s = schema_load(word_of_buf(&stored), error);
	buf_free(&stored);
	if (!s || prints_as(s, s->stored))
		return s;
	schema_release(s);
	search_fail(error, "The schema is ambiguous, because a field is named like a keyword");
	return NULL;
}

/* Completes a draft with a private copy of the arguments, and frees its fields. */
static struct schema *complete(struct schema *draft,
			       bool (*parse)(struct schema *, struct arguments *),
			       struct arguments args)
{
	size_t bytes = 0;
	for (uint32_t i = 0; i < args.left; i++)
		bytes += (size_t)args.next[i].len + 1;
	struct schema *s = NULL;
	if (check_size(bytes, args.error)) {
		struct arg *copy = words_copy(args.next, args.left);
		args.next = copy;
		if (parse(draft, &args))
			s = load_draft(draft, args.error);
		mem_free(copy);
	}
	mem_free(draft->fields);
	return s;
}

struct schema *schema_create(const struct arg *args, uint32_t count, struct search_error *error)
{
	return complete(&(struct schema){ 0 }, schema_parse,
			(struct arguments){ args, count, error });
}

/* Returns a draft with the same definition, which points into `s`. */
static struct schema draft_of(const struct schema *s)
{
	struct schema draft = { 0 };
	struct search_error error;
	schema_parse(&draft, &(struct arguments){ s->words, s->word_count, &error });
	draft.options &= ~(uint32_t)SCHEMA_SKIPINITIALSCAN;
	return draft;
}

static bool parse_alter(struct schema *s, struct arguments *a)
{
	struct arg name_or_alias;
	if (!arguments_word(a, "the index name", &name_or_alias))
		return false;
	if (arguments_accept(a, "SKIPINITIALSCAN"))
		s->options |= SCHEMA_SKIPINITIALSCAN;
	if (!arguments_accept(a, "SCHEMA"))
		return search_fail(a->error, "ALTER must be followed by SCHEMA");
	if (!arguments_accept(a, "ADD"))
		return search_fail(a->error, "Unknown action passed to ALTER SCHEMA");
	return a->left > 0 ? schema_parse_fields(s, a)
			   : search_fail(a->error, "No fields provided");
}

struct schema *schema_alter(const struct schema *old, const struct arg *args, uint32_t count,
			    struct search_error *error)
{
	struct schema draft = draft_of(old);
	return complete(&draft, parse_alter, (struct arguments){ args, count, error });
}

/* Returns the end of the stored form, from the path of this field on. */
static struct arg stored_from(const struct schema *s, uint32_t field)
{
	const uint8_t *path = s->fields[field].path.ptr;
	return (struct arg){ path, (uint32_t)(s->stored.ptr + s->stored.len - path) };
}

bool schema_is_altered_by(const struct schema *s, const struct arg *args, uint32_t count)
{
	struct search_error error;
	struct schema draft = draft_of(s);
	draft.field_count = draft.text_field_count = 0;
	struct schema *added =
		complete(&draft, parse_alter, (struct arguments){ args, count, &error });
	const bool is_equal = added && added->field_count < s->field_count &&
			      word_equals(stored_from(added, 0),
					  stored_from(s, s->field_count - added->field_count));
	schema_release(added);
	return is_equal;
}

static struct schema *add_missing_fields(const struct schema *s, const struct schema *other)
{
	struct search_error error;
	struct schema draft = draft_of(s);
	draft.fields = mem_realloc(draft.fields,
				   (s->field_count + other->field_count) * sizeof(*draft.fields));
	for (uint32_t i = 0; i < other->field_count; i++) {
		if (schema_find(s, other->fields[i].name) == NULL)
			draft.fields[draft.field_count++] = other->fields[i];
	}
	struct schema *all = draft.field_count > s->field_count ? load_draft(&draft, &error) : NULL;
	mem_free(draft.fields);
	return all;
}

bool schema_unite(struct arg stored, struct arg other, struct buf *out)
{
	struct search_error error;
	struct schema *a = schema_load(stored, &error), *b = schema_load(other, &error);
	struct schema *all = a && b ? add_missing_fields(a, b) : NULL;
	const bool has_grown = all != NULL;
	if (has_grown)
		buf_append(out, all->stored.ptr, all->stored.len);
	schema_release(all);
	schema_release(a);
	schema_release(b);
	return has_grown;
}

bool schema_extends(const struct schema *s, const struct schema *old)
{
	if (s == old)
		return true;
	if (s->field_count < old->field_count)
		return false;
	struct schema draft = draft_of(s);
	draft.field_count = old->field_count;
	draft.options |= old->options & SCHEMA_SKIPINITIALSCAN;
	bool is_equal = prints_as(&draft, old->stored);
	mem_free(draft.fields);
	return is_equal;
}

struct schema *schema_retain(struct schema *s)
{
	s->references++;
	return s;
}

void schema_release(struct schema *s)
{
	if (!s || --s->references > 0)
		return;
	expr_destroy(s->compiled_filter);
	document_selection_fini(&s->selection);
	mem_free(s->fields);
	mem_free((void *)s->words);
	mem_free((void *)s->stored.ptr);
	mem_free(s);
}

bool schema_covers(const struct schema *s, struct arg key)
{
	for (uint32_t i = 0; i < s->prefix_count; i++)
		if (word_starts_with(key, s->prefixes[i]))
			return true;
	return false;
}

const struct schema_field *schema_find(const struct schema *s, struct arg name)
{
	for (uint32_t i = 0; i < s->field_count; i++)
		if (word_equals(s->fields[i].name, name))
			return &s->fields[i];
	return NULL;
}
