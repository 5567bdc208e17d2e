/* Turns the index definitions of Redis' search module into the arguments of FT.CREATE:
 *
 *	count, and for each index:
 *	name | flags | fields | rule | stop words | synonyms | idle timeout | aliases
 *
 * A definition has no length, so one that cannot be read hides those after it. After an error,
 * every read gives 0 or an empty string. SKIPINITIALSCAN is dropped, because Redis too indexes all
 * keys of a file. So are ASYNC, INDEXALL and initial capacities, which do not affect results.
 */
#include "bulkhead/rdb/indexes.h"

#include "bulkhead/base/mem.h"
#include "type.h"

/* The versions of the format, by what they added. */
enum {
	VERSION_MIN = 17, /* RediSearch 2.0 */
	VERSION_PATHS = 18,
	VERSION_VECTOR_BYTES = 20,
	VERSION_MANY_VECTORS = 21,
	VERSION_SHAPES = 23,   /* Redis Stack 7.2 and 7.4 */
	VERSION_INDEXALL = 24, /* Redis 8.0 */
	VERSION_VAMANA = 25,   /* Redis 8.2; 8.8 writes 26 */
	VERSION_RERANK = 27,
	VERSION_MAX = 27,
	VERSION_MASK = 1023, /* in a module's id */
};

enum { DEFINITION_BYTES_MAX = 64 << 20, WORD_OVERHEAD_BYTES = 48 };

enum { HAS_STOP_WORDS = 0x8, HAS_SYNONYMS = 0x100, IS_TEMPORARY = 0x200, IS_WIDE = 0x80 };
enum { TEXT = 0x1, NUMERIC = 0x2, GEO = 0x4, TAG = 0x8, VECTOR = 0x10, GEOSHAPE = 0x20 };
enum { FIELD_IS_SORTABLE = 0x1, FIELD_IS_UNF = 0x20, TAG_IS_CASE_SENSITIVE = 0x1 };
enum { FLAT, HNSW, TIERED, VAMANA };

struct flag {
	uint64_t bit;
	const char *keyword;
};

/* The keyword stands for the absence of the bit. */
static const struct flag stored_parts[] = {
	{ 0x1, "NOOFFSETS" }, { 0x2, "NOFIELDS" }, { 0x10, "NOFREQS" }, { 0x40, "NOHL" }, { 0 },
};

static const struct flag field_flags[] = {
	{ 0x2, "NOSTEM" },       { 0x8, "PHONETIC" },       { 0x40, "WITHSUFFIXTRIE" },
	{ 0x100, "INDEXEMPTY" }, { 0x200, "INDEXMISSING" }, { FIELD_IS_SORTABLE, "SORTABLE" },
	{ FIELD_IS_UNF, "UNF" }, { 0x4, "NOINDEX" },        { 0 },
};

static const struct flag field_types[] = {
	{ TEXT, "TEXT" },     { NUMERIC, "NUMERIC" },   { GEO, "GEO" }, { TAG, "TAG" },
	{ VECTOR, "VECTOR" }, { GEOSHAPE, "GEOSHAPE" }, { 0 },
};

static const char *const elements[] = { "FLOAT32", "FLOAT64", "BFLOAT16", "FLOAT16",
					"INT8",    "UINT8",   NULL };
static const char *const metrics[] = { "L2", "IP", "COSINE", NULL };
static const char *const languages[] = {
	"english",   "arabic",     "basque",     "catalan", "chinese",    "danish",
	"dutch",     "finnish",    "french",     "german",  "greek",      "hindi",
	"hungarian", "italian",    "indonesian", "irish",   "lithuanian", "nepali",
	"norwegian", "portuguese", "romanian",   "russian", "spanish",    "swedish",
	"tamil",     "turkish",    "armenian",   "serbian", "yiddish",    NULL,
};

struct decoder {
	struct rdb_reader reader;
	uint64_t version;
	bool is_good;
	struct buf words;  /* struct arg */
	struct buf copies; /* void *: the memory of the current definition's strings */
	uint64_t bytes;    /* of those */
};

static struct arg keep(struct decoder *d, const void *bytes, size_t len)
{
	void *copy = mem_memdup(bytes, len);
	buf_append(&d->copies, &copy, sizeof(copy));
	d->bytes += len + WORD_OVERHEAD_BYTES;
	d->is_good &= d->bytes <= DEFINITION_BYTES_MAX;
	return (struct arg){ copy, (uint32_t)len };
}

static void release(struct decoder *d)
{
	for (size_t i = 0; i < d->copies.len / sizeof(void *); i++)
		mem_free(((void **)(void *)d->copies.data)[i]);
	buf_free(&d->copies);
	buf_free(&d->words);
	d->bytes = 0;
}

