/* Strings as RDB values. */
#include "type.h"

static void write_string(struct buf *out, const struct entry *e)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	const uint8_t *bytes = entry_string(e, digits, &len);
	rdb_put_byte(out, RDB_STRING);
	rdb_put_string(out, bytes, len);
}

static bool read_string(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	struct rdb_string s;
	bool is_good = rdb_get_string(r, &s);
	(void)kind;
	if (is_good)
		t->entry = mut_string_set(t->sh, t->db, t->key, NULL, s.bytes, s.len, TTL_NONE);
	rdb_string_fini(&s);
	return is_good;
}

static const struct rdb_form forms[RDB_KIND__COUNT] = {
	[RDB_STRING] = { FORM_ONE_STRING },
};

const struct rdb_type string_rdb = {
	RDB_METHODS(write_string, read_string, forms),
};
