/* Writes to an index. Each replaces the record of one key, and updates the fields whose items
 * differ between the two records. All new values are checked first, so a document is indexed whole
 * or not at all. */
#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/search/vector/index.h"
#include "index/index.h"
#include "text/text.h"

/* The working memory for a larger document is freed after the write. */
enum { KEPT_BYTES_MAX = 64 << 10 };

struct value_offset {
	size_t strings, numbers;
};

/* The key before or after the write. */
struct version {
	const struct record *record;  /* NULL if it is not indexed */
	struct arg *parts;            /* of the record's document, by source */
	struct schema_values values;  /* of the changed fields */
	struct value_offset *offsets; /* where each field's values begin, and where the last end */
	struct buf texts;             /* struct text_value */
};

struct update {
	struct version before, after;
	struct arg *given; /* by source: the parts of the caller's document */
	bool *is_digested; /* by source: only VECTOR fields read it */
	bool *is_changed;  /* by field */
	bool is_text_changed;
	bool is_trying, is_reverting;
	struct buf document;
	struct sort_value sort_value;
};

static void version_init(struct version *v, const struct schema *s)
{
	v->parts = mem_calloc(s->selection.count, sizeof(*v->parts));
	v->offsets = mem_calloc(s->field_count + 1, sizeof(*v->offsets));
}

struct update *update_create(const struct schema *s)
{
	struct update *u = mem_calloc(1, sizeof(*u));
	version_init(&u->before, s);
	version_init(&u->after, s);
	u->given = mem_calloc(s->selection.count, sizeof(*u->given));
	u->is_digested = mem_calloc(s->selection.count, sizeof(*u->is_digested));
	u->is_changed = mem_calloc(s->field_count, sizeof(*u->is_changed));
	for (uint32_t i = 0; i < s->field_count; i++)
		u->is_digested[s->fields[i].source] = true;
	for (uint32_t i = 0; i < s->field_count; i++)
		u->is_digested[s->fields[i].source] &= s->fields[i].type == SCHEMA_VECTOR;
	return u;
}

static void free_buffers(struct update *u)
{
	schema_values_fini(&u->before.values);
	schema_values_fini(&u->after.values);
	buf_free(&u->before.texts);
	buf_free(&u->after.texts);
	buf_free(&u->document);
	sort_value_fini(&u->sort_value);
}

void update_destroy(struct update *u)
{
	free_buffers(u);
	mem_free(u->before.parts);
	mem_free(u->before.offsets);
	mem_free(u->after.parts);
	mem_free(u->after.offsets);
	mem_free(u->given);
	mem_free(u->is_digested);
	mem_free(u->is_changed);
	mem_free(u);
}

static bool has_field(const struct version *v, const struct schema_field *f)
{
	return v->record && f->number < v->record->field_count;
}

static void version_open(struct version *v, const struct schema *s, const struct record *record)
{
	v->record = record && record->state == RECORD_INDEXED ? record : NULL;
	if (v->record)
		schema_split(s, record->document, v->parts);
}

static void find_changes(struct update *u, const struct schema *s, const struct record *old,
			 const struct record *record)
{
	version_open(&u->before, s, old);
	version_open(&u->after, s, record);
	u->is_text_changed = old && record && old->language != record->language;
	for (uint32_t i = 0; i < s->field_count; i++) {
		const struct schema_field *f = &s->fields[i];
		u->is_changed[i] =
			!has_field(&u->before, f) || !has_field(&u->after, f) ||
			!word_equals(u->before.parts[f->source], u->after.parts[f->source]);
		u->is_text_changed |= u->is_changed[i] && schema_has_words(f);
	}
	/* The text index takes all TEXT fields of a document together. */
	for (uint32_t i = 0; u->is_text_changed && i < s->field_count; i++)
		u->is_changed[i] |= schema_has_words(&s->fields[i]);
}

