/* Strings in the RDB encoding, for payloads that are no values. */
#include "rdb-local.h"

void rdb_text_write(struct buf *out, const void *bytes, uint64_t len)
{
	rdb_put_string(out, bytes, len);
}

bool rdb_text_read(const uint8_t **at, const uint8_t *end, uint64_t len_max, struct buf *out)
{
	struct rdb_reader r = { .p = *at, .end = end, .string_max = len_max };
	struct rdb_string s;
	bool is_read = rdb_get_string(&r, &s) && s.len <= len_max;
	if (is_read)
		buf_append(out, s.bytes, s.len);
	*at = r.p;
	rdb_string_fini(&s);
	return is_read;
}
