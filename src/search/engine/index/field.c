#include "index/index.h"

#include <ctype.h>

#include "bulkhead/search/vector/index.h"
#include "text/text.h"

enum { FAILED_KEY_BYTES_MAX = 1024 };

_Static_assert(SCHEMA_DIMENSIONS_MAX <= VECTOR_DIM_MAX && SCHEMA_M_MAX <= VECTOR_M_MAX &&
		       SCHEMA_EF_CONSTRUCTION_MAX <= VECTOR_EF_CONSTRUCTION_MAX,
	       "a vector index supports every schema");

static const enum vector_type vector_types[] = {
	[SCHEMA_FLOAT32] = VECTOR_FLOAT32, [SCHEMA_FLOAT64] = VECTOR_FLOAT64,
	[SCHEMA_FLOAT16] = VECTOR_FLOAT16, [SCHEMA_BFLOAT16] = VECTOR_BFLOAT16,
	[SCHEMA_INT8] = VECTOR_INT8,       [SCHEMA_UINT8] = VECTOR_UINT8,
};

static const enum vector_metric vector_metrics[] = {
	[SCHEMA_L2] = VECTOR_L2,
	[SCHEMA_IP] = VECTOR_IP,
	[SCHEMA_COSINE] = VECTOR_COSINE,
};

void failures_add(struct failures *f, struct arg key, const char *error)
{
	f->count++;
	buf_clear(&f->last_error);
	buf_append_str(&f->last_error, error);
	buf_clear(&f->last_key);
	buf_append(&f->last_key, key.ptr,
		   key.len < FAILED_KEY_BYTES_MAX ? key.len : FAILED_KEY_BYTES_MAX);
}

void failures_fini(struct failures *f)
{
	buf_free(&f->last_error);
	buf_free(&f->last_key);
}

static struct dictionary *create_tags(const struct schema_field *f)
{
	return dictionary_create(sizeof(struct tag), f->flags & SCHEMA_WITHSUFFIXTRIE);
}

void field_init(struct field_index *x, const struct schema_field *f)
{
	*x = (struct field_index){ 0 };
	if (f->type == SCHEMA_TAG)
		x->tags = create_tags(f);
	if (f->type == SCHEMA_VECTOR)
		x->vectors = vector_index_create(&(struct vector_config){
			.algorithm = f->vector.algorithm == SCHEMA_HNSW ? VECTOR_HNSW : VECTOR_FLAT,
			.type = vector_types[f->vector.element],
			.metric = vector_metrics[f->vector.metric],
			.dim = f->vector.dimensions,
			.m = f->vector.m,
			.ef_construction = f->vector.ef_construction,
			.ef_runtime = f->vector.ef_runtime,
			.epsilon = f->vector.epsilon,
		});
}

static void free_values(struct field_index *x)
{
	tree_clear(&x->values);
	tree_clear(&x->missing);
	if (x->tags)
		dictionary_destroy(x->tags, NULL);
}

void field_fini(struct field_index *x)
{
	free_values(x);
	vector_index_destroy(x->vectors);
	mem_free(x->sort_ranks);
	failures_fini(&x->failures);
}

void field_clear(struct field_index *x, const struct schema_field *f, uint32_t last_id)
{
	free_values(x);
	if (f->type == SCHEMA_TAG)
		x->tags = create_tags(f);
	for (uint32_t doc = last_id; x->vectors && doc > 0; doc--)
		vector_index_remove(x->vectors, doc);
}

static void set_pair(struct tree *t, uint64_t key, uint32_t doc, bool is_present)
{
	if (is_present)
		tree_insert(t, key, doc);
	else
		tree_remove(t, key, doc);
}

/* A document can repeat a tag, so it may have been added or removed already. */
static void set_tag(struct field_index *x, struct arg name, uint32_t doc, bool is_present)
{
	if (is_present) {
		struct tag *tag = dictionary_add(x->tags, name);
		tag->documents += tree_insert(&x->values, (uintptr_t)tag, doc);
		return;
	}
	struct tag *tag = dictionary_find(x->tags, name);
	if (tag && tree_remove(&x->values, (uintptr_t)tag, doc) && --tag->documents == 0)
		dictionary_remove(x->tags, tag);
}