static uint64_t get_integer(struct decoder *d)
{
	int64_t n = 0;
	d->is_good = d->is_good && rdb_get_field_signed(&d->reader, &n);
	return d->is_good ? (uint64_t)n : 0;
}

static void skip_integers(struct decoder *d, unsigned count)
{
	while (count-- > 0)
		get_integer(d);
}

static double get_double(struct decoder *d)
{
	double n = 0;
	d->is_good = d->is_good && rdb_get_field_double(&d->reader, &n);
	return n;
}

/* Removes the terminator, which most strings have. */
static struct arg get_string(struct decoder *d)
{
	struct rdb_string s = { 0 };
	d->is_good = d->is_good && rdb_get_field_string(&d->reader, &s);
	const size_t len = d->is_good && s.len > 0 ? s.len - (s.bytes[s.len - 1] == '\0') : 0;
	const struct arg word = keep(d, s.bytes, len);
	rdb_string_fini(&s);
	return word;
}

static void put_word(struct decoder *d, struct arg word)
{
	buf_append(&d->words, &word, sizeof(word));
}

static void put(struct decoder *d, const char *keyword)
{
	put_word(d, arg_of_text(keyword));
}

static void put_option(struct decoder *d, const char *keyword, struct arg value)
{
	put(d, keyword);
	put_word(d, value);
}

static void put_number(struct decoder *d, const char *keyword, double number)
{
	char text[NUM_DOUBLE_MAX];
	put_option(d, keyword, keep(d, text, num_format_double(text, number)));
}

static void put_flags(struct decoder *d, const struct flag *flag, uint64_t bits)
{
	for (; flag->keyword != NULL; flag++) {
		if (bits & flag->bit)
			put(d, flag->keyword);
	}
}

static uint64_t copy_integer(struct decoder *d, const char *keyword)
{
	const uint64_t n = get_integer(d);
	put_number(d, keyword, (double)n);
	return n;
}

static void copy_choice(struct decoder *d, const char *keyword, const char *const *names)
{
	for (uint64_t n = get_integer(d); n > 0 && *names != NULL; n--)
		names++;
	put(d, keyword);
	put(d, *names != NULL ? *names : "unknown");
}

static void copy_list(struct decoder *d, const char *keyword)
{
	for (uint64_t n = copy_integer(d, keyword); n > 0 && d->is_good; n--)
		put_word(d, get_string(d));
}

static void copy_optional(struct decoder *d, const char *keyword)
{
	if (get_integer(d) != 0)
		put_option(d, keyword, get_string(d));
}

static void copy_space(struct decoder *d, const char *algorithm, unsigned more_options)
{
	put_number(d, algorithm, 2 * (3 + more_options));
	copy_choice(d, "TYPE", elements);
	copy_integer(d, "DIM");
	copy_choice(d, "DISTANCE_METRIC", metrics);
	skip_integers(d, d->version >= VERSION_MANY_VECTORS); /* follows from the path */
}

static void copy_vector(struct decoder *d)
{
	const bool is_new = d->version >= VERSION_VAMANA;
	skip_integers(d, d->version >= VERSION_VECTOR_BYTES);
	uint64_t algorithm = get_integer(d);
	if (algorithm == TIERED) {
		algorithm = get_integer(d);
		skip_integers(d, 1); /* a threshold for background work */
	}
	if (algorithm == FLAT) {
		copy_space(d, "FLAT", 0);
		skip_integers(d, is_new ? 0 : 2); /* capacity and block size */
	} else if (algorithm == HNSW) {
		copy_space(d, "HNSW", 3u + is_new);
		skip_integers(d, !is_new); /* capacity */
		copy_integer(d, "M");
		copy_integer(d, "EF_CONSTRUCTION");
		copy_integer(d, "EF_RUNTIME");
		if (is_new)
			put_number(d, "EPSILON", get_double(d));
		skip_integers(d, d->version >= VERSION_RERANK);
	} else {
		d->is_good &= algorithm == VAMANA;
		copy_space(d, "SVS-VAMANA", 0);
		skip_integers(d, 5); /* its parameters */
		get_double(d);
	}
}

