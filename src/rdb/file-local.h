/* What finds the items of a file, what finds where values end, and what takes them apart. */
#ifndef BULKHEAD_RDB_FILE_LOCAL_H
#define BULKHEAD_RDB_FILE_LOCAL_H

#include "bulkhead/rdb/file.h"
#include "rdb-local.h"

/* The first reason stands, with the place that was reached. Returns false. */
bool rdb_file_fail(struct rdb_file *f, const char *why);

/* The next n bytes, kept until the release; NULL and a reason if there are fewer. */
const uint8_t *rdb_file_take(struct rdb_file *f, size_t n);
/* The same for a number of up to 8 bytes, little endian. */
bool rdb_file_number(struct rdb_file *f, unsigned bytes, uint64_t *ret);
/* Goes over n bytes of a value. What would make it longer than value_max is not kept, nor what
 * follows: is_dropping. While it is_probing the limit is whole_max, and at the limit it stops, for
 * input_rewind() to work: false, without an error. */
bool rdb_file_pass(struct rdb_file *f, uint64_t n);
/* What was read is done with. */
void rdb_file_release(struct rdb_file *f);

bool rdb_file_len(struct rdb_file *f, uint64_t *ret);
bool rdb_file_pass_lens(struct rdb_file *f, unsigned n);
bool rdb_file_pass_string(struct rdb_file *f);
/* A string, decoded, as the content of `out`; longer ones than value_max are refused. */
bool rdb_file_text(struct rdb_file *f, struct buf *out);

/* The value of f->kind: fills in what struct rdb_file says about it. */
bool rdb_file_value(struct rdb_file *f);
/* The data of a module from its id on, to its end; its name goes to f->text. */
bool rdb_file_pass_module(struct rdb_file *f);
/* What modules have attached to the next key. */
bool rdb_file_pass_key_metadata(struct rdb_file *f);

/* Keeps the template that follows RDB_OP_HASH_TEMPLATE. */
bool rdb_file_note_template(struct rdb_file *f);
/* For a hash that refers to a template: makes f->kind and f->value those of a payload. */
bool rdb_file_template_value(struct rdb_file *f);
/* Does rdb_file_elements() for such a value. */
bool rdb_file_template_fields(struct rdb_file *f, rdb_element_fn visit, void *arg);

/* How the values of a kind are built: a head, then so many elements. */
struct rdb_form {
	enum rdb_collection collection;
	bool is_known;
	bool is_counted;    /* else there is one element */
	uint8_t head;       /* bytes before the count */
	uint8_t numbers;    /* of an element, before its strings */
	uint8_t strings;    /* of an element */
	uint8_t tail_bytes; /* of an element */
	bool has_score;     /* the element ends in a score as text */
	/* For another structure: skips the value, and does rdb_file_elements(). */
	bool (*pass)(struct rdb_file *f);
	bool (*take)(struct rdb_file *f, rdb_element_fn visit, void *arg);
};
/* Returns NULL if no type has the kind. */
const struct rdb_form *rdb_form_of(unsigned kind);

bool rdb_file_pass_element(struct rdb_file *f, const struct rdb_form *form);

#endif
