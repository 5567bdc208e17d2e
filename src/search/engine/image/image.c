/* Saves and loads the parts of an index:
 *
 *   records    in two halves, by rising id, which they keep; the id 0 ends each
 *   text       the words and then the stems with their postings, and the norms
 *   fields     of each: its tags, numbers or places, its missing values, sort ranks and vectors;
 *              then the order of the keys
 *   head       the last id, the failures of the index and of each field, and the expired records
 *
 * The head is loaded first. The others then write to separate structures, and so run in parallel.
 * Lists are in the order of their structures, so loading only appends to them.
 *
 * Invariant: wherever a transfer fails, index_clear() can free what has been loaded. */
#include "bulkhead/search/vector/index.h"
#include "image/stream.h"
#include "index/index.h"
#include "text/index-local.h"

struct saved_record {
	uint32_t doc, key_len, document_len;
	uint16_t field_count;
	uint8_t state, has_language;
	uint64_t deadline_ms, due_ms;
	double score;
};

struct __attribute__((packed)) saved_pair {
	uint64_t key;
	uint32_t doc;
};

/* ---- records ---- */

/* `more_bytes` follow the document. */
static void save_record(const struct record *r, uint32_t doc, size_t more_bytes, struct stream *s)
{
	const struct saved_record head = {
		doc,      r->key.name.len,     r->document.len,    r->field_count,
		r->state, r->language != NULL, r->key.deadline_ms, r->due_ms,
		r->score,
	};
	stream_put(s, &head, sizeof(head));
	stream_put(s, r->bytes, (size_t)head.key_len + head.document_len + more_bytes);
	if (r->language)
		stream_put_string(s, word_of(r->language));
}

static struct record *load_record(const struct saved_record *head, size_t more_bytes,
				  struct stream *s)
{
	const size_t len = (size_t)head->key_len + head->document_len + more_bytes;
	struct record *r = mem_alloc(sizeof(*r) + len);
	*r = (struct record){
		.key = { { r->bytes, head->key_len }, head->deadline_ms },
		.document = { r->bytes + head->key_len, head->document_len },
		.score = head->score,
		.due_ms = head->due_ms,
		.references = 1,
		.field_count = head->field_count,
		.state = head->state,
	};
	stream_get(s, r->bytes, len);
	if (head->has_language)
		r->language = schema_language(stream_get_string(s));
	return r;
}

static void save_records(const struct table *t, uint32_t first, uint32_t last, struct stream *s)
{
	for (uint32_t doc = first; doc <= last && !s->has_failed; doc++) {
		if (t->rows[doc].record)
			save_record(t->rows[doc].record, doc, 0, s);
	}
	stream_put(s, &(struct saved_record){ 0 }, sizeof(struct saved_record));
}

static void load_records(struct table *t, struct stream *s)
{
	for (struct saved_record head; stream_get(s, &head, sizeof(head)), head.doc != 0;)
		t->rows[head.doc].record = load_record(&head, 0, s);
}

/* A transaction from before the save may search for them afterwards. The length of its vectors
 * precedes each. */
static void save_expired(const struct search_index *index, struct stream *s)
{
	const struct table *t = &index->expired;
	stream_put_number(s, t->by_hash.size);
	for (uint32_t doc = 1; doc <= t->last_id && !s->has_failed; doc++) {
		const struct record *r = t->rows[doc].record;
		if (!r)
			continue;
		const size_t vector_bytes = index_expired_vector_bytes(index, r);
		stream_put_number(s, vector_bytes);
		save_record(r, doc, vector_bytes, s);
	}
}

static void load_expired(struct table *t, struct stream *s)
{
	struct saved_record head;
	for (uint64_t left = stream_get_number(s); left > 0; left--) {
		const size_t vector_bytes = stream_get_number(s);
		stream_get(s, &head, sizeof(head));
		struct record *r = s->has_failed ? NULL : load_record(&head, vector_bytes, s);
		if (s->has_failed) {
			record_release(r);
			return;
		}
		table_set(t, table_add(t, r->key.name), r);
	}
}

/* ---- dictionaries ---- */

struct walk {
	struct stream *stream;
	const struct tree *values;
};

/* An upper bound of the entries comes first. Each entry begins with a number of documents, and the
 * number 0 follows the last. */
static void save_dictionary(const struct dictionary *d, struct walk walk,
			    void (*visit)(void *walk, struct arg word, void *value))
{
	struct search_budget unlimited = { .deadline_ms = UINT64_MAX };
	stream_put_number(walk.stream, dictionary_count(d));
	if (!walk.stream->has_failed)
		dictionary_walk(d, &(struct dictionary_visitor){ visit, &walk, &unlimited });
	stream_put_number(walk.stream, 0);
}

