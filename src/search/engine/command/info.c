/* FT.INFO. Names and order are those of Redis 8.0, because RedisVL and node-redis read the reply by
 * position. Bulkhead's own figures come last. Those of structures that it lacks are 0. */
#include "bulkhead/resp/writer.h"
#include "index/index.h"
#include "text/text.h"

/* A map whose head is written at its end. In RESP2 it can also have flags without a value. */
struct map {
	struct buf *out;
	int resp;
	size_t start, elements;
};

static struct map map_open(const struct map *parent)
{
	return (struct map){ parent->out, parent->resp, parent->out->len, 0 };
}

static void map_close(const struct map *m)
{
	if (m->resp == 3)
		resp_insert_head(m->out, m->start, 3, '%', m->elements / 2);
	else
		resp_insert_head(m->out, m->start, 2, '*', m->elements);
}

/* The caller writes the value next. */
static struct buf *put_name(struct map *m, const char *name)
{
	resp_write_simple(m->out, name);
	m->elements += 2;
	return m->out;
}

static struct map put_map(struct map *m, const char *name)
{
	put_name(m, name);
	return map_open(m);
}

static void put_text(struct map *m, const char *name, const char *text)
{
	resp_write_simple(put_name(m, name), text);
}

/* Leaves out a word that is absent. */
static void put_word(struct map *m, const char *name, struct arg word)
{
	if (word.ptr)
		resp_write_bulk(put_name(m, name), word.ptr, word.len);
}

static void put_words(struct map *m, const char *name, const struct arg *words, uint32_t count)
{
	resp_write_array_head(put_name(m, name), count);
	for (uint32_t i = 0; i < count; i++)
		resp_write_bulk(m->out, words[i].ptr, words[i].len);
}

static void put_count(struct map *m, const char *name, uint64_t count)
{
	resp_write_int(put_name(m, name), (int64_t)count);
}

static void put_number(struct map *m, const char *name, double number)
{
	resp_write_double(put_name(m, name), m->resp, number);
}

static void put_ratio(struct map *m, const char *name, uint64_t dividend, uint64_t divisor)
{
	put_number(m, name, divisor ? (double)dividend / (double)divisor : 0);
}

static void put_size(struct map *m, const char *name, uint64_t bytes)
{
	put_ratio(m, name, bytes, 1 << 20);
}

/* Without a name, the flags become elements of the map itself. */
static void put_flags(struct map *m, const char *name, const char *const *keywords, uint32_t flags)
{
	if (name)
		resp_write_array_head(put_name(m, name), __builtin_popcount(flags));
	else
		m->elements += __builtin_popcount(flags);
	for (; flags; flags &= flags - 1)
		resp_write_simple(m->out, keywords[__builtin_ctz(flags)]);
}

static void put_definition(struct map *info, const struct schema *s)
{
	struct map m = put_map(info, "index_definition");
	put_text(&m, "key_type", s->is_json ? "JSON" : "HASH");
	put_words(&m, "prefixes", s->prefixes, s->prefix_count);
	put_word(&m, "filter", s->filter);
	if (strcmp(s->language, "english") != 0)
		put_text(&m, "default_language", s->language);
	put_word(&m, "language_field", s->language_field);
	put_number(&m, "default_score", s->score);
	put_word(&m, "score_field", s->score_field);
	put_word(&m, "payload_field", s->payload_field);
	put_text(&m, "indexes_all", "false");
	map_close(&m);
}

static struct map open_field(const struct map *info, const struct schema_field *f)
{
	struct map m = map_open(info);
	put_word(&m, "identifier", f->path);
	put_word(&m, "attribute", f->name);
	return m;
}

static void write_attribute(const struct map *info, const struct schema_field *f)
{
	struct map m = open_field(info, f);
	put_text(&m, "type", schema_type_names[f->type]);
	if (f->type == SCHEMA_TEXT)
		put_number(&m, "WEIGHT", f->weight);
	if (f->type == SCHEMA_TAG)
		put_word(&m, "SEPARATOR", (struct arg){ &f->separator, f->separator != 0 });
	if (f->type == SCHEMA_VECTOR) {
		put_text(&m, "algorithm", schema_algorithm_names[f->vector.algorithm]);
		put_text(&m, "data_type", schema_element_names[f->vector.element]);
		put_count(&m, "dim", f->vector.dimensions);
		put_text(&m, "distance_metric", schema_metric_names[f->vector.metric]);
	}
	if (f->type == SCHEMA_VECTOR && f->vector.algorithm == SCHEMA_HNSW) {
		put_count(&m, "M", f->vector.m);
		put_count(&m, "ef_construction", f->vector.ef_construction);
	}
	put_flags(&m, m.resp == 3 ? "flags" : NULL, schema_flag_names, f->flags);
	map_close(&m);
}