/* Returns the tag that begins at *at, and advances past the next separator or the end. */
static struct arg next_tag(struct arg text, uint8_t separator, uint32_t *at)
{
	const uint8_t *start = text.ptr + *at;
	const uint8_t *end = separator ? memchr(start, separator, text.len - *at) : NULL;
	if (!end)
		end = text.ptr + text.len;
	*at = (uint32_t)(end - text.ptr) + 1;
	while (separator && start < end && isspace(*start))
		start++;
	while (separator && start < end && isspace(end[-1]))
		end--;
	return (struct arg){ start, (uint32_t)(end - start) };
}

/* Returns the tag as the dictionary has it. The result may point into `folded`. */
static struct arg fold_tag(const struct schema_field *f, struct arg name, struct buf *folded)
{
	if (f->flags & SCHEMA_CASESENSITIVE)
		return name;
	buf_clear(folded);
	text_fold(name, folded);
	return word_of_buf(folded);
}

static void set_tags(struct field_index *x, const struct schema_field *f, uint32_t doc,
		     struct arg text, bool is_present)
{
	struct buf folded = { 0 };
	for (uint32_t at = 0; at <= text.len;) {
		struct arg name = fold_tag(f, next_tag(text, f->separator, &at), &folded);
		if (name.len > 0 || (f->flags & SCHEMA_INDEXEMPTY))
			set_tag(x, name, doc, is_present);
	}
	buf_free(&folded);
}

void field_survey_tags(const struct field_index *x, const struct schema_field *f, struct arg text,
		       struct survey *survey)
{
	struct buf folded = { 0 };
	for (uint32_t at = 0; at < text.len;)
		survey_add_term(survey, x->tags, TEXT_SURVEY_SALTS + f->number,
				fold_tag(f, next_tag(text, f->separator, &at), &folded));
	buf_free(&folded);
}

uint64_t field_next_key(const struct schema_field *f, const double *numbers, size_t *at)
{
	double first = numbers[(*at)++];
	return f->type == SCHEMA_GEO ? geo_key(first, numbers[(*at)++]) : key_of_number(first);
}

static void set_values(struct field_index *x, const struct schema_field *f, uint32_t doc,
		       const struct field_values *v, bool is_present)
{
	if (v->is_missing && (f->flags & SCHEMA_INDEXMISSING))
		set_pair(&x->missing, 0, doc, is_present);
	if (f->type == SCHEMA_TAG)
		for (size_t i = 0; i < v->string_count; i++)
			set_tags(x, f, doc, v->strings[i], is_present);
	if (f->type == SCHEMA_NUMERIC || f->type == SCHEMA_GEO)
		for (size_t i = 0; i < v->number_count;)
			set_pair(&x->values, field_next_key(f, v->numbers, &i), doc, is_present);
}

/* Returns false if the document has no vector. */
static bool set_vectors(struct field_index *x, const struct schema_vector *config, uint32_t doc,
			const struct field_values *v)
{
	if (v->number_count == 0)
		return v->string_count > 0 &&
		       vector_index_set(x->vectors, doc, v->strings[0].ptr, 1);
	enum vector_type type = vector_types[config->element];
	size_t size = vector_type_size(type);
	uint8_t *elements = mem_alloc(v->number_count * size);
	bool is_set = true;
	for (size_t i = 0; i < v->number_count; i++)
		is_set &= vector_element_from_double(type, v->numbers[i], elements + i * size);
	is_set = is_set &&
		 vector_index_set(x->vectors, doc, elements, v->number_count / config->dimensions);
	mem_free(elements);
	return is_set;
}

void field_update(struct field_index *x, const struct schema_field *f, uint32_t doc,
		  const struct field_values *before, const struct field_values *after)
{
	if (f->flags & SCHEMA_NOINDEX)
		return;
	if (before)
		set_values(x, f, doc, before, false);
	if (after)
		set_values(x, f, doc, after, true);
	if (x->vectors && !(after && set_vectors(x, &f->vector, doc, after)) && before)
		vector_index_remove(x->vectors, doc);
}