/* Decodes the changed fields. Returns the first that does not fit, or NULL. */
static const struct schema_field *decode(struct update *u, struct version *v,
					 const struct schema *s, struct search_error *error)
{
	bool is_new = v == &u->after && !u->is_reverting;
	const struct arg *parts = is_new ? u->given : v->parts;
	schema_values_clear(&v->values);
	buf_clear(&v->texts);
	for (uint32_t i = 0; i < s->field_count; i++) {
		const struct schema_field *f = &s->fields[i];
		if (u->is_changed[i] && has_field(v, f) && (is_new || f->type != SCHEMA_VECTOR) &&
		    !schema_values_read(&v->values, s, f, parts[f->source], error))
			return f;
		struct value_offset *end = &v->offsets[i + 1];
		const struct arg *strings = schema_strings(&v->values, &end->strings);
		schema_numbers(&v->values, &end->numbers);
		for (size_t k = v->offsets[i].strings; schema_has_words(f) && k < end->strings;
		     k++) {
			struct text_value text = { strings[k], f->text_number };
			buf_append(&v->texts, &text, sizeof(text));
		}
	}
	return NULL;
}

static const struct field_values *values_of(const struct version *v, const struct schema_field *f,
					    struct field_values *ret)
{
	if (!has_field(v, f))
		return NULL;
	struct value_offset start = v->offsets[f->number], end = v->offsets[f->number + 1];
	size_t total;
	*ret = (struct field_values){ .string_count = end.strings - start.strings,
				      .number_count = end.numbers - start.numbers,
				      .is_missing = v->parts[f->source].len == 0 };
	if (ret->string_count > 0)
		ret->strings = schema_strings(&v->values, &total) + start.strings;
	if (ret->number_count > 0)
		ret->numbers = schema_numbers(&v->values, &total) + start.numbers;
	return ret;
}

static const struct text_document *text_of(const struct version *v, struct text_document *ret)
{
	if (!v->record || v->texts.len == 0)
		return NULL;
	*ret = (struct text_document){ .values = (const void *)v->texts.data,
				       .count = (uint32_t)(v->texts.len / sizeof(*ret->values)),
				       .language = v->record->language };
	return ret;
}

static void apply(struct search_index *index, uint32_t doc)
{
	struct update *u = index->update;
	for (uint32_t i = 0; i < index->schema->field_count; i++) {
		if (!u->is_changed[i])
			continue;
		const struct schema_field *f = &index->schema->fields[i];
		struct field_index *x = &index->fields[i];
		struct field_values before, after;
		field_update(x, f, doc, values_of(&u->before, f, &before),
			     values_of(&u->after, f, &after));
		if (x->sort_ranks && u->after.record) {
			sort_value_read(&u->sort_value, index->schema, f, u->after.record);
			x->sort_ranks[doc] = u->sort_value.rank;
		}
	}
	struct text_document before, after;
	if (u->is_text_changed)
		text_index_update(index->text, doc, text_of(&u->before, &before),
				  text_of(&u->after, &after));
}

static bool is_new_failure(const struct record *old, const struct record *record)
{
	return !old || old->state != RECORD_UNFIT || !word_equals(old->document, record->document);
}

/* Replaces the record of a document, or removes it if `record` is NULL. */
static void replace(struct search_index *index, uint32_t doc, struct record *record)
{
	struct update *u = index->update;
	const struct record *old = index->table.rows[doc].record;
	struct search_error error;
	find_changes(u, index->schema, old, record);
	const struct schema_field *unfit = decode(u, &u->after, index->schema, &error);
	if (record && unfit) {
		if (!u->is_trying && is_new_failure(old, record)) {
			failures_add(&index->failures, record->key.name, error.text);
			failures_add(&index->fields[unfit->number].failures, record->key.name,
				     error.text);
		}
		record->state = RECORD_UNFIT;
		find_changes(u, index->schema, old, record);
	}
	unfit = decode(u, &u->before, index->schema, &error);
	BH_ASSERT(!unfit);
	apply(index, doc);
	if (old && old->document.len > KEPT_BYTES_MAX)
		free_buffers(u);
	table_set(&index->table, doc, record);
	index_resize_ranks(index);
}

