/* The definition of an index, as FT.CREATE and FT.ALTER give it. A schema is immutable and counts
 * its references, so threads can share it. Any process; nothing here blocks.
 *
 * Its stored form is the RESP array of FT.CREATE's arguments, from the index name on, in a
 * canonical order and with explicit defaults. So one parser checks both commands and stored
 * data. */
#ifndef BULKHEAD_SEARCH_SCHEMA_DEFINITION_H
#define BULKHEAD_SEARCH_SCHEMA_DEFINITION_H

#include "bulkhead/search/schema/arguments.h"
#include "bulkhead/search/schema/document.h"

enum {
	SCHEMA_FIELDS_MAX = 1024,
	SCHEMA_TEXT_FIELDS_MAX = 128,
	SCHEMA_PREFIXES_MAX = 1024,
	SCHEMA_STOPWORDS_MAX = 1024,
	SCHEMA_NAME_BYTES_MAX = 1024, /* of an index, a field or a path */
	SCHEMA_BYTES_MAX = 256 << 10, /* of the stored form */
	SCHEMA_DIMENSIONS_MAX = 32768,
	SCHEMA_M_MAX = 512,
	SCHEMA_EF_MAX = 1000000,
	SCHEMA_EF_CONSTRUCTION_MAX = 4096,
};

enum schema_type { SCHEMA_TEXT, SCHEMA_TAG, SCHEMA_NUMERIC, SCHEMA_GEO, SCHEMA_VECTOR };
enum schema_algorithm { SCHEMA_FLAT, SCHEMA_HNSW };
enum schema_metric { SCHEMA_L2, SCHEMA_IP, SCHEMA_COSINE };

enum schema_element {
	SCHEMA_FLOAT32,
	SCHEMA_FLOAT64,
	SCHEMA_FLOAT16,
	SCHEMA_BFLOAT16,
	SCHEMA_INT8,
	SCHEMA_UINT8,
};

/* In the order of FT.INFO. */
enum schema_flag {
	SCHEMA_CASESENSITIVE = 1 << 0,
	SCHEMA_SORTABLE = 1 << 1,
	SCHEMA_UNF = 1 << 2,
	SCHEMA_NOSTEM = 1 << 3,
	SCHEMA_NOINDEX = 1 << 4,
	SCHEMA_WITHSUFFIXTRIE = 1 << 5,
	SCHEMA_INDEXEMPTY = 1 << 6,
	SCHEMA_INDEXMISSING = 1 << 7,
};

enum schema_option {
	SCHEMA_NOFREQS = 1 << 0,
	SCHEMA_NOFIELDS = 1 << 1,
	SCHEMA_NOOFFSETS = 1 << 2,
	SCHEMA_NOHL = 1 << 3,
	SCHEMA_MAXTEXTFIELDS = 1 << 4,
	SCHEMA_SKIPINITIALSCAN = 1 << 5, /* of the last FT.CREATE or FT.ALTER */
};

/* The keywords of those enums, by value or bit number. Each list ends with NULL. */
extern const char *const schema_type_names[],
	*const schema_algorithm_names[], *const schema_metric_names[],
						 *const schema_element_names[],
							 *const schema_flag_names[],
								 *const schema_option_names[];

struct schema_vector {
	enum schema_algorithm algorithm;
	enum schema_element element;
	enum schema_metric metric;
	uint32_t dimensions;
	uint32_t bytes; /* of one vector */
	uint32_t m, ef_construction, ef_runtime;
	double epsilon;
};

struct schema_field {
	struct arg name; /* in queries */
	struct arg path; /* the hash field or JSON path */
	enum schema_type type;
	uint32_t flags;
	uint32_t number;      /* its position in schema.fields */
	uint32_t source;      /* the position of its path in schema.selection */
	uint32_t text_number; /* TEXT without NOINDEX: its position among those */
	double weight;        /* TEXT */
	uint8_t separator;    /* TAG; 0: none */
	struct schema_vector vector;
};

/* Returns true if the field is in the text index, and so has a text_number. */
static inline bool schema_has_words(const struct schema_field *f)
{
	return f->type == SCHEMA_TEXT && !(f->flags & SCHEMA_NOINDEX);
}

struct schema {
	struct arg name;
	bool is_json;
	uint32_t options;
	const struct arg *prefixes; /* at least one, which may be empty */
	uint32_t prefix_count;
	const char *language; /* as schema_language() returns it */
	double score;
	struct arg filter, language_field, score_field, payload_field; /* ptr is NULL if absent */
	const struct arg *stopwords; /* as given; NULL: the default list */
	uint32_t stopword_count;
	struct schema_field *fields;
	uint32_t field_count, text_field_count;
	struct document_selection selection; /* what indexing reads; FT.ALTER only appends */
	struct arg stored;                   /* the stored form */
	const struct arg *words;             /* its arguments, for an export as FT.CREATE */
	uint32_t word_count;
	struct expr *compiled_filter;
	_Atomic uint32_t references;
};

/* Each checks and copies untrusted input. It returns a schema with one reference, or sets the error
 * and returns NULL. args[0] is the index name of an FT.CREATE or FT.ALTER. */
struct schema *schema_create(const struct arg *args, uint32_t count, struct search_error *error);
struct schema *schema_alter(const struct schema *old, const struct arg *args, uint32_t count,
			    struct search_error *error);
struct schema *schema_load(struct arg stored, struct search_error *error);

/* Appends the stored form `stored`, extended by the fields of `other` whose names it lacks. Returns
 * false, and appends nothing, if there are none or they exceed a limit. */
bool schema_unite(struct arg stored, struct arg other, struct buf *out);

struct schema *schema_retain(struct schema *s);
/* Drops a reference; NULL is allowed. */
void schema_release(struct schema *s);

/* Returns true if `s` equals `old` except for added fields. */
bool schema_extends(const struct schema *s, const struct schema *old);
/* Returns true if the last fields are exactly those that this FT.ALTER adds. */
bool schema_is_altered_by(const struct schema *s, const struct arg *args, uint32_t count);
/* Returns true if the key begins with one of the prefixes. */
bool schema_covers(const struct schema *s, struct arg key);
/* Returns the field with this name, or NULL. */
const struct schema_field *schema_find(const struct schema *s, struct arg name);
/* Returns true if there is no FILTER, or the document passes it. */
bool schema_admits(const struct schema *s, struct arg key, struct arg document);
/* Returns true if its values also fit their fields, so that the index has it. */
bool schema_accepts(const struct schema *s, struct arg key, struct arg document);
/* Returns false, and sets the error, if the text is no JSON path. */
bool schema_check_path(struct arg text, struct search_error *error);
/* Returns libstemmer's name for a language, as static text, or NULL if it is unknown. */
const char *schema_language(struct arg name);

#endif
