/* Writes the stored form of a schema, in an order that Redis accepts too. */
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "schema-local.h"

struct printer {
	struct buf *out;
	size_t count;
};

static void print_word(struct printer *p, struct arg word)
{
	resp_write_bulk(p->out, word.ptr, word.len);
	p->count++;
}

/* Prints nothing if the value is absent. */
static void print_option(struct printer *p, const char *keyword, struct arg value)
{
	if (value.ptr) {
		print_word(p, word_of(keyword));
		print_word(p, value);
	}
}

static void print_number(struct printer *p, const char *keyword, double value)
{
	char text[NUM_DOUBLE_MAX];
	num_format_double(text, value);
	print_option(p, keyword, word_of(text));
}

static void print_list(struct printer *p, const char *keyword, const struct arg *words,
		       uint32_t count)
{
	print_number(p, keyword, count);
	for (uint32_t i = 0; i < count; i++)
		print_word(p, words[i]);
}

static void print_flags(struct printer *p, const char *const *names, uint32_t flags)
{
	for (; flags; flags &= flags - 1)
		print_word(p, word_of(names[__builtin_ctz(flags)]));
}

static void print_vector(struct printer *p, const struct schema_vector *v)
{
	print_number(p, schema_algorithm_names[v->algorithm], v->algorithm == SCHEMA_HNSW ? 14 : 6);
	print_option(p, "TYPE", word_of(schema_element_names[v->element]));
	print_number(p, "DIM", v->dimensions);
	print_option(p, "DISTANCE_METRIC", word_of(schema_metric_names[v->metric]));
	if (v->algorithm == SCHEMA_HNSW) {
		print_number(p, "M", v->m);
		print_number(p, "EF_CONSTRUCTION", v->ef_construction);
		print_number(p, "EF_RUNTIME", v->ef_runtime);
		print_number(p, "EPSILON", v->epsilon);
	}
}

static void print_field(struct printer *p, const struct schema_field *f)
{
	const uint32_t last_flags = SCHEMA_SORTABLE | SCHEMA_UNF | SCHEMA_NOINDEX;
	print_word(p, f->path);
	print_option(p, "AS", f->name);
	print_word(p, word_of(schema_type_names[f->type]));
	if (f->type == SCHEMA_TEXT)
		print_number(p, "WEIGHT", f->weight);
	else if (f->type == SCHEMA_TAG && f->separator)
		print_option(p, "SEPARATOR", (struct arg){ &f->separator, 1 });
	else if (f->type == SCHEMA_VECTOR)
		print_vector(p, &f->vector);
	print_flags(p, schema_flag_names, f->flags & ~last_flags);
	print_flags(p, schema_flag_names, f->flags & last_flags);
}

void schema_print(const struct schema *s, struct buf *out)
{
	struct printer p = { .out = out };
	size_t start = out->len;
	print_word(&p, s->name);
	print_option(&p, "ON", word_of(s->is_json ? "JSON" : "HASH"));
	print_list(&p, "PREFIX", s->prefixes, s->prefix_count);
	print_option(&p, "FILTER", s->filter);
	print_option(&p, "LANGUAGE", word_of(s->language));
	print_option(&p, "LANGUAGE_FIELD", s->language_field);
	print_number(&p, "SCORE", s->score);
	print_option(&p, "SCORE_FIELD", s->score_field);
	print_option(&p, "PAYLOAD_FIELD", s->payload_field);
	print_flags(&p, schema_option_names, s->options);
	if (s->stopwords)
		print_list(&p, "STOPWORDS", s->stopwords, s->stopword_count);
	print_word(&p, word_of("SCHEMA"));
	for (uint32_t i = 0; i < s->field_count; i++)
		print_field(&p, &s->fields[i]);
	resp_insert_head(out, start, 2, '*', p.count);
}
