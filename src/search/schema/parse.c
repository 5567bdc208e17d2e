/* The grammar of FT.CREATE. A field's options may come in any order, which Redis does not allow. */
#include <float.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "schema-local.h"

const char *const schema_type_names[] = { "TEXT", "TAG", "NUMERIC", "GEO", "VECTOR", NULL };
const char *const schema_algorithm_names[] = { "FLAT", "HNSW", NULL };
const char *const schema_metric_names[] = { "L2", "IP", "COSINE", NULL };
const char *const schema_element_names[] = { "FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16",
					     "INT8",    "UINT8",   NULL };
const char *const schema_flag_names[] = { "CASESENSITIVE", "SORTABLE",     "UNF",
					  "NOSTEM",        "NOINDEX",      "WITHSUFFIXTRIE",
					  "INDEXEMPTY",    "INDEXMISSING", NULL };
const char *const schema_option_names[] = { "NOFREQS",       "NOFIELDS",        "NOOFFSETS", "NOHL",
					    "MAXTEXTFIELDS", "SKIPINITIALSCAN", NULL };

static const char *const languages[] = {
	"arabic",    "armenian",   "basque",   "catalan", "danish",     "dutch",
	"english",   "finnish",    "french",   "german",  "greek",      "hindi",
	"hungarian", "indonesian", "irish",    "italian", "lithuanian", "nepali",
	"norwegian", "portuguese", "romanian", "russian", "serbian",    "spanish",
	"swedish",   "tamil",      "turkish",  "yiddish", NULL,
};

/* Keywords that Redis has and Bulkhead refuses. */
static const char *const unsupported[] = { "TEMPORARY",  "ASYNC",   "PHONETIC", "GEOSHAPE",
					   "SVS-VAMANA", "chinese", NULL };

enum {
	SCALAR_FLAGS = SCHEMA_SORTABLE | SCHEMA_UNF | SCHEMA_NOINDEX | SCHEMA_INDEXMISSING,
	STRING_FLAGS = SCALAR_FLAGS | SCHEMA_WITHSUFFIXTRIE | SCHEMA_INDEXEMPTY,
};

static const uint32_t allowed_flags[] = {
	[SCHEMA_TEXT] = STRING_FLAGS | SCHEMA_NOSTEM,
	[SCHEMA_TAG] = STRING_FLAGS | SCHEMA_CASESENSITIVE,
	[SCHEMA_NUMERIC] = SCALAR_FLAGS,
	[SCHEMA_GEO] = SCALAR_FLAGS,
	[SCHEMA_VECTOR] = SCHEMA_INDEXMISSING,
};

static const uint8_t element_bytes[] = {
	[SCHEMA_FLOAT32] = 4,  [SCHEMA_FLOAT64] = 8, [SCHEMA_FLOAT16] = 2,
	[SCHEMA_BFLOAT16] = 2, [SCHEMA_INT8] = 1,    [SCHEMA_UINT8] = 1,
};

const char *schema_language(struct arg name)
{
	int i = word_find(languages, name);
	return i < 0 ? NULL : languages[i];
}

static bool check_supported(struct arg word, struct search_error *error)
{
	return word_find(unsupported, word) < 0 ||
	       search_fail(error, "Unsupported argument `%.*s`", WORD_PRINT(word));
}

static bool read_name(struct arguments *a, const char *option, struct arg *ret)
{
	if (a->left > 0 && a->next->len > SCHEMA_NAME_BYTES_MAX)
		return search_fail(a->error, "Bad arguments for %s: Names are limited to %d bytes",
				   option, SCHEMA_NAME_BYTES_MAX);
	return arguments_word(a, option, ret);
}

static bool read_keyword(struct arguments *a, const char *option, const char *const *keywords,
			 int *ret)
{
	struct arg word;
	if (!arguments_word(a, option, &word) || !check_supported(word, a->error))
		return false;
	int i = word_find(keywords, word);
	if (i < 0)
		return search_fail(a->error, "Bad arguments for %s: Unknown argument", option);
	*ret = i;
	return true;
}

static bool read_vector_option(struct schema_vector *v, struct arguments *a, int *element,
			       int *metric)
{
	const char *algorithm = schema_algorithm_names[v->algorithm];
	bool is_hnsw = v->algorithm == SCHEMA_HNSW;
	char option[160];
	snprintf(option, sizeof(option), "vector similarity %s index `%.*s`", algorithm,
		 WORD_PRINT(*a->next));
	if (arguments_accept(a, "TYPE"))
		return read_keyword(a, option, schema_element_names, element);
	if (arguments_accept(a, "DISTANCE_METRIC"))
		return read_keyword(a, option, schema_metric_names, metric);
	if (arguments_accept(a, "DIM"))
		return arguments_u32(a, option, 1, SCHEMA_DIMENSIONS_MAX, &v->dimensions);
	if (is_hnsw && arguments_accept(a, "M"))
		return arguments_u32(a, option, 1, SCHEMA_M_MAX, &v->m);
	if (is_hnsw && arguments_accept(a, "EF_CONSTRUCTION"))
		return arguments_u32(a, option, 1, SCHEMA_EF_CONSTRUCTION_MAX, &v->ef_construction);
	if (is_hnsw && arguments_accept(a, "EF_RUNTIME"))
		return arguments_u32(a, option, 1, SCHEMA_EF_MAX, &v->ef_runtime);
	if (is_hnsw && arguments_accept(a, "EPSILON"))
		return arguments_double(a, option, 0, DBL_MAX, &v->epsilon);
	/* Allocation hints, which have no effect in Redis 8 either. */
	if (arguments_accept(a, "INITIAL_CAP") || (!is_hnsw && arguments_accept(a, "BLOCK_SIZE")))
		return arguments_i64(a, option, 0, INT64_MAX, &(int64_t){ 0 });
	return search_fail(a->error, "Bad arguments for algorithm %s: %.*s", algorithm,
			   WORD_PRINT(*a->next));
}

