/*
 * RDB files of Redis and Valkey, one item after the other. Keys' values are not decoded but found:
 * as they lie in the file, they are what RESTORE takes. Only values that are too large for that are
 * taken apart, into elements.
 *
 * No I/O but through the input, and no store: this runs in bulkheadctl. Everything is judged: a
 * damaged or crafted file gives RDB_ITEM_BAD with a reason and an offset, and takes no more memory
 * than the limits in struct rdb_file say.
 *
 *	rdb_file_init(f, in);
 *	if (rdb_file_open(f))
 *		while ((item = rdb_file_next(f)) > RDB_ITEM_END) ...
 *	rdb_file_fini(f);
 */
#ifndef BULKHEAD_RDB_FILE_H
#define BULKHEAD_RDB_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/input.h"

enum rdb_item {
	RDB_ITEM_BAD,     /* see error and error_at; nothing can follow */
	RDB_ITEM_END,     /* the input goes on behind the file */
	RDB_ITEM_AUX,     /* a fact about the file: name, text */
	RDB_ITEM_LIBRARY, /* of functions: its code in text */
	RDB_ITEM_MODULE,  /* a module's data that belongs to no key: its name in text; skipped */
	RDB_ITEM_KEY,
};

enum rdb_value {
	RDB_VALUE_WHOLE,       /* in value and value_len until the next call */
	RDB_VALUE_LARGE,       /* longer than whole_max: to be read by rdb_file_elements() */
	RDB_VALUE_TOO_LONG,    /* longer than value_max and cannot be taken apart: skipped */
	RDB_VALUE_MODULE,      /* of a module, whose name is in text: skipped */
	RDB_VALUE_UNSUPPORTED, /* see rdb_unsupported_type(): skipped */
};

enum rdb_collection {
	RDB_COLLECTION_NONE, /* it cannot be taken apart */
	RDB_COLLECTION_LIST,
	RDB_COLLECTION_SET,
	RDB_COLLECTION_ZSET,
	RDB_COLLECTION_HASH,
	RDB_COLLECTION_STREAM,
};

/* Module names have nine letters. */
#define RDB_MODULE_NAME_BYTES 9

struct rdb_file {
	struct input *in;
	/* limits in bytes, set by rdb_file_init() and free to be changed before the next item */
	uint64_t whole_max; /* of a value that can be taken apart, to be given as a whole */
	uint64_t value_max; /* of any other value, and of every string */
	/* the file */
	unsigned version;
	uint64_t db; /* of the keys that come now */
	uint64_t crc;
	const char *error;
	uint64_t error_at;                    /* an offset in the input */
	bool is_in_value;                     /* the error concerns the key in `name`, of `kind` */
	bool has_slots;                       /* it was written by a node of a cluster */
	struct buf templates, template_names; /* see template.c */
	bool are_templates_sorted;
	char error_text[80]; /* for an error with a number */
	/* the item */
	struct buf name; /* the key's */
	struct buf text;
	uint8_t kind; /* the byte that stands before the value in a payload */
	enum rdb_value fit;
	enum rdb_collection collection;
	const uint8_t *value;
	size_t value_len;
	bool has_module_metadata; /* skipped */
	bool has_expiry;
	uint64_t expire_ms;
	int64_t idle_seconds, freq;   /* -1: not told */
	bool is_dropping, is_probing; /* see file-local.h */
};

/* The parts of a stream in their order, and what is set for each. */
enum rdb_stream_step {
	RDB_STREAM_FIELD,       /* of the next entry: name in the element's `bytes`, and `value` */
	RDB_STREAM_ENTRY,       /* id; its fields have come */
	RDB_STREAM_FACTS,       /* id (the last one), max_deleted, length, added */
	RDB_STREAM_GROUP,       /* name in `bytes`; id (the last delivered), entries_read */
	RDB_STREAM_CONSUMER,    /* group in `bytes`, name in `value`; seen_ms, active_ms */
	RDB_STREAM_PENDING,     /* the same, and id, delivered_ms, deliveries */
	RDB_STREAM_IDMP_LIMITS, /* idmp_duration_s, idmp_max_size */
	RDB_STREAM_IDMP_RECORD, /* producer in `bytes`, idempotent id in `value`; id */
};

struct rdb_stream_id {
	uint64_t ms, seq;
};

struct rdb_stream_part {
	enum rdb_stream_step step;
	struct rdb_stream_id id, max_deleted;
	uint64_t length, added, delivered_ms, deliveries, idmp_duration_s, idmp_max_size;
	int64_t entries_read, seen_ms, active_ms;
};

struct rdb_element {
	const uint8_t *bytes, *value; /* element, member or field; a field's value */
	uint64_t len, value_len;
	double score;
	uint64_t expire_ms;                   /* of a field; 0: never */
	const struct rdb_stream_part *stream; /* NULL in other collections */
};

typedef void (*rdb_element_fn)(const struct rdb_element *e, void *arg);

/* A module's value as the commands "COMMAND key cursor chunk" that load it. */
struct rdb_chunks {
	uint64_t bytes_max; /* of a chunk, other than the first */
	void (*take)(struct rdb_chunks *c, const void *bytes, uint64_t len);
	const char *command; /* set for take() */
	uint64_t cursor;     /* likewise; 1 for the first chunk */
};

/* Hands over the chunks of a RDB_VALUE_WHOLE. Returns false, with none handed over, if the value
 * is malformed or its type has no such command. */
bool rdb_file_chunks(const struct rdb_file *f, struct rdb_chunks *chunks);
/* Appends the text of a RDB_VALUE_WHOLE that is a JSON document; it still needs json_parse().
 * Returns false if the value is malformed or of another type. */
bool rdb_file_json(const struct rdb_file *f, struct buf *out);

void rdb_file_init(struct rdb_file *f, struct input *in);
void rdb_file_fini(struct rdb_file *f);

/* Reads the first nine bytes; false: see error. */
bool rdb_file_open(struct rdb_file *f);

enum rdb_item rdb_file_next(struct rdb_file *f);

/* Gives the elements of a RDB_VALUE_LARGE in their order, which must happen before the next item is
 * asked for. False: see error; or fit is RDB_VALUE_TOO_LONG, an element was, and the elements from
 * there on were skipped. */
bool rdb_file_elements(struct rdb_file *f, rdb_element_fn visit, void *arg);

#endif
