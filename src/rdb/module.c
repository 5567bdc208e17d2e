/* The frame around values that Redis stores through a module. */
#include "bulkhead/base/panic.h"
#include "type.h"

/* An id has nine letters and then a version. */
enum { LETTER_BITS = 6, VERSION_BITS = 10 };

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void rdb_module_name(uint64_t id, struct buf *out)
{
	buf_clear(out);
	for (unsigned i = 0; i < RDB_MODULE_NAME_BYTES; i++, id <<= LETTER_BITS)
		buf_append(out, &letters[id >> (64 - LETTER_BITS)], 1);
}

static uint64_t encode_name(enum value_type type)
{
	const char *name = value_type_name(type);
	uint64_t bits = 0;
	BH_ASSERT(strlen(name) == RDB_MODULE_NAME_BYTES && name[strspn(name, letters)] == '\0');
	for (; *name != '\0'; name++)
		bits = bits << LETTER_BITS | (uint64_t)(strchr(letters, *name) - letters);
	return bits;
}

const struct rdb_type *rdb_module_find(uint64_t id)
{
	for (unsigned type = 0; type < TYPE__COUNT; type++) {
		if (rdb_types[type]->forms == NULL && encode_name(type) == id >> VERSION_BITS)
			return rdb_types[type];
	}
	return NULL;
}

void rdb_module_write(struct buf *out, const struct entry *e)
{
	const struct rdb_type *type = rdb_types[entry_type(e)];
	rdb_put_byte(out, RDB_MODULE_2);
	rdb_put_len(out, encode_name(entry_type(e)) << VERSION_BITS | type->module_version);
	type->write(out, e);
	rdb_put_len(out, RDB_FIELD_END);
}

static const struct rdb_type *get_id(struct rdb_reader *r)
{
	uint64_t id;
	if (!rdb_get_len(r, &id))
		return NULL;
	r->module_version = id & ((1u << VERSION_BITS) - 1);
	return rdb_module_find(id);
}

bool rdb_file_chunks(const struct rdb_file *f, struct rdb_chunks *chunks)
{
	struct rdb_reader r = { .p = f->value, .end = f->value + f->value_len };
	const struct rdb_type *type = f->kind == RDB_MODULE_2 ? get_id(&r) : NULL;
	return type != NULL && type->split != NULL && type->split(r, chunks);
}

bool rdb_file_json(const struct rdb_file *f, struct buf *out)
{
	struct rdb_reader r = { .p = f->value, .end = f->value + f->value_len };
	const struct rdb_type *type = f->kind == RDB_MODULE_2 ? get_id(&r) : NULL;
	return type != NULL && type->read_text != NULL && type->read_text(r, out);
}

bool rdb_module_read(struct rdb_target *t, struct rdb_reader *r)
{
	const struct rdb_type *type = get_id(r);
	uint64_t tag;
	return type != NULL && type->read(t, RDB_MODULE_2, r) && rdb_get_len(r, &tag) &&
	       tag == RDB_FIELD_END;
}

/* ---- fields ---- */

void rdb_put_field_unsigned(struct buf *out, uint64_t v)
{
	rdb_put_len(out, RDB_FIELD_UNSIGNED);
	rdb_put_len(out, v);
}

void rdb_put_field_double(struct buf *out, double v)
{
	rdb_put_len(out, RDB_FIELD_DOUBLE);
	rdb_put_double(out, v);
}

static bool get_tag(struct rdb_reader *r, enum rdb_field expected)
{
	uint64_t tag;
	return rdb_get_len(r, &tag) && tag == expected;
}

bool rdb_get_field_unsigned(struct rdb_reader *r, uint64_t *ret)
{
	return get_tag(r, RDB_FIELD_UNSIGNED) && rdb_get_len(r, ret);
}

/* Redis writes signed numbers under the tag of unsigned ones. */
bool rdb_get_field_signed(struct rdb_reader *r, int64_t *ret)
{
	uint64_t tag;
	return rdb_get_len(r, &tag) && (tag == RDB_FIELD_SIGNED || tag == RDB_FIELD_UNSIGNED) &&
	       rdb_get_len(r, (uint64_t *)ret);
}

bool rdb_get_field_double(struct rdb_reader *r, double *ret)
{
	return get_tag(r, RDB_FIELD_DOUBLE) && rdb_get_double(r, ret);
}

bool rdb_get_field_string(struct rdb_reader *r, struct rdb_string *ret)
{
	ret->owned = NULL;
	return get_tag(r, RDB_FIELD_STRING) && rdb_get_string(r, ret);
}