static void copy_field(struct decoder *d)
{
	const struct arg name = get_string(d);
	put_word(d, d->version >= VERSION_PATHS && get_integer(d) != 0 ? get_string(d) : name);
	put_option(d, "AS", name);
	const uint64_t type = get_integer(d), flags = get_integer(d);
	d->is_good &= type <= GEOSHAPE && __builtin_popcountll(type) == 1;
	put_flags(d, field_types, type);
	skip_integers(d, 1); /* its number among the sortable fields */
	if (type == TEXT) {
		skip_integers(d, 1); /* and among the texts */
		put_number(d, "WEIGHT", get_double(d));
	} else if (type == TAG) {
		if (get_integer(d) & TAG_IS_CASE_SENSITIVE)
			put(d, "CASESENSITIVE");
		const struct arg separator = get_string(d);
		if (separator.len > 0)
			put_option(d, "SEPARATOR", separator);
	} else if (type == VECTOR) {
		copy_vector(d);
	} else if (type == GEOSHAPE) {
		skip_integers(d, d->version >= VERSION_SHAPES);
	}
	put_flags(d, field_flags,
		  flags & FIELD_IS_SORTABLE ? flags : flags & ~(uint64_t)FIELD_IS_UNF);
}

static void copy_rule(struct decoder *d)
{
	put_option(d, "ON", get_string(d));
	copy_list(d, "PREFIX");
	copy_optional(d, "FILTER");
	copy_optional(d, "LANGUAGE_FIELD");
	copy_optional(d, "SCORE_FIELD");
	copy_optional(d, "PAYLOAD_FIELD");
	put_number(d, "SCORE", get_double(d));
	copy_choice(d, "LANGUAGE", languages);
	skip_integers(d, d->version >= VERSION_INDEXALL);
}

static void skip_synonyms(struct decoder *d)
{
	for (uint64_t terms = get_integer(d); terms > 0 && d->is_good; terms--) {
		get_string(d);
		for (uint64_t groups = get_integer(d); groups > 0 && d->is_good; groups--)
			get_string(d);
	}
}

static void read_index(struct decoder *d, const struct rdb_index_visitor *visitor)
{
	const struct arg name = get_string(d);
	const uint64_t flags = get_integer(d);
	put(d, "SCHEMA");
	for (uint64_t n = get_integer(d); n > 0 && d->is_good; n--)
		copy_field(d);
	struct buf fields = d->words; /* FT.CREATE has them last */
	buf_init(&d->words);
	put_word(d, name);
	copy_rule(d);
	put_flags(d, stored_parts, ~flags);
	if (flags & IS_WIDE)
		put(d, "MAXTEXTFIELDS");
	if (flags & HAS_STOP_WORDS)
		copy_list(d, "STOPWORDS");
	if (flags & HAS_SYNONYMS)
		skip_synonyms(d);
	const uint64_t idle_ms = get_integer(d);
	if (flags & IS_TEMPORARY)
		put_number(d, "TEMPORARY", (double)idle_ms / 1000);
	buf_append(&d->words, fields.data, fields.len);
	buf_free(&fields);
	if (d->is_good)
		visitor->index(visitor->arg, (const void *)d->words.data,
			       (uint32_t)(d->words.len / sizeof(name)), flags & HAS_SYNONYMS);
	for (uint64_t n = get_integer(d); n > 0 && d->is_good; n--) {
		const struct arg alias = get_string(d);
		if (d->is_good)
			visitor->alias(visitor->arg, alias);
	}
	release(d);
}

static bool is_module(const struct rdb_file *f, const char *name)
{
	return memcmp(f->text.data, name, RDB_MODULE_NAME_BYTES) == 0;
}

bool rdb_file_is_of_search(const struct rdb_file *f)
{
	return is_module(f, RDB_MODULE_INDEXES) || is_module(f, RDB_MODULE_DICTIONARIES);
}

const char *rdb_file_indexes(const struct rdb_file *f, const struct rdb_index_visitor *visitor)
{
	if (!rdb_file_is_of_search(f))
		return "the module is not supported";
	if (f->value == NULL)
		return "it is too large";
	struct decoder d = { .reader = { f->value, f->value + f->value_len,
					 .string_max = DEFINITION_BYTES_MAX } };
	d.is_good = rdb_get_len(&d.reader, &d.version);
	d.version &= VERSION_MASK;
	skip_integers(&d, 1); /* whether it comes before or after the keys */
	if (is_module(f, RDB_MODULE_DICTIONARIES))
		return get_integer(&d) == 0 ? NULL : "spelling dictionaries are not supported";
	if (d.version < VERSION_MIN || d.version > VERSION_MAX)
		return "unknown version of search indexes; create them with FT.CREATE";
	for (uint64_t n = get_integer(&d); n > 0 && d.is_good; n--)
		read_index(&d, visitor);
	if (!d.is_good || *d.reader.p != RDB_FIELD_END)
		return "some search indexes cannot be read; compare FT._LIST with the source's";
	return NULL;
}