static bool read_vector(struct schema_vector *v, struct arguments *a)
{
	int algorithm = 0, element = -1, metric = -1;
	struct arguments options;
	if (!read_keyword(a, "vector similarity algorithm", schema_algorithm_names, &algorithm) ||
	    !arguments_list(a, "vector similarity number of parameters", &options))
		return false;
	if (options.left % 2)
		return search_fail(a->error,
				   "Bad number of arguments for vector similarity index: "
				   "got %u but expected even number",
				   options.left);
	*v = (struct schema_vector){ .algorithm = (enum schema_algorithm)algorithm,
				     .m = 16,
				     .ef_construction = 200,
				     .ef_runtime = 10,
				     .epsilon = 0.01 };
	while (options.left > 0)
		if (!read_vector_option(v, &options, &element, &metric))
			return false;
	if (element < 0 || metric < 0 || v->dimensions == 0)
		return search_fail(a->error,
				   "Missing mandatory parameter: cannot create %s index "
				   "without specifying %s argument",
				   schema_algorithm_names[algorithm],
				   element < 0  ? "TYPE"
				   : metric < 0 ? "DISTANCE_METRIC"
						: "DIM");
	v->element = (enum schema_element)element;
	v->metric = (enum schema_metric)metric;
	v->bytes = v->dimensions * element_bytes[element];
	return true;
}

static bool is_type_at(const struct arguments *a, uint32_t ahead)
{
	return ahead < a->left && word_find(schema_type_names, a->next[ahead]) >= 0;
}

static bool read_separator(struct schema_field *f, struct arguments *a)
{
	struct arg word;
	if (!arguments_word(a, "SEPARATOR", &word))
		return false;
	if (word.len != 1 || word.ptr[0] == '\0')
		return search_fail(a->error, "Tag separator must be a single character. Got `%.*s`",
				   WORD_PRINT(word));
	f->separator = word.ptr[0];
	return true;
}

/* Stops at the next field, which may be named like an option: "weight NUMERIC". */
static bool read_field_options(struct schema_field *f, struct arguments *a)
{
	while (a->left > 0 && !(is_type_at(a, 3) && word_is(a->next[1], "AS"))) {
		int flag = word_find(schema_flag_names, *a->next);
		if (flag >= 0 && allowed_flags[f->type] >> flag & 1) {
			arguments_accept(a, schema_flag_names[flag]);
			f->flags |= 1u << flag;
		} else if (is_type_at(a, 1)) {
			break;
		} else if (f->type == SCHEMA_TEXT && arguments_accept(a, "WEIGHT")) {
			if (!arguments_double(a, "weight", 0, FLT_MAX, &f->weight))
				return false;
		} else if (f->type == SCHEMA_TAG && arguments_accept(a, "SEPARATOR")) {
			if (!read_separator(f, a))
				return false;
		} else {
			return check_supported(*a->next, a->error);
		}
	}
	return true;
}

static bool read_field(const struct schema *s, struct schema_field *f, struct arguments *a)
{
	if (!read_name(a, "SCHEMA", &f->path))
		return false;
	f->name = f->path;
	if (arguments_accept(a, "AS") && !read_name(a, "AS", &f->name))
		return false;
	if (schema_find(s, f->name))
		return search_fail(a->error, "Duplicate field in schema - %.*s",
				   WORD_PRINT(f->name));
	struct arg word;
	if (!arguments_word(a, "SCHEMA", &word))
		return search_fail(a->error, "Field `%.*s` does not have a type",
				   WORD_PRINT(f->name));
	int type = word_find(schema_type_names, word);
	if (type < 0)
		return check_supported(word, a->error) &&
		       search_fail(a->error, "Invalid field type for field `%.*s`",
				   WORD_PRINT(f->name));
	f->type = (enum schema_type)type;
	if ((type == SCHEMA_VECTOR && !read_vector(&f->vector, a)) || !read_field_options(f, a))
		return false;

	if ((f->flags & SCHEMA_NOINDEX) && (f->flags & SCHEMA_INDEXMISSING))
		return search_fail(
			a->error,
			"Field `%.*s` cannot be defined with both `NOINDEX` and `INDEXMISSING`",
			WORD_PRINT(f->name));
	if ((f->flags & SCHEMA_UNF) && !(f->flags & SCHEMA_SORTABLE))
		return search_fail(a->error, "Field `%.*s` has `UNF` without `SORTABLE`",
				   WORD_PRINT(f->name));
	if ((f->flags & SCHEMA_SORTABLE) &&
	    (s->is_json || type == SCHEMA_NUMERIC || (f->flags & SCHEMA_CASESENSITIVE)))
		f->flags |= SCHEMA_UNF;
	return true;
}

