/* Commands that return strings or parts of them, GETEX and GETDEL included. */
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/unchanged.h"
#include "exec/exec.h"
#include "types/string/command/string_options.h"

void run_get(struct exec *x)
{
	struct entry *e;
	if (lookup_read(x, 1, TYPE_STRING, &e))
		(void)exec_reply_string(x, e);
}

void run_mget(struct exec *x)
{
	resp_write_array_head(x->reply, x->argc - 1);
	for (uint32_t i = 1; i < x->argc; i++) {
		struct key k;
		exec_key(x, i, &k);
		struct entry *e = exec_lookup(x, &k);
		if (!exec_reply_string(x, e && entry_type(e) == TYPE_STRING ? e : NULL))
			return;
	}
}

void run_strlen(struct exec *x)
{
	struct entry *e;
	if (lookup_read(x, 1, TYPE_STRING, &e))
		resp_write_int(x->reply, e ? (int64_t)entry_string_length(e) : 0);
}

/* Positions count from 0, negative ones from the end; both ends are included. */
static void reply_range(struct exec *x, const struct entry *e, int64_t start, int64_t end)
{
	char digits[NUM_I64_MAX];
	uint64_t unsigned_len;
	const uint8_t *bytes = entry_string(e, digits, &unsigned_len);
	int64_t len = (int64_t)unsigned_len;
	if (start < 0)
		start = start < -len ? 0 : len + start;
	if (end < 0)
		end = len + end; /* may stay negative: before the first byte */
	/* A range that ends before the string means its first byte, as in Redis, unless it is
	 * empty by itself. */
	if (end < 0)
		end = 0;
	if (end >= len)
		end = len - 1;
	if (start > end || len == 0)
		resp_write_bulk(x->reply, NULL, 0);
	else if (exec_may_reply(x, (uint64_t)(end - start) + 1))
		resp_write_bulk(x->reply, bytes + start, (size_t)(end - start) + 1);
}

void run_getrange(struct exec *x)
{
	struct entry *e;
	int64_t start, end;
	if (!exec_i64(x, 2, NULL, &start) || !exec_i64(x, 3, NULL, &end))
		return;
	if (!lookup_read(x, 1, TYPE_STRING, &e))
		return;
	if (!e || (start < 0 && end < 0 && start > end))
		resp_write_bulk(x->reply, NULL, 0);
	else
		reply_range(x, e, start, end);
}

void run_substr(struct exec *x)
{
	run_getrange(x);
}

void run_getdel(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup(x, &k);
	if (!exec_is_string(x, e))
		return;
	if (exec_reply_string(x, e) && e)
		mut_key_remove(x->sh, x->db, &k, e, REMOVE_DELETED);
}

void run_getex(struct exec *x)
{
	struct string_options o;
	struct key k;
	uint64_t expire = TTL_NONE;
	if (!string_read_options(x, FOR_GETEX, 2, &o))
		return;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup(x, &k);
	if (!e) {
		resp_write_nil(x->reply, x->resp);
		return;
	}
	if (!exec_is_string(x, e))
		return;
	if (o.expiry >= EXPIRY_EX && !string_expiry(x, o.expiry, o.expiry_arg, &expire))
		return;
	if (!exec_reply_string(x, e) || o.expiry == EXPIRY_UNSET)
		return;
	if (expire != TTL_NONE && expire <= shard_expiry_ms(x->sh)) {
		mut_key_remove(x->sh, x->db, &k, e, REMOVE_DELETED);
	} else if (expire != TTL_NONE || entry_expire(e) != TTL_NONE) {
		mut_ttl_set(x->sh, x->db, &k, e, expire);
		exec_notify(x, &k, NOTIFY_GENERIC, expire != TTL_NONE ? "expire" : "persist");
	} else {
		mut_unchanged_persist(x->sh, x->db, &k, e);
	}
}