static uint32_t find_or_add(struct search_index *index, struct arg key)
{
	uint32_t doc = table_find(&index->table, key);
	if (!doc) {
		doc = table_add(&index->table, key);
		index_resize_ranks(index);
	}
	return doc;
}

static struct record *record_create(struct search_index *index, const struct search_key *key,
				    struct arg document, enum record_state state)
{
	index->used_mark = index->mark;
	struct record *r = mem_alloc(sizeof(*r) + key->name.len + document.len);
	*r = (struct record){
		.key = { { r->bytes, key->name.len }, key->deadline_ms },
		.document = { r->bytes + key->name.len, document.len },
		.score = index->schema->score,
		.due_ms = key->deadline_ms,
		.mark = index->mark,
		.references = 1,
		.field_count = (uint16_t)index->schema->field_count,
		.state = (uint8_t)state,
	};
	if (key->name.len > 0)
		memcpy(r->bytes, key->name.ptr, key->name.len);
	memcpy(r->bytes + key->name.len, document.ptr, document.len);
	return r;
}

/* Returns the given parts in the order of the selection. */
static struct arg join_parts(struct update *u, const struct schema *s, bool keeps_vectors)
{
	buf_clear(&u->document);
	for (uint32_t i = 0; i < s->selection.count; i++) {
		struct arg part = u->given[i];
		if (part.len == 0 || !u->is_digested[i] || keeps_vectors) {
			buf_append(&u->document, part.ptr, part.len);
			continue;
		}
		uint64_t digest = hash_xxh3(part.ptr, part.len);
		document_append_head(&u->document, s->selection.names[i], sizeof(digest), 0);
		buf_append(&u->document, &digest, sizeof(digest));
	}
	return word_of_buf(&u->document);
}

/* Reads LANGUAGE_FIELD and SCORE_FIELD. As in Redis, an invalid value selects the default. */
static void read_attributes(struct record *r, const struct schema *s, struct arg document)
{
	struct arg value;
	if (s->language_field.ptr && document_find(document, s->language_field, &value)) {
		if (s->is_json && value.len >= 2)
			value = (struct arg){ value.ptr + 1, value.len - 2 };
		r->language = schema_language(value);
	}
	if (s->score_field.ptr && document_find(document, s->score_field, &value))
		num_parse_double((const char *)value.ptr, value.len, &r->score);
}

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms)
{
	return a_ms && (!b_ms || a_ms < b_ms) ? a_ms : b_ms;
}

static uint64_t first_field_deadline_ms(struct arg document)
{
	uint64_t first_ms = 0;
	for (struct document_item item; document_next(&document, &item);)
		first_ms = earlier(first_ms, item.deadline_ms);
	return first_ms;
}

static void remove_key(struct search_index *index, struct arg key)
{
	uint32_t doc = table_find(&index->table, key);
	if (doc)
		replace(index, doc, NULL);
}

static void forget_expired(struct search_index *index, struct arg key)
{
	uint32_t doc = index->expired.last_id > 0 ? table_find(&index->expired, key) : 0;
	if (doc)
		table_set(&index->expired, doc, NULL);
}

static void put(struct search_index *index, const struct search_key *key, struct arg document,
		uint64_t mark)
{
	const struct schema *s = index->schema;
	uint64_t field_deadline_ms = first_field_deadline_ms(document);
	bool passes = schema_admits(s, key->name, document);
	if (!passes && !field_deadline_ms) {
		remove_key(index, key->name);
		return;
	}
	schema_split(s, document, index->update->given);
	/* When a field expires, the rest of the record is put again, so it must be complete. */
	struct arg kept = join_parts(index->update, s, field_deadline_ms != 0);
	struct record *r =
		record_create(index, key, kept, passes ? RECORD_INDEXED : RECORD_FILTERED);
	r->due_ms = earlier(r->due_ms, field_deadline_ms);
	r->mark = mark;
	read_attributes(r, s, document);
	replace(index, find_or_add(index, key->name), r);
	if (document.len > KEPT_BYTES_MAX)
		free_buffers(index->update);
}