static void save_tag(void *arg, struct arg name, void *value)
{
	const struct walk *walk = arg;
	const struct tag *tag = value;
	struct tree_cursor c = tree_seek(walk->values, (uintptr_t)tag, 0);
	stream_put_number(walk->stream, tag->documents);
	stream_put_string(walk->stream, name);
	for (uint32_t i = 0; i < tag->documents; i++, tree_next(&c))
		stream_put(walk->stream, &(uint32_t){ tree_doc(c) }, sizeof(uint32_t));
}

static void load_tags(struct field_index *x, struct stream *s)
{
	dictionary_reserve(x->tags, stream_get_number(s));
	for (uint64_t count; (count = stream_get_number(s)) != 0;) {
		struct tag *tag = dictionary_add(x->tags, stream_get_string(s));
		for (uint32_t doc; tag->documents < count && !s->has_failed; tag->documents++) {
			stream_get(s, &doc, sizeof(doc));
			tree_insert(&x->values, (uintptr_t)tag, doc);
		}
	}
}

/* A word's link to its stem is left out, and so is a stem that only such links keep. */
static void save_term(void *arg, struct arg word, void *value)
{
	const struct walk *walk = arg;
	const struct postings *list = &((const struct term *)value)->postings;
	if (list->count == 0)
		return;
	stream_put_number(walk->stream, list->count);
	stream_put_string(walk->stream, word);
	postings_save(list, walk->stream);
}

static void save_text(const struct text_index *text, struct stream *s)
{
	for (int kind = 0; kind < TERM_KINDS; kind++)
		save_dictionary(text->terms[kind], (struct walk){ .stream = s }, save_term);
	stream_put_number(s, text->total_length);
	stream_put_number(s, text->position_count);
	stream_put_number(s, text->norm_count);
	stream_put(s, text->norms, text->norm_count * sizeof(*text->norms));
}

static void load_text(struct text_index *text, struct stream *s)
{
	for (int kind = 0; kind < TERM_KINDS; kind++) {
		dictionary_reserve(text->terms[kind], stream_get_number(s));
		for (uint64_t count; (count = stream_get_number(s)) != 0;) {
			struct term *term = dictionary_add(text->terms[kind], stream_get_string(s));
			term->postings.count = (uint32_t)count;
			text->posting_count += count;
			if (!s->has_failed)
				postings_load(&term->postings, s, &text->posting_bytes);
		}
	}
	text->total_length = stream_get_number(s);
	text->position_count = stream_get_number(s);
	text->norm_count = stream_get_number(s);
	text->norms = mem_realloc(text->norms, text->norm_count * sizeof(*text->norms));
	stream_get(s, text->norms, text->norm_count * sizeof(*text->norms));
}

/* ---- fields ---- */

static void save_tree(const struct tree *t, struct stream *s)
{
	stream_put_number(s, t->size);
	for (struct tree_cursor c = tree_seek(t, 0, 0); c.leaf; tree_next(&c))
		stream_put(s, &(struct saved_pair){ tree_key(c), tree_doc(c) },
			   sizeof(struct saved_pair));
}

static void load_tree(struct tree *t, struct stream *s)
{
	struct saved_pair pair;
	for (uint64_t left = stream_get_number(s); left > 0 && !s->has_failed; left--) {
		stream_get(s, &pair, sizeof(pair));
		tree_append(t, pair.key, pair.doc);
	}
}

static void save_vectors(struct vector_index *vectors, uint32_t last_id, struct stream *s)
{
	struct buf bytes = { 0 };
	for (uint32_t doc = 1; doc <= last_id && !s->has_failed; doc++) {
		buf_clear(&bytes);
		(void)vector_index_get(vectors, doc, &bytes);
		stream_put_string(s, word_of_buf(&bytes));
	}
	buf_free(&bytes);
}

static void load_vectors(struct vector_index *vectors, const struct schema_field *f,
			 uint32_t last_id, struct stream *s)
{
	for (uint32_t doc = 1; doc <= last_id && !s->has_failed; doc++) {
		const struct arg bytes = stream_get_string(s);
		if (bytes.len > 0)
			vector_index_set(vectors, doc, bytes.ptr, bytes.len / f->vector.bytes);
	}
}

static void save_field(const struct field_index *x, const struct table *t, struct stream *s)
{
	if (x->tags)
		save_dictionary(x->tags, (struct walk){ s, &x->values }, save_tag);
	else
		save_tree(&x->values, s);
	save_tree(&x->missing, s);
	for (uint32_t doc = 1; x->sort_ranks && doc <= t->last_id; doc++)
		stream_put_number(s, bitmap_has(t->indexed, doc) ? x->sort_ranks[doc] : 0);
	if (x->vectors)
		save_vectors(x->vectors, t->last_id, s);
}