bool schema_parse_fields(struct schema *s, struct arguments *a)
{
	if (a->left == 0)
		return search_fail(a->error, "Fields arguments are missing");
	while (a->left > 0) {
		if (s->field_count == SCHEMA_FIELDS_MAX)
			return search_fail(a->error, "Schema is limited to %d fields",
					   SCHEMA_FIELDS_MAX);
		struct schema_field f = { .number = s->field_count,
					  .weight = 1,
					  .separator = s->is_json ? 0 : ',' };
		if (!read_field(s, &f, a))
			return false;
		if (schema_has_words(&f))
			f.text_number = s->text_field_count++;
		if (s->text_field_count > SCHEMA_TEXT_FIELDS_MAX)
			return search_fail(a->error, "Schema is limited to %d TEXT fields",
					   SCHEMA_TEXT_FIELDS_MAX);
		s->fields = mem_realloc(s->fields, (s->field_count + 1) * sizeof(f));
		s->fields[s->field_count++] = f;
	}
	return true;
}

static bool read_list(struct arguments *a, const char *option, uint32_t max,
		      const struct arg **words, uint32_t *count)
{
	struct arguments list;
	if (!arguments_list(a, option, &list))
		return false;
	if (list.left > max)
		return search_fail(a->error, "%s is limited to %u values", option, max);
	*words = list.next;
	*count = list.left;
	return true;
}

static bool read_option(struct schema *s, struct arguments *a)
{
	struct arg word = *a->next;
	int option = word_find(schema_option_names, word);
	if (option >= 0) {
		s->options |= 1u << option;
		return arguments_accept(a, schema_option_names[option]);
	}
	if (arguments_accept(a, "ON")) {
		if (!arguments_word(a, "ON", &word))
			return false;
		s->is_json = word_is(word, "JSON");
		return s->is_json || word_is(word, "HASH") ||
		       search_fail(a->error, "Invalid rule type: %.*s", WORD_PRINT(word));
	}
	if (arguments_accept(a, "LANGUAGE")) {
		if (!arguments_word(a, "LANGUAGE", &word) || !check_supported(word, a->error))
			return false;
		s->language = schema_language(word);
		return s->language || search_fail(a->error, "Invalid language");
	}
	/* Every index has the list of all documents that this asks for, so it is not stored. */
	if (arguments_accept(a, "INDEXALL"))
		return arguments_accept(a, "ENABLE") || arguments_accept(a, "DISABLE") ||
		       search_fail(a->error, "Invalid argument for `INDEXALL`, use ENABLE/DISABLE");
	if (arguments_accept(a, "PREFIX"))
		return read_list(a, "PREFIX", SCHEMA_PREFIXES_MAX, &s->prefixes, &s->prefix_count);
	if (arguments_accept(a, "STOPWORDS"))
		return read_list(a, "STOPWORDS", SCHEMA_STOPWORDS_MAX, &s->stopwords,
				 &s->stopword_count);
	if (arguments_accept(a, "SCORE"))
		return arguments_double(a, "SCORE", 0, 1, &s->score) ||
		       search_fail(a->error, "Invalid score");
	if (arguments_accept(a, "FILTER"))
		return arguments_word(a, "FILTER", &s->filter);
	if (arguments_accept(a, "LANGUAGE_FIELD"))
		return read_name(a, "LANGUAGE_FIELD", &s->language_field);
	if (arguments_accept(a, "SCORE_FIELD"))
		return read_name(a, "SCORE_FIELD", &s->score_field);
	if (arguments_accept(a, "PAYLOAD_FIELD"))
		return read_name(a, "PAYLOAD_FIELD", &s->payload_field);
	return check_supported(word, a->error) &&
	       search_fail(a->error, "Unknown argument `%.*s`", WORD_PRINT(word));
}

bool schema_parse(struct schema *s, struct arguments *a)
{
	static const struct arg any_key = { (const uint8_t *)"", 0 };
	s->language = schema_language(word_of("english"));
	s->score = 1;
	if (!read_name(a, "the index name", &s->name))
		return false;
	while (!arguments_accept(a, "SCHEMA")) {
		if (a->left == 0)
			return search_fail(a->error, "No schema found");
		if (!read_option(s, a))
			return false;
	}
	if (s->prefix_count == 0) {
		s->prefixes = &any_key;
		s->prefix_count = 1;
	}
	if (s->options & SCHEMA_NOOFFSETS)
		s->options |= SCHEMA_NOHL;
	return schema_parse_fields(s, a);
}