void search_index_put(struct search_index *index, const struct search_key *key, struct arg document)
{
	forget_expired(index, key->name);
	put(index, key, document, index->mark);
}

static void survey_field(struct search_index *index, const struct schema_field *f,
			 struct survey *survey)
{
	struct schema_values values = { 0 };
	struct search_error error;
	size_t count;
	if ((f->type != SCHEMA_TEXT && f->type != SCHEMA_TAG) || (f->flags & SCHEMA_NOINDEX))
		return;
	const bool fits = schema_values_read(&values, index->schema, f,
					     index->update->given[f->source], &error);
	const struct arg *strings = schema_strings(&values, &count);
	for (size_t i = 0; fits && i < count; i++) {
		if (f->type == SCHEMA_TAG)
			field_survey_tags(&index->fields[f->number], f, strings[i], survey);
		else
			text_index_survey(index->text,
					  (struct text_value){ strings[i], f->text_number },
					  survey);
	}
	schema_values_fini(&values);
}

struct search_cost search_index_cost(struct search_index *index, struct arg key,
				     struct arg document)
{
	const struct schema *s = index->schema;
	struct survey survey;
	if (!schema_admits(s, key, document))
		return (struct search_cost){ 0 };
	survey_init(&survey, document.len);
	survey_add_bytes(&survey, 2 * (uint64_t)document.len); /* join_parts() and the record */
	schema_split(s, document, index->update->given);
	for (uint32_t i = 0; i < s->field_count; i++)
		survey_field(index, &s->fields[i], &survey);
	survey_fini(&survey);
	return survey.cost;
}

static const struct {
	const char *code, *reason, *remedy;
} omissions[] = {
	[OMISSION_TOO_LARGE] = { "OOM", "its fields are too large or their paths take too long",
				 "shorten or delete it" },
	[OMISSION_NO_MEMORY] = { "OOM", "it waits for room in 'node-memory'",
				 "raise that or remove data" },
	[OMISSION_QUARANTINED] = { "QUARANTINED", "it has crashed the search process",
				   "change or delete it" },
};

bool search_fail_for_omission(struct search_error *error, struct arg key,
			      enum search_omission cause)
{
	return search_fail(error, "%s the key '%.*s' is not indexed, because %s; %s",
			   omissions[cause].code, WORD_PRINT(key), omissions[cause].reason,
			   omissions[cause].remedy);
}

void search_index_omit(struct search_index *index, const struct search_key *key,
		       enum search_omission cause)
{
	struct record *r = record_create(index, key, word_of(""), RECORD_OMITTED + cause);
	const uint32_t doc = find_or_add(index, key->name);
	const struct record *old = index->table.rows[doc].record;
	forget_expired(index, key->name);
	if (!old || old->state != r->state)
		failures_add(&index->failures, key->name, omissions[cause].reason);
	replace(index, doc, r);
}

void search_index_set_deadline(struct search_index *index, const struct search_key *key)
{
	uint32_t doc = table_find(&index->table, key->name);
	if (!doc)
		return;
	struct record *r = index->table.rows[doc].record;
	r->key.deadline_ms = key->deadline_ms; /* in place, because hits do not read it */
	table_set_due(&index->table, doc,
		      earlier(key->deadline_ms, first_field_deadline_ms(r->document)));
}

void search_index_remove(struct search_index *index, struct arg key)
{
	forget_expired(index, key);
	remove_key(index, key);
}

