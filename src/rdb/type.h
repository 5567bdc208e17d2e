/* What each type defines as FOLDER_rdb, in src/types/FOLDER/rdb. */
#ifndef BULKHEAD_RDB_TYPE_H
#define BULKHEAD_RDB_TYPE_H

#include "bulkhead/rdb/save.h"
#include "file-local.h"

struct rdb_type {
	/* Appends the kind's byte and the value. A module type appends only its fields. */
	void (*write)(struct buf *out, const struct entry *e);
	/* Reads what follows the kind's byte, or a module type's fields, into the absent key. It
	 * uses the mutators, so that effects follow. Returns false if the bytes are no such
	 * value. */
	bool (*read)(struct rdb_target *t, uint8_t kind, struct rdb_reader *r);
	/* RDB_KIND__COUNT forms, known for the kinds that read() takes. NULL for a module type. */
	const struct rdb_form *forms;
	unsigned module_version; /* that write() produces */

	/* The rest is optional. */

	/* See rdb_value_version(). */
	unsigned (*version)(const struct entry *e);
	/* Replaces write() in a file of this RDB version. */
	void (*write_in_file)(struct buf *out, const struct entry *e, unsigned version);
	/* For rdb_save_sliced_key() and rdb_save_slice(): append the kind's byte and all that
	 * precedes the elements, and the elements of `e`. */
	void (*write_head)(struct buf *out, const struct rdb_sliced *whole, unsigned version);
	void (*write_slice)(struct buf *out, const struct entry *e, const struct rdb_sliced *whole,
			    unsigned version);
	/* Set with these two. Each effect of the type must change only the element it names. */
	enum effect_kind slice_removal;
	/* Stores a small value in one step (compact.c). Returns false, with nothing stored, if
	 * read() has to decide. */
	bool (*read_compact)(struct rdb_target *t, uint8_t kind, struct rdb_reader r);
	/* Of a module type: see rdb_file_chunks(). The reader has no target. */
	bool (*split)(struct rdb_reader r, struct rdb_chunks *chunks);
	/* Likewise: see rdb_file_json(). */
	bool (*read_text)(struct rdb_reader r, struct buf *out);
};

/* A table starts with one of these, so that a missing or NULL method does not compile. */
#define RDB_METHODS(write_, read_, forms_) .write = &(write_), .read = &(read_), .forms = (forms_)
#define RDB_MODULE_METHODS(write_, read_, version_) \
	.write = &(write_), .read = &(read_), .module_version = (version_)

#define TYPE(number, id, folder, ...) extern const struct rdb_type folder##_rdb;
#include "types/types.def"
#undef TYPE
extern const struct rdb_type *const rdb_types[TYPE__COUNT];

/* ---- forms ---- */

enum { RDB_TIME_BYTES = 8 };

#define FORM_ONE_STRING .is_known = true, .strings = 1
#define FORM_PACKED(what) FORM_ONE_STRING, .collection = (what)
#define FORM_MANY(what, n) \
	.is_known = true, .is_counted = true, .collection = (what), .strings = (n)

/* ---- module types: RDB_MODULE_2 | id | fields, each after its tag | RDB_FIELD_END ---- */

/* Tags and the id are encoded like lengths. */
enum rdb_field {
	RDB_FIELD_END,
	RDB_FIELD_SIGNED,
	RDB_FIELD_UNSIGNED,
	RDB_FIELD_FLOAT,
	RDB_FIELD_DOUBLE,
	RDB_FIELD_STRING,
};

/* Each writes or reads a tag and its field. The readers return false at another tag. */
void rdb_put_field_unsigned(struct buf *out, uint64_t v);
void rdb_put_field_double(struct buf *out, double v);
bool rdb_get_field_unsigned(struct rdb_reader *r, uint64_t *ret);
bool rdb_get_field_signed(struct rdb_reader *r, int64_t *ret);
bool rdb_get_field_double(struct rdb_reader *r, double *ret);
/* Release the string with rdb_string_fini(), also after false. */
bool rdb_get_field_string(struct rdb_reader *r, struct rdb_string *ret);

/* Replaces the contents of `out` with the name in the id. */
void rdb_module_name(uint64_t id, struct buf *out);
/* Returns the type with that name, or NULL. */
const struct rdb_type *rdb_module_find(uint64_t id);
void rdb_module_write(struct buf *out, const struct entry *e);
/* Reads what follows the kind's byte. */
bool rdb_module_read(struct rdb_target *t, struct rdb_reader *r);

/* ---- compact.c ---- */

enum { RDB_COMPACT_BYTES_MAX = 8 << 10 };

/* The packs that a type's mutators would build. */
struct rdb_shape {
	enum value_type type;
	unsigned width; /* elements per member */
	uint64_t members_max, text_max;
	uint64_t bytes_max; /* 0: no limit */
	bool has_scores, has_duplicates;
	bool needs_text; /* integers alone get another encoding */
};

/* Calls the type's read_compact() if the shard and the value's size allow it. */
bool rdb_read_compact(const struct rdb_type *type, struct rdb_target *t, uint8_t kind,
		      struct rdb_reader r);
/* Stores the rest of the reader if it is one listpack of this shape. */
bool rdb_store_pack(struct rdb_target *t, struct rdb_reader r, struct rdb_shape shape);
/* Stores the bytes if they are a valid image (store/image.h). */
bool rdb_store_image(struct rdb_target *t, enum value_type type, enum value_encoding encoding,
		     const uint8_t *bytes, uint64_t len);

#endif