static void load_field(struct field_index *x, const struct schema_field *f, uint32_t last_id,
		       struct stream *s)
{
	if (x->tags)
		load_tags(x, s);
	else
		load_tree(&x->values, s);
	load_tree(&x->missing, s);
	if (x->sort_ranks && last_id > 0)
		stream_get(s, x->sort_ranks + 1, last_id * sizeof(*x->sort_ranks));
	if (x->vectors)
		load_vectors(x->vectors, f, last_id, s);
}

/* ---- the index ---- */

static void save_failures(const struct failures *f, struct stream *s)
{
	stream_put_number(s, f->count);
	stream_put_string(s, word_of_buf(&f->last_error));
	stream_put_string(s, word_of_buf(&f->last_key));
}

static void load_failures(struct failures *f, struct stream *s)
{
	f->count = stream_get_number(s);
	const struct arg error = stream_get_string(s);
	buf_append(&f->last_error, error.ptr, error.len);
	const struct arg key = stream_get_string(s);
	buf_append(&f->last_key, key.ptr, key.len);
}

static void forget_failures(struct failures *f)
{
	failures_fini(f);
	f->count = 0;
}

enum { PART_LOW_RECORDS, PART_HIGH_RECORDS, PART_TEXT, PART_FIELDS, PART_HEAD };
_Static_assert(PART_HEAD + 1 == SEARCH_IMAGE_PARTS, "the host keeps each part");

struct transfer {
	struct search_index *index;
	struct search_chunks chunks;
	_Atomic unsigned loaded_halves;
	_Atomic bool has_failed;
};

static void save_part(void *transfer, unsigned part)
{
	struct transfer *t = transfer;
	const struct search_index *index = t->index;
	struct stream s = { .chunks = t->chunks, .part = part };
	const uint32_t last_id = index->table.last_id;
	if (part == PART_LOW_RECORDS) {
		save_records(&index->table, 1, last_id / 2, &s);
	} else if (part == PART_HIGH_RECORDS) {
		save_records(&index->table, last_id / 2 + 1, last_id, &s);
	} else if (part == PART_TEXT) {
		save_text(index->text, &s);
	} else if (part == PART_FIELDS) {
		for (uint32_t i = 0; i < index->schema->field_count; i++)
			save_field(&index->fields[i], &index->table, &s);
		save_tree(&index->table.by_key, &s);
	} else {
		stream_put_number(&s, last_id);
		save_failures(&index->failures, &s);
		for (uint32_t i = 0; i < index->schema->field_count; i++)
			save_failures(&index->fields[i].failures, &s);
		save_expired(index, &s);
	}
	stream_flush(&s);
	stream_fini(&s);
	if (s.has_failed)
		t->has_failed = true;
}

static void load_part(void *transfer, unsigned part)
{
	struct transfer *t = transfer;
	struct search_index *index = t->index;
	const struct schema *schema = index->schema;
	struct stream s = { .chunks = t->chunks, .part = part };
	if (part == PART_LOW_RECORDS || part == PART_HIGH_RECORDS) {
		load_records(&index->table, &s);
		if (++t->loaded_halves == 2)
			table_adopt_records(&index->table);
	} else if (part == PART_TEXT) {
		load_text(index->text, &s);
	} else if (part == PART_FIELDS) {
		for (uint32_t i = 0; i < schema->field_count; i++)
			load_field(&index->fields[i], &schema->fields[i], index->table.last_id, &s);
		load_tree(&index->table.by_key, &s);
	} else {
		table_extend(&index->table, (uint32_t)stream_get_number(&s));
		index_resize_ranks(index);
		load_failures(&index->failures, &s);
		for (uint32_t i = 0; i < schema->field_count; i++)
			load_failures(&index->fields[i].failures, &s);
		load_expired(&index->expired, &s);
	}
	stream_fini(&s);
	if (s.has_failed)
		t->has_failed = true;
}

bool search_image_save(const struct search_index *index, struct search_chunks chunks)
{
	struct transfer t = { (struct search_index *)index, .chunks = chunks };
	chunks.run_all(save_part, &t, SEARCH_IMAGE_PARTS);
	return !t.has_failed;
}

bool search_image_load(struct search_index *index, struct search_chunks chunks)
{
	struct transfer t = { index, .chunks = chunks };
	load_part(&t, PART_HEAD);
	if (!t.has_failed)
		chunks.run_all(load_part, &t, PART_HEAD);
	if (!t.has_failed)
		return true;
	index_clear(index);
	forget_failures(&index->failures);
	for (uint32_t i = 0; i < index->schema->field_count; i++)
		forget_failures(&index->fields[i].failures);
	return false;
}