/* A record has only the digests of its vectors. */
struct saved_key {
	struct arg name;
	struct record *record; /* NULL: the index had none */
	struct buf vectors;    /* for each VECTOR field a uint32_t count, and so many */
};

static void save_vectors(const struct search_index *index, uint32_t doc, struct buf *out)
{
	for (uint32_t i = 0; i < index->table.rows[doc].record->field_count; i++) {
		uint32_t count = 0;
		const size_t at = out->len;
		if (!index->fields[i].vectors)
			continue;
		buf_append(out, &count, sizeof(count));
		count = (uint32_t)vector_index_get(index->fields[i].vectors, doc, out);
		memcpy(out->data + at, &count, sizeof(count));
	}
}

/* Takes over a reference to the record. `saved` is what save_vectors() has written for it. */
static void restore(struct search_index *index, struct record *record, const char *saved)
{
	const uint32_t doc = find_or_add(index, record->key.name);
	index->update->is_reverting = true;
	replace(index, doc, record);
	index->update->is_reverting = false;
	for (uint32_t i = 0, count; i < record->field_count; i++) {
		if (!index->fields[i].vectors)
			continue;
		memcpy(&count, saved, sizeof(count));
		saved += sizeof(count);
		if (count > 0)
			(void)vector_index_set(index->fields[i].vectors, doc, saved, count);
		saved += (size_t)count * index->schema->fields[i].vector.bytes;
	}
}

static void save_key(struct search_index *index, struct arg key, struct buf *undo)
{
	const uint32_t doc = table_find(&index->table, key);
	struct saved_key saved = { .name = key };
	if (doc) {
		saved.record = index->table.rows[doc].record;
		saved.record->references++;
		save_vectors(index, doc, &saved.vectors);
	}
	buf_append(undo, &saved, sizeof(saved));
}

void search_index_try(struct search_index *index, struct arg key, const struct arg *document,
		      struct buf *undo)
{
	const struct saved_key *last = undo->len > 0 ? (void *)(undo->data + undo->len) : NULL;
	if (!last || !word_equals(last[-1].name, key))
		save_key(index, key, undo);
	index->update->is_trying = true;
	if (document)
		put(index, &(struct search_key){ .name = key }, *document, index->mark);
	else
		remove_key(index, key);
	index->update->is_trying = false;
}

void search_index_revert(struct search_index *index, struct buf *undo)
{
	struct saved_key *all = (void *)undo->data;
	for (size_t i = undo->len / sizeof(*all); i-- > 0;) {
		if (all[i].record)
			restore(index, all[i].record, all[i].vectors.data);
		else
			remove_key(index, all[i].name);
		buf_free(&all[i].vectors);
	}
	free_buffers(index->update);
	buf_free(undo);
}

uint64_t search_index_mark(struct search_index *index)
{
	return ++index->mark;
}

static bool is_swept(const struct search_sweep *sweep, const struct table *t, uint32_t doc)
{
	const struct record *r = doc <= t->last_id ? t->rows[doc].record : NULL;
	return r && r->mark < sweep->mark &&
	       (!sweep->covers || sweep->covers(sweep->scope, r->key.name));
}

bool search_index_sweep(struct search_index *index, struct search_sweep *sweep, uint32_t steps)
{
	if (!sweep->covers && index->used_mark < sweep->mark)
		index_clear(index);
	for (; sweep->position < MAX(index->table.last_id, index->expired.last_id); steps--) {
		if (steps == 0)
			return false;
		if (is_swept(sweep, &index->table, ++sweep->position))
			replace(index, sweep->position, NULL);
		if (is_swept(sweep, &index->expired, sweep->position))
			table_set(&index->expired, sweep->position, NULL);
	}
	return true;
}

uint64_t search_index_deadline_ms(const struct search_index *index)
{
	struct tree_cursor first = tree_seek(&index->table.by_deadline, 0, 0);
	return first.leaf ? tree_key(first) : UINT64_MAX;
}