static void put_sizes(struct map *m, const struct search_index *index,
		      const struct search_statistics *total)
{
	const struct table *t = &index->table;
	struct text_stats text = text_index_stats(index->text);
	uint64_t postings = text.postings, posting_bytes = text.posting_bytes;
	uint64_t tag_bytes = 0, sort_bytes = 0;
	for (uint32_t i = 0; i < index->schema->field_count; i++) {
		const struct field_index *x = &index->fields[i];
		postings += x->values.size;
		posting_bytes += x->values.bytes + x->missing.bytes;
		tag_bytes += x->tags ? dictionary_bytes(x->tags) : 0;
		sort_bytes += x->sort_ranks ? index->rank_capacity * sizeof(*x->sort_ranks) : 0;
	}
	put_count(m, "num_docs", total->documents);
	put_count(m, "max_doc_id", t->last_id);
	put_count(m, "num_terms", text.terms);
	put_count(m, "num_records", postings);
	put_size(m, "inverted_sz_mb", posting_bytes);
	put_size(m, "vector_index_sz_mb", total->vector_bytes);
	put_count(m, "total_inverted_index_blocks", 0);
	put_size(m, "offset_vectors_sz_mb", 0);
	put_size(m, "doc_table_size_mb", table_bytes(t) - t->by_hash.bytes);
	put_size(m, "sortable_values_size_mb", sort_bytes);
	put_size(m, "key_table_size_mb", t->by_hash.bytes);
	put_size(m, "tag_overhead_sz_mb", tag_bytes);
	put_size(m, "text_overhead_sz_mb", text.bytes - text.posting_bytes);
	put_size(m, "total_index_memory_sz_mb", total->bytes);
	put_size(m, "geoshapes_sz_mb", 0);
	put_ratio(m, "records_per_doc_avg", postings, total->documents);
	put_ratio(m, "bytes_per_record_avg", posting_bytes, postings);
	put_ratio(m, "offsets_per_term_avg", text.positions, postings);
	put_number(m, "offset_bits_per_record_avg", 0);
}

static void put_progress(struct map *info, const struct search_progress *p)
{
	static const char *const collector_figures[] = {
		"bytes_collected",       "total_ms_run",     "total_cycles",
		"average_cycle_time_ms", "last_run_time_ms", "gc_numeric_trees_missed",
		"gc_blocks_denied"
	};
	put_number(info, "total_indexing_time", p->indexing_ms);
	put_count(info, "indexing", p->is_scanning);
	put_number(info, "percent_indexed", p->is_scanning || p->has_failed ? p->scanned : 1);
	put_count(info, "number_of_uses", p->uses);
	put_count(info, "cleaning", 0);
	struct map m = put_map(info, "gc_stats");
	for (size_t i = 0; i < sizeof(collector_figures) / sizeof(*collector_figures); i++)
		put_number(&m, collector_figures[i], 0);
	map_close(&m);
	m = put_map(info, "cursor_stats");
	put_count(&m, "global_idle", p->all_cursors);
	put_count(&m, "global_total", p->all_cursors);
	put_count(&m, "index_capacity", p->cursors_max);
	put_count(&m, "index_total", p->cursors);
	map_close(&m);
}

/* `status` is NULL for a field. */
static void put_failures(struct map *parent, const struct failures *f, const char *status)
{
	struct map m = put_map(parent, "Index Errors");
	put_count(&m, "indexing failures", f->count);
	put_word(&m, "last indexing error",
		 f->count ? word_of_buf(&f->last_error) : word_of("N/A"));
	put_word(&m, "last indexing error key",
		 f->count ? word_of_buf(&f->last_key) : word_of("N/A"));
	if (status)
		put_word(&m, "background indexing status", word_of(status));
	map_close(&m);
}

void search_index_info(const struct search_index *index, const struct search_progress *progress,
		       int resp, struct buf *out)
{
	const struct schema *s = index->schema;
	struct search_statistics total = search_index_statistics(index);
	struct map m = { out, resp, out->len, 0 };
	put_word(&m, "index_name", s->name);
	put_flags(&m, "index_options", schema_option_names,
		  s->options & ~(uint32_t)SCHEMA_SKIPINITIALSCAN);
	put_definition(&m, s);
	resp_write_array_head(put_name(&m, "attributes"), s->field_count);
	for (uint32_t i = 0; i < s->field_count; i++)
		write_attribute(&m, &s->fields[i]);
	put_sizes(&m, index, &total);
	put_count(&m, "hash_indexing_failures", total.failures);
	put_progress(&m, progress);
	if (s->stopwords)
		put_words(&m, "stopwords_list", s->stopwords, s->stopword_count);
	put_failures(&m, &index->failures, progress->has_failed ? "OOM failure" : "OK");
	resp_write_array_head(put_name(&m, "field statistics"), s->field_count);
	for (uint32_t i = 0; i < s->field_count; i++) {
		struct map field = open_field(&m, &s->fields[i]);
		put_failures(&field, &index->fields[i].failures, NULL);
		map_close(&field);
	}
	put_count(&m, "vectors_unlinked", total.unlinked_vectors);
	map_close(&m);
}