static bool has_key_expired(const struct record *r, uint64_t now_ms)
{
	return r->key.deadline_ms && r->key.deadline_ms <= now_ms;
}

static void expire_fields(struct search_index *index, const struct record *r, uint64_t now_ms)
{
	struct buf remaining = { 0 };
	struct arg rest = r->document;
	for (struct document_item item; document_next(&rest, &item);)
		if (!item.deadline_ms || item.deadline_ms > now_ms)
			document_append(&remaining, &item);
	put(index, &r->key, word_of_buf(&remaining), r->mark);
	buf_free(&remaining);
}

static struct record *copy_with_vectors(const struct search_index *index, uint32_t doc)
{
	const struct record *r = index->table.rows[doc].record;
	struct buf bytes = { 0 };
	buf_append(&bytes, r, record_bytes(r));
	save_vectors(index, doc, &bytes);
	struct record *copy = mem_memdup(bytes.data, bytes.len);
	buf_free(&bytes);
	copy->references = 1;
	copy->key.name.ptr = copy->bytes;
	copy->document.ptr = copy->bytes + r->key.name.len;
	return copy;
}

size_t index_expired_vector_bytes(const struct search_index *index, const struct record *r)
{
	size_t bytes = 0;
	for (uint32_t i = 0, count; i < r->field_count; i++) {
		if (!index->fields[i].vectors)
			continue;
		memcpy(&count, r->document.ptr + r->document.len + bytes, sizeof(count));
		bytes += sizeof(count) + (size_t)count * index->schema->fields[i].vector.bytes;
	}
	return bytes;
}

static void keep_expired(struct search_index *index, uint32_t doc, uint64_t now_ms)
{
	const struct record *r = index->table.rows[doc].record;
	uint64_t last_ms = r->key.deadline_ms <= now_ms ? r->key.deadline_ms : 0;
	struct arg rest = r->document;
	for (struct document_item item; document_next(&rest, &item);)
		last_ms = item.deadline_ms <= now_ms ? MAX(last_ms, item.deadline_ms) : last_ms;
	uint32_t kept = table_find(&index->expired, r->key.name);
	if (!kept) {
		kept = table_add(&index->expired, r->key.name);
		table_set(&index->expired, kept, copy_with_vectors(index, doc));
	}
	table_set_due(&index->expired, kept, last_ms);
}

bool search_index_expire(struct search_index *index, uint64_t now_ms, uint32_t steps)
{
	for (;; steps--) {
		struct tree_cursor first = tree_seek(&index->table.by_deadline, 0, 0);
		if (!first.leaf || tree_key(first) > now_ms)
			return true;
		if (steps == 0)
			return false;
		const struct record *r = index->table.rows[tree_doc(first)].record;
		keep_expired(index, tree_doc(first), now_ms);
		if (has_key_expired(r, now_ms))
			replace(index, tree_doc(first), NULL);
		else
			expire_fields(index, r, now_ms);
	}
}

uint64_t search_index_last_expiry_ms(const struct search_index *index)
{
	const struct tree *t = &index->expired.by_deadline;
	return t->size > 0 ? tree_key(tree_at(t, t->size - 1)) : 0;
}

void search_index_rewind(struct search_index *index, uint64_t now_ms, struct buf *undo)
{
	struct tree_cursor c = tree_seek(&index->expired.by_deadline, now_ms + 1, 0);
	for (index->update->is_trying = true; c.leaf; tree_next(&c)) {
		struct record *r = index->expired.rows[tree_doc(c)].record;
		if (has_key_expired(r, now_ms))
			continue;
		save_key(index, r->key.name, undo);
		if (first_field_deadline_ms(r->document) != 0) {
			expire_fields(index, r, now_ms);
		} else {
			r->references++;
			restore(index, r, (const char *)r->document.ptr + r->document.len);
		}
	}
	index->update->is_trying = false;
}
